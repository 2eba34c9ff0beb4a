"""Measures the manual's table of bulk throughput in one run; see Tools/bench.

Each round measures every row and its baseline, so that a change in the machine's speed affects all alike.
"""

import json
import statistics
import subprocess
import sys

ROUNDS, SECONDS = 7, "1"
BULK, PIPE = "bulk, one channel, 64 KiB messages", "sealed pipe between two threads"
CPU, ETHERNET = "processor time, both ends", ", Ethernet's size"

# Each row has a label, the name of its figure and the name of its baseline.
ROWS = [
    ("1,452-byte datagrams, against ENet", BULK + ETHERNET, "ENet: " + BULK),
    ("1,452-byte datagrams, against the pipe", BULK + ETHERNET, PIPE + ETHERNET),
    ("The same with AEGIS-256", BULK + ETHERNET + ", AEGIS-256", PIPE + ETHERNET),
    ("65,488-byte datagrams, against the pipe", BULK, PIPE),
    ("The same with ChaCha20-Poly1305", BULK + ", ChaCha20", PIPE + ", ChaCha20"),
    *((f"{loss} % loss, against none", f"{loss} % lost, on loopback", BULK) for loss in (1, 5, 10, 20)),
    ("CPU s/GB at 1,452 bytes, against 65,488", CPU + ETHERNET, CPU),
    ("The same with AEGIS-256, against AES-GCM", CPU + ETHERNET + ", AEGIS-256", CPU + ETHERNET),
]


def figures(command: list[str], prefix: str = "") -> dict[str, float]:
    """Runs a benchmark that prints rows as JSON, and returns their figures by name."""
    output = subprocess.check_output(command, text=True)
    return {prefix + row["name"]: row["figure"] for row in map(json.loads, output.splitlines())}


def measure_round(huddle: str, enet: str) -> dict[str, float]:
    """Returns one figure for each name in ROWS."""
    bulk = [huddle, "bench", "bulk", "--json", "--seconds", SECONDS]
    result = figures([enet, SECONDS], "ENet: ") | figures(bulk)
    result |= figures([huddle, "bench", "lossy", "--json", "--seconds", SECONDS])
    return result


def main(huddle: str, enet: str) -> None:
    """Prints the medians of each row, their ratio, and the range of the ratios in single rounds."""
    rounds = [measure_round(huddle, enet) for _ in range(ROUNDS)]
    print(f"{'MB/s, unless noted':<44}{'Huddle':>8}{'Baseline':>10}{'Ratio':>7}  Range")
    for label, name, baseline in ROWS:
        if name not in rounds[0]:
            print(f"{label:<44}needs a program with libsodium 1.0.19 or later")
            continue
        ours, theirs = (statistics.median(each[key] for each in rounds) for key in (name, baseline))
        ratios = [each[name] / each[baseline] for each in rounds]
        print(f"{label:<44}{ours:>8.1f}{theirs:>10.1f}{ours / theirs:>7.2f}"
              f"  {min(ratios):.2f} to {max(ratios):.2f}")


if __name__ == "__main__":
    main(*sys.argv[1:])
