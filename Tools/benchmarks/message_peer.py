"""What python_client.py needs of each system that it measures, and the link between their two ends."""

import subprocess
import sys
import time
from collections.abc import Callable
from contextlib import ExitStack
from typing import Protocol

from namespaces import Host

NEAR, FAR = "10.79.0.1", "10.79.0.2"


class Peer(Protocol):
    """The measuring end. The far end echoes requests of zero bytes, and takes any other as an order."""

    def round_trips(self, count: int, payload: bytes, pause: float) -> list[float]:
        """Returns the seconds from each publication to its echo, and sleeps for `pause` before each."""

    def calls(self, count: int, payload: bytes, pause: float) -> list[float]:
        """The same for the system's own request and reply."""

    def receive_stream(self, count: int, size: int) -> None:
        """Orders messages, and waits until all have arrived."""


def order(count: int, size: int) -> bytes:
    return b"%d %d" % (count, size)


def ordered_messages(request: bytes) -> list[bytes]:
    count, size = map(int, request.split())
    return [bytes(size)] * count


def timed(action: Callable[[], object], count: int, pause: float) -> list[float]:
    times = []
    for _ in range(count):
        if pause:
            time.sleep(pause)
        start = time.perf_counter()
        action()
        times.append(time.perf_counter() - start)
    return times


class Link:
    """Joins this process's network namespace to a new one, by a veth pair with an MTU of 1,500 bytes."""

    def __init__(self, stack: ExitStack) -> None:
        self.stack = stack
        self.far = Host(stack)
        subprocess.run(f"ip link add eth0 type veth peer name eth0 netns {self.far.pid}".split(), check=True)
        for address in NEAR, FAR:
            enter = self.far.enter if address == FAR else []
            script = f"""ip link set lo up; ip addr add {address}/24 dev eth0
                ip link set eth0 addrgenmode none; ip link set eth0 mtu 1500 up"""
            subprocess.run([*enter, "sh", "-ec", script], check=True)

    def start(self, *command: str, is_far: bool) -> None:
        """Runs a command until the benchmark ends."""
        process = subprocess.Popen([*(self.far.enter if is_far else []), *command],
                                   stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
        self.stack.enter_context(process)
        self.stack.callback(process.kill)

    def start_echo(self, script: str, *arguments: str) -> None:
        self.start(sys.executable, "-B", script, *arguments, is_far=True)
