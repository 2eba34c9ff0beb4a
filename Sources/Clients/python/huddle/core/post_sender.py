"""Passes posted messages to the node, on the caller's thread or on one of its own."""

from __future__ import annotations

import os
import select
import time
import weakref

from ..errors import Disconnected, HuddleError
from .connection import Connection, closed_by_program
from .driver import BLOCKING, NEVER, run_in_thread
from .encoding import Route
from .exchange import Settings, connect, pause
from .post_queue import BATCH_BYTES, PostQueue

#: A message that follows a write within so many seconds is part of a burst, and waits for others.
BURST_GAP = 50e-6
#: For so many seconds after a program has waited for its posts, it is expected to do so again.
WAIT_MEMORY = 1


class PostSender:
    """Empties its queue on a connection of its own, as fast as the node takes the messages.

    A caller writes a lone message or a full batch itself, because the thread would first have to wake up and
    get the interpreter. The thread writes the rest, and reads the outcomes. Both hold the queue's lock.
    """

    def __init__(self, settings: Settings) -> None:
        self.queue = PostQueue()
        self._alarm, self._bell = os.pipe2(os.O_CLOEXEC)
        for end in self._alarm, self._bell:
            weakref.finalize(self, os.close, end).atexit = False
        self._settings = settings
        self._connection: Connection | None = None
        #: The number of messages before the first one on that connection.
        self._base = 0
        self._is_node_stopping = False
        #: Whether the thread would not notice new work by itself.
        self._is_thread_idle = False
        self._written_at = -NEVER
        self._waited_at = -NEVER
        self._is_closed = False

    def start(self, connection: Connection | None) -> None:
        """Starts the thread, unless it runs; without a connection, the thread opens one."""
        if self._is_closed:
            raise closed_by_program()
        with self.queue.lock:
            if not self.queue.is_open:
                self._adopt(connection)
                self.queue.is_open = True
                run_in_thread("outbox", self._run)

    def post(self, route: Route, key: object, payload: bytes) -> bool:
        """Returns `False` if the queue has no space, or the thread does not run."""
        queue = self.queue
        # A signal handler may have interrupted a write.
        may_write = not queue.lock._is_owned()  # type: ignore[attr-defined]
        with queue.lock:
            is_done = False
            try:
                is_alone = queue.is_empty and time.monotonic() - self._written_at > BURST_GAP
                if not queue.append(route, key, payload):
                    return False
                if may_write and (is_alone or queue.queued_bytes >= BATCH_BYTES):
                    is_done = self._write()
                return True
            finally:
                if not is_done:
                    self._wake()

    def expedite(self) -> None:
        """Sends what is queued, and asks for prompt outcomes, because the program is about to wait."""
        with self.queue.lock:
            self._waited_at = time.monotonic()
            if not self.queue.is_empty:
                self._wake()

    def close(self) -> None:
        self._is_closed = True
        self.queue.end_burst()
        os.write(self._bell, b"!")

    def _wake(self) -> None:
        if self._is_thread_idle:
            os.write(self._bell, b"!")
            self._is_thread_idle = False

    def _adopt(self, connection: Connection | None) -> None:
        if connection:
            connection.widen()
        with self.queue.lock:
            self._base = self.queue.taken
            self._is_node_stopping = False
            self._connection = connection

    def _write(self) -> bool:
        """Writes as much as the node takes; returns whether nothing is left for the thread."""
        queue = self.queue
        connection = self._connection
        if connection is None:
            return False
        output = connection.stream.output
        is_awaited = time.monotonic() - self._waited_at < WAIT_MEMORY or queue.is_window_filling
        try:
            while (not output or connection.write()) and not self._is_node_stopping and (
                    batch := queue.seal(is_awaited)):
                assert batch.output
                output[batch.start] = batch.output
                queue.mark_sent(batch)
        except Disconnected:
            return False
        self._written_at = time.monotonic()
        return not output and queue.is_empty

    async def _run(self) -> None:
        while True:
            try:
                if not self._connection:
                    self._adopt(await connect(BLOCKING, self._settings.path, 0))
                self._serve()
            except (HuddleError, OSError) as error:
                failure = error if isinstance(error, HuddleError) else Disconnected("closed", str(error))
                # Its traceback would keep this sender, and its descriptors, until a garbage collection.
                failure.__traceback__ = None
            is_final = self._is_closed or not self._settings.reconnect
            with self.queue.lock:
                if self._connection:
                    self.queue.put_back(min(self._connection.stream.output, default=self.queue.taken))
                    self._connection.close()
                    self._connection = None
                self.queue.disconnect(failure, is_final)
            if is_final:
                return
            await pause(BLOCKING, NEVER)

    def _serve(self) -> None:
        """Sends and reads until the connection ends, and raises why."""
        connection = self._connection
        assert connection
        poll = select.poll()
        poll.register(self._alarm, select.POLLIN)
        while not self._is_closed:
            with self.queue.lock:
                self._is_thread_idle = self._write()
                self._record_outcomes(connection)
                connection.check()
                poll.register(connection, select.POLLIN | (select.POLLOUT if connection.stream.output else 0))
            self.queue.changes.notify()
            for descriptor, events in poll.poll():
                if descriptor == self._alarm:
                    os.read(self._alarm, 64)
                elif events != select.POLLOUT:
                    with self.queue.lock:
                        connection.read()
                        self._record_outcomes(connection)
        raise closed_by_program()

    def _record_outcomes(self, connection: Connection) -> None:
        while frame := connection.stream.input.peek():
            line, _, connection.stream.input.position = frame
            error = line.get("error", {})
            if error.get("code") == "closed" and error.get("mayTakeEffect") is False:
                self._is_node_stopping = True
                self.queue.put_back(self._base + line["id"])
            else:
                self.queue.record(line, self._base)
