"""Measures a room whose session holds 100,000 keys, beside smaller ones."""

import itertools
import json
import random
import socket
import statistics
import threading
import time
from collections import defaultdict
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from pathlib import Path

from servers import VALUE, Node, etcd_cluster, leader_of, resident_mebibytes, retry, room
from store_client import Client, request_rate

FULL_KEYS = 100_000


def key(number: int) -> str:
    return f"k{number:06}"


def prepare_import(node: Node, count: int, value: str) -> Callable[[], None]:
    backup = node.folder / "backup.json"
    backup.write_text(json.dumps({"values": [{"key": key(n), "value": value} for n in range(count)]}))
    return lambda: node.run("values", "import", str(backup))


def fill(node: Node, count: int) -> None:
    """Imports `count` values; the room has one more, which `room` has written."""
    prepare_import(node, count, VALUE)()


class Observer:
    """Notes the longest wait of a local read on some nodes, and whether their view shrinks."""

    def __init__(self) -> None:
        self.longest_wait = 0.0
        self.has_dropped = False

    @contextmanager
    def watching(self, nodes: Sequence[Node]) -> Iterator[None]:
        stop = threading.Event()
        with ThreadPoolExecutor(len(nodes)) as pool:
            probes = [pool.submit(self._probe, node, node.room()["viewSize"], stop) for node in nodes]
            try:
                yield
            finally:
                stop.set()
            for probe in probes:
                probe.result()

    def _probe(self, node: Node, members: int, stop: threading.Event) -> None:
        with socket.socket(socket.AF_UNIX) as client, client.makefile("rb") as lines:
            client.connect(node.path)
            client.sendall(b'{"op":"subscribe","topic":"room"}\n')
            lines.readline()
            while not stop.wait(0.01):
                start = time.monotonic()
                client.sendall(b'{"op":"values.get","key":"start","local":true}\n')
                while "event" in (line := json.loads(lines.readline())):
                    if line["event"] == "view":
                        self.has_dropped |= line["size"] < members
                        members = line["size"]
                self.longest_wait = max(self.longest_wait, time.monotonic() - start)


def agree(nodes: Sequence[Node]) -> bool:
    rooms = [node.room() for node in nodes]
    return all(one.get("viewSize") == len(nodes) and one["state"] == rooms[0]["state"] for one in rooms)


def diverge(nodes: Sequence[Node], count: int) -> None:
    """Cuts the last node off, and changes 1,000 keys on each side, 100 of them on both."""
    nodes[2].ask("fault.set", partition=["n0", "n1"])
    retry(lambda: [node.room()["viewSize"] for node in nodes] == [2, 2, 1])
    numbers = random.sample(range(count), 1900)
    for node, changed in (nodes[0], numbers[:1000]), (nodes[2], numbers[900:]):
        for number in changed:
            node.put(key(number), value=node.folder.name * 100)


def time_operations(keys: int, times: dict[str, list[float]], observers: dict[str, Observer]) -> None:
    with room(3, "--policy", "available", joined=2) as nodes:
        first, last = nodes[0], nodes[2]

        def measure(name: str, watched: Sequence[Node], action: Callable[[], object]) -> None:
            with observers[name].watching(watched):
                start = time.monotonic()
                action()
                retry(lambda: last.put("start"))
                retry(lambda: agree(nodes))
                times[name].append(time.monotonic() - start)

        fill(first, keys - 1)
        link = first.ask("invite.open")["link"]
        measure("join", nodes[:2], lambda: last.ask("room.join", 60, target=link))
        measure("import", nodes, prepare_import(first, keys - 1, "w" * len(VALUE)))
        measure("export", nodes, lambda: first.run("values", "export", str(first.folder / "export.json")))
        last.kill()
        retry(lambda: agree(nodes[:2]))
        measure("restart", nodes[:2], last.start)
        diverge(nodes, keys - 1)
        measure("merge", nodes, lambda: last.ask("fault.clear"))
        assert first.room()["conflicts"] == 100


def operations() -> bool:
    small: dict[str, list[float]] = defaultdict(list)
    large: dict[str, list[float]] = defaultdict(list)
    observers: dict[str, Observer] = defaultdict(Observer)
    for _ in range(3):
        time_operations(FULL_KEYS // 10, small, observers)
        time_operations(FULL_KEYS, large, observers)
    holds = True
    for name, observer in observers.items():
        seconds, baseline = statistics.median(large[name]), statistics.median(small[name])
        print(f"{name}: {seconds:.2f} s, with 10,000 keys {baseline:.2f} s, ratio {seconds / baseline:.1f};"
              f" longest wait of a read {1000 * observer.longest_wait:.0f} ms;"
              f" {'a' if observer.has_dropped else 'no'} member dropped", flush=True)
        holds = holds and seconds <= 12 * baseline and not observer.has_dropped
    return holds


def write_rate(connect: Callable[[], Client], keys: Iterator[str], seconds: float) -> float:
    return request_rate(connect, 64, lambda client: client.put(next(keys).encode(), VALUE.encode()), seconds)


def write_rates() -> tuple[float, float]:
    """Returns the ratio of the rates with 100,000 and with 1,000 keys, and the larger room's memory.

    The runs are long enough together for the larger room to write snapshots, and so all of them count.
    """
    with room(3) as large, room(3) as small:
        sides = []
        for nodes, count in (large, FULL_KEYS - 1), (small, 999):
            fill(nodes[0], count)
            sides.append((leader_of(nodes), itertools.cycle(map(key, random.sample(range(count), count)))))
        runs = [[write_rate(leader.connect, keys, 3) for leader, keys in sides] for _ in range(8)]
        memory = max(resident_mebibytes(node.process) for node in large)
    full, baseline = (statistics.mean(side) for side in zip(*runs))
    print(f"writes/s: {full:,.0f}, with 1,000 keys {baseline:,.0f}, ratio {full / baseline:.2f}", flush=True)
    return full / baseline, memory


def etcd_memory() -> float:
    with etcd_cluster() as members:
        leader = leader_of(members)
        numbers = itertools.count()
        while next(numbers) < FULL_KEYS:
            write_rate(leader.connect, map(key, numbers), 0.5)
        return max(resident_mebibytes(member.process) for member in members)


def size() -> bool:
    holds = operations()
    ratio, memory = write_rates()
    baseline = etcd_memory()
    print(f"resident memory: {memory:.0f} MiB, etcd {baseline:.0f} MiB, ratio {memory / baseline:.2f}")
    return holds and ratio >= 0.8 and memory <= 2 * baseline


def private_mebibytes(node: Node) -> float:
    assert node.process
    status = Path(f"/proc/{node.process.pid}/status").read_text()
    return int(status.split("RssAnon:")[1].split()[0]) / 1024


def merges() -> bool:
    """Splits and merges a room with a full session 50 times, and rewrites every value during each split."""
    memory: list[list[float]] = []
    with room(3) as nodes:
        fill(nodes[0], FULL_KEYS - 1)
        for number in range(50):
            nodes[2].ask("fault.set", partition=["n0", "n1"])
            retry(lambda: [node.room()["viewSize"] for node in nodes] == [2, 2, 1])
            prepare_import(nodes[0], FULL_KEYS - 1, f"{number:02}".ljust(len(VALUE), "w"))()
            nodes[2].ask("values.set", key=key(number), value="offline", mergeable=True)
            nodes[2].ask("fault.clear")
            retry(lambda: agree(nodes))
            memory.append([private_mebibytes(node) for node in nodes])
    for index, series in enumerate(zip(*memory, strict=True)):
        print(f"private memory of n{index}: {series[0]:.0f} MiB after the first merge,"
              f" {series[-1]:.0f} MiB after the 50th, at most {max(series):.0f} MiB")
    return all(last <= 2 * first for first, last in zip(memory[0], memory[-1], strict=True))
