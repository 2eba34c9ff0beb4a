"""Subscriptions to channels, and the receipts of published messages."""

from __future__ import annotations

import os
import sys
import threading
import time
from collections.abc import Iterator
from contextlib import suppress
from dataclasses import dataclass
from functools import lru_cache
from typing import Literal, NamedTuple

from .connection import Connection, Input, Line, deadline_after, encode
from .errors import Disconnected, Timeout, from_response

Lane = Literal["reliable", "fast"]
#: The most bytes and messages of one request.
MESSAGE_LIMIT, BATCH_LIMIT = (16 << 20) - 17, 4096
#: The seconds for which closing waits for a stopped node to take the last confirmation.
CLOSE_TIMEOUT = 5
#: A confirmation that no sender waits for is delayed so that it covers several messages: until none has
#: arrived for this many seconds, or until this many bytes are unconfirmed.
CONFIRM_DELAY, CONFIRM_BYTES = 0.005, 8 << 10


class Sender(NamedTuple):
    """A member: it chooses its name, and its fingerprint identifies it."""

    name: str
    fingerprint: str


#: A lookup takes a fraction of the time of building the tuple again for each message.
_sender = lru_cache(maxsize=128)(Sender)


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
        if "recipients" not in line:
            return cls([], {})
        outcomes = [(entry["name"], entry["outcome"]) for entry in line["recipients"]]
        return cls([name for name, outcome in outcomes if outcome == "received"],
                   {name: outcome for name, outcome in outcomes if outcome != "received"})


@lru_cache(maxsize=256, typed=True)
def _encode_options(channel: str, to: tuple[str, ...] | None, session: str | None, lane: str,
                    confirm: str | None, key: int | None, latest: bool) -> bytes:
    return encode({"op": "messages.publish", "channel": channel, "to": to, "session": session, "lane": lane,
                   "confirm": confirm, "key": key, "latest": latest or None})


def encode_publish(lengths: list[int], channel: str, to: tuple[str, ...] | None, session: str | None,
                   lane: str, confirm: str | None = None, key: int | None = None,
                   latest: bool = False) -> bytes:
    """Returns the fields of a request to publish; the options seldom change, so their JSON is cached."""
    options = _encode_options(channel, to, session, lane, confirm, key, latest)
    return b'%b,"length":%a' % (options, lengths)


class Subscription:
    """The messages of one channel, from the moment of its creation; senders wait for a slow reader.

    A message counts as processed when the program asks for a later one, or closes the subscription other
    than because of an exception.
    """

    def __init__(self, path: str, channel: str, session: str | None, lane: Lane, timeout: float,
                 local: bool = False) -> None:
        self._connection = Connection(path)
        #: The message that the program is working on: the input after it, and whether its sender waits.
        self._current: tuple[Input, bool] | None = None
        #: The thread that asked for it, and the exception that it was handling then.
        self._reader = (threading.current_thread(), sys.exc_info()[1])
        #: The number of confirmed messages, and the position after them in the input.
        self._confirmed = self._confirmed_position = 0
        #: How often the subscription has been told that messages may be missing.
        self.gaps = 0
        request = {"op": "messages.subscribe", "channel": channel, "session": session, "lane": lane,
                   "local": local or None}
        try:
            response = self._connection.request({**request, "acknowledge": True}, (), deadline_after(timeout))
        except BaseException:
            self._connection.close()
            raise
        self._number = response["subscription"]

    def receive(self, timeout: float | None = None) -> Message:
        """Returns the next message, or raises `Timeout`; the end of the session raises `HuddleError`."""
        deadline = deadline_after(timeout)
        self._connection.claim(is_in_use=bool(self._current or self._confirmed))
        self._reader = (threading.current_thread(), sys.exc_info()[1])
        if self._connection.is_closed:
            raise Disconnected("closed", "the subscription is closed")
        self._finish_current(deadline)
        while True:
            found = self._connection.buffered() or self._await_prompt_line(deadline)
            if found is None or self._connection.has_output:
                self._confirm(deadline)
            line, rest = found or self._connection.peek(deadline)
            if line.get("event") != "gap":
                break
            self.gaps += 1
            self._connection.advance(rest)
        if "error" in line:
            self._confirm(deadline)
            self._connection.close()
            raise from_response(line["error"])
        message = Message(line["payload"], _sender(line["from"], line["fingerprint"]))
        self._current = (rest, "isAwaited" in line)
        return message

    def fileno(self) -> int:
        """The descriptor for `select`; call `receive(timeout=0)` until it raises before you wait on it."""
        return self._connection.fileno()

    def close(self) -> None:
        """Ends the subscription, and gives up the messages that it has not returned.

        Another thread may call it, which makes `receive` raise `Disconnected`.
        """
        thread, handled = self._reader
        try:
            is_reader = thread is threading.current_thread() or not thread.is_alive()
            if is_reader and self._connection.owner == os.getpid():
                deadline = deadline_after(CLOSE_TIMEOUT)
                if sys.exc_info()[1] in (None, handled):
                    self._finish_current(deadline)
                self._confirm(deadline)
        finally:
            self._connection.close()

    def __iter__(self) -> Iterator[Message]:
        while True:
            yield self.receive()

    def __enter__(self) -> Subscription:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def _finish_current(self, deadline: float | None) -> None:
        if self._current:
            rest, is_awaited = self._current
            self._connection.advance(rest)
            # The next job may take long, or end the program.
            if is_awaited:
                self._confirm(deadline)
            self._current = None

    def _await_prompt_line(self, deadline: float | None) -> tuple[Line, Input] | None:
        """Waits for the next line for as long as the confirmation may be delayed."""
        if not 0 < self._connection.position - self._confirmed_position < CONFIRM_BYTES:
            return None
        limit = time.monotonic() + CONFIRM_DELAY
        try:
            return self._connection.peek(limit if deadline is None else min(limit, deadline))
        except Timeout:
            return None

    def _confirm(self, deadline: float | None) -> None:
        total = self._connection.message_count
        if total > self._confirmed:
            fields = b'"op":"messages.ack","subscription":%d,"count":%d'
            self._connection.enqueue(total, fields % (self._number, total - self._confirmed))
            self._confirmed = total
        self._confirmed_position = self._connection.position
        # What the node sent before it closed can still be read, and the next call writes the rest.
        with suppress(Disconnected, Timeout):
            self._connection.flush(deadline)
