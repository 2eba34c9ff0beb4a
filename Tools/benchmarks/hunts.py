"""Measures how soon `huddle lab hunt` finds known bugs, and that it finds none in programs without them."""

import json
import os
import shutil
import statistics
import subprocess
import sys
import tempfile
import time
from pathlib import Path
from typing import Any

ROOT = Path(__file__).resolve().parents[2]
FOLDERS = {"counter": "Sources/Examples/Counter", "lock": "Tests/CommandTests/Hunts",
           "reader": "Tests/CommandTests/Hunts", "redis": "Sources/Examples/LostWrites",
           "nats": "Sources/Examples/PowerCut", "etcd": "Sources/Examples/StaleReads"}
TRIES, SECONDS, FAULTS, RUNS = 5, 300, 3, 40


def hunt(huddle: str, file: Path, *options: str) -> tuple[Any, float]:
    """Returns the summary of a hunt, and the seconds that it took."""
    start = time.monotonic()
    environment = {**os.environ, "PYTHONPATH": str(ROOT / "Sources/Clients/python"),
                   "PYTHONPYCACHEPREFIX": str(file.parent / "cache")}
    done = subprocess.run([huddle, "lab", "hunt", file.name, "--allow-programs", "--json", *options],
                          cwd=file.parent, env=environment, capture_output=True, text=True)
    if done.returncode not in (0, 3):
        sys.exit(done.stdout + done.stderr)
    return json.loads(done.stdout), time.monotonic() - start


def finds_bug(huddle: str, file: Path, faults: int) -> bool:
    times, sizes = [], []
    for _ in range(TRIES):
        summary, seconds = hunt(huddle, file, "--for", f"{SECONDS}s")
        finding = summary.get("finding")
        is_meant = finding and finding["check"]["expectation"].startswith(("the check", "the history"))
        if is_meant and seconds <= SECONDS:
            times.append(seconds)
            sizes.append(len(finding["faults"]))
        print(f"  {seconds:.0f} s, {summary['passedRuns']} runs passed; {finding}", flush=True)
    print(f"{file.stem}: found and shrunk in {len(times)} of {TRIES} tries, median"
          f" {statistics.median(times or [0]):.0f} s, at most {max(times, default=0):.0f} s; faults {sizes}")
    return sum(size <= faults for size in sizes) >= TRIES - 1


def passes(huddle: str, file: Path, runs: int) -> bool:
    summary, seconds = hunt(huddle, file, "--runs", str(runs))
    print(f"{file.stem}, without the bug: {summary['passedRuns']} runs passed and {summary['invalidRuns']}"
          f" were invalid, in {seconds:.0f} s; finding: {summary.get('finding')}", flush=True)
    return bool(summary["passedRuns"] == runs)


def measure(huddle: str, name: str) -> bool:
    with tempfile.TemporaryDirectory() as folder:
        file = Path(shutil.copytree(ROOT / FOLDERS[name], f"{folder}/{name}"), f"{name}.json5")
        if name == "redis":
            return all([finds_bug(huddle, file, 2), passes(huddle, file.with_stem("etcd"), 20)])
        is_found = finds_bug(huddle, file, FAULTS)
        if name == "nats":
            return is_found
        if name == "etcd":
            file.write_text(file.read_text().replace('"serializable"]', '"linearizable"]'))
            return passes(huddle, file, 20) and is_found
        file.write_text(file.read_text().replace(f'"{name}.py"]', f'"{name}.py", "--fixed"]'))
        return passes(huddle, file, RUNS) and is_found


if __name__ == "__main__":
    if unknown := set(sys.argv[2:]) - set(FOLDERS):
        sys.exit(f"unknown program {unknown.pop()}; choose from {', '.join(FOLDERS)}")
    holds = [measure(os.path.abspath(sys.argv[1]), name) for name in sys.argv[2:] or FOLDERS]
    sys.exit(0 if all(holds) else 1)
