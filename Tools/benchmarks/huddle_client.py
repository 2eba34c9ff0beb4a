"""A light client of Huddle's control socket."""

import json
from collections.abc import Callable, Sequence

from store_client import Client

IMPORT_PART_BYTES = 120_000


class HuddleClient(Client):
    def __init__(self, path: str) -> None:
        super().__init__(path)
        self.parts: list[bytes] = []
        self.line = b""

    def put(self, key: bytes, value: bytes) -> None:
        self.connection.sendall(b'{"op":"values.set","key":"%b","value":"%b"}\n' % (key, value))

    def get(self, key: bytes) -> None:
        self.connection.sendall(b'{"op":"values.get","key":"%b"}\n' % key)

    def receive(self) -> bool:
        self.parts.append(self.read())
        if not self.parts[-1].endswith(b"\n"):
            return False
        self.line = b"".join(self.parts)
        self.parts.clear()
        if self.line.startswith(b'{"error"'):
            raise ValueError(self.line)
        return True

    def ask(self, request: bytes) -> bytes:
        self.connection.sendall(request + b"\n")
        self.wait()
        return self.line

    def lock_and_unlock(self) -> None:
        lock = json.loads(self.ask(b'{"op":"lock.acquire","name":"lock"}'))["lock"]
        self.ask(b'{"op":"lock.release","lock":%d}' % lock)

    def watch(self, key: bytes) -> None:
        self.ask(b'{"op":"subscribe","topic":"values","key":"%b"}' % key)

    def list_values(self, prefix: bytes) -> Callable[[], int]:
        line = self.ask(b'{"op":"values.list","prefix":"%b"}' % prefix)
        return lambda: len(json.loads(line)["values"])

    def prepare_import(self, keys: Sequence[bytes], value: bytes) -> Callable[[], None]:
        entries = [b'{"key":"%b","value":"%b"}' % (key, value) for key in keys]
        step = IMPORT_PART_BYTES // len(entries[-1])
        requests = [
            b'{"op":"values.import","more":%b,"values":[%b]}'
            % (b"true" if start + step < len(keys) else b"false", b",".join(entries[start:start + step]))
            for start in range(0, len(keys), step)]

        def run() -> None:
            for request in requests:
                self.ask(request)
            assert json.loads(self.line)["imported"] == len(keys)

        return run
