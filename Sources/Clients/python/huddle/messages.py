"""Subscriptions to channels, and the receipts of published messages."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import suppress
from dataclasses import dataclass
from typing import Literal, NamedTuple

from .connection import Connection, Line, deadline_after
from .errors import Disconnected, from_response

Lane = Literal["reliable", "fast"]


class Sender(NamedTuple):
    """A member: it chooses its name, and its fingerprint identifies it."""

    name: str
    fingerprint: str


class Message(NamedTuple):
    """A received message."""

    payload: bytes
    sender: Sender

    @property
    def text(self) -> str:
        """The payload as UTF-8."""
        return self.payload.decode()


@dataclass(frozen=True)
class Receipt:
    """Who has confirmed published messages, by name."""

    received: list[str]
    #: The others, each with "noSubscriber", "pending" (still queued for a silent node) or "failed".
    missed: dict[str, str]

    @classmethod
    def parse(cls, line: Line) -> Receipt:
        outcomes = [(entry["name"], entry["outcome"]) for entry in line.get("recipients", [])]
        return cls([name for name, outcome in outcomes if outcome == "received"],
                   {name: outcome for name, outcome in outcomes if outcome != "received"})


class Subscription:
    """The messages of one channel, from the moment of its creation; senders wait for a slow reader.

    A message counts as processed when the program asks for a later one or closes the subscription.
    """

    def __init__(self, path: str, channel: str, session: str | None, lane: Lane, timeout: float) -> None:
        self._connection = Connection(path)
        self._unconfirmed = 0
        #: How often the node has been out of reach for so long that messages may be missing.
        self.gaps = 0
        request = {"op": "messages.subscribe", "channel": channel, "session": session, "lane": lane}
        try:
            response = self._connection.request({**request, "acknowledge": True}, timeout=timeout)
        except BaseException:
            self._connection.close()
            raise
        self._number = response["subscription"]

    def receive(self, timeout: float | None = None) -> Message:
        """Returns the next message, or raises `Timeout`; the end of the session raises `HuddleError`."""
        deadline = deadline_after(timeout)
        while (line := self._next(deadline)).get("event") == "gap":
            self.gaps += 1
        if "error" in line:
            self._connection.close()
            raise from_response(line["error"])
        self._unconfirmed += 1
        return Message(line["payload"], Sender(line["from"], line["fingerprint"]))

    def fileno(self) -> int:
        """The descriptor for `select`; call `receive(timeout=0)` until it raises before you wait on it."""
        return self._connection.fileno()

    def close(self) -> None:
        """Ends the subscription, and gives up the messages that it has not returned."""
        self._confirm()
        self._connection.close()

    def __iter__(self) -> Iterator[Message]:
        while True:
            yield self.receive()

    def __enter__(self) -> Subscription:
        return self

    def __exit__(self, kind: type[BaseException] | None, *_: object) -> None:
        # The message that caused an exception was not processed.
        if kind and issubclass(kind, Exception):
            self._unconfirmed = max(self._unconfirmed - 1, 0)
        self.close()

    def _next(self, deadline: float | None) -> Line:
        line = self._connection.buffered()
        if line is None:
            self._confirm()
        return line or self._connection.receive(deadline)

    def _confirm(self) -> None:
        count, self._unconfirmed = self._unconfirmed, 0
        if count:
            # What the node sent before it closed can still be read.
            with suppress(Disconnected):
                self._connection.send({"op": "messages.ack", "subscription": self._number, "count": count})
