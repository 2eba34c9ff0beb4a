"""Compares file transfers with TCP on uneven links, and with scp on a free one; see Tools/bench."""

import argparse
import getpass
import json
import os
import re
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable
from contextlib import ExitStack
from pathlib import Path

from servers import HUDDLE, retry
from namespaces import Host
from sharing import Viewer, in_sync, make_film

RECEIVER = "10.79.0.2"


class Pair:
    """Two hosts in one room, joined by the uneven link `command`, or else by a veth pair."""

    def __init__(self, stack: ExitStack, command: list[str] | None) -> None:
        self.stack, self.hosts = stack, (Host(stack), Host(stack))
        self.sender, self.receiver = self.hosts
        self.folder = Path(stack.enter_context(tempfile.TemporaryDirectory(dir="/var/tmp")))
        if command:
            link = self.start(command)
            assert link.stdout and link.stdout.readline()
        else:
            subprocess.run("ip link add left type veth peer name right".split(), check=True)
        for number, (host, device) in enumerate(zip(self.hosts, ["left", "right"]), 1):
            subprocess.run(["ip", "link", "set", device, "netns", str(host.pid)], check=True)
            host.run("sh", "-ec", f"""ip link set lo up; ip addr add 10.79.0.{number}/24 dev {device}
                ip link set {device} addrgenmode none; ip link set {device} up""")
            inbox = ["--accept", "all", "--accept-dir", f"{self.folder}/in"]
            host.run(HUDDLE, "up", "--detach", "--name", f"n{number}", *inbox)
            stack.callback(host.run, HUDDLE, "down")
        code = json.loads(self.sender.run(HUDDLE, "invite", "--json"))["code"]
        self.receiver.run(HUDDLE, "join", code, "--at", "10.79.0.1")

    def start(self, command: list[str]) -> subprocess.Popen[str]:
        process = self.stack.enter_context(subprocess.Popen(command, text=True, stdout=subprocess.PIPE))
        self.stack.callback(process.terminate)
        return process

    def make_file(self, megabytes: int) -> str:
        """Writes a new file of random bytes, in place of the previous one and its copies."""
        script = f"rm -rf in file copy; head -c {megabytes}MB /dev/urandom >file; sync"
        subprocess.run(["sh", "-ec", script], cwd=self.folder, check=True)
        return f"{self.folder}/file"

    def time(self, *command: str) -> float:
        """The seconds that a command of the sender takes, with a sync after it."""
        start = time.monotonic()
        self.sender.run(*command)
        os.sync()
        return time.monotonic() - start

    def beside_ping(self, work: Callable[[], float]) -> tuple[float, float]:
        """Returns the result of `work`, and the 95th percentile of ping in ms meanwhile."""
        ping = self.start([*self.sender.enter, "ping", "-i", "0.02", RECEIVER])
        result = work()
        ping.terminate()
        times = map(float, re.findall(r"time=([\d.]+)", ping.communicate()[0]))
        return result, statistics.quantiles(times, n=20)[-1]


def uneven(link: str, jitter: float) -> bool:
    with ExitStack() as stack:
        pair = Pair(stack, [link, "100", "3", str(jitter)])
        pair.start([*pair.receiver.enter, "iperf3", "--server", "--one-off"])
        idle = pair.beside_ping(lambda: pair.time("sleep", "3"))[1]

        def tcp() -> float:
            report = pair.sender.run("iperf3", "--client", RECEIVER, "-C", "cubic", "--time", "8", "--json")
            return float(json.loads(report)["end"]["sum_received"]["bits_per_second"]) / 1e6

        def perf() -> float:
            report = pair.sender.run(HUDDLE, "perf", "n2", "--seconds", "8", "--json").splitlines()[-1]
            return float(json.loads(report)["goodputBitsPerSecond"]) / 1e6

        path = pair.make_file(80)
        rows = [pair.beside_ping(work) for work in (tcp, perf, lambda: 640 / pair.time(HUDDLE, "send", path))]
    print(f"±{jitter:g} ms: idle ping p95 {idle:.1f} ms")
    for name, (rate, ping) in zip(["TCP", "messages", "file"], rows):
        print(f"  {name:9}{rate:5.1f} Mbit/s, {rate / rows[0][0]:.2f} times TCP; ping p95 {ping:.1f} ms")
    return min(rows[1][0], rows[2][0]) >= 0.7 * rows[0][0] and rows[2][1] <= idle + 15


def film(link: str, jitter: float) -> bool:
    with ExitStack() as stack:
        pair = Pair(stack, [link, "100", "3", str(jitter)])
        path = make_film(pair.folder, copies=8)
        host, guest = viewers = [
            Viewer(stack, pair.folder, index, member.enter) for index, member in enumerate(pair.hosts)]
        host.start(path, "--share")
        retry(lambda: bool(host.events))
        host.say("play")
        guest.start("--join", host.events[0]["code"])
        retry(lambda: in_sync(viewers))
        stalls, end = 0, time.monotonic() + 120
        while time.monotonic() < end:
            stalls += guest.position() is None
            time.sleep(0.1)
    print(f"±{jitter:g} ms: {stalls} stalled samples in two minutes of an 8 Mbit/s film")
    return stalls == 0


def free(runs: int) -> bool:
    with ExitStack() as stack:
        pair = Pair(stack, None)
        key = f"{pair.folder}/key"
        subprocess.run(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", key], check=True)
        settings = [f"AuthorizedKeysFile={key}.pub", "StrictModes=no", "PidFile=none", "LogLevel=QUIET",
                    "Subsystem=sftp internal-sftp"]
        pair.start([*pair.receiver.enter, "/usr/sbin/sshd", "-D", "-f", "/dev/null", "-h", key,
                    *(f"-o{setting}" for setting in settings)])
        retry(lambda: ":22" in pair.receiver.run("ss", "-ltn"))
        scp = ["scp", "-F", "none", "-i", key, "-oStrictHostKeyChecking=no", "-oUserKnownHostsFile=/dev/null"]
        ratios = []
        for _ in range(runs):
            path = pair.make_file(500)
            baseline = pair.time(*scp, path, f"{getpass.getuser()}@{RECEIVER}:{pair.folder}/copy")
            # Both copies start alike: memory that was just freed is much faster to fill on a virtual machine.
            seconds = pair.time(HUDDLE, "send", pair.make_file(500))
            subprocess.run(["cmp", path, pair.folder / "in/file"], check=True)
            ratios.append(seconds / baseline)
            print(f"500 MB: huddle send {seconds:.2f} s, scp {baseline:.2f} s: {ratios[-1]:.2f}", flush=True)
    return statistics.median(ratios) <= 1


def main() -> int:
    """Prints each measurement, and fails if one misses its target."""
    parser = argparse.ArgumentParser(prog="Tools/bench links")
    parser.add_argument("--link", help=argparse.SUPPRESS)
    parser.add_argument("part", choices=["uneven", "film", "free"])
    parser.add_argument("--jitter", type=float, nargs="+", default=[1, 2], metavar="MS")
    parser.add_argument("--runs", type=int, default=5, metavar="N", help="runs of 'free' (default: 5)")
    options = parser.parse_args()
    if options.part == "free":
        return int(not free(options.runs))
    measure = uneven if options.part == "uneven" else film
    return int(not all([measure(options.link, jitter) for jitter in options.jitter]))


if __name__ == "__main__":
    sys.exit(main())
