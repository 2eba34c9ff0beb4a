"""Measures real nodes with stored state; started by Tools/bench-durable."""

import importlib
import itertools
import json
import os
import random
import select
import socket
import statistics
import subprocess
import sys
import tempfile
import threading
import time
from collections import defaultdict
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Any, Protocol, TypeVar

from concurrent_writes import etcd_rate, huddle_rate

HUDDLE = os.environ["HUDDLE_PROGRAM"]
VALUE = "v" * 64


class Refused(Exception):
    """The node answered with an error."""


FAILURES = (Refused, OSError, ValueError)


class Server(Protocol):
    def start(self) -> None: ...
    def kill(self) -> None: ...
    def put(self, key: str, timeout: float = 5) -> None: ...
    def get_local(self, key: str) -> None: ...
    def is_leader(self) -> bool: ...


AnyServer = TypeVar("AnyServer", bound=Server)


class Node:
    """A `huddle up` process with one connection to its control socket."""

    def __init__(self, folder: Path) -> None:
        folder.mkdir(mode=0o700)
        self.folder = folder
        self.environment = {"HOME": str(folder), "XDG_RUNTIME_DIR": str(folder)}
        self.process: subprocess.Popen[bytes] | None = None
        self.client: socket.socket | None = None

    def start(self, *options: str) -> None:
        command = [HUDDLE, "up", "--loopback", "--name", self.folder.name, *options]
        self.process = subprocess.Popen(
            command, env=self.environment, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)

    def kill(self) -> None:
        if self.process:
            self.process.kill()
            self.process.wait()

    def ask(self, op: str, timeout: float = 5, **fields: Any) -> Any:
        client, self.client = self.client, None
        if not client:
            client = socket.socket(socket.AF_UNIX)
            client.connect(f"{self.folder}/huddle/node.sock")
        client.settimeout(timeout)
        client.sendall(json.dumps({"op": op, **fields}).encode() + b"\n")
        reply = json.loads(client.makefile("rb").readline())
        self.client = client
        if "error" in reply:
            raise Refused(reply["error"])
        return reply

    def put(self, key: str, timeout: float = 5, value: str = VALUE) -> None:
        self.ask("values.set", timeout, key=key, value=value)

    def get_local(self, key: str) -> None:
        self.ask("values.get", key=key, local=True)

    def room(self) -> Any:
        return self.ask("status")["room"] or {}

    def is_leader(self) -> bool:
        return any(m["isLocal"] and m["isLeader"] for m in self.room().get("members", []))


class Etcd:
    """An etcd member with default settings, used through gRPC."""

    def __init__(self, folder: Path, index: int, ports: list[int]) -> None:
        urls = [f"http://127.0.0.1:{port}" for port in ports]
        self.command = [
            "etcd", f"--name=e{index}", f"--data-dir={folder}/e{index}",
            f"--listen-client-urls={urls[index]}", f"--advertise-client-urls={urls[index]}",
            f"--listen-peer-urls={urls[index + 3]}",
            f"--initial-advertise-peer-urls={urls[index + 3]}",
            "--initial-cluster=" + ",".join(f"e{n}={urls[n + 3]}" for n in range(3))]
        self.name, self.port = f"e{index}", ports[index]
        self.process: subprocess.Popen[bytes] | None = None
        self.client: Any = None

    def start(self) -> None:
        self.process = subprocess.Popen(self.command, stderr=subprocess.DEVNULL)
        backoff = [(f"grpc.{bound}_reconnect_backoff_ms", 100) for bound in ("initial", "max")]
        self.client = importlib.import_module("etcd3").client("127.0.0.1", self.port, grpc_options=backoff)

    def kill(self) -> None:
        if self.process:
            self.process.kill()
            self.process.wait()

    def ask(self, call: Callable[[], Any], timeout: float = 5) -> Any:
        self.client.timeout = timeout
        try:
            return call()
        except Exception as error:  # The client raises its own errors and gRPC's.
            raise Refused(error) from error

    def put(self, key: str, timeout: float = 5) -> None:
        self.ask(lambda: self.client.put(key, VALUE), timeout)

    def get_local(self, key: str) -> None:
        self.ask(lambda: self.client.get_response(key, serializable=True))

    def is_leader(self) -> bool:
        leader = self.ask(self.client.status).leader
        return leader is not None and leader.name == self.name


def retry(action: Callable[[], object]) -> float:
    """Repeats an action until it neither fails nor returns False; returns the seconds it took."""
    start = time.monotonic()
    while time.monotonic() - start < 60:
        with suppress(*FAILURES):
            if action() is not False:
                return time.monotonic() - start
        time.sleep(0.005)
    sys.exit("no success within 60 s")


@contextmanager
def room(count: int, policy: str) -> Iterator[list[Node]]:
    with tempfile.TemporaryDirectory(dir="/var/tmp") as folder:
        nodes = [Node(Path(folder, f"n{index}")) for index in range(count)]
        try:
            nodes[0].start("--room", "bench", "--policy", policy)
            retry(lambda: nodes[0].put("start"))
            for node in nodes[1:]:
                node.start("--no-room")
                retry(node.room)
                node.ask("room.join", 20, target=nodes[0].ask("invite.open")["link"])
            yield nodes
        finally:
            for node in nodes:
                node.kill()


@contextmanager
def etcd_cluster() -> Iterator[list[Etcd]]:
    sockets = [socket.create_server(("127.0.0.1", 0)) for _ in range(6)]
    ports = [server.getsockname()[1] for server in sockets]
    for server in sockets:
        server.close()
    with tempfile.TemporaryDirectory(dir="/var/tmp") as folder:
        members = [Etcd(Path(folder), index, ports) for index in range(3)]
        try:
            for member in members:
                member.start()
            yield members
        finally:
            for member in members:
                member.kill()


def kill_rounds(policy: str, rounds: int) -> bool:
    """Each node counts up in a key that it writes in this round only."""
    with room(5, policy) as nodes, ThreadPoolExecutor(5) as pool:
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
                values = {v["key"]: v["value"] for v in node.ask("values.list")["values"]}
                lost += sum(int(values.get(key, 0)) < last for key, last in acknowledged.items())
        print(f"{policy}: {rounds} rounds, {total} acknowledged writes, {lost} lost; all nodes write"
              f" {statistics.median(delays):.2f} s after the last start, at most {max(delays):.2f} s")
        return lost == 0 and max(delays) <= 3


def kills(rounds: str = "100") -> bool:
    return all([kill_rounds(policy, int(rounds)) for policy in ("available", "majority")])


def leader_of(servers: Sequence[AnyServer]) -> AnyServer:
    for server in servers:
        retry(lambda: server.put("start"))
    retry(lambda: sum(server.is_leader() for server in servers) == 1)
    return next(server for server in servers if server.is_leader())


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


def compare_rates(node: Node, member: Etcd, clients: int, key_count: int) -> bool:
    """Prints the medians of five paired runs of concurrent writes to the leaders."""
    keys = itertools.cycle([f"k{number}" for number in range(key_count)])
    path = f"{node.folder}/huddle/node.sock"
    pairs = [(huddle_rate(path, clients, keys, VALUE), etcd_rate(member.client, clients, keys, VALUE))
             for _ in range(5)]
    ours, theirs = (statistics.median(column) for column in zip(*pairs))
    ratios = sorted(mine / other for mine, other in pairs)
    print(f"{clients} clients, {key_count} keys, writes/s: huddle {ours:,.0f}, etcd {theirs:,.0f},"
          f" ratio {ratios[2]:.2f} ({ratios[0]:.2f} to {ratios[-1]:.2f})", flush=True)
    return ratios[2] >= 0.9


def compare_throughput(nodes: Sequence[Node], members: Sequence[Etcd]) -> bool:
    node, member = leader_of(nodes), leader_of(members)
    holds = []
    for key_count in 100, 1000:
        for number in range(key_count):
            node.put(f"k{number}")
            member.put(f"k{number}")
        holds += [compare_rates(node, member, clients, key_count) for clients in (1, 16, 64)]
    return all(holds)


def etcd() -> bool:
    ours: dict[str, list[float]] = defaultdict(list)
    theirs: dict[str, list[float]] = defaultdict(list)
    with room(3, "majority") as nodes, etcd_cluster() as members:
        for _ in range(10):
            sample(nodes, ours)
            sample(members, theirs)
        keeps_up = compare_throughput(nodes, members)
    ratios = {}
    for name in ours:
        huddle, other = statistics.median(ours[name]), statistics.median(theirs[name])
        ratios[name] = huddle / other
        print(f"{name}, median: huddle {huddle:.2f} ms, etcd {other:.2f} ms, ratio {ratios[name]:.2f}")
    return keeps_up and ratios["write"] <= 1 and ratios["failover"] <= 1 / 3


def scale() -> bool:
    results = []
    with room(1, "majority") as (node,):
        for done, total in (0, 10_000), (10_000, 100_000):
            for number in range(done, total):
                node.put(f"k{number % 100}")
            size = sum(file.stat().st_size for file in node.folder.rglob("rooms/*"))
            restarts = []
            for _ in range(5):
                node.kill()
                node.start()
                restarts.append(1000 * retry(lambda: node.put("start")))
            results.append((statistics.median(restarts), size / 1e6))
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
    with room(3, "available") as nodes:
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
        "kills": kills, "etcd": etcd, "scale": scale, "flood": flood}
    sys.exit(0 if parts[sys.argv[1]](*sys.argv[2:]) else 1)
