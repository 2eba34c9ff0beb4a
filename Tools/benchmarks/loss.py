"""Compares Huddle with ENet and ngtcp2 through `huddle lab relay`; see Tools/bench.

The programs of one row run at the same time, each through a relay of its own with the same seed.
"""

import argparse
import itertools
import json
import statistics
import subprocess
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from pathlib import Path
from typing import NamedTuple

STREAM_SECONDS, BULK_SECONDS = 20, 5
STREAMS = ("Huddle", "ENet")
BULKS = (*STREAMS, "ngtcp2 cubic", "ngtcp2 bbr2")
COLORS = "#0072b2 #d55e00 #009e73 #cc79a7"
PORTS = itertools.cycle(range(20000, 30000))


class Link(NamedTuple):
    loss: int
    in_bursts: bool
    has_jitter: bool

    def conditions(self) -> str:
        loss = f" loss {self.loss}%" + " loss_burst 3" * self.in_bursts if self.loss else ""
        return "rate 50Mbit/s delay 10ms" + loss + " jitter 3ms" * self.has_jitter

    def label(self) -> str:
        return f"{self.loss} %" + ", bursts" * self.in_bursts + ", jitter" * self.has_jitter


LINKS = [
    Link(loss, in_bursts, has_jitter)
    for has_jitter in (False, True)
    for in_bursts in (False, True)
    for loss in (0, 1, 5, 10, 20)
    if loss or not in_bursts
]


def start(stack: ExitStack, *command: object) -> None:
    """Runs a command until the stack is closed."""
    quiet = subprocess.DEVNULL
    process = stack.enter_context(subprocess.Popen(list(map(str, command)), stdout=quiet, stderr=quiet))
    stack.callback(process.kill)


def download(stack: ExitStack, controller: str, folder: Path, port: int, relay: int) -> int:
    """Returns the bytes that ngtcp2 delivers in BULK_SECONDS after its first byte."""
    key, certificate, copy = folder / "key", folder / "certificate", folder / "in" / "file"
    subprocess.run(
        ["openssl", "req", "-x509", "-newkey", "ed25519", "-nodes", "-subj", "/CN=localhost"]
        + ["-keyout", str(key), "-out", str(certificate)],
        check=True,
        capture_output=True,
    )
    copy.parent.mkdir()
    with open(folder / "file", "wb") as file:
        file.truncate(200_000_000)
    start(stack, "/usr/sbin/gtlsserver", "-q", f"--cc={controller}", "-d", folder, "127.0.0.1", port, key,
          certificate)
    time.sleep(0.2)
    start(stack, "gtlsclient", "-q", "--handshake-timeout=60s", f"--download={copy.parent}", "127.0.0.1",
          relay, "https://localhost/file")
    deadline = time.monotonic() + 60
    while not copy.exists() or not copy.stat().st_size:
        if time.monotonic() > deadline:
            raise TimeoutError("ngtcp2 did not connect")
        time.sleep(0.01)
    time.sleep(BULK_SECONDS)
    return copy.stat().st_size


def trial(options: argparse.Namespace, workload: str, name: str, link: Link, seed: int) -> list[float]:
    """Returns a stream's p99 and p99.9 delays and bytes sent per byte, or the Mbit/s of a transfer."""
    port, relay = next(PORTS), next(PORTS)
    seconds = STREAM_SECONDS if workload == "stream" else BULK_SECONDS
    with tempfile.TemporaryDirectory() as folder, ExitStack() as stack:
        start(stack, options.huddle, "lab", "relay", "--listen", relay, "--to", port, "--seed", seed,
              "--fault", link.conditions())
        time.sleep(0.3)
        if name.startswith("ngtcp2"):
            return [download(stack, name.split()[1], Path(folder), port, relay) * 8e-6 / seconds]
        # Linux doubles the requested size.
        buffer = 212_992 // 2 if options.default_buffers else 0
        command = (
            [options.peer, workload, folder, seconds, port, relay, buffer]
            if name == "Huddle"
            else [options.enet, workload, seconds, port, relay]
        )
        result = json.loads(subprocess.check_output(list(map(str, command)), timeout=180))
    if workload == "bulk":
        return [result["bytes"] * 8e-6 / seconds]
    delays = sorted(result["delays"])
    percentiles = [delays[len(delays) * permille // 1000] for permille in (990, 999)]
    return [*percentiles, result["sent"] / (200 * len(delays))]


def measure(options: argparse.Namespace, seed: int) -> dict[Link, list[float]]:
    """Returns one run of all rows; streams are light enough to run nine rows at once."""
    rows: dict[Link, list[float]] = {link: [] for link in LINKS}
    groups = [("stream", STREAMS, LINKS[:9]), ("stream", STREAMS, LINKS[9:])] * (not options.bulk_only)
    for workload, names, links in [*groups, *(("bulk", BULKS, [link]) for link in LINKS)]:
        with ThreadPoolExecutor(len(links) * len(names)) as pool:
            for link, result in [
                (link, pool.submit(trial, options, workload, name, link, seed))
                for link in links
                for name in names
            ]:
                rows[link] += result.result()
    return rows


def plot(rows: dict[Link, list[float]], path: str) -> None:
    """Draws the rows with random loss and no jitter."""
    data = "\n".join(" ".join(map(str, [link.loss, *rows[link]])) for link in LINKS[:5])

    def curves(names: tuple[str, ...], columns: range) -> str:
        return ",".join(f"$rows using 1:{column} title '{name}'" for name, column in zip(names, columns))

    script = f"""$rows << END\n{data}\nEND
        set terminal pngcairo size 900,340 font 'sans,10'; set output '{path.replace("'", "''")}'
        set multiplot layout 1,2; set style data linespoints; set grid; set xtics (0,1,5,10,20)
        set for [i=1:4] linetype i linewidth 2 pointtype 2*i+3 linecolor rgb word('{COLORS}', i)
        set xlabel 'Random loss in each direction, %'; set key below; set bmargin 6
        set title 'One-way delay of a 60 Hz reliable stream, p99, ms'; set logscale y
        plot [][5:] {curves(STREAMS, range(2, 6, 3))}
        set title 'Goodput on a 50 Mbit/s link, Mbit/s'; unset logscale y
        plot [][0:50] {curves(BULKS, range(8, 12))}
    """
    subprocess.run(["gnuplot"], input=script, text=True, check=True)


def main() -> None:
    parser = argparse.ArgumentParser(prog="Tools/bench loss")
    for program in ("huddle", "peer", "enet"):
        parser.add_argument(f"--{program}", help=argparse.SUPPRESS)
    parser.add_argument("--runs", type=int, choices=range(1, 100), metavar="N", default=5,
                        help="report the median of N runs (default: 5)")
    parser.add_argument("--default-buffers", action="store_true",
                        help="give Huddle Linux's default socket buffers of 212,992 bytes")
    choice = parser.add_mutually_exclusive_group()
    choice.add_argument("--bulk-only", action="store_true", help="measure goodput only")
    choice.add_argument("--plot", metavar="PNG", help="also draw the results")
    options = parser.parse_args()
    runs = [measure(options, seed) for seed in range(1, options.runs + 1)]
    rows: dict[Link, list[float]] = {
        link: [statistics.median(cell) for cell in zip(*(run[link] for run in runs))] for link in LINKS
    }
    columns = [f"{name} {unit}" for name in STREAMS for unit in ("p99 ms", "p99.9 ms", "bytes/byte")]
    columns = columns * (not options.bulk_only) + [f"{name} Mbit/s" for name in BULKS]
    print(f"{'loss':<22}" + "  ".join(columns))
    for link, row in rows.items():
        cells = [f"{value:>{len(column)}.1f}" for value, column in zip(row, columns)]
        print(f"{link.label():<22}" + "  ".join(cells))
    if options.plot:
        plot(rows, options.plot)


if __name__ == "__main__":
    main()
