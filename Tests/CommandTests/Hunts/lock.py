"""Takes turns under a lock; the planted bug makes that lock from `if_absent`, which a partition defeats."""

import json
import random
import sys
import time
from contextlib import suppress

import huddle


def work():
    start = time.monotonic()
    time.sleep(0.04)
    return json.dumps({"type": "held", "from": start, "to": time.monotonic()})


def take_turn(node):
    if "--fixed" in sys.argv:
        with node.lock("turn") as lock:
            line = work()
            if lock.is_held:
                print(line)
    else:
        node.values.set("turn", "taken", if_absent=True)
        print(work())
        node.values.delete("turn")


def check(path):
    entries = [entry for entry in map(json.loads, open(path)) if "from" in entry.get("data", {})]
    turns = sorted((entry["data"]["from"], entry["data"]["to"], entry["node"]) for entry in entries)
    for (_, end, first), (start, _, second) in zip(turns, turns[1:]):
        if start < end:
            sys.exit(f"{first} and {second} held the lock together")
    if not turns:
        sys.exit("nobody held the lock")


if sys.argv[1:2] == ["check"]:
    check(sys.argv[2])
else:
    client = huddle.connect()
    print(json.dumps({"ready": True}))
    while True:
        with suppress(huddle.HuddleError):
            take_turn(client)
        time.sleep(random.uniform(0.02, 0.2))
