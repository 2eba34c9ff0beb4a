"""Measures how true the links of the namespaces backend are, and how Huddle shares one with TCP."""

import csv
import itertools
import json
import math
import os
import re
import socket
import statistics
import subprocess
import sys
import tempfile
import timeit
from pathlib import Path
from typing import Any

PINGS, LOSS, TRIES = 2000, 0.05, 3


def run(huddle: str, folder: Path, **keys: Any) -> Path:
    """Runs an experiment on the hosts a and b, and returns the folder of its results."""
    file = folder / "hosts.json5"
    file.write_text(json.dumps({"backend": "namespaces", "nodes": ["a", "b"], **keys}))
    done = subprocess.run([huddle, "lab", "run", file, "--allow-programs", "--out", folder / "out"],
                          capture_output=True, text=True)
    if done.returncode != 0:
        sys.exit(done.stdout + done.stderr)
    return folder / "out"


def client(*command: str) -> dict[str, Any]:
    return {"kind": "program", "from": "a", "command": command}


def ping(huddle: str, folder: Path) -> bool:
    links = [{"rtt": "20ms"}, {"from": "a", "to": "b", "loss": f"{100 * LOSS}%"}]
    out = run(huddle, folder, duration="40s", links=links,
              workload=[client("ping", "-c", str(PINGS), "-i", "0.01", "b")])
    times = sorted(map(float, re.findall(r"time=([\d.]+)", (out / "a.log").read_text())))
    median, loss = statistics.median(times), 1 - len(times) / PINGS
    margin = 1.96 * math.sqrt(LOSS * (1 - LOSS) / PINGS)
    print(f"ping over 20 ms: median {median} ms, p99 {times[len(times) * 99 // 100]} ms;"
          f" loss {loss:.2%} for {LOSS:.0%} ± {margin:.2%}")
    return abs(median - 20) <= 1 and abs(loss - LOSS) <= margin


def iperf(huddle: str, folder: Path) -> bool:
    server = {"kind": "server", "from": "b", "command": ["iperf3", "-s"],
              "ready": ["sh", "-c", "ss -ltn | grep :5201"]}
    out = run(huddle, folder, duration="13s", links=[{"rtt": "20ms", "rate": "100Mbit/s"}],
              workload=[server, client("iperf3", "-c", "b", "-t", "10", "-f", "m")])
    rate = float(re.findall(r"([\d.]+) Mbits/sec +receiver", (out / "a.log").read_text())[0])
    print(f"iperf3 over 100 Mbit/s and 20 ms: {rate} Mbit/s")
    return rate >= 90


def execute(huddle: str, _: Path) -> bool:
    """Measures `huddle lab exec` against a server on loopback."""
    def behind(conditions: str, *command: str) -> str:
        return subprocess.check_output([huddle, "lab", "exec", conditions, "--", *command], text=True)

    starts = timeit.repeat(lambda: behind("rtt 20ms", "true"), number=1, repeat=10)
    pings = behind("rtt 20ms", "sh", "-c", "ping -c 500 -i 0.01 $HUDDLE_MACHINE")
    times = sorted(map(float, re.findall(r"time=([\d.]+)", pings)))
    with socket.create_server(("127.0.0.1", 0)) as free:
        port = str(free.getsockname()[1])
    rates = []
    for way in "--interval=0", "--reverse":
        command = ["iperf3", "--server", "--one-off", "--forceflush", "--bind", "127.0.0.1", "--port", port]
        with subprocess.Popen(command, stdout=subprocess.PIPE) as server:
            assert server.stdout and server.stdout.readline()
            report = behind("rtt 20ms rate 500Mbit/s", "iperf3", "-Jc", "127.0.0.1", "-p", port, way)
            server.communicate()
        rates.append(json.loads(report)["end"]["sum_received"]["bits_per_second"] / 1e6)
    print(f"lab exec: starts in {statistics.median(starts):.3f} s, at most {max(starts):.3f} s;"
          f" ping over 20 ms: median {statistics.median(times)} ms, p99 {times[len(times) * 99 // 100]} ms;"
          f" iperf3 over 500 Mbit/s: {rates[0]:.0f} up, {rates[1]:.0f} down")
    return max(starts) < 0.5 and abs(statistics.median(times) - 20) <= 1 and min(rates) >= 450


def codel(huddle: str, folder: Path) -> bool:
    medians = []
    for congestion, aqm in itertools.product(["cubic", "bbr"], ["taildrop", "codel"]):
        flows = {"kind": "bulk", "lane": "tcp", "congestion": congestion, "from": ["a", "b"], "to": "c"}
        out = run(huddle, folder, duration="12s", warmup="2s", nodes=["a", "b", "c"], workload=[flows],
                  links=[{"rtt": "20ms"}],
                  bottlenecks=[{"to": "c", "rate": "10Mbit/s", "queue": "200ms", "aqm": aqm}])
        metrics = json.loads((out / "result.json").read_text())["runs"][0]["metrics"]
        print(f"two {congestion} flows over 10 Mbit/s with {aqm}: queue {metrics['queue.delay.p50']} ms;",
              *(f"{metrics[f'tcp.goodput({host}, c)'] / 1e6:.1f}" for host in "ab"), "Mbit/s")
        medians += [metrics["queue.delay.p50"]] if aqm == "codel" else []
    return bool(max(medians) < 20)


def shares(huddle: str, folder: Path, congestion: str, seed: int) -> list[float]:
    """Returns Huddle's share of each second on a link that loses 2 % from 6 to 12 s."""
    out = run(huddle, folder, duration="24s", seed=seed, links=[{"rtt": "20ms", "rate": "20Mbit/s"}],
              workload=[{"kind": "bulk"},
                        {"kind": "bulk", "lane": "tcp", "congestion": congestion, "at": "1s"}],
              timeline=[{"at": "6s", "fault": "link", "loss": "2%", "for": "6s"}])
    with open(out / "samples.csv", newline="") as file:
        rates = {(row["metric"], int(float(row["t_s"]))): float(row["value"]) for row in csv.DictReader(file)}
    pairs = [(rates["bulk.goodput", second], rates.get(("tcp.goodput", second), 0)) for second in range(24)]
    return [own / max(own + other, 1) for own, other in pairs]


def share(huddle: str, folder: Path) -> bool:
    for congestion in "cubic", "bbr":
        tries = [shares(huddle, folder, congestion, seed) for seed in range(1, TRIES + 1)]
        figures = {"during the loss": [statistics.mean(each[7:12]) for each in tries],
                   "worst of the next 4 s": [min(each[12:16]) for each in tries],
                   "afterwards": [statistics.mean(each[16:]) for each in tries]}
        print(f"Huddle's share beside {congestion}:", "; ".join(
            f"{name} {statistics.median(values):.0%} ({min(values):.0%} to {max(values):.0%})"
            for name, values in figures.items()))
    return True


if __name__ == "__main__":
    measurements = {measure.__name__: measure for measure in (ping, iperf, execute, codel, share)}
    if unknown := set(sys.argv[2:]) - set(measurements):
        sys.exit(f"unknown measurement {unknown.pop()}; choose from {', '.join(measurements)}")
    with tempfile.TemporaryDirectory() as scratch:
        holds = [measurements[name](os.path.abspath(sys.argv[1]), Path(scratch))
                 for name in sys.argv[2:] or measurements]
    sys.exit(0 if all(holds) else 1)
