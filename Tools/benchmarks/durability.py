"""Measures real nodes with stored state; started by Tools/bench-durable."""

import random
import select
import socket
import statistics
import sys
import threading
import time
from collections.abc import Callable, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from pathlib import Path
from typing import Any

from large_state import FULL_KEYS, fill, merges, size
from servers import FAILURES, VALUE, Node, Server, etcd_cluster, leader_of, retry, room


def kill_rounds(policy: str, rounds: int) -> bool:
    """Each node counts up in a key that it writes in this round only; the last round fills the store."""
    with room(5, "--policy", policy) as nodes, ThreadPoolExecutor(5) as pool:
        filled = FULL_KEYS - 1 - 5 * rounds
        fill(nodes[0], filled)
        acknowledged: dict[str, int] = {}
        delays: list[float] = []
        lost = total = 0

        def count_up(node: Node, key: str) -> int:
            number = 0
            with suppress(*FAILURES):
                while True:
                    node.put(key, value=str(number + 1))
                    number += 1
            return number

        for turn in range(rounds):
            keys = [f"r{turn}-{node.folder.name}" for node in nodes]
            counts = pool.map(count_up, nodes, keys)
            time.sleep(random.uniform(0.05, 0.3))
            for node in nodes:
                assert node.process
                node.process.kill()
            acknowledged.update(zip(keys, counts))
            total += sum(acknowledged[key] for key in keys)
            for node in random.sample(nodes, 5):
                node.kill()
                time.sleep(random.uniform(0, 0.1))
                node.start()
            delays.append(max(pool.map(lambda n: retry(lambda: n.put("start")), nodes)))
            for node in nodes:
                retry(lambda: node.room().get("viewSize") == 5)
                values = {v["key"]: v["value"] for v in node.ask("values.list", prefix="r")["values"]}
                lost += sum(int(values.get(key, 0)) < last for key, last in acknowledged.items())
        for node in nodes:
            values = node.ask("values.list", 60, prefix="k")["values"]
            lost += filled - sum(entry["value"] == VALUE for entry in values)
        print(f"{policy}: {rounds} rounds, {total} acknowledged writes, {lost} lost; all nodes write"
              f" {statistics.median(delays):.2f} s after the last start, at most {max(delays):.2f} s")
        return lost == 0 and max(delays) <= 3


def kills(rounds: str = "100") -> bool:
    return all([kill_rounds(policy, int(rounds)) for policy in ("available", "majority")])


def time_failover(servers: Sequence[Server]) -> float:
    """Returns the milliseconds from the leader's death to a survivor's write."""
    leader = leader_of(servers)
    time.sleep(random.uniform(1, 1.5))
    leader.kill()
    survivor = random.choice([server for server in servers if server is not leader])
    # A write that was forwarded to the dead leader would wait for seconds.
    seconds = retry(lambda: survivor.put("after", timeout=0.05))
    leader.start()
    leader_of(servers)
    return 1000 * seconds


def etcd() -> bool:
    with room(3) as nodes, etcd_cluster() as members:
        pairs = [(time_failover(nodes), time_failover(members)) for _ in range(10)]
    ours = statistics.median(pair[0] for pair in pairs)
    theirs = statistics.median(pair[1] for pair in pairs)
    print(f"failover, median: huddle {ours:.0f} ms, etcd {theirs:.0f} ms, ratio {ours / theirs:.2f}")
    return ours <= theirs / 3


def written_bytes(node: Node) -> int:
    assert node.process
    return int(Path(f"/proc/{node.process.pid}/io").read_text().split("\nwrite_bytes:")[1].split()[0])


def disk() -> bool:
    """Counts what each member writes to its disk for values of 40 bytes, which come one at a time."""
    worst = 0.0
    with room(3) as nodes:
        for kind in "lasting", "ephemeral":
            before = [written_bytes(node) for node in nodes]
            for number in range(20_000):
                nodes[1].ask("values.set", key=f"{kind}{number % 100}", value=f"{number:040}",
                             ephemeral=kind == "ephemeral")
            sizes = [(written_bytes(node) - start) / 20_000 / 1000 for node, start in zip(nodes, before)]
            print(f"{kind}: {', '.join(f'{size:.1f}' for size in sizes)} kB for each value", flush=True)
            worst = max(worst, *sizes)
    return worst <= 8.5


def scale() -> bool:
    results = []
    with room(1) as (node,):
        for done, total in (0, 10_000), (10_000, 100_000):
            for number in range(done, total):
                node.put(f"k{number % 100}")
            stored = sum(file.stat().st_size for file in node.folder.rglob("rooms/*"))
            restarts = []
            for _ in range(5):
                node.kill()
                node.start()
                restarts.append(1000 * retry(lambda: node.put("start")))
            results.append((statistics.median(restarts), stored / 1e6))
            print(f"{total} writes: restart {results[-1][0]:.0f} ms, {results[-1][1]:.1f} MB")
    return all(late <= 2 * early for early, late in zip(*results))


def capture_handshakes(invite: Any, folder: Path) -> list[bytes]:
    """Returns the first datagrams of a guest with the code and of one with the link."""
    datagrams = []
    for index, target in enumerate([invite["code"], invite["link"].split("&a=")[0]]):
        guest = Node(folder / f"guest{index}")
        with socket.socket(type=socket.SOCK_DGRAM) as trap:
            trap.bind(("127.0.0.1", 0))
            guest.start("--no-room")
            retry(guest.room)
            with suppress(*FAILURES):
                guest.ask("room.join", 0.01, target=target, at=f"127.0.0.1:{trap.getsockname()[1]}")
            select.select([trap], [], [], 5)
            guest.kill()
            datagrams.append(trap.recv(2048, socket.MSG_DONTWAIT))
    return datagrams


def flood() -> bool:
    """Replays valid handshakes at the leader from 256 ports for ten seconds."""
    with room(3) as nodes:
        host, guest = nodes[0], nodes[2]
        invite = host.ask("invite.open", uses=10)
        datagrams = capture_handshakes(invite, host.folder)
        guest.ask("room.leave")
        time.sleep(3)
        node = host.ask("status")["node"]
        senders = [socket.socket(type=socket.SOCK_DGRAM) for _ in range(256)]
        for sender in senders:
            sender.connect(("127.0.0.1", node["port"]))
        stop = threading.Event()

        def send() -> int:
            count = 0
            while not stop.is_set():
                for sender in senders:
                    sender.send(datagrams[count // 256 % 2])
                    count += 1
            return count

        def memory() -> int:
            return 4 * int(Path(f"/proc/{node['pid']}/statm").read_text().split()[1])

        before, epoch, start = memory(), host.room()["epoch"], time.monotonic()
        with ThreadPoolExecutor(1) as pool:
            sent = pool.submit(send)
            try:
                time.sleep(10)
                growth, holds = memory() - before, host.room()["epoch"] == epoch
                join = retry(lambda: guest.ask("room.join", 20, target=invite["link"]))
            finally:
                stop.set()
        print(f"{sent.result() / (time.monotonic() - start):.0f} datagrams/s: memory grew by"
              f" {growth} KiB, view {'held' if holds else 'changed'}, a guest joined in {join:.2f} s")
        return growth <= 1024 and holds and join <= 10


if __name__ == "__main__":
    parts: dict[str, Callable[..., bool]] = {
        "kills": kills, "etcd": etcd, "disk": disk, "size": size, "scale": scale, "merges": merges,
        "flood": flood}
    sys.exit(0 if parts[sys.argv[1]](*sys.argv[2:]) else 1)
