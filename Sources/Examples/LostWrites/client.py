"""Adds items to a set in Redis or etcd, or reads the whole set: client.py redis|etcd write|read."""

import base64
import http.client
import itertools
import json
import os
import subprocess
import sys
import time
import urllib.request
from typing import Any, Protocol

TIMEOUT = 1
ERRORS = (OSError, subprocess.SubprocessError, http.client.HTTPException)


class Store(Protocol):
    def add(self, item: str) -> None: ...

    def items(self) -> list[str]: ...


class Redis:
    """Asks this node's Sentinel for the master before each command."""

    def add(self, item: str) -> None:
        self._ask_master("sadd", "items", item)

    def items(self) -> list[str]:
        return self._ask_master("smembers", "items")

    def _ask_master(self, *words: str) -> list[str]:
        host, port = self._run("-p", "26379", "sentinel", "get-master-addr-by-name", "store")
        return self._run("-h", host, "-p", port, *words)

    def _run(self, *words: str) -> list[str]:
        return subprocess.check_output(["redis-cli", "-e", *words], text=True, timeout=TIMEOUT).split()


class Etcd:
    """Uses the JSON gateway of this node's member; each item is a key."""

    def add(self, item: str) -> None:
        self._post("put", key=item)

    def items(self) -> list[str]:
        pairs = self._post("range", key="\0", range_end="\0").get("kvs", [])
        return [base64.b64decode(pair["key"]).decode() for pair in pairs]

    def _post(self, operation: str, **fields: str) -> Any:
        body = json.dumps({name: base64.b64encode(text.encode()).decode() for name, text in fields.items()})
        url = f"http://localhost:2379/v3/kv/{operation}"
        with urllib.request.urlopen(url, body.encode(), TIMEOUT) as reply:
            return json.load(reply)


def write(store: Store) -> None:
    for number in itertools.count():
        item = f"{os.environ['HUDDLE_NODE']}-{os.environ['HUDDLE_INCARNATION']}-{number}"
        try:
            store.add(item)
            print(json.dumps({"type": "acknowledged", "item": item}))
        except ERRORS:
            print(json.dumps({"type": "unknown", "item": item}))
        time.sleep(0.2)


def read(store: Store) -> None:
    while True:
        try:
            print(json.dumps({"type": "read", "items": sorted(store.items())}))
            return
        except ERRORS:
            time.sleep(0.2)


if __name__ == "__main__":
    stores: dict[str, Store] = {"redis": Redis(), "etcd": Etcd()}
    {"write": write, "read": read}[sys.argv[2]](stores[sys.argv[1]])
