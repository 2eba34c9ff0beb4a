"""Runs rooms of real Huddle nodes, and etcd clusters, on loopback."""

import json
import os
import socket
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import closing, contextmanager, suppress
from pathlib import Path
from typing import Any, Protocol, TypeVar

from etcd_client import EtcdClient
from huddle_client import HuddleClient

HUDDLE = os.environ["HUDDLE_PROGRAM"]
VALUE = "v" * 200


class Refused(Exception):
    """The node answered with an error."""


FAILURES = (Refused, OSError, ValueError)


class Server(Protocol):
    def start(self) -> None: ...
    def kill(self) -> None: ...
    def put(self, key: str, timeout: float = 5) -> None: ...
    def is_leader(self) -> bool: ...


AnyServer = TypeVar("AnyServer", bound=Server)


class Node:
    """A `huddle up` process with one connection to its control socket."""

    def __init__(self, folder: Path, program: str = HUDDLE) -> None:
        folder.mkdir(mode=0o700)
        self.program = program
        self.folder = folder
        self.path = f"{folder}/huddle/node.sock"
        self.environment = {"HOME": str(folder), "XDG_RUNTIME_DIR": str(folder)}
        self.process: subprocess.Popen[bytes] | None = None
        self.client: socket.socket | None = None

    def start(self, *options: str) -> None:
        command = [self.program, "up", "--loopback", "--name", self.folder.name, *options]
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
            client.connect(self.path)
        client.settimeout(timeout)
        client.sendall(json.dumps({"op": op, **fields}).encode() + b"\n")
        reply = json.loads(client.makefile("rb").readline())
        self.client = client
        if "error" in reply:
            raise Refused(reply["error"])
        return reply

    def put(self, key: str, timeout: float = 5, value: str = VALUE) -> None:
        self.ask("values.set", timeout, key=key, value=value)

    def run(self, *arguments: str) -> None:
        subprocess.run([self.program, *arguments], env=self.environment, check=True, stdout=subprocess.PIPE)

    def connect(self) -> HuddleClient:
        return HuddleClient(self.path)

    def room(self) -> Any:
        return self.ask("status")["room"] or {}

    def is_leader(self) -> bool:
        return any(m["isLocal"] and m["isLeader"] for m in self.room().get("members", []))


class Etcd:
    """An etcd member with default settings."""

    def __init__(self, program: str, folder: Path, index: int, ports: list[int]) -> None:
        urls = [f"http://127.0.0.1:{port}" for port in ports]
        self.command = [
            program, f"--name=e{index}", f"--data-dir={folder}/e{index}",
            f"--listen-client-urls={urls[index]},unix://e{index}:1", f"--advertise-client-urls={urls[index]}",
            f"--listen-peer-urls={urls[index + 3]}",
            f"--initial-advertise-peer-urls={urls[index + 3]}",
            "--initial-cluster=" + ",".join(f"e{n}={urls[n + 3]}" for n in range(3))]
        self.path = folder / f"e{index}:1"
        self.process: subprocess.Popen[bytes] | None = None

    def start(self) -> None:
        # etcd does not start while the socket of a killed member exists.
        self.path.unlink(missing_ok=True)
        self.process = subprocess.Popen(self.command, cwd=self.path.parent, stderr=subprocess.DEVNULL)

    def kill(self) -> None:
        if self.process:
            self.process.kill()
            self.process.wait()

    def put(self, key: str, timeout: float = 5) -> None:
        with closing(self.connect()) as client:
            client.connection.settimeout(timeout)
            client.put(key.encode(), VALUE.encode())
            client.wait()

    def connect(self) -> EtcdClient:
        return EtcdClient(str(self.path))

    def is_leader(self) -> bool:
        with closing(self.connect()) as client:
            return client.is_leader()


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
def room(count: int, *options: str, program: str = HUDDLE, joined: int | None = None) -> Iterator[list[Node]]:
    """Starts nodes, of which the first `joined`, by default all, share a room made with `options`."""
    with tempfile.TemporaryDirectory(dir="/var/tmp") as folder:
        nodes = [Node(Path(folder, f"n{index}"), program) for index in range(count)]
        try:
            nodes[0].start("--room", "bench", *options)
            retry(lambda: nodes[0].put("start"))
            for node in nodes[1:]:
                node.start("--no-room")
                retry(node.room)
            for node in nodes[1:joined]:
                node.ask("room.join", 20, target=nodes[0].ask("invite.open")["link"])
            yield nodes
        finally:
            for node in nodes:
                node.kill()


def free_ports(count: int) -> list[int]:
    sockets = [socket.create_server(("127.0.0.1", 0)) for _ in range(count)]
    ports = [server.getsockname()[1] for server in sockets]
    for server in sockets:
        server.close()
    return ports


@contextmanager
def etcd_cluster(program: str = "etcd") -> Iterator[list[Etcd]]:
    ports = free_ports(6)
    with tempfile.TemporaryDirectory(dir="/var/tmp") as folder:
        members = [Etcd(program, Path(folder), index, ports) for index in range(3)]
        try:
            for member in members:
                member.start()
            yield members
        finally:
            for member in members:
                member.kill()


def leader_of(servers: Sequence[AnyServer]) -> AnyServer:
    for server in servers:
        retry(lambda: server.put("start"))
    retry(lambda: sum(server.is_leader() for server in servers) == 1)
    return next(server for server in servers if server.is_leader())


def resident_mebibytes(process: subprocess.Popen[bytes] | None) -> float:
    assert process
    return int(Path(f"/proc/{process.pid}/statm").read_text().split()[1]) * 4096 / 2**20
