"""Adds elements to a JetStream stream of three replicas, each as a subject of its own, and reads them."""

import itertools
import json
import os
import socket
import sys
import time
from typing import Any

STREAM_NOT_FOUND = 10059


def request(subject: str, body: Any) -> Any:
    """Asks the server on this host, and returns its answer."""
    payload, inbox = json.dumps(body), f"inbox.{os.urandom(8).hex()}"
    with socket.create_connection(("localhost", 4222), timeout=1) as server, server.makefile() as lines:
        server.sendall(f'CONNECT {{"verbose": false}}\r\nSUB {inbox} 1\r\n'
                       f"PUB {subject} {inbox} {len(payload)}\r\n{payload}\r\n".encode())
        for line in lines:
            if line.startswith("MSG"):
                return json.loads(next(lines))
    raise ConnectionError


def add(element: str) -> str:
    if "seq" not in (answer := request(f"set.{element}", None)) or "error" in answer:
        raise OSError(answer)
    return element


def create() -> Any:
    """Creates the stream unless the cluster has it, and returns any error."""
    stream = {"name": "set", "subjects": ["set.*"], "num_replicas": 3}
    return request("$JS.API.STREAM.CREATE.set", stream).get("error")


def read() -> list[str]:
    answer = request("$JS.API.STREAM.INFO.set", {"subjects_filter": ">"})
    if answer.get("error", {}).get("err_code") == STREAM_NOT_FOUND:
        create()
    # A stream without a leader answers from any replica.
    if "leader" not in answer.get("cluster", {}):
        raise OSError(answer)
    return [subject.removeprefix("set.") for subject in answer["state"].get("subjects", {})]


def record(function: str, value: Any) -> None:
    print(json.dumps({"type": "invoke", "f": function, "value": value}))
    try:
        print(json.dumps({"type": "ok", "f": function, "value": add(value) if value else read()}))
    except OSError:
        print(json.dumps({"type": "unknown", "f": function}))


def prepare() -> None:
    """Creates the stream before the run; after a restart, it only waits until the server listens."""
    if os.environ["HUDDLE_INCARNATION"] != "0":
        return socket.create_connection(("localhost", 4222)).close()
    sys.exit(create())


def work() -> None:
    for number in itertools.count():
        record("add", f"{os.environ['HUDDLE_NODE']}-{os.environ['HUDDLE_INCARNATION']}-{number}")
        if number % 3 == 0:
            record("read", None)
        time.sleep(0.1)


if __name__ == "__main__":
    {"ready": prepare, "work": work}[sys.argv[1]]()
