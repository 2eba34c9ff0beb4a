"""Measures shared films and large transfers in a network namespace; started by Tools/bench-share."""

import filecmp
import json
import os
import socket
import subprocess
import sys
import tempfile
import threading
import time
from collections.abc import Callable
from contextlib import ExitStack, suppress
from pathlib import Path
from typing import Any

from servers import HUDDLE, Node, retry, room


def shell(script: str, *prefix: str) -> None:
    subprocess.run([*prefix, "sh", "-ec", script], check=True)


class Viewer:
    """A `huddle watch` that is observed through its player's socket."""

    def __init__(self, stack: ExitStack, folder: Path, index: int, enter: list[str] | None = None) -> None:
        """`enter` runs a command on its host; by default, it gets one behind a port of the bridge."""
        self.stack, self.home = stack, folder / f"viewer{index}"
        self.home.mkdir(mode=0o700)
        self.events: list[dict[str, Any]] = []
        if enter:
            self.enter = enter
            return
        holder = self.spawn(["unshare", "--net", "sh", "-c", "echo; exec cat"])
        assert holder.stdout and holder.stdout.readline()
        self.enter = ["nsenter", f"--net=/proc/{holder.pid}/ns/net"]
        limit = "root tbf rate 100mbit burst 16k latency 20ms"
        shell(f"""ip link add port{index} type veth peer name eth0 netns {holder.pid}
            ip link set port{index} master lan up; tc qdisc add dev port{index} {limit}""")
        shell(f"""ip addr add 10.79.0.{index + 1}/24 dev eth0; ip link set eth0 gso_max_segs 1 up
            ip link set lo up; tc qdisc add dev eth0 {limit}""", *self.enter)

    def spawn(self, command: list[str]) -> subprocess.Popen[str]:
        variables = {"HOME": str(self.home), "XDG_RUNTIME_DIR": str(self.home), "PATH": os.environ["PATH"]}
        process = subprocess.Popen(
            command, env=variables, text=True, stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        self.stack.callback(process.wait)
        self.stack.callback(process.terminate)
        return process

    def start(self, *words: str) -> None:
        self.process = self.spawn([
            *self.enter, HUDDLE, "watch", "--headless", "--json", "--name", self.home.name,
            "--player-socket", f"{self.home}/mpv", *words])
        threading.Thread(target=self.read, daemon=True).start()

    def read(self) -> None:
        for line in self.process.stdout or []:
            self.events.append(json.loads(line))

    def say(self, line: str) -> None:
        print(line, file=self.process.stdin, flush=True)

    def position(self) -> float | None:
        """The position of a player that is showing one frame after another."""
        with suppress(OSError), socket.socket(socket.AF_UNIX) as link:
            link.connect(f"{self.home}/mpv")
            for name in "core-idle", "time-pos":
                link.sendall(json.dumps({"command": ["get_property", name]}).encode() + b"\n")
            replies = (reply for reply in map(json.loads, link.makefile()) if "error" in reply)
            idle, position = next(replies).get("data"), next(replies).get("data")
            return float(position) if idle is False and position is not None else None
        return None


def in_sync(viewers: list[Viewer], after: float = 0, before: float = 1e9) -> bool:
    """Whether all players run within two frames of each other."""
    positions = [position for viewer in viewers if (position := viewer.position()) is not None]
    return (len(positions) == len(viewers) and max(positions) - min(positions) < 0.085
            and after <= positions[0] <= before)


def make_film(folder: Path, copies: int, keyint: str = "50") -> str:
    """Returns a film of 8 Mbit/s that repeats 20 seconds."""
    shell(f"""cd {folder}
        ffmpeg -v error -f lavfi -i testsrc2=size=320x180:rate=25 -f lavfi -i sine -t 20 -c:a aac \
            -c:v libx264 -preset ultrafast -g {keyint} -b:v 8M -maxrate 8M -bufsize 2M -nal-hrd cbr a.mkv
        ffmpeg -v error -stream_loop {copies - 1} -i a.mkv -c copy film.mkv
        touch -d -1hour film.mkv; sync""")
    return f"{folder}/film.mkv"


def film(seconds: str = "300", keyint: str = "50") -> bool:
    with ExitStack() as stack:
        folder = Path(stack.enter_context(tempfile.TemporaryDirectory(dir="/var/tmp")))
        shell("ip link add lan type bridge; ip link set lan up")
        host, *guests = viewers = [Viewer(stack, folder, index) for index in range(4)]
        host.start(make_film(folder, 100, keyint), "--share")
        hashing = retry(lambda: bool(host.events))
        host.say("seek 100")
        host.say("play")
        retry(lambda: in_sync([host], 100))
        joins = []
        for guest in guests:
            guest.start("--join", host.events[0]["code"])
            joins.append(retry(lambda: in_sync([host, guest])))
        seeks = []
        for target in 1500.3, 703.9, 1207.5, 1809.1, 405.7:
            time.sleep(5)
            guests[0].say(f"seek {target}")
            seeks.append(retry(lambda: in_sync(viewers, target, target + 60)))
        stalls, end = 0, time.monotonic() + int(seconds)
        while time.monotonic() < end:
            stalls += sum(viewer.position() is None for viewer in viewers)
            time.sleep(0.1)
        size = (folder / "film.mkv").stat().st_size / 1e9
        print(f"{size:.2f} GB hashed in {hashing:.1f} s; playing in sync",
              ", ".join(f"{delay:.2f}" for delay in joins), "s after a guest starts and",
              ", ".join(f"{delay:.2f}" for delay in seeks), f"s after a seek; {stalls} stalled samples")
    return max(joins) <= 3 and max(seeks) <= 2 and stalls == 0


def offer(sender: Node, receiver: Node, megabytes: int) -> str:
    """Sends a file of random blocks; returns its ID once the receiver has accepted it."""
    block = os.urandom(1_000_000)
    with open(sender.folder / "file", "wb") as file:
        for _ in range(megabytes):
            file.write(block)
    label = sender.ask("files.send", 600, path=f"{sender.folder}/file")["file"]["id"]
    retry(lambda: receiver.ask("files.accept", file=label, folder=str(receiver.folder)))
    return str(label)


def progress(node: Node) -> float:
    """The share that has arrived, or infinity once the file has its name."""
    for file in node.ask("files.list")["files"]:
        return float("inf") if file["state"] == "complete" else float(file["bytesDone"] / file["bytes"])
    return 0


def finish(sender: Node, receiver: Node) -> bool:
    while progress(receiver) <= 1:
        time.sleep(0.1)
    return filecmp.cmp(sender.folder / "file", receiver.folder / "file", shallow=False)


def peak(node: Node) -> int:
    """The most memory that a node has used, in KiB."""
    assert node.process
    return int(Path(f"/proc/{node.process.pid}/status").read_text().split("VmHWM:")[1].split()[0])


def large() -> bool:
    with room(2) as nodes:
        before = [peak(node) for node in nodes]
        offer(nodes[0], nodes[1], 5000)
        is_equal = finish(*nodes)
        growth = [(peak(node) - old) / 1024 for node, old in zip(nodes, before)]
        print(f"5 GB: peak memory grew by {growth[0]:.0f} MiB at the sender and {growth[1]:.0f} MiB"
              f" at the receiver; the copy is {'equal' if is_equal else 'DIFFERENT'}")
        return is_equal and max(growth) <= 64


def many() -> bool:
    with room(2) as (sender, receiver):
        for number in range(10_000):
            path = sender.folder / f"tree/{number % 100}/{number}"
            path.parent.mkdir(parents=True, exist_ok=True)
            path.write_bytes(os.urandom(number % 4096))
        start = time.monotonic()
        label = sender.ask("files.send", 600, path=f"{sender.folder}/tree")["file"]["id"]
        retry(lambda: receiver.ask("files.accept", file=label, folder=str(receiver.folder)))
        retry(lambda: progress(receiver) > 1)
        print(f"10,000 files in {time.monotonic() - start:.1f} s")
        return subprocess.call(["diff", "-r", sender.folder / "tree", receiver.folder / "tree"]) == 0


def loose() -> bool:
    with room(2) as (sender, receiver):
        receiver.kill()
        receiver.start("--accept", "all", "--accept-dir", f"{receiver.folder}/in")
        retry(lambda: receiver.room().get("viewSize") == 2)
        (sender.folder / "out").mkdir()
        rows = []
        for first in range(0, 5000, 250):
            paths = [sender.folder / f"out/{number}.jpg" for number in range(first, first + 250)]
            for path in paths:
                path.write_bytes(os.urandom(2000))
            start = time.monotonic()
            subprocess.run(
                [HUDDLE, "send", *paths], env=sender.environment, stdout=subprocess.DEVNULL, check=True)
            rows.append(((time.monotonic() - start) * 4, peak(sender) / 1024, peak(receiver) / 1024))
            print("{} files: {:.1f} ms each; peak memory {:.1f} and {:.1f} MiB".format(
                first + 250, *rows[-1]), flush=True)
        # The first batch uses the burst that the room allows, and the first 1,500 files fill bounded lists.
        is_level = rows[-1][0] <= 1.1 * rows[1][0] and all(rows[-1][n] <= 1.1 * rows[5][n] for n in (1, 2))
        is_equal = subprocess.call(["diff", "-r", sender.folder / "out", receiver.folder / "in"]) == 0
        return is_equal and is_level


def kills() -> bool:
    def sent() -> int:
        return int(Path("/proc/net/dev").read_text().split("lo:")[1].split()[0])

    with room(2) as (sender, receiver):
        before = sent()
        offer(sender, receiver, 300)
        for share in 0.25, 0.5, 0.75:
            retry(lambda: progress(receiver) >= share)
            assert progress(receiver) <= 1, "the transfer ended before the kill"
            receiver.kill()
            receiver.start()
        retry(lambda: progress(receiver) > 0.75)
        is_equal = finish(sender, receiver)
        ratio = (sent() - before) / 300e6
        print(f"300 MB with three kills: {ratio:.3f} times the bytes on the wire;"
              f" the copy is {'equal' if is_equal else 'DIFFERENT'}")
        return is_equal and ratio <= 1.1


if __name__ == "__main__":
    shell("ip link set lo up")
    parts: dict[str, Callable[..., bool]] = {
        "film": film, "large": large, "many": many, "loose": loose, "kills": kills}
    sys.exit(0 if parts[sys.argv[1]](*sys.argv[2:]) else 1)
