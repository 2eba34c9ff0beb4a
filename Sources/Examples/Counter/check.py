"""Fails unless each addition in the history has raised its counter by exactly one."""

import json
import sys

counts: dict[tuple[str, int], int] = {}
with open(sys.argv[-1]) as history:
    for entry in map(json.loads, history):
        if entry.get("data", {}).get("type") != "added":
            continue
        client, count = (entry["node"], entry["incarnation"]), entry["data"]["count"]
        before = counts.get(client, 0)
        if count != before + 1:
            sys.exit(f"at {entry['time']:.2f} s, {entry['node']} added one to {before} and got {count}")
        counts[client] = count
if not counts:
    sys.exit("nothing was added")
