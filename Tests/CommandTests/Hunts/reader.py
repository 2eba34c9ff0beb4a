"""Writes and reads heartbeats; the planted bug trusts a local value to be at most a second old."""

import json
import os
import sys
import time
from contextlib import suppress

import huddle


def step(node, name):
    start = time.monotonic()
    values = node.values.all(local="--fixed" not in sys.argv)
    beats = {key: float(value.text) for key, value in values.items()}
    print(json.dumps({"type": "read", "start": start, "beats": beats}))
    node.values.set(name, repr(start))
    print(json.dumps({"type": "wrote", "key": name, "beat": start, "end": time.monotonic()}))


def check(path):
    entries = [entry for entry in map(json.loads, open(path)) if "data" in entry]
    writes = [entry["data"] for entry in entries if "beat" in entry["data"]]
    reads = [entry for entry in entries if "beats" in entry["data"]]
    for entry in reads:
        read = entry["data"]
        for write in writes:
            if write["end"] + 1 < read["start"] and read["beats"].get(write["key"], 0) < write["beat"]:
                sys.exit(f"at {entry['time']:.2f} s, {entry['node']} read a stale beat of {write['key']}")
    if not writes or not reads:
        sys.exit("nothing was written and read")


if sys.argv[1:2] == ["check"]:
    check(sys.argv[2])
else:
    client = huddle.connect(timeout=0.3)
    print(json.dumps({"ready": True}))
    while True:
        with suppress(huddle.HuddleError):
            step(client, f"{os.environ['HUDDLE_NODE']}/{os.environ['HUDDLE_INCARNATION']}")
        time.sleep(0.1)
