"""Measures the goodput of a transfer's first seconds on a lossy link, once for each seed; see Tools/bench."""

import argparse
import csv
import json
import random
import statistics
import subprocess
import sys
import tempfile
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

SECONDS = 5
#: The least goodput, as a share of the link's rate.
TARGET = 0.7


def goodput(options: argparse.Namespace, seed: int) -> float:
    """Returns the Mbit/s of a transfer that follows two seconds of small echoes."""
    experiment = {
        "seed": seed, "nodes": ["a", "b"], "duration": f"{2 + SECONDS}s",
        "links": [{"rate": f"{options.rate}Mbit/s", "rtt": f"{options.rtt}ms", "loss": f"{options.loss}%"}],
        "workload": [{"kind": "echo", "rate": "50/s", "for": "2s"}, {"kind": "bulk", "at": "2s"}]}
    with tempfile.TemporaryDirectory() as folder:
        file = Path(folder, "start.json5")
        file.write_text(json.dumps(experiment))
        done = subprocess.run([options.huddle, "lab", "run", file, "--out", f"{folder}/out"],
                              capture_output=True, text=True)
        if done.returncode != 0:
            sys.exit(done.stdout + done.stderr)
        with open(f"{folder}/out/samples.csv", newline="") as samples:
            rows = [row for row in csv.DictReader(samples) if row["metric"] == "bulk.goodput"]
    return statistics.mean(float(row["value"]) for row in rows) / 1e6


def main() -> int:
    parser = argparse.ArgumentParser(prog="Tools/bench start")
    parser.add_argument("--huddle", help=argparse.SUPPRESS)
    parser.add_argument("--rate", type=int, default=10, metavar="MBIT/S", help="default: 10")
    parser.add_argument("--rtt", type=int, default=100, metavar="MS", help="default: 100")
    parser.add_argument("--loss", type=int, default=20, metavar="PERCENT", help="each way; default: 20")
    parser.add_argument("--runs", type=int, default=20, metavar="N", help="default: 20")
    parser.add_argument("--seed", type=int, default=random.randrange(1 << 30), help="default: random")
    options = parser.parse_args()
    seeds = range(options.seed, options.seed + options.runs)
    with ThreadPoolExecutor(4) as pool:
        results = sorted(zip(pool.map(lambda seed: goodput(options, seed), seeds), seeds))
    print(f"{options.runs} seeds from {options.seed}: median {statistics.median(r for r, _ in results):.1f}"
          f" Mbit/s, from {results[0][0]:.1f} to {results[-1][0]:.1f}")
    misses = [(rate, seed) for rate, seed in results if rate < TARGET * options.rate]
    for rate, seed in misses:
        print(f"seed {seed}: {rate:.1f} Mbit/s  MISSED")
    return int(bool(misses))


if __name__ == "__main__":
    sys.exit(main())
