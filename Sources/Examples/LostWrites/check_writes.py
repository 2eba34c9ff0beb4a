"""Fails unless every final read has every write that was acknowledged."""

import json
import sys

with open(sys.argv[-1]) as history:
    lines = [entry["data"] for entry in map(json.loads, history) if "data" in entry]
acknowledged = [line["item"] for line in lines if line["type"] == "acknowledged"]
reads = [set(line["items"]) for line in lines if line["type"] == "read"]
if not acknowledged or not reads:
    sys.exit("nothing was written, or nothing was read")
lost = [item for item in acknowledged if any(item not in items for items in reads)]
if lost:
    sys.exit(f"{len(lost)} of {len(acknowledged)} acknowledged writes are lost, from {lost[0]} to {lost[-1]}")
