"""Reads, writes and swaps a key in etcd: register.py serializable|linearizable|ready|leader."""

import base64
import http.client
import itertools
import json
import os
import random
import sys
import time
import urllib.request
from typing import Any

KEY = base64.b64encode(b"x").decode()
NODE, MODE = os.environ["HUDDLE_NODE"], sys.argv[1]


def post(path: str, **body: Any) -> Any:
    """Asks the JSON gateway of this host's member."""
    with urllib.request.urlopen(f"http://localhost:2379/v3/{path}", json.dumps(body).encode(), 1) as reply:
        return json.load(reply)


def pair(value: str) -> dict[str, str]:
    return {"key": KEY, "value": base64.b64encode(value.encode()).decode()}


def perform(function: str, value: Any) -> tuple[str, Any]:
    """Returns the outcome of an operation, and its value."""
    if function == "read":
        found = post("kv/range", key=KEY, serializable=MODE == "serializable").get("kvs")
        return "ok", found and base64.b64decode(found[0]["value"]).decode()
    if function == "write":
        post("kv/put", **pair(value))
        return "ok", value
    condition, change = {"target": "VALUE", **pair(value[0])}, {"requestPut": pair(value[1])}
    return "ok" if post("kv/txn", compare=[condition], success=[change]).get("succeeded") else "fail", value


def work() -> None:
    seen = None
    for number in itertools.count():
        new = f"{NODE}-{os.environ['HUDDLE_INCARNATION']}-{number}"
        function = random.choice(["read", "read", "write", "cas" if seen else "read"])
        value = {"read": None, "write": new, "cas": [seen, new]}[function]
        print(json.dumps({"type": "invoke", "f": function, "value": value}))
        try:
            outcome, value = perform(function, value)
        except (OSError, http.client.HTTPException):
            outcome = "unknown"
        print(json.dumps({"type": outcome, "f": function, "value": value}))
        seen = value if function == "read" else seen
        time.sleep(0.1)


if MODE == "ready":
    perform("read", None)
elif MODE == "leader":
    status = post("maintenance/status")
    print(NODE if status.get("leader") == status["header"]["member_id"] else "")
else:
    work()
