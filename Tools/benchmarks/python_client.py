"""Measures the Python package between two nodes on loopback, beside `huddle ping`; see Tools/bench."""

import json
import multiprocessing
import statistics
import subprocess
import sys
import time

import huddle
from huddle.cluster import Cluster, LocalNode

RUNS, ROUNDS, MESSAGES = 5, 1000, 200_000
PAYLOAD = bytes(64)


def serve(path: str) -> None:
    """Echoes each request, except that an empty one asks for a stream of messages."""
    node = huddle.connect(path)
    for message in node.subscribe("request"):
        if message.payload:
            node.publish("reply", message.payload, confirm="accepted")
        else:
            for _ in range(MESSAGES // 500):
                node.publish("reply", *[PAYLOAD] * 500, confirm="accepted")


def measure(program: str, node: LocalNode, replies: huddle.Subscription) -> tuple[float, float, float, float]:
    """Returns both median round trips in µs at one a millisecond, their ratio, and the messages a second."""
    lines = subprocess.check_output(
        [program, "ping", "bob", "--count", str(ROUNDS), "--interval", "1ms", "--json"], env=node.environment)
    samples = [json.loads(line).get("rttMilliseconds") for line in lines.splitlines()[:-1]]
    ping = statistics.median(samples) * 1e3
    times = []
    for _ in range(ROUNDS):
        time.sleep(0.001)
        start = time.perf_counter()
        node.publish("request", PAYLOAD, confirm="accepted")
        replies.receive(30)
        times.append((time.perf_counter() - start) * 1e6)
    start = time.perf_counter()
    node.publish("request", b"")
    for _ in range(MESSAGES):
        replies.receive(30)
    rate = MESSAGES / (time.perf_counter() - start)
    return statistics.median(times), ping, statistics.median(times) / ping, rate


def main(program: str) -> int:
    """Prints the medians of all runs, and fails if one misses its target."""
    with Cluster(program) as mesh:
        ada, bob = mesh.start("ada", "bob")
        replies = ada.subscribe("reply")
        multiprocessing.get_context("spawn").Process(target=serve, args=(bob.path,), daemon=True).start()
        mesh.wait_until(lambda: ada.publish("request", PAYLOAD).received)
        replies.receive(30)
        runs = [measure(program, ada, replies) for _ in range(RUNS)]
        for child in multiprocessing.active_children():
            child.kill()
    python, ping, ratio, rate = (statistics.median(run[column] for run in runs) for column in range(4))
    print(f"round trip: Python {python:.0f} µs, huddle ping {ping:.0f} µs, ratio {ratio:.2f} (at most 4)")
    print(f"received: {rate:,.0f} messages a second (at least 20,000)")
    return int(ratio > 4 or rate < 20_000)


if __name__ == "__main__":
    sys.exit(main(sys.argv[1]))
