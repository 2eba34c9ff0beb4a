"""Measures the Python package between two nodes, beside NATS and `huddle ping`; see Tools/bench."""

import json
import multiprocessing
import statistics
import subprocess
import sys
import time
from collections.abc import Iterator
from contextlib import contextmanager
from typing import NamedTuple

import huddle
from huddle.cluster import Cluster, LocalNode
from nats_peer import NatsPeer, nats_pair

RUNS, ROUNDS = 5, 1000
PAYLOAD = bytes(64)
#: The count and size of each stream. NATS drops a subscriber that is 64 MiB behind.
SMALL, LARGE = (200_000, 64), (60, 1_000_000)


class Figures(NamedTuple):
    """The results of one run."""

    microseconds: float
    messages_per_second: float
    megabytes_per_second: float
    call_microseconds: float


def serve(path: str) -> None:
    """Echoes each request, and answers an order for a stream with its messages."""
    node = huddle.connect(path)
    for message in node.subscribe("request"):
        if message.is_call:
            message.reply(message.payload)
            continue
        if message.payload == PAYLOAD:
            node.publish("reply", message.payload, confirm="accepted")
            continue
        count, size = map(int, message.payload.split())
        payload = bytes(size)
        for _ in range(count):
            node.post("reply", payload)
        node.flush()


class HuddlePeer:
    """The measuring side."""

    def __init__(self, program: str, node: LocalNode) -> None:
        self._program, self._node = program, node
        self._replies = node.subscribe("reply")
        Cluster.wait_until(lambda: node.publish("request", PAYLOAD).received)
        self._replies.receive(30)

    def round_trips(self, count: int, payload: bytes, as_calls: bool = False) -> list[float]:
        """Returns the seconds of round trips that leave once a millisecond."""
        times = []
        for _ in range(count):
            time.sleep(0.001)
            start = time.perf_counter()
            if as_calls:
                self._node.call("request", payload)
            else:
                self._node.publish("request", payload, confirm="accepted")
                self._replies.receive(30)
            times.append(time.perf_counter() - start)
        return times

    def receive_stream(self, count: int, size: int) -> None:
        """Orders messages, and waits until all have arrived."""
        self._node.publish("request", f"{count} {size}", confirm="accepted")
        for _ in range(count):
            self._replies.receive(30)

    def ping(self) -> float:
        """Returns the median round trip between the nodes themselves, in µs."""
        command = [self._program, "ping", "bob", "--count", str(ROUNDS), "--interval", "1ms", "--json"]
        lines = subprocess.check_output(command, env=self._node.environment).splitlines()
        return statistics.median(float(json.loads(line)["rttMilliseconds"]) for line in lines[:-1]) * 1e3


@contextmanager
def huddle_pair(program: str) -> Iterator[HuddlePeer]:
    """Starts a room of two nodes, and the echoing program."""
    with Cluster(program) as mesh:
        ada, bob = mesh.start("ada", "bob")
        echo = multiprocessing.get_context("spawn").Process(target=serve, args=(bob.path,), daemon=True)
        echo.start()
        try:
            yield HuddlePeer(program, ada)
        finally:
            echo.kill()


def measure(peer: HuddlePeer | NatsPeer) -> Figures:
    """Runs each measurement once."""
    def rate(count: int, size: int) -> float:
        start = time.perf_counter()
        peer.receive_stream(count, size)
        return count / (time.perf_counter() - start)

    round_trip = statistics.median(peer.round_trips(ROUNDS, PAYLOAD))
    call = statistics.median(peer.round_trips(ROUNDS, PAYLOAD, as_calls=True))
    return Figures(round_trip * 1e6, rate(*SMALL), rate(*LARGE) * LARGE[1] / 1e6, call * 1e6)


def compare(label: str, pairs: list[tuple[float, float]], baseline: str, target: str) -> float:
    """Prints the medians of paired results, and returns the median of their ratios."""
    ours, theirs = (statistics.median(column) for column in zip(*pairs))
    ratios = sorted(mine / other for mine, other in pairs)
    middle = statistics.median(ratios)
    print(f"{label}: {ours:,.0f}, {baseline} {theirs:,.0f}, ratio {ours / theirs:.2f}"
          f" (in pairs {ratios[0]:.2f} to {ratios[-1]:.2f}, median {middle:.2f}; {target})")
    return middle


def main(program: str) -> int:
    """Prints the medians of all runs, and fails if one misses its target."""
    with huddle_pair(program) as ours, nats_pair() as theirs:
        runs = [(measure(ours), measure(theirs), ours.ping()) for _ in range(RUNS)]
    trips, small, large, calls = ([(mine[index], other[index]) for mine, other, _ in runs]
                                  for index in range(4))
    pings = [(mine.microseconds, ping) for mine, _, ping in runs]
    holds = [
        compare("round trip, µs", pings, "huddle ping", "at most 4") <= 4,
        compare("round trip, µs", trips, "NATS", "at most 1") <= 1,
        compare("call, µs", calls, "NATS request", "at most 1.3") <= 1.3,
        compare("64 B, one a call, messages/s", small, "NATS", "at least 1") >= 1,
        compare("1 MB, MB/s", large, "NATS", "at least 1") >= 1,
    ]
    return int(not all(holds))


if __name__ == "__main__":
    sys.exit(main(sys.argv[1]))
