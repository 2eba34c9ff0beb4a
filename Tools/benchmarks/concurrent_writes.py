"""Writes to Huddle and to etcd through clients of the same cost, which share the servers' processors.

Each client is a bare Unix socket with one write in flight. A gRPC library would use several times as much
processor time as Huddle's client, and so slow etcd down.
"""

import json
import selectors
import socket
import struct
import time
from collections.abc import Callable, Iterator
from contextlib import ExitStack, closing
from typing import NamedTuple, Protocol

DATA, HEADERS, RESET, SETTINGS, PING, GOAWAY, WINDOW_UPDATE = 0, 1, 3, 4, 6, 7, 8
END_STREAM = ACK = 1
END_HEADERS = 4


class Client(Protocol):
    connection: socket.socket

    def send(self, key: str, value: str) -> None: ...

    def receive(self) -> bool:
        """Reads what has arrived, and returns whether the write is acknowledged."""


class HuddleClient:
    def __init__(self, path: str) -> None:
        self.connection = socket.socket(socket.AF_UNIX)
        self.connection.connect(path)

    def send(self, key: str, value: str) -> None:
        line = json.dumps({"op": "values.set", "key": key, "value": value})
        self.connection.sendall(line.encode() + b"\n")

    def receive(self) -> bool:
        reply = json.loads(self.connection.recv(4096))
        if "error" in reply:
            raise ValueError(reply["error"])
        return True


def frame(kind: int, flags: int, stream: int, body: bytes = b"") -> bytes:
    return struct.pack(">IBI", len(body) << 8 | kind, flags, stream) + body


def field(tag: int, text: str) -> bytes:
    """Encodes a Protocol Buffers field of less than 16 KiB."""
    size = len(text)
    length = (size,) if size < 128 else (size & 127 | 128, size >> 7)
    return bytes((tag << 3 | 2, *length)) + text.encode()


class EtcdClient:
    """Speaks just enough HTTP/2 for unary calls of gRPC."""

    def __init__(self, path: str) -> None:
        self.connection = socket.socket(socket.AF_UNIX)
        self.connection.connect(path)
        self.connection.sendall(b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n" + frame(SETTINGS, 0, 0)
                                + frame(WINDOW_UPDATE, 0, 0, struct.pack(">I", 1 << 30)))
        literals = [(b":path", b"/etcdserverpb.KV/Put"), (b":authority", b"etcd"),
                    (b"content-type", b"application/grpc"), (b"te", b"trailers")]
        self.headers = b"\x83\x86" + b"".join(
            bytes((0x40, len(name))) + name + bytes((len(text),)) + text for name, text in literals)
        self.stream = -1
        self.unread = b""
        self.has_response = False

    def send(self, key: str, value: str) -> None:
        self.stream += 2
        self.has_response = False
        request = field(1, key) + field(2, value)
        self.connection.sendall(
            frame(HEADERS, END_HEADERS, self.stream, self.headers)
            + frame(DATA, END_STREAM, self.stream, struct.pack(">BI", 0, len(request)) + request))
        # From now on the server has the headers in its HPACK table.
        self.headers = b"\x83\x86\xc1\xc0\xbf\xbe"

    def receive(self) -> bool:
        received = self.connection.recv(4096)
        if not received:
            raise ConnectionError("etcd closed the connection")
        data = self.unread + received
        start = 0
        is_done = False
        while len(data) - start >= 9:
            word, flags = struct.unpack_from(">IB", data, start)
            end = start + 9 + (word >> 8)
            if end > len(data):
                break
            kind = word & 255
            if kind == DATA:
                self.has_response = True
            elif kind == HEADERS and flags & END_STREAM and self.has_response:
                is_done = True
            elif kind in (SETTINGS, PING) and not flags & ACK:
                self.connection.sendall(frame(kind, ACK, 0, data[start + 9:end] if kind == PING else b""))
            elif kind in (RESET, GOAWAY) or kind == HEADERS and flags & END_STREAM:
                raise ValueError("etcd refused a write")
            start = end
        self.unread = data[start:]
        return is_done


class Rate(NamedTuple):
    per_second: float
    client_microseconds: float


def write_rate(
    connect: Callable[[], Client], clients: int, keys: Iterator[str], value: str, seconds: float
) -> Rate:
    """Returns the acknowledged writes a second, and the clients' processor time for each write."""
    with ExitStack() as stack:
        selector = stack.enter_context(selectors.DefaultSelector())
        writers = [connect() for _ in range(clients)]
        for writer in writers:
            stack.enter_context(closing(writer.connection))
            selector.register(writer.connection, selectors.EVENT_READ, writer)
        start = time.monotonic()
        processor_start = time.thread_time()
        for writer in writers:
            writer.send(next(keys), value)
        done = 0
        pending = clients
        while pending:
            ready = selector.select(30)
            if not ready:
                raise TimeoutError("no write was answered in 30 s")
            for key, _ in ready:
                if not key.data.receive():
                    continue
                done += 1
                if time.monotonic() - start < seconds:
                    key.data.send(next(keys), value)
                else:
                    pending -= 1
    return Rate(done / (time.monotonic() - start), 1e6 * (time.thread_time() - processor_start) / done)
