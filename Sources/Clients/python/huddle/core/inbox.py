"""The messages of a subscription, and their acknowledgments."""

from __future__ import annotations

import logging
import os
import sys
from functools import lru_cache

from ..errors import Disconnected, HuddleError, from_response
from .connection import Connection
from .driver import Driver, deadline_after
from .encoding import encode, to_bytes
from .exchange import Settings, establish, exchange, read_more
from .feed import Feed
from .link import ThreadLinks
from .model import Call, Line, Message, Sender, Source
from .stream import Frame

#: The seconds for which closing waits for a stopped node to take the last acknowledgment.
CLOSE_TIMEOUT = 5
#: An acknowledgment that no sender waits for is delayed so that it covers several messages: until none has
#: arrived for this many seconds, or until this many bytes are unacknowledged.
ACK_DELAY = 0.005
ACK_BYTES = 8 << 10

#: A lookup takes a fraction of the time of building the tuple again for each message.
_sender = lru_cache(maxsize=128)(Sender)


class Inbox:
    """A reader gets a frame from `poll` or else `wait`, and makes it `current` as it returns its message."""

    def __init__(self, driver: Driver, settings: Settings, feed: Feed, channel: str) -> None:
        self.feed = feed
        self.gaps = 0
        self.skipped = 0
        #: The frame of the message that the program is working on.
        self.current: Frame | None = None
        self._channel = channel
        self._is_draining = False
        self._driver = driver
        self._settings = settings
        #: Who asked for that message, and the exception that it was handling then.
        self._reader = (driver.caller(), sys.exc_info()[1])
        self._replies = ThreadLinks(driver, settings)

    @classmethod
    async def open(cls, driver: Driver, settings: Settings, source: Source) -> Inbox:
        fields = encode({"op": "messages.subscribe", "channel": source.channel, "session": source.session,
                         "lane": source.lane, "local": source.local or None, "prefix": source.prefix or None,
                         "newest": source.newest, "acknowledge": True})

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

    def poll(self) -> Frame | None:
        """Returns the frame of the next message, if that takes no I/O."""
        self.feed.claim()
        self._reader = (self._driver.caller(), sys.exc_info()[1])
        stream = self.feed.connection.stream
        if self.current:
            if "isAwaited" in self.current[0]:
                return None
            stream.advance(self.current[2])
            self.current = None
        frame = stream.peek()
        return frame if frame and "length" in frame[0] and not stream.output else None

    async def wait(self, deadline: float) -> Frame:
        # The next job may take long, or end the program.
        if self.current or self.feed.connection.stream.output:
            await self._finish_current(deadline)
        while True:
            connection = self.feed.connection
            end: HuddleError
            try:
                while (frame := connection.stream.peek()) is None:
                    await self._read(connection, deadline)
            except Disconnected as error:
                end = error
            else:
                line, _, rest = frame
                if "length" in line:
                    return frame
                event = line.get("event")
                if "error" not in line and event != "drained":
                    if event == "gap":
                        self._note_gap("a sender was out of reach")
                    elif event == "skipped":
                        self.skipped += line["count"]
                    connection.stream.advance(rest)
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

    def message(self, frame: Frame) -> Message:
        line, payload, _ = frame
        sender = _sender(line["from"], line["fingerprint"])
        channel = line.get("channel", self._channel)
        if "call" in line:
            return self._call(line["call"], payload, sender, channel)
        return Message(payload, sender, channel)

    async def close(self) -> None:
        reader, handled = self._reader
        try:
            if self.feed.connection.owner == os.getpid():
                if self._driver.speaks_for(reader) and sys.exc_info()[1] in (None, handled):
                    await self._finish_current(deadline_after(CLOSE_TIMEOUT))
                elif self._driver.speaks_for(reader) or self._driver.is_concurrent:
                    await self._acknowledge(deadline_after(CLOSE_TIMEOUT))
        finally:
            self.feed.close()

    def _note_gap(self, cause: str) -> None:
        self.gaps += 1
        logging.getLogger("huddle").warning(
            "huddle: the subscription to %r may have missed messages, because %s", self._channel, cause)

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
        if await self._acknowledge(deadline) or connection.stream.peek() is None:
            await read_more(self._driver, connection, deadline)

    async def _finish_current(self, deadline: float) -> None:
        if self.current:
            self.feed.connection.stream.advance(self.current[2])
        await self._acknowledge(deadline)
        self.current = None

    async def _acknowledge(self, deadline: float) -> bool:
        """Returns `False` if the node has gone; what is left at the deadline goes with the next call."""
        connection = self.feed.connection
        connection.stream.acknowledge(connection.greeting["subscription"])
        try:
            while not connection.write() and await self._driver.wait_until_writable(connection, deadline):
                pass
        except Disconnected:
            return False
        return True
