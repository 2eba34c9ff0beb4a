"""The messages of a subscription, and their acknowledgments."""

from __future__ import annotations

import logging
import os
import sys
from collections.abc import Callable
from functools import lru_cache
from itertools import repeat

from ..errors import Disconnected, HuddleError, from_response
from .connection import BRIEF_WAIT, Connection
from .cursor import Cursor
from .driver import Driver, deadline_after
from .encoding import encode, to_bytes
from .exchange import Settings, establish, exchange, read_more
from .feed import Feed
from .input import Frame
from .link import ThreadLinks
from .model import Call, Line, Message, Sender, Source

#: The seconds for which closing waits for a stopped node to take the last acknowledgment.
CLOSE_TIMEOUT = 5
#: An acknowledgment that no sender waits for is delayed so that it covers several messages: until none has
#: arrived for this many seconds, or until this many bytes are unacknowledged.
ACK_DELAY = BRIEF_WAIT
ACK_BYTES = 8 << 10

#: A lookup takes a fraction of the time of building the tuple again for each batch.
_sender = lru_cache(maxsize=128)(Sender)
#: Skips the constructor of a named tuple, which is written in Python.
_new: Callable[[type[Message], tuple[bytes, Sender, str]], Message] = tuple.__new__


class Inbox:
    """A reader takes each message from `cursor`, after `poll` or else `wait` unless one is `ready` there."""

    def __init__(self, driver: Driver, settings: Settings, feed: Feed, channel: str) -> None:
        self.feed = feed
        self.gaps = 0
        self.skipped = 0
        #: The batch of the message that the program is working on.
        self.cursor = Cursor(feed.connection, (), 0, 0, False)
        self._channel = channel
        self._is_draining = False
        self._driver = driver
        self._settings = settings
        #: Who asked last, and the exception that it was handling then.
        self._reader = (driver.caller(), sys.exc_info()[1])
        self._replies = ThreadLinks(driver, settings)

    @classmethod
    async def open(cls, driver: Driver, settings: Settings, source: Source) -> Inbox:
        fields = encode({"op": "messages.subscribe", "channel": source.channel, "session": source.session,
                         "lane": source.lane, "local": source.local or None, "prefix": source.prefix or None,
                         "newest": source.newest, "acknowledge": True, "batch": True})

        async def subscribe(driver: Driver, connection: Connection) -> Line:
            return await exchange(driver, connection, fields, settings.deadline())

        connection = await establish(driver, settings, subscribe, settings.deadline())
        if warning := connection.greeting.get("warning"):
            logging.getLogger("huddle").warning("huddle: in %r, %s with prefix=True", source.channel, warning)
        return cls(driver, settings, Feed(driver, settings, connection, subscribe), source.channel)

    def drain(self) -> None:
        self._is_draining = True
        connection = self.feed.connection
        number = connection.greeting["subscription"]
        connection.interject(b'{"op":"messages.drain","subscription":%d}\n' % number)

    def poll(self, may_wait: bool = False) -> Cursor | None:
        """Returns the cursor at the next message, if that takes no more than one brief wait."""
        self.feed.claim()
        self._reader = (self._driver.caller(), sys.exc_info()[1])
        cursor = self.cursor
        connection = self.feed.connection
        stream = connection.stream
        if cursor.connection is connection and stream.input.position < cursor.end:
            stream.input.position = cursor.end
        cursor.finished = cursor.taken
        if cursor.is_awaited and cursor.taken or stream.output:
            return None
        if cursor.taken < len(cursor.messages):
            return cursor
        frame = stream.input.peek()
        if not frame and may_wait and stream.unacknowledged_bytes < ACK_BYTES and connection.read(True):
            frame = stream.input.peek()
        return self._open(frame) if frame and frame[1] else None

    async def wait(self, deadline: float) -> Cursor:
        # The next job may take long, or end the program.
        if self.cursor.is_awaited or self.feed.connection.stream.output:
            await self._acknowledge(deadline)
        if self.cursor.taken < len(self.cursor.messages):
            return self.cursor
        while True:
            connection = self.feed.connection
            end: HuddleError
            try:
                while (frame := connection.stream.input.peek()) is None:
                    await self._read(connection, deadline)
            except Disconnected as error:
                end = error
            else:
                line, payloads, after = frame
                if payloads:
                    return self._open(frame)
                event = line.get("event")
                if "error" not in line and event != "drained":
                    if event == "gap":
                        self._note_gap("a sender was out of reach")
                    elif event == "skipped":
                        self.skipped += line["count"]
                    connection.stream.input.position = after
                    continue
                await self._acknowledge(deadline)
                end = from_response(line["error"]) if "error" in line else HuddleError(
                    "drained", "the subscription has finished its backlog")
            if self._is_draining:
                self.feed.close()
                raise end
            successor = await self.feed.successor(end, deadline)
            self._note_gap("the connection to the node was lost")
            self.feed.adopt(successor)

    async def close(self) -> None:
        reader, handled = self._reader
        try:
            if self.feed.connection.owner == os.getpid():
                if self._driver.speaks_for(reader) and sys.exc_info()[1] in (None, handled):
                    self.cursor.finished = self.cursor.taken
                if self._driver.speaks_for(reader) or self._driver.is_concurrent:
                    await self._acknowledge(deadline_after(CLOSE_TIMEOUT))
        finally:
            self.feed.close()

    def _note_gap(self, cause: str) -> None:
        self.gaps += 1
        logging.getLogger("huddle").warning(
            "huddle: the subscription to %r may have missed messages, because %s", self._channel, cause)

    def _open(self, frame: Frame) -> Cursor:
        line, payloads, end = frame
        sender = _sender(line["from"], line["fingerprint"])
        channel = line.get("channel", self._channel)
        messages: list[Message]
        if "call" in line:
            messages = [self._call(line["call"], payloads[0], sender, channel)]
        else:
            messages = [*map(_new, repeat(Message), zip(payloads, repeat(sender), repeat(channel)))]
        connection = self.feed.connection
        last = self.cursor
        start = last.start + len(last.messages) if last.connection is connection else 0
        self.cursor = Cursor(connection, messages, start, end, "isAwaited" in line)
        return self.cursor

    def _call(self, number: int, payload: bytes, sender: Sender, channel: str) -> Call:
        # A call that the program keeps must not keep the subscription.
        driver = self._driver
        settings = self._settings
        links = self._replies

        async def reply(data: bytes) -> None:
            fields = b'"op":"messages.reply","fingerprint":"%b","call":%d,"length":%d' % (
                sender.fingerprint.encode(), number, len(data))
            await links.get().request(fields, settings.deadline(), [data])

        call = Call(payload, sender, channel)
        call.send_reply = lambda answer: driver.expose(reply(to_bytes(answer)))
        return call

    async def _read(self, connection: Connection, deadline: float) -> None:
        if 0 < connection.stream.unacknowledged_bytes < ACK_BYTES:
            connection.check()
            if await self._driver.read(connection, min(deadline, deadline_after(ACK_DELAY))):
                return
        # A write that fails reads the node's last messages.
        if await self._acknowledge(deadline) or connection.stream.input.peek() is None:
            await read_more(self._driver, connection, deadline)

    async def _acknowledge(self, deadline: float) -> bool:
        """Returns `False` if the node has gone; what is left at the deadline goes with the next call."""
        connection = self.feed.connection
        cursor = self.cursor
        if cursor.connection is connection:
            finished = max(cursor.finished, cursor.taken - 1)
            connection.stream.acknowledge(connection.greeting["subscription"], cursor.start + finished)
        try:
            while not connection.write() and await self._driver.wait_until_writable(connection, deadline):
                pass
        except Disconnected:
            return False
        return True
