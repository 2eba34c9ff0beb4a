"""Helpers of the Python package's tests."""

import json
import os
import re
import socket
import subprocess
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
HUDDLE = os.environ.get("HUDDLE_PROGRAM", "huddle")


def run(node, *words, data=b""):
    """Runs a `huddle` command against a node."""
    return subprocess.run([HUDDLE, *words], env=node.environment, input=data, capture_output=True,
                          timeout=120)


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
