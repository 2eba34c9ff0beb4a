"""Measures real nodes with stored state; started by Tools/bench-durable."""

import itertools
import random
import select
import socket
import statistics
import sys
import threading
import time
from collections import defaultdict
from collections.abc import Callable, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from pathlib import Path
from typing import Any

from concurrent_writes import Client, write_rate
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


def sample(servers: Sequence[Server], times: dict[str, list[float]]) -> None:
    """Adds the milliseconds of 300 writes, 100 local reads and one failover."""
    leader = leader_of(servers)
    time.sleep(random.uniform(1, 1.5))
    times["write"] += [1000 * retry(lambda: leader.put(f"k{n % 100}")) for n in range(300)]
    times["local read"] += [1000 * retry(lambda: leader.get_local("k0")) for _ in range(100)]
    leader.kill()
    survivor = random.choice([server for server in servers if server is not leader])
    # A write that was forwarded to the dead leader would wait for seconds.
    times["failover"].append(1000 * retry(lambda: survivor.put("after", timeout=0.05)))
    leader.start()
    leader_of(servers)


def compare_rates(ours: Callable[[], Client], theirs: Callable[[], Client], name: str, clients: int) -> float:
    """Prints the medians of nine paired runs of writes to 1,000 keys, and returns that of the ratios."""
    keys = itertools.cycle([f"k{number}" for number in range(1000)])
    pairs = [[write_rate(connect, clients, keys, VALUE, 1.5) for connect in (ours, theirs)] for _ in range(9)]
    rates = [statistics.median(run.per_second for run in side) for side in zip(*pairs)]
    costs = [statistics.median(run.client_microseconds for run in side) for side in zip(*pairs)]
    ratios = sorted(mine.per_second / other.per_second for mine, other in pairs)
    print(f"{clients} clients, writes/s: huddle {rates[0]:,.0f}, {name} {rates[1]:,.0f},"
          f" ratio {ratios[4]:.2f} ({ratios[0]:.2f} to {ratios[-1]:.2f});"
          f" clients' processor time for a write: {costs[0]:.0f} and {costs[1]:.0f} µs", flush=True)
    return ratios[4]


def writes() -> bool:
    with room(3) as nodes, etcd_cluster() as members:
        node, member = leader_of(nodes), leader_of(members)
        ratios = [compare_rates(node.connect, member.connect, "etcd", clients) for clients in (1, 16, 64)]
    return ratios[-1] >= 1.1


def compare(program: str) -> bool:
    with room(3) as nodes, room(3, program=program) as others:
        node, other = leader_of(nodes), leader_of(others)
        return min(compare_rates(node.connect, other.connect, "other", clients) for clients in (1, 64)) >= 1


def etcd() -> bool:
    ours: dict[str, list[float]] = defaultdict(list)
    theirs: dict[str, list[float]] = defaultdict(list)
    with room(3) as nodes, etcd_cluster() as members:
        for _ in range(10):
            sample(nodes, ours)
            sample(members, theirs)
    ratios = {}
    for name in ours:
        huddle, other = statistics.median(ours[name]), statistics.median(theirs[name])
        ratios[name] = huddle / other
        print(f"{name}, median: huddle {huddle:.2f} ms, etcd {other:.2f} ms, ratio {ratios[name]:.2f}")
    return ratios["write"] <= 1 and ratios["failover"] <= 1 / 3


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
        "kills": kills, "etcd": etcd, "writes": writes, "compare": compare, "size": size, "scale": scale,
        "merges": merges, "flood": flood}
    sys.exit(0 if parts[sys.argv[1]](*sys.argv[2:]) else 1)
