"""Counts in a shared value, and prints the count after each addition."""

import json
import os
import sys
import time
from contextlib import suppress

import huddle

KEY = f"count/{os.environ['HUDDLE_NODE']}/{os.environ['HUDDLE_INCARNATION']}"


def read(node: huddle.Node) -> int:
    while True:
        with suppress(huddle.HuddleError):
            value = node.values.get(KEY)
            return int(value.text) if value else 0
        time.sleep(0.05)


def add_one(node: huddle.Node, is_fixed: bool) -> int:
    count = read(node) + 1
    while True:
        with suppress(huddle.HuddleError):
            node.values.set(KEY, str(count))
            return count
        time.sleep(0.05)
        # The bug: a write that timed out may have happened all the same.
        if not is_fixed:
            count = read(node) + 1


if __name__ == "__main__":
    client = huddle.connect(timeout=0.3)
    print(json.dumps({"ready": True}))
    while True:
        print(json.dumps({"type": "added", "count": add_one(client, "--fixed" in sys.argv)}))
        time.sleep(0.02)
