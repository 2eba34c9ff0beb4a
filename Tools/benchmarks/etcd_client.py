"""A light client of etcd, which speaks just enough HTTP/2 and Protocol Buffers for gRPC."""

import struct
from collections.abc import Callable, Iterator, Sequence

from store_client import Client, keep_busy

DATA, HEADERS, RESET, SETTINGS, PING, GOAWAY, WINDOW_UPDATE = 0, 1, 3, 4, 6, 7, 8
END_STREAM = ACK = 1
END_HEADERS = 4
INITIAL_WINDOW_SIZE = 4
FRAME_BYTES = 16_384
# A transaction has at most 128 operations, and has to fit into the first window of a stream.
TRANSACTION_OPERATIONS, TRANSACTION_BYTES = 128, 60_000


def frame(kind: int, flags: int, stream: int, body: bytes = b"") -> bytes:
    return struct.pack(">IBI", len(body) << 8 | kind, flags, stream) + body


def headers(method: bytes) -> bytes:
    """Encodes `:method: POST`, `:scheme: http` and the other headers of a call in HPACK."""
    literals = {b":path": method, b":authority": b"etcd", b"content-type": b"application/grpc"}
    return b"\x83\x86" + b"".join(
        b"\0%c%b%c%b" % (len(name), name, len(text), text) for name, text in literals.items())


PUT, RANGE, TRANSACTION = (headers(b"/etcdserverpb.KV/" + name) for name in (b"Put", b"Range", b"Txn"))
LOCK, UNLOCK = (headers(b"/v3lockpb.Lock/" + name) for name in (b"Lock", b"Unlock"))
WATCH, GRANT = headers(b"/etcdserverpb.Watch/Watch"), headers(b"/etcdserverpb.Lease/LeaseGrant")
STATUS = headers(b"/etcdserverpb.Maintenance/Status")


def varint(number: int) -> bytes:
    return b"%c" % number if number < 128 else b"%c%b" % (number & 127 | 128, varint(number >> 7))


def field(tag: int, content: bytes) -> bytes:
    return b"%c%b%b" % (tag << 3 | 2, varint(len(content)), content)


def fields(message: bytes) -> Iterator[tuple[int, bytes]]:
    """Yields the tag and the content of each field; an integer stays encoded."""
    start = 0
    while start < len(message):
        tag = message[start]
        end = start + 1
        while message[end] & 128:
            end += 1
        number = message[start + 1:end + 1]
        size = sum((byte & 127) << 7 * place for place, byte in enumerate(number)) if tag & 2 else 0
        start = end + 1 + size
        yield tag >> 3, message[end + 1:start] if tag & 2 else number


class EtcdClient(Client):
    def __init__(self, path: str) -> None:
        super().__init__(path)
        self.path = path
        window = struct.pack(">I", 1 << 30)
        self.connection.sendall(
            b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"
            + frame(SETTINGS, 0, 0, struct.pack(">H", INITIAL_WINDOW_SIZE) + window)
            + frame(WINDOW_UPDATE, 0, 0, window))
        self.stream = -1
        self.unread = b""
        self.response: list[bytes] = []
        self.is_streaming = False
        self.lease = b""

    def call(self, method: bytes, request: bytes) -> None:
        self.stream += 2
        self.response = []
        body = struct.pack(">BI", 0, len(request)) + request
        data = frame(HEADERS, END_HEADERS, self.stream, method)
        while len(body) > FRAME_BYTES:
            data += frame(DATA, 0, self.stream, body[:FRAME_BYTES])
            body = body[FRAME_BYTES:]
        self.connection.sendall(data + frame(DATA, 0 if self.is_streaming else END_STREAM, self.stream, body))

    def ask(self, method: bytes, request: bytes) -> bytes:
        self.call(method, request)
        self.wait()
        return b"".join(self.response)[5:]

    def put(self, key: bytes, value: bytes) -> None:
        self.call(PUT, field(1, key) + field(2, value))

    def get(self, key: bytes) -> None:
        self.call(RANGE, field(1, key))

    def receive(self) -> bool:
        data = self.unread + self.read()
        start = 0
        is_done = False
        while len(data) - start >= 9:
            word, flags = struct.unpack_from(">IB", data, start)
            end = start + 9 + (word >> 8)
            if end > len(data):
                break
            kind = word & 255
            if kind == DATA:
                self.response.append(data[start + 9:end])
                is_done = self.is_streaming
            elif kind == HEADERS and flags & END_STREAM and self.response:
                is_done = True
            elif kind in (SETTINGS, PING) and not flags & ACK:
                self.connection.sendall(frame(kind, ACK, 0, data[start + 9:end] if kind == PING else b""))
            elif kind in (RESET, GOAWAY) or kind == HEADERS and flags & END_STREAM:
                raise ValueError("etcd refused a request")
            start = end
        self.unread = data[start:]
        return is_done

    def is_leader(self) -> bool:
        status = dict(fields(self.ask(STATUS, b"")))
        return dict(fields(status[1]))[2] == status.get(4)

    def lock_and_unlock(self) -> None:
        if not self.lease:
            self.lease = b"\x10" + dict(fields(self.ask(GRANT, b"\x08" + varint(600))))[2]
        key = dict(fields(self.ask(LOCK, field(1, b"lock") + self.lease)))[2]
        self.ask(UNLOCK, field(1, key))

    def watch(self, key: bytes) -> None:
        self.is_streaming = True
        self.ask(WATCH, field(1, field(1, key)))

    def list_values(self, prefix: bytes) -> Callable[[], int]:
        response = self.ask(RANGE, field(1, prefix) + field(2, prefix + b"\xff"))
        return lambda: sum(tag == 2 for tag, _ in fields(response))

    def prepare_import(self, keys: Sequence[bytes], value: bytes) -> Callable[[], None]:
        puts = [field(2, field(2, field(1, key) + field(2, value))) for key in keys]
        step = min(TRANSACTION_OPERATIONS, TRANSACTION_BYTES // len(puts[-1]))
        transactions = [b"".join(puts[start:start + step]) for start in range(0, len(puts), step)]

        def send(client: Client) -> bool:
            assert isinstance(client, EtcdClient)
            if not transactions:
                return False
            client.call(TRANSACTION, transactions.pop(0))
            return True

        def run() -> None:
            clients = [EtcdClient(self.path) for _ in range(16)]
            keep_busy(clients, send)
            for client in clients:
                client.close()

        return run
