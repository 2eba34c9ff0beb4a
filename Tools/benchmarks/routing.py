"""Measures what routing by interest sends, in rooms of real nodes on loopback; see Tools/bench."""

import argparse
import json
import socket
import sys
import time
from collections.abc import Callable, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack

from huddle.cluster import Cluster, LocalNode

MOST_COPIES = 1.1
#: By how much idle traffic may differ, because heartbeats and probes fall differently into the interval.
IDLE_TOLERANCE = 1.1
IDLE_SECONDS = 10
CHANNELS, MEMBERS = 10_000, 64
#: The most subscriptions of one connection.
PER_CONNECTION = 64


class Subscriber:
    """Many subscriptions on one connection, which the Python package does not offer."""

    def __init__(self, stack: ExitStack, node: LocalNode, channels: Sequence[str]) -> None:
        connection = stack.enter_context(socket.socket(socket.AF_UNIX))
        connection.settimeout(120)
        connection.connect(node.path)
        self._file = connection.makefile("rb")
        self._channels = channels
        for channel in channels:
            connection.sendall(json.dumps({"op": "messages.subscribe", "channel": channel}).encode() + b"\n")

    def await_responses(self) -> None:
        for _ in self._channels:
            if "error" in (line := json.loads(self._file.readline())):
                sys.exit(f"cannot subscribe: {line}")

    def expect_own_names(self) -> None:
        """Reads one message on each channel, whose payload must be the channel's name."""
        received: set[int] = set()
        while len(received) < len(self._channels):
            line = json.loads(self._file.readline())
            payload = self._file.read(line["length"] + 1)[:-1] if "length" in line else None
            if not payload or payload.decode() != self._channels[line["subscription"] - 1]:
                sys.exit(f"unexpected: {line}")
            received.add(line["subscription"])


def subscribe(stack: ExitStack, nodes: Sequence[LocalNode], channels: Sequence[str]) -> list[Subscriber]:
    """Spreads the channels over the nodes."""
    parts = [channels[start:start + PER_CONNECTION] for start in range(0, len(channels), PER_CONNECTION)]
    subscribers = [Subscriber(stack, nodes[index % len(nodes)], part) for index, part in enumerate(parts)]
    for subscriber in subscribers:
        subscriber.await_responses()
    return subscribers


def start(stack: ExitStack, program: str, count: int) -> list[LocalNode]:
    return stack.enter_context(Cluster(program)).start(*(f"n{number}" for number in range(count)))


def bytes_sent(nodes: Sequence[LocalNode], during: Callable[[], object]) -> int:
    def total() -> int:
        return sum(peer.get("bytesSent", 0) for node in nodes for peer in node.request("peers")["peers"])

    before = total()
    during()
    return total() - before


def copies(stack: ExitStack, program: str) -> bool:
    """One of 16 members subscribes; the publisher's bytes include its heartbeats and all headers."""
    publisher, reader, *_ = start(stack, program, 16)
    ratios = []
    for count, size in (300, 100_000), (10_000, 1_400):
        with reader.subscribe("camera") as frames, ThreadPoolExecutor(1) as pool:
            def transfer() -> None:
                reading = pool.submit(lambda: [frames.receive(60) for _ in range(count)])
                for _ in range(count):
                    publisher.post("camera", bytes(size))
                reading.result()

            ratios.append(bytes_sent([publisher], transfer) / (count * size))
        print(f"one subscriber among 16 members, messages of {size:,} B: {ratios[-1]:.2f} copies")
    return max(ratios) <= MOST_COPIES


def idle(stack: ExitStack, program: str) -> bool:
    nodes = start(stack, program, 4)
    rates = []
    for count in 1, CHANNELS:
        subscribe(stack, nodes, [f"{count}/{number}" for number in range(count)])
        for node in nodes:
            node.publish("unread", "a member learns the subscriptions when it first publishes")
        time.sleep(3)
        rates.append(bytes_sent(nodes, lambda: time.sleep(IDLE_SECONDS)) / IDLE_SECONDS)
        print(f"4 idle members with {count:,} subscriptions: {rates[-1]:,.0f} B/s")
    return rates[1] <= IDLE_TOLERANCE * rates[0]


def scale(stack: ExitStack, program: str) -> bool:
    """Each channel has one subscriber, and gets one message; a mistake ends the program."""
    publisher, *others = start(stack, program, MEMBERS)
    for label, readers in (f"{len(others)} members", others), ("one member", others[:1]):
        channels = [f"{label}/{number}" for number in range(CHANNELS)]
        began = time.monotonic()
        subscribers = subscribe(stack, readers, channels)
        subscribed = time.monotonic()
        for channel in channels:
            publisher.post(channel, channel)
        publisher.flush(300)
        for subscriber in subscribers:
            subscriber.expect_own_names()
        print(f"{CHANNELS:,} channels on {label} of {MEMBERS}: subscribed in {subscribed - began:.1f} s,"
              f" delivered in {time.monotonic() - subscribed:.1f} s")
    return True


def main() -> int:
    measurements = {measure.__name__: measure for measure in (copies, idle, scale)}
    parser = argparse.ArgumentParser(prog="Tools/bench routing")
    parser.add_argument("--huddle", help=argparse.SUPPRESS)
    parser.add_argument("name", nargs="?", choices=measurements, help="default: all")
    options = parser.parse_args()
    misses = 0
    for name in [options.name] if options.name else measurements:
        with ExitStack() as stack:
            if not measurements[name](stack, options.huddle):
                print("MISSED")
                misses += 1
    return int(misses > 0)


if __name__ == "__main__":
    sys.exit(main())
