"""The queue behind `Node.post`, and the thread that empties it."""

from __future__ import annotations

import atexit
import os
import select
import socket
import sys
import threading
import time
from contextlib import closing, suppress
from functools import lru_cache
from typing import NamedTuple

from .connection import Connection, Line, deadline_after
from .errors import Disconnected, HuddleError, NotDelivered, Timeout, from_response
from .messages import BATCH_LIMIT, Receipt, encode_publish

#: The bytes that may be queued, where each message counts `OVERHEAD` more than it has.
QUEUE_LIMIT, OVERHEAD = 4 << 20, 64
#: The most requests that wait for their responses.
WINDOW = 128


class Route(NamedTuple):
    """Where messages go; consecutive ones with the same route share a request."""

    channel: str
    to: tuple[str, ...] | None
    session: str | None
    lane: str


#: A lookup takes a fraction of the time of building the tuple again for each message.
cached_route = lru_cache(maxsize=256)(Route)


class Outbox:
    """Sends messages in their order on a connection of its own, as soon as the node takes them."""

    def __init__(self, path: str, timeout: float) -> None:
        self.owner = os.getpid()
        self._timeout = timeout
        self._connection = Connection(path)
        self._lock = threading.Lock()
        self._changed = threading.Condition(self._lock)
        self._batches: list[tuple[Route, list[bytes]]] = []
        self._queued_bytes = 0
        #: The counts of messages that have left the queue, and of those whose requests have been answered.
        self._taken = self._answered = 0
        #: The first failure since the last one was raised.
        self._failure: HuddleError | None = None
        self._is_sleeping = self._has_ended = False
        self._alarm, self._bell = socket.socketpair()
        threading.Thread(target=self._run, name="huddle outbox", daemon=True).start()
        atexit.register(self._flush_at_exit)

    @property
    def is_usable(self) -> bool:
        """Whether this process can still post, or has yet to hear why not."""
        return self.owner == os.getpid() and not (self._has_ended and self._failure is None)

    @property
    def _posted(self) -> int:
        return self._taken + sum(len(batch) for _, batch in self._batches)

    def post(self, route: Route, payload: bytes) -> None:
        """Queues a message, after waiting for space if there is none."""
        cost = len(payload) + OVERHEAD
        with self._lock:
            if self._queued_bytes and self._queued_bytes + cost > QUEUE_LIMIT:
                if not self._changed.wait_for(lambda: not self._queued_bytes, self._timeout):
                    raise Timeout("timeOut", "the queue of posted messages has stayed full",
                                  "a subscriber is slow; 'huddle status' names it")
            if self._failure or self._has_ended:
                self._raise_failure()
                raise Disconnected("closed", "the connection to the node is closed")
            # In this order, an interrupt leaves the queue intact.
            if self._is_sleeping:
                self._bell.send(b"!")
                self._is_sleeping = False
            self._queued_bytes += cost
            batches = self._batches
            if batches and batches[-1][0] == route and len(batches[-1][1]) < BATCH_LIMIT:
                batches[-1][1].append(payload)
            else:
                batches.append((route, [payload]))

    def wait(self, deadline: float | None) -> None:
        """Waits until the node has answered for the messages so far."""
        with self._lock:
            goal = self._posted
            seconds = None if deadline is None else min(max(deadline - time.monotonic(), 0), 2e6)
            if not self._changed.wait_for(lambda: self._answered >= goal or self._has_ended, seconds):
                raise Timeout("timeOut", f"{goal - self._answered} posted messages are not confirmed yet")

    def flush(self, deadline: float | None) -> None:
        """As `wait`, and raises the first failure since the last one was raised."""
        self.wait(deadline)
        with self._lock:
            self._raise_failure()

    def close(self) -> None:
        """Flushes the queue, and ends the thread."""
        atexit.unregister(self._flush_at_exit)
        try:
            self.flush(deadline_after(self._timeout))
        finally:
            self._connection.close()

    def _flush_at_exit(self) -> None:
        try:
            if self.owner == os.getpid():
                self.close()
        except HuddleError as error:
            print(f"huddle: posted messages may be lost: {error}", file=sys.stderr)

    def _raise_failure(self) -> None:
        failure, self._failure = self._failure, None
        if failure:
            raise failure

    def _run(self) -> None:
        with closing(self._alarm), closing(self._bell):
            try:
                self._send_all()
            except HuddleError as error:
                with self._lock:
                    if self._answered < self._posted:
                        self._failure = self._failure or error
            finally:
                with self._lock:
                    self._has_ended, self._is_sleeping, self._queued_bytes = True, False, 0
                    self._changed.notify_all()

    def _send_all(self) -> None:
        #: The unanswered requests by their ids, which count the messages before them.
        unanswered: dict[int, Route] = {}
        sent = 0
        poll = select.poll()
        for descriptor in (self._alarm.fileno(), self._connection.fileno()):
            poll.register(descriptor, select.POLLIN)
        while True:
            for route, payloads in self._take(WINDOW - len(unanswered)):
                fields = encode_publish([*map(len, payloads)], *route)
                self._connection.enqueue(sent, b'%b,"id":%d' % (fields, sent), payloads)
                self._connection.flush(None)
                unanswered[sent] = route
                sent += len(payloads)
            for descriptor, _ in poll.poll(-1 if self._should_sleep(len(unanswered)) else 0):
                if descriptor == self._alarm.fileno():
                    self._alarm.recv(64)
            with suppress(Timeout):
                while True:
                    line, rest = self._connection.peek(deadline_after(0))
                    self._connection.advance(rest)
                    asked = unanswered.pop(line.get("id", -1), None)
                    self._record(line, asked, answered=next(iter(unanswered), sent))

    def _take(self, count: int) -> list[tuple[Route, list[bytes]]]:
        with self._lock:
            taken, self._batches = self._batches[:count], self._batches[count:]
            self._taken += sum(len(batch) for _, batch in taken)
            self._queued_bytes -= sum(sum(map(len, batch)) + OVERHEAD * len(batch) for _, batch in taken)
            if not self._batches:
                self._queued_bytes = 0
            self._changed.notify_all()
            return taken

    def _should_sleep(self, unanswered: int) -> bool:
        with self._lock:
            self._is_sleeping = not self._batches
            return self._is_sleeping or unanswered >= WINDOW

    def _record(self, line: Line, route: Route | None, answered: int) -> None:
        """Takes a response, or the event of a later failure, which has no `route`."""
        receipt = Receipt.parse(line)
        missed = {name: outcome for name, outcome in receipt.missed.items()
                  if outcome == "failed" or route is None or route.to is not None}
        with self._lock:
            if "error" in line:
                self._failure = self._failure or from_response(line["error"])
            elif missed:
                self._failure = self._failure or NotDelivered.of(Receipt(receipt.received, missed))
            self._answered = answered
            self._changed.notify_all()
