"""Posted messages from the call until the node's response, without any I/O."""

from __future__ import annotations

import threading
import time
from collections import deque
from collections.abc import Callable
from typing import NamedTuple

from ..errors import HuddleError, NotDelivered, from_response
from .driver import Notifier
from .encoding import BATCH_LIMIT, Route
from .model import Line, Receipt

#: The bytes that may be queued, where each message counts `OVERHEAD` more than it has.
QUEUE_LIMIT = 4 << 20
OVERHEAD = 64
#: The most requests that wait for their responses.
WINDOW = 128
#: The fast lane refuses a whole request for one message that is too large, so larger ones go alone.
FAST_BATCH_BYTES = 1000
#: The log gets each kind of failure once in this many seconds, and at most this many kinds.
REPORT_INTERVAL = 60
REPORT_LIMIT = 64


class Batch(NamedTuple):
    """The messages of one request."""

    #: The number of messages before it, which is also the request's `id`.
    start: int
    route: Route
    payloads: list[bytes]

    @property
    def cost(self) -> int:
        return sum(map(len, self.payloads)) + OVERHEAD * len(self.payloads)


class PostQueue:
    """Any thread appends, and one sender takes the batches in order."""

    def __init__(self, wake_sender: Callable[[], object]) -> None:
        self.changes = Notifier()
        #: Whether a sender is running.
        self.is_open = False
        #: Descriptions of failures, for the log.
        self.reports: deque[str] = deque(maxlen=REPORT_LIMIT)
        self._wake_sender = wake_sender
        # A signal handler may post too.
        self._lock = threading.RLock()
        self._queued: deque[Batch] = deque()
        self._sent: dict[int, Batch] = {}
        self._queued_bytes = 0
        self._taken = 0
        self._is_sender_idle = False
        self._failure: HuddleError | None = None
        self._reported: set[str] = set()
        self._reported_at = 0.0

    @property
    def posted(self) -> int:
        with self._lock:
            return self._queued[-1].start + len(self._queued[-1].payloads) if self._queued else self._taken

    @property
    def answered(self) -> int:
        """The number of leading messages that have an outcome."""
        with self._lock:
            return next(iter(self._sent), self._taken)

    @property
    def is_settled(self) -> bool:
        with self._lock:
            return not self._queued and not self._sent

    def has_space(self, payload: bytes) -> bool:
        return not self._queued or self._queued_bytes + len(payload) + OVERHEAD <= QUEUE_LIMIT

    def open(self) -> bool:
        """Returns whether the caller must start the sender."""
        with self._lock:
            was_open = self.is_open
            self.is_open = True
            return not was_open

    def append(self, route: Route, payload: bytes) -> bool:
        """Returns `False` if there is no space or no sender."""
        with self._lock:
            queued = self._queued
            total = self._queued_bytes + len(payload) + OVERHEAD
            if total > QUEUE_LIMIT and queued or not self.is_open:
                return False
            # In this order, an interrupt leaves the queue intact.
            if self._is_sender_idle:
                self._wake_sender()
                self._is_sender_idle = False
            self._queued_bytes = total
            if queued:
                payloads = queued[-1].payloads
                if queued[-1].route is route and len(payloads) < BATCH_LIMIT and not (
                        route.is_fast and max(len(payload), len(payloads[0])) > FAST_BATCH_BYTES):
                    payloads.append(payload)
                    return True
            queued.append(Batch(self.posted, route, [payload]))
            return True

    def take(self) -> Batch | None:
        with self._lock:
            self._is_sender_idle = not self._queued
            if not self._queued or len(self._sent) >= WINDOW:
                return None
            batch = self._queued.popleft()
            self._sent[batch.start] = batch
            self._taken = batch.start + len(batch.payloads)
            self._queued_bytes = self._queued_bytes - batch.cost if self._queued else 0
        self.changes.notify()
        return batch

    def put_back(self, start: int) -> None:
        """Queues a request again that the node has certainly not taken, and all later ones."""
        with self._lock:
            while self._sent and next(reversed(self._sent)) >= start:
                self._taken, batch = self._sent.popitem()
                self._queued.appendleft(batch)
                self._queued_bytes += batch.cost

    def record(self, line: Line) -> None:
        """Takes a response, or the event of a later failure."""
        receipt = Receipt.parse(line)
        with self._lock:
            batch = self._sent.pop(line.get("id", -1), None)
            missed = {name: outcome for name, outcome in receipt.missed.items()
                      if outcome == "failed" or batch is None or batch.route.is_addressed}
            if "error" in line:
                self._fail(from_response(line["error"]))
            elif missed:
                self._fail(NotDelivered.of(Receipt(receipt.received, missed)))
        self.changes.notify()

    def disconnect(self, error: HuddleError, is_final: bool) -> None:
        """Fails the messages that may have been sent; if the sender ends, also the others."""
        with self._lock:
            if self._sent or is_final and self._queued:
                error.may_take_effect = bool(self._sent)
                self._fail(error)
            self._sent.clear()
            if is_final:
                self._taken = self.posted
                self._queued.clear()
                self._queued_bytes = 0
                self.is_open = False
        self.changes.notify()

    def repeat_reports(self) -> None:
        """Lets the next failure reach the log, even if an equal one has just done so."""
        with self._lock:
            self._reported.clear()

    def raise_failure(self) -> None:
        """Raises what has failed since the last call."""
        with self._lock:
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
        earlier = self._failure
        if isinstance(earlier, NotDelivered) and isinstance(error, NotDelivered):
            missed = {**earlier.details.missed, **error.details.missed}
            received = [name for name in earlier.details.received if name not in missed]
            self._failure = NotDelivered.of(Receipt(received, missed))
        elif earlier is None or isinstance(earlier, NotDelivered):
            self._failure = error
