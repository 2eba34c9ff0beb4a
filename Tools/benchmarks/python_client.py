"""Measures the Python package between two hosts, in turns with NATS and zenoh; see Tools/bench."""

import argparse
import signal
import statistics
import sys
import time
from collections.abc import Callable
from contextlib import ExitStack
from typing import NamedTuple

from huddle_peer import HuddlePeer
from message_peer import Link, Peer
from nats_peer import NatsPeer
from zenoh_peer import ZenohPeer

ROUND_TRIPS = 1000
#: NATS drops a subscriber that is 64 MiB behind, so no stream is larger.
STREAM_BYTES = 60_000_000
STREAM_MESSAGES = 200_000
#: The seconds after which a measurement counts as stuck.
TIME_LIMIT = 30


class Target(NamedTuple):
    """The bound of Huddle's figure divided by that of a peer."""

    peer: str
    ratio: float


class Row(NamedTuple):
    label: str
    measure: Callable[[Peer], float]
    is_time: bool
    target: Target | None


def round_trip(size: int, pause: float, target: Target | None = None) -> Row:
    pace = f"every {pause * 1e3:g} ms" if pause else "back to back"
    return Row(f"round trip of {size:,} B, {pace}, µs",
               lambda peer: statistics.median(peer.round_trips(ROUND_TRIPS, bytes(size), pause)) * 1e6,
               True, target)


def call(size: int, pause: float, target: Target) -> Row:
    return Row(f"call with {size:,} B, every {pause * 1e3:g} ms, µs",
               lambda peer: statistics.median(peer.calls(ROUND_TRIPS, bytes(size), pause)) * 1e6,
               True, target)


def stream(size: int, target: Target) -> Row:
    count = min(STREAM_MESSAGES, STREAM_BYTES // size)
    unit, scale = ("MB/s", size / 1e6) if size >= 10_000 else ("messages/s", 1)

    def rate(peer: Peer) -> float:
        start = time.perf_counter()
        peer.receive_stream(count, size)
        return count * scale / (time.perf_counter() - start)

    return Row(f"stream of {size:,} B, {unit}", rate, False, target)


ROWS = [
    round_trip(64, 0, Target("NATS", 0.5)),
    round_trip(64, 0.001, Target("NATS", 0.5)),
    round_trip(900, 0.003, Target("NATS", 0.5)),
    call(64, 0.001, Target("NATS", 1.3)),
    stream(64, Target("zenoh", 1)),
    stream(300, Target("zenoh", 1)),
    stream(1_000_000, Target("NATS", 3)),
    stream(200_000, Target("NATS", 3)),
]


def compare(row: Row, peers: dict[str, Peer], runs: int) -> bool:
    """Prints the medians of runs in turns, and returns whether the median ratio meets the target."""
    results: dict[str, list[float]] = {name: [] for name in peers}
    for _ in range(runs):
        for name, peer in peers.items():
            signal.alarm(TIME_LIMIT)
            results[name].append(row.measure(peer))
    ours = results.pop("Huddle")
    print(f"{row.label}: {statistics.median(ours):,.0f}")
    is_met = True
    for name, theirs in results.items():
        ratios = sorted(mine / other for mine, other in zip(ours, theirs))
        ratio = statistics.median(ratios)
        text = (f"    {name} {statistics.median(theirs):,.0f}: "
                f"ratio {ratio:.2f} ({ratios[0]:.2f} to {ratios[-1]:.2f})")
        if row.target and row.target.peer == name:
            is_met = ratio <= row.target.ratio if row.is_time else ratio >= row.target.ratio
            text += f", target {row.target.ratio:g}" + ("" if is_met else "  MISSED")
        print(text, flush=True)
    return is_met


def give_up(*_: object) -> None:
    raise TimeoutError("a measurement is stuck")


def main() -> int:
    parser = argparse.ArgumentParser(prog="Tools/bench python")
    parser.add_argument("--huddle", help=argparse.SUPPRESS)
    parser.add_argument("--runs", type=int, default=7, metavar="N", help="runs of each row (default: 7)")
    parser.add_argument("text", nargs="?", default="", help="measure only the rows with this text")
    options = parser.parse_args()
    signal.signal(signal.SIGALRM, give_up)
    signal.alarm(TIME_LIMIT)
    with ExitStack() as stack:
        link = Link(stack)
        ours = HuddlePeer(link, options.huddle)
        peers: dict[str, Peer] = {"Huddle": ours, "NATS": NatsPeer(link), "zenoh": ZenohPeer(link)}
        print(f"Huddle encrypts with {ours.cipher}; the others do not encrypt.")
        results = [compare(row, peers, options.runs) for row in ROWS if options.text in row.label]
    return int(not all(results))


if __name__ == "__main__":
    sys.exit(main())
