"""A light client of a key-value bucket in NATS JetStream."""

import json
import secrets
from collections.abc import Callable, Sequence
from typing import Any

from store_client import Client

SUBJECT = b"$KV.bench."
STREAM = b"KV_bench"
IMPORT_WINDOW = 4000


class NatsClient(Client):
    def __init__(self, port: int) -> None:
        super().__init__(("127.0.0.1", port))
        self.inbox = b"_INBOX." + secrets.token_hex(8).encode()
        self.unread = b""
        self.message = b""
        self.lock_revision = 0
        self.read()
        self.connection.sendall(
            b'CONNECT {"verbose":false,"headers":true,"no_responders":true}\r\nSUB %b 1\r\n' % self.inbox)

    def publication(self, subject: bytes, body: bytes) -> bytes:
        return b"PUB %b %b %d\r\n%b\r\n" % (subject, self.inbox, len(body), body)

    def put(self, key: bytes, value: bytes) -> None:
        self.connection.sendall(self.publication(SUBJECT + key, value))

    def get(self, key: bytes) -> None:
        """Reads from the stream's leader, which does not confirm that it still leads."""
        body = b'{"last_by_subj":"%b%b"}' % (SUBJECT, key)
        self.connection.sendall(self.publication(b"$JS.API.STREAM.MSG.GET." + STREAM, body))

    def receive(self) -> bool:
        data = self.unread + self.read()
        start = 0
        is_done = False
        while (end := data.find(b"\r\n", start)) >= 0:
            line = data[start:end]
            if line.startswith((b"MSG", b"HMSG")):
                last = end + 2 + int(line[line.rindex(b" "):])
                if last + 2 > len(data):
                    break
                self.message = data[end + 2:last]
                if b'"error"' in self.message or self.message.startswith(b"NATS/1.0 503"):
                    self.unread = data[last + 2:]
                    raise ValueError(self.message)
                is_done = True
                end = last
            elif line == b"PING":
                self.connection.sendall(b"PONG\r\n")
            start = end + 2
        self.unread = data[start:]
        return is_done

    def ask(self, subject: bytes, request: dict[str, Any]) -> Any:
        self.connection.sendall(self.publication(b"$JS.API." + subject, json.dumps(request).encode()))
        self.wait()
        return json.loads(self.message)

    def create_bucket(self) -> None:
        self.ask(b"STREAM.CREATE." + STREAM, {
            "name": STREAM.decode(), "subjects": [SUBJECT.decode() + ">"], "max_msgs_per_subject": 1,
            "num_replicas": 3, "storage": "file", "discard": "new", "allow_direct": True,
            "allow_rollup_hdrs": True, "deny_delete": True})

    def leader(self) -> str | None:
        name: str | None = self.ask(b"STREAM.INFO." + STREAM, {})["cluster"].get("leader")
        return name

    def lock_and_unlock(self) -> None:
        """Creates a key and deletes it, each on condition of its revision."""
        for operation in b"", b"KV-Operation: DEL\r\n":
            header = (b"NATS/1.0\r\nNats-Expected-Last-Subject-Sequence: %d\r\n%b\r\n"
                      % (self.lock_revision, operation))
            request = b"HPUB %block.%b %b %d %d\r\n%b\r\n" % (
                SUBJECT, self.inbox, self.inbox, len(header), len(header), header)
            while not self.try_conditional(request):
                pass
            self.lock_revision = json.loads(self.message)["seq"]

    def try_conditional(self, request: bytes) -> bool:
        """Returns False if the server still takes the key's last write for pending, after its answer."""
        self.connection.sendall(request)
        try:
            self.wait()
        except ValueError:
            if b'"err_code":10164' not in self.message:
                raise
            return False
        return True

    def consumer(self, subject: bytes, policy: str) -> dict[str, Any]:
        """Describes the consumer that the NATS libraries create for a watch or a list."""
        return {"stream_name": STREAM.decode(), "config": {
            "deliver_subject": self.inbox.decode(), "filter_subject": (SUBJECT + subject).decode(),
            "deliver_policy": policy, "ack_policy": "none", "num_replicas": 1, "mem_storage": True,
            "inactive_threshold": 10**9}}

    def watch(self, key: bytes) -> None:
        self.ask(b"CONSUMER.CREATE." + STREAM, self.consumer(key, "new"))

    def list_values(self, prefix: bytes) -> Callable[[], int]:
        request = json.dumps(self.consumer(prefix + b">", "last_per_subject")).encode()
        self.connection.sendall(self.publication(b"$JS.API.CONSUMER.CREATE." + STREAM, request))
        # The reply subject of a message ends with the number of those that follow it.
        parts = [b"", self.read()]
        while b".0 " not in parts[-2][-2:] + parts[-1]:
            parts.append(self.read())
        return lambda: b"".join(parts).count(b" $JS.ACK.")

    def prepare_import(self, keys: Sequence[bytes], value: bytes) -> Callable[[], None]:
        step = IMPORT_WINDOW // 4
        parts = [
            b"".join(self.publication(SUBJECT + key, value) for key in keys[start:start + step])
            for start in range(0, len(keys), step)]

        def run() -> None:
            sent = confirmed = 0
            while confirmed < len(keys):
                while parts and sent - confirmed < IMPORT_WINDOW:
                    self.connection.sendall(parts.pop(0))
                    sent += step
                data = self.read()
                if b"PING\r\n" in data:
                    self.connection.sendall(b"PONG\r\n")
                if b'"error"' in data:
                    raise ValueError(data[:200])
                confirmed += data.count(b"}")

        return run
