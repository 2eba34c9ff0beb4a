"""Keeps a number of writes in flight from one thread, so that the clients cost little processor time."""

import importlib
import json
import queue
import selectors
import socket
import time
from collections.abc import Iterator
from contextlib import ExitStack
from typing import Any

SECONDS = 2


def huddle_rate(path: str, clients: int, keys: Iterator[str], value: str) -> float:
    """Returns the acknowledged writes a second, with one connection and one write for each client."""
    def send(connection: socket.socket) -> None:
        line = json.dumps({"op": "values.set", "key": next(keys), "value": value})
        connection.sendall(line.encode() + b"\n")

    with ExitStack() as stack:
        selector = stack.enter_context(selectors.DefaultSelector())
        connections = [stack.enter_context(socket.socket(socket.AF_UNIX)) for _ in range(clients)]
        for connection in connections:
            connection.connect(path)
            selector.register(connection, selectors.EVENT_READ, (connection, connection.makefile("rb")))
        start, done, pending = time.monotonic(), 0, clients
        for connection in connections:
            send(connection)
        while pending:
            ready = selector.select(30)
            if not ready:
                raise TimeoutError("no write was answered in 30 s")
            for key, _ in ready:
                connection, lines = key.data
                reply = json.loads(lines.readline())
                if "error" in reply:
                    raise ValueError(reply["error"])
                done += 1
                if time.monotonic() - start < SECONDS:
                    send(connection)
                else:
                    pending -= 1
        seconds = time.monotonic() - start
    return done / seconds


def etcd_rate(client: Any, clients: int, keys: Iterator[str], value: str) -> float:
    """Returns the acknowledged writes a second, with one asynchronous gRPC call for each client."""
    request = importlib.import_module("etcd3.etcdrpc").PutRequest
    finished: queue.SimpleQueue[Any] = queue.SimpleQueue()

    def send() -> None:
        call = client.kvstub.Put.future(request(key=next(keys).encode(), value=value.encode()), 30)
        call.add_done_callback(finished.put)

    start, done, pending = time.monotonic(), 0, clients
    for _ in range(clients):
        send()
    while pending:
        finished.get().result()
        done += 1
        if time.monotonic() - start < SECONDS:
            send()
        else:
            pending -= 1
    return done / (time.monotonic() - start)
