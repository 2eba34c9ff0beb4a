"""Helpers of the Python package's tests."""

import json
import os
import re
import socket
import struct
import subprocess
import sys
from contextlib import contextmanager
from pathlib import Path

import pytest

ROOT = Path(__file__).resolve().parents[2]
HUDDLE = os.environ.get("HUDDLE_PROGRAM", "huddle")

needs_namespaces = pytest.mark.skipif(
    os.system("PATH=$PATH:/usr/sbin; unshare -Urn ip link >/dev/null 2>&1") != 0,
    reason="needs user namespaces and iproute2")


def run(node, *words, data=b""):
    """Runs a `huddle` command against a node."""
    return subprocess.run([HUDDLE, *words], env=node.environment, input=data, capture_output=True,
                          timeout=120)


@contextmanager
def started(node, *command, **options):
    pipe = subprocess.PIPE
    with subprocess.Popen(command, env=node.environment, stdout=pipe, stderr=pipe, **options) as process:
        try:
            yield process
        finally:
            process.kill()


def is_running(pid):
    try:
        return Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()[0] != "Z"
    except OSError:
        return False


def python(node, code, **options):
    """Starts a program that has imported the usual modules."""
    head = "import gc, huddle, multiprocessing, os, signal, sys, time\n"
    return started(node, sys.executable, "-uc", head + code, **options)


def seeds(variable, default):
    """Returns the seeds FIRST..LAST that an environment variable names."""
    first, last = os.environ.get(variable, default).split("..")
    return range(int(first), int(last) + 1)


def waiter_count(node):
    return sum(len(lock["waiters"]) for lock in node.request("lock.list")["locks"])


def stop(mesh, node, how):
    """Ends a node with "kill" or "down"."""
    if how == "down":
        node.request("down")
        mesh.wait_until(lambda: not node.is_running)
    node.kill()


def start_subscriber(node, *words, stdout=subprocess.PIPE):
    """Starts `huddle subscribe`, and returns once it is subscribed."""
    process = subprocess.Popen([HUDDLE, "subscribe", *words], env=node.environment, stdout=stdout,
                               stderr=subprocess.PIPE)
    line = process.stderr.readline()
    assert line.startswith(b"subscribed"), line
    return process


def resident_megabytes(node):
    status = Path(f"/proc/{node.status()['node']['pid']}/status").read_text()
    return int(re.search(r"VmRSS:\s*(\d+)", status)[1]) / 1000


def batch(*payloads):
    """Returns messages in the binary form of the control socket."""
    return struct.pack(f"<{1 + len(payloads)}I", len(payloads), *map(len, payloads)) + b"".join(payloads)


class RawClient:
    """The control socket as a program in any language sees it."""

    def __init__(self, node):
        self.socket = socket.socket(socket.AF_UNIX)
        self.socket.settimeout(60)
        self.socket.connect(node.path)
        self.file = self.socket.makefile("rb")

    def send(self, payload=b"", **request):
        self.socket.sendall(json.dumps(request).encode() + b"\n" + payload)

    def line(self):
        return json.loads(self.file.readline())

    def ask(self, payload=b"", **request):
        self.send(payload, **request)
        return self.line()

    def close(self):
        self.file.close()
        self.socket.close()


def cut_off(mesh, node):
    """Partitions a node from the others, and waits until it has a view of its own."""
    mesh.partition(node)
    mesh.wait_until(lambda: not node.status()["room"]["isPrimary"]
                    and not any(member.is_present for member in node.members()))
