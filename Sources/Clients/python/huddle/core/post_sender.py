"""The thread that passes posted messages to the node."""

from __future__ import annotations

import os
import select
import weakref
from contextlib import suppress

from ..errors import Disconnected, HuddleError
from .connection import Connection, closed_by_program
from .driver import BLOCKING, NEVER, run_in_thread
from .exchange import Settings, connect, pause
from .post_queue import PostQueue


class PostSender:
    """Empties its queue on a connection of its own, as fast as the node takes the messages."""

    def __init__(self, settings: Settings) -> None:
        self._alarm, bell = os.pipe2(os.O_CLOEXEC)
        self.queue = PostQueue(lambda: os.write(bell, b"!"))
        for end in self._alarm, bell:
            weakref.finalize(self.queue, os.close, end).atexit = False
        self._bell = bell
        self._settings = settings
        self._connection: Connection | None = None
        self._is_closed = False

    def start(self, connection: Connection | None) -> None:
        """Starts the thread, unless it runs; without a connection, the thread opens one."""
        if self._is_closed:
            raise closed_by_program()
        if self.queue.open():
            self._connection = connection
            run_in_thread("outbox", self._run)

    def close(self) -> None:
        self._is_closed = True
        os.write(self._bell, b"!")

    async def _run(self) -> None:
        while True:
            try:
                self._connection = self._connection or await connect(BLOCKING, self._settings.path, 0)
                self._serve(self._connection)
            except (HuddleError, OSError) as error:
                failure = error if isinstance(error, HuddleError) else Disconnected("closed", str(error))
                # Its traceback would keep this sender, and its descriptors, until a garbage collection.
                failure.__traceback__ = None
            if self._connection:
                self._connection.close()
                self._connection = None
            is_final = self._is_closed or not self._settings.reconnect
            self.queue.disconnect(failure, is_final)
            if is_final:
                return
            await pause(BLOCKING, NEVER)

    def _serve(self, connection: Connection) -> None:
        """Sends and reads until the connection ends, and raises why."""
        stream = connection.stream
        poll = select.poll()
        poll.register(self._alarm, select.POLLIN)
        is_stopping = False
        try:
            while not self._is_closed:
                if not stream.output and not is_stopping and (batch := self.queue.take()):
                    stream.enqueue(batch.start, batch.route.fields(batch.payloads), batch.payloads)
                may_take_more = bool(stream.output)
                with suppress(Disconnected):
                    connection.write()
                poll.register(connection, select.POLLIN | (select.POLLOUT if may_take_more else 0))
                for descriptor, events in poll.poll():
                    if descriptor == self._alarm:
                        os.read(self._alarm, 64)
                    elif events != select.POLLOUT:
                        connection.read()
                while frame := stream.peek():
                    line, _, rest = frame
                    stream.advance(rest)
                    error = line.get("error", {})
                    if error.get("code") == "closed" and error.get("mayTakeEffect") is False:
                        is_stopping = True
                        self.queue.put_back(line["id"])
                    else:
                        self.queue.record(line)
                connection.check()
            raise closed_by_program()
        finally:
            for start in stream.output:
                self.queue.put_back(start)
