"""Starts three servers of Huddle, NATS or etcd, which all sync a write before they acknowledge it."""

import socket
import subprocess
import tempfile
import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import ExitStack, closing, contextmanager
from dataclasses import dataclass
from pathlib import Path

from etcd_client import EtcdClient
from huddle_client import HuddleClient
from nats_client import NatsClient
from servers import HUDDLE, etcd_cluster, free_ports, leader_of, retry, room
from store_client import Client


@dataclass
class Store:
    name: str
    processes: Sequence["subprocess.Popen[bytes] | None"]
    connect: Callable[[int], Client]
    find_leader: Callable[[], int]

    def connector(self, is_leader: bool) -> Callable[[], Client]:
        """Returns a function that connects to the present leader, or to one of its followers."""
        index = (self.find_leader() + (not is_leader)) % 3
        return lambda: self.connect(index)

    def processor_seconds(self) -> float:
        # This is the clock that clock_getcpuclockid(3) returns for a process.
        return sum(time.clock_gettime(~process.pid << 3 | 2) for process in self.processes if process)


@contextmanager
def huddle(program: str = HUDDLE, name: str = "Huddle") -> Iterator[Store]:
    with room(3, program=program) as nodes:
        nodes[0].ask("values.delete", key="start")
        retry(lambda: all(node.room().get("viewSize") == 3 for node in nodes))
        yield Store(name, [node.process for node in nodes], lambda index: nodes[index].connect(),
                    lambda: [node.is_leader() for node in nodes].index(True))


@contextmanager
def etcd(folder: Path) -> Iterator[Store]:
    with etcd_cluster(str(folder / "etcd")) as members:
        leader_of(members)

        def connect(index: int) -> EtcdClient:
            return members[index].connect()

        yield Store("etcd", [member.process for member in members], connect,
                    lambda: [member.is_leader() for member in members].index(True))


@contextmanager
def nats(folder: Path) -> Iterator[Store]:
    ports = free_ports(6)
    routes = ", ".join(f'"nats://127.0.0.1:{port}"' for port in ports[3:])
    with tempfile.TemporaryDirectory(dir="/var/tmp") as data, ExitStack() as stack:
        processes = []
        for index in range(3):
            settings = Path(data, f"{index}.conf")
            settings.write_text(
                f'server_name: "{index}"\nlisten: "127.0.0.1:{ports[index]}"\n'
                f'jetstream {{ store_dir: "{data}/{index}", sync_interval: always }}\n'
                f'cluster {{ name: bench, listen: "127.0.0.1:{ports[index + 3]}", routes: [{routes}] }}\n')
            command = [str(folder / "nats-server"), "--config", str(settings)]
            processes.append(stack.enter_context(subprocess.Popen(command, stderr=subprocess.DEVNULL)))
            stack.callback(processes[-1].kill)

        def find_leader() -> int:
            with closing(NatsClient(ports[0])) as client:
                client.connection.settimeout(1)
                client.create_bucket()
                return int(client.leader() or "")

        retry(find_leader)
        yield Store("NATS", processes, lambda index: NatsClient(ports[index]), find_leader)


@contextmanager
def floor() -> Iterator[Store]:
    """Starts the C program that does only what Huddle's guarantees require; the first server leads."""
    with tempfile.TemporaryDirectory(dir="/var/tmp") as data, ExitStack() as stack:
        source = Path(__file__).with_name("store-floor.c")
        subprocess.run(["cc", "-O2", "-o", f"{data}/floor", source, "-lsodium"], check=True)
        peers: list[list[socket.socket]] = [[], [], []]
        with socket.create_server(("127.0.0.1", 0)) as server:
            for follower in peers[1:]:
                follower.append(stack.enter_context(socket.create_connection(server.getsockname())))
                peers[0].append(stack.enter_context(server.accept()[0]))
        processes = []
        for index, links in enumerate(peers):
            for link in links:
                link.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            listener = stack.enter_context(socket.create_server(f"{data}/{index}", family=socket.AF_UNIX))
            descriptors = [each.fileno() for each in [listener, *links]]
            command = [f"{data}/floor", f"{data}/{index}.log", *map(str, descriptors)]
            processes.append(stack.enter_context(subprocess.Popen(command, pass_fds=descriptors)))
            stack.callback(processes[-1].kill)
        store = Store("Floor", processes, lambda index: HuddleClient(f"{data}/{index}"), lambda: 0)
        # This waits until the servers have made their logs.
        with closing(store.connect(0)) as client:
            client.lock_and_unlock()
        yield store
