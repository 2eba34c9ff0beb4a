"""The changes that a watch reports."""

from __future__ import annotations

import logging
from collections import deque
from typing import Optional

from ..errors import Disconnected, HuddleError, from_response
from .connection import Connection
from .driver import Driver
from .encoding import encode
from .exchange import Settings, catch_up, establish, exchange, read_more
from .feed import Feed
from .model import Line, Value

Change = tuple[str, Optional[Value]]


def _values(connection: Connection) -> dict[str, Value]:
    return {entry["key"]: Value.parse(entry) for entry in connection.greeting.get("values", [])}


class Changes:
    def __init__(self, driver: Driver, feed: Feed, initial: bool, reconnect: bool) -> None:
        present = _values(feed.connection)
        self.feed = feed
        self._driver = driver
        self._pending: deque[Change] = deque(present.items() if initial else ())
        #: The values as the program knows them once it has the pending changes; only for a reconnect.
        self._known = present if reconnect else None
        self.is_current = True
        #: What `is_current` becomes once the program has the pending changes.
        self._is_feed_current = True
        self._note("isOutdated" not in feed.connection.greeting)

    @classmethod
    async def open(cls, driver: Driver, settings: Settings, session: str | None, key: str | None,
                   prefix: str | None, initial: bool) -> Changes:
        fields = encode({"op": "subscribe", "topic": "values", "session": session, "key": key,
                         "prefix": prefix, "initial": initial or settings.reconnect or None})

        async def subscribe(driver: Driver, connection: Connection) -> Line:
            return await exchange(driver, connection, fields, settings.deadline())

        async def restore(driver: Driver, connection: Connection) -> Line:
            # A restarted node may be behind what it has reported before.
            await catch_up(driver, connection, settings.deadline())
            return await subscribe(driver, connection)

        connection = await establish(driver, settings, subscribe, settings.deadline())
        return cls(driver, Feed(driver, settings, connection, restore), initial, settings.reconnect)

    async def receive(self, deadline: float) -> Change:
        self.feed.claim()
        while not self._pending:
            self._note(self._is_feed_current)
            connection = self.feed.connection
            events = connection.stream.events
            end: HuddleError
            try:
                while not events and not connection.stream.dispatch():
                    await read_more(self._driver, connection, deadline)
            except Disconnected as error:
                end = error
            else:
                position = next(iter(events))
                if "error" not in events[position]:
                    self._record(events[position])
                    del events[position]
                    continue
                end = from_response(events[position]["error"])
            if self._known is not None and isinstance(end, Disconnected) and not self.feed.is_closed:
                self._note(False)
            self._compare(await self.feed.successor(end, deadline))
        return self._pending.popleft()

    def _note(self, is_current: bool) -> None:
        """Takes the node's word; "current" counts only after the pending changes."""
        self._is_feed_current = is_current
        if is_current == self.is_current or is_current and self._pending:
            return
        self.is_current = is_current
        news = "is current again" if is_current else "may be outdated, because its node is cut off or down"
        logging.getLogger("huddle").warning("huddle: the watch %s", news)

    def _record(self, event: Line) -> None:
        if event["event"] in ("outdated", "current"):
            return self._note(event["event"] == "current")
        value = None if event["value"] is None else Value.parse(event)
        self._pending.append((event["key"], value))
        if self._known is not None and value:
            self._known[event["key"]] = value
        elif self._known:
            self._known.pop(event["key"], None)

    def _compare(self, successor: Connection) -> None:
        assert self._known is not None
        present = _values(successor)
        changed = [key for key in sorted({*self._known, *present})
                   if self._known.get(key) != present.get(key)]
        self._pending.extend([(key, present.get(key)) for key in changed])
        self._known = present
        self.feed.adopt(successor)
        self._note("isOutdated" not in successor.greeting)
