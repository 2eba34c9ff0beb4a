"""Posted messages from the call until their outcome, without any I/O."""

from __future__ import annotations

import os
import threading
import time
import weakref
from collections import deque

from ..errors import HuddleError, NotDelivered, from_response
from .driver import Notifier
from .encoding import Route, to_bytes
from .model import Line, Receipt
from .stream import Output

#: The bytes that may be queued, where each message counts `OVERHEAD` more than it has.
QUEUE_LIMIT = 4 << 20
OVERHEAD = 64
#: A request with so many of those bytes is full; it cannot have more messages than the node allows.
BATCH_BYTES = 256 << 10
#: The most requests that wait for their outcomes.
WINDOW = 128
#: The fast lane refuses a whole request for one message that is too large, so larger ones go alone.
FAST_BATCH_BYTES = 1000
#: The log gets each kind of failure once in this many seconds, and at most this many kinds.
REPORT_INTERVAL = 60
REPORT_LIMIT = 64

_all: weakref.WeakSet[PostQueue] = weakref.WeakSet()


class Batch:
    """The messages of one request."""

    __slots__ = ("route", "key", "payloads", "largest", "offset", "cost", "limit", "start", "output")

    def __init__(self, route: Route, offset: int) -> None:
        self.route = route
        #: The arguments of `post` that `extend` accepts.
        self.key: object = None
        self.payloads: list[bytes] = []
        #: The size of the largest message that may join the others.
        self.largest = FAST_BATCH_BYTES if route.is_fast else BATCH_BYTES
        #: The cost of all earlier batches, its own, and how far `extend` may raise that.
        self.offset = offset
        self.cost = 0
        self.limit = 0
        #: The number of messages before it, once it is `sealed`.
        self.start = 0
        #: Its request, from then until it counts as sent.
        self.output: Output | None = None


class PostQueue:
    """Any thread appends, and whoever holds `lock` takes the batches in order.

    `KeyboardInterrupt` can come between any two bytecodes, so each step is safe to repeat.
    """

    def __init__(self) -> None:
        self.changes = Notifier()
        #: Whether a sender is running.
        self.is_open = False
        #: Descriptions of failures, for the log.
        self.reports: deque[str] = deque(maxlen=REPORT_LIMIT)
        # A signal handler may post too.
        self.lock = threading.RLock()
        #: The number of messages that have left the queue.
        self.taken = 0
        #: Whether the node still keeps messages that have had their answer, for a member that is silent.
        self.awaits_member = False
        self._queued: deque[Batch] = deque()
        self._last = Batch(Route(b"", False, False), 0)
        self._sent: dict[int, Batch] = {}
        self._failure: HuddleError | None = None
        self._reported: set[str] = set()
        self._reported_at = 0.0
        _all.add(self)

    @property
    def posted(self) -> int:
        with self.lock:
            return self.taken + sum(len(batch.payloads) for batch in self._queued)

    @property
    def answered(self) -> int:
        """The number of leading messages that have an outcome."""
        with self.lock:
            return next(iter(self._sent), self.taken)

    @property
    def is_settled(self) -> bool:
        with self.lock:
            return not self._queued and not self._sent

    @property
    def is_empty(self) -> bool:
        return not self._queued

    @property
    def queued_bytes(self) -> int:
        with self.lock:
            return self._last.offset + self._last.cost - self._queued[0].offset if self._queued else 0

    @property
    def is_window_filling(self) -> bool:
        return len(self._sent) >= WINDOW // 2

    def has_space(self, payload: bytes) -> bool:
        return not self._queued or self.queued_bytes + len(payload) + OVERHEAD <= QUEUE_LIMIT

    def extend(self, key: object, payload: bytes | str) -> bool:
        """Adds a message of a burst to the last batch, if that has the same `key` and space."""
        batch = self._last
        if batch.key != key:
            return False
        if type(payload) is not bytes:
            payload = to_bytes(payload)
        size = len(payload)
        with self.lock:
            cost = batch.cost + size + OVERHEAD
            if cost > batch.limit or size > batch.largest:
                return False
            batch.cost = cost
            batch.payloads.append(payload)
            return True

    def append(self, route: Route, key: object, payload: bytes) -> bool:
        """Returns `False` if there is no space or no sender; the caller holds the lock."""
        if not self.is_open or not self.has_space(payload):
            return False
        batch = self._last
        if not batch.limit or batch.route is not route or len(payload) > batch.largest:
            batch.limit = 0
            batch = Batch(route, batch.offset + batch.cost)
            batch.cost = len(payload) + OVERHEAD
            batch.payloads.append(payload)
            self._last = batch
            self._queued.append(batch)
        else:
            batch.cost += len(payload) + OVERHEAD
            batch.payloads.append(payload)
        if batch.cost < BATCH_BYTES and len(payload) <= batch.largest:
            batch.key = key
            batch.limit = min(BATCH_BYTES - 1, QUEUE_LIMIT - batch.offset + self._queued[0].offset)
        else:
            batch.limit = 0
        return True

    def seal(self, is_awaited: bool) -> Batch | None:
        """Returns the next batch with its `output`, unless too many wait for their outcomes."""
        if not self._queued or len(self._sent) >= WINDOW:
            return None
        batch = self._queued[0]
        batch.limit = 0
        batch.key = None
        if batch.output is None:
            batch.start = self.taken
            batch.output = (batch.route.post(batch.payloads, is_awaited), [])
        return batch

    def mark_sent(self, batch: Batch) -> None:
        self._sent[batch.start] = batch
        self.taken = batch.start + len(batch.payloads)
        self._queued.popleft()
        batch.output = None

    def put_back(self, start: int) -> None:
        """Queues a request again that the node has certainly not taken, and all later ones."""
        while self._sent and next(reversed(self._sent)) >= start:
            self.taken, batch = self._sent.popitem()
            batch.output = None
            if not self._queued or self._queued[0] is not batch:
                self._queued.appendleft(batch)

    def record(self, line: Line, base: int) -> None:
        """Takes a line from a connection whose first message has the number `base`."""
        if line.get("event") == "posted":
            self.awaits_member = line["queued"] > 0
            pending = set(line["pending"])
            self._sent = {start: batch for start, batch in self._sent.items()
                          if start - base >= line["count"] or start - base in pending}
            return
        receipt = Receipt.parse(line)
        batch = self._sent.pop(base + line["id"], None) if "id" in line else None
        missed = {name: outcome for name, outcome in receipt.missed.items()
                  if outcome == "failed" or batch is None or batch.route.is_addressed}
        if "error" in line:
            self._fail(from_response(line["error"]))
        elif missed:
            self._fail(NotDelivered.of(Receipt(receipt.received, missed)))

    def end_burst(self) -> None:
        """Makes the next message take the long way, on which `post` looks at more than the queue."""
        self._last.key = None

    def disconnect(self, error: HuddleError, is_final: bool) -> None:
        """Fails the messages that may have been sent; if the sender ends, also the others."""
        with self.lock:
            error.may_take_effect = bool(self._sent) or self.awaits_member
            if error.may_take_effect or is_final and self._queued:
                self._fail(error)
            self.awaits_member = False
            self._sent.clear()
            if is_final:
                self.taken = self.posted
                self._queued.clear()
                self._last.limit = 0
                self.is_open = False
        self.changes.notify()

    def repeat_reports(self) -> None:
        """Lets the next failure reach the log, even if an equal one has just done so."""
        with self.lock:
            self._reported.clear()

    def raise_failure(self) -> None:
        """Raises what has failed since the last call."""
        with self.lock:
            failure = self._failure
            self._failure = None
            self._reported.clear()
            self.reports.clear()
        if failure:
            raise failure

    def _fail(self, error: HuddleError) -> None:
        """Combines the failures, so that a member that is gone for good does not hide any other."""
        if not self._reported or time.monotonic() - self._reported_at >= REPORT_INTERVAL:
            self._reported.clear()
            self._reported_at = time.monotonic()
        if str(error) not in self._reported and len(self._reported) < REPORT_LIMIT:
            self._reported.add(str(error))
            self.reports.append(str(error))
            self.end_burst()
        earlier = self._failure
        if isinstance(earlier, NotDelivered) and isinstance(error, NotDelivered):
            missed = {**earlier.details.missed, **error.details.missed}
            received = [name for name in earlier.details.received if name not in missed]
            self._failure = NotDelivered.of(Receipt(received, missed))
        elif earlier is None or isinstance(earlier, NotDelivered):
            self._failure = error


def _end_bursts() -> None:
    """A forked process must not add to its parent's queue."""
    for queue in list(_all):
        queue.end_burst()


os.register_at_fork(after_in_child=_end_bursts)
