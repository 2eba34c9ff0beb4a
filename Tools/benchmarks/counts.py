"""Counts a node's instructions, allocations and system calls with callgrind; see Tools/bench.

The node joins a room whose other members run at full speed in another process. What it does while
idle, such as answering heartbeats, is measured too and subtracted.
"""

import json
import re
import subprocess
import sys
import tempfile
from pathlib import Path

COUNTERS = ("instructions", "allocations", "system calls")
ALLOCATORS = {"malloc", "calloc", "realloc", "posix_memalign", "aligned_alloc"}


def read_dump(path: Path) -> list[float]:
    """Returns the values of COUNTERS in one dump."""
    text = path.read_text(encoding="utf-8", errors="replace")
    header = dict(re.findall(r"^(events|summary): (.*)$", text, re.MULTILINE))
    totals = dict(zip(header["events"].split(), map(int, header["summary"].split())))
    calls = re.findall(r"^cfn=(\w+)\S*\ncalls=(\d+)", text, re.MULTILINE)
    allocations = sum(int(count) for name, count in calls if name in ALLOCATORS)
    # Only under valgrind is reading the clock a system call.
    clock_reads = sum(int(count) for name, count in calls if name == "clock_gettime")
    return [totals["Ir"], allocations, totals.get("sysCount", 0) - clock_reads]


def measure(program: str, members: int, dumps: Path) -> dict[str, list[float]]:
    """Returns the counters of each workload per unit of work."""
    peers = str(members - 1)
    output = dumps / f"callgrind-{members}"
    with tempfile.TemporaryDirectory() as folder, subprocess.Popen(
        [program, "echo", folder, peers], stdout=subprocess.PIPE, text=True
    ) as room:
        try:
            assert room.stdout
            link = room.stdout.readline().strip()
            lines = subprocess.check_output(
                ["valgrind", "-q", "--tool=callgrind", "--collect-systime=yes"]
                + ["--compress-strings=no", "--dump-before=getppid"]
                + [f"--callgrind-out-file={output}", program, "counts", folder, peers, link],
                text=True,
                timeout=600,
            ).splitlines()
        finally:
            room.kill()
    *phases, (idle, idle_counts) = [
        (json.loads(line), read_dump(Path(f"{output}.{2 * index + 2}")))
        for index, line in enumerate(lines)
    ]
    return {
        phase["name"]: [
            (count - rest * phase["seconds"] / idle["seconds"]) / phase["units"]
            for count, rest in zip(counts, idle_counts)
        ]
        for phase, counts in phases
    }


def main(program: str, dumps: str, *sizes: str) -> int:
    """Prints each count beside its threshold, and fails if one exceeds it."""
    thresholds = json.loads(Path(__file__).with_name("counts.json").read_text(encoding="utf-8"))
    failed = False
    print(f"{'per':<16}{'members':>8}" + "".join(f"{name + ' (limit)':>25}" for name in COUNTERS))
    for members in sizes or ("2", "64"):
        for name, counts in measure(program, int(members), Path(dumps)).items():
            pairs = list(zip(counts, thresholds[name]))
            cells = [f"{count:,.{2 if count < 100 else 0}f} ({limit:,})" for count, limit in pairs]
            verdict = "  EXCEEDED" if any(count > limit for count, limit in pairs) else ""
            print(f"{name:<16}{members:>8}" + "".join(f"{cell:>25}" for cell in cells) + verdict)
            failed = failed or bool(verdict)
    print(f"The profiles are in {dumps}; read them with callgrind_annotate --threshold=100.")
    return int(failed)


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
