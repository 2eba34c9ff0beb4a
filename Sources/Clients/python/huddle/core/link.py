"""Connections for requests, which are replaced after a fork and perhaps after a restart of the node."""

from __future__ import annotations

import os
import time
import threading
import weakref
from collections import deque
from collections.abc import Awaitable, Callable, Sequence
from contextlib import suppress

from ..errors import Disconnected, HuddleError
from .connection import Connection, closed_by_program
from .driver import Driver, Result
from .exchange import Settings, connect, drain, exchange, pause
from .model import Line
from .stream import EVENT_LIMIT


class Link:
    """Opens its connection at the first request."""

    def __init__(self, driver: Driver, settings: Settings) -> None:
        self.is_closed = False
        self._driver = driver
        self._settings = settings
        self._reset()

    async def open(self) -> None:
        """Connects now, so that a missing node is noticed."""
        async def do_nothing(_: Connection) -> None:
            pass

        await self.use(do_nothing, self._settings.deadline())

    def request(self, fields: bytes, deadline: float, payloads: Sequence[bytes] = ()) -> Awaitable[Line]:
        return self.use(lambda connection: exchange(self._driver, connection, fields, deadline, payloads),
                        deadline)

    def use(self, work: Callable[[Connection], Awaitable[Result]], deadline: float,
            is_repeatable: bool = False) -> Awaitable[Result]:
        """Runs `work`; when reconnecting, again if it `is_repeatable` or has certainly had no effect."""
        if self._owner != os.getpid():
            self._reset()
        return self._turns.take(lambda: self._attempt(work, deadline, is_repeatable), deadline)

    async def take_events(self) -> list[Line]:
        """Returns the events since the last call."""
        async def take(connection: Connection) -> list[Line]:
            await drain(self._driver, connection)
            self._keep_events(connection)
            return [self._events.popleft() for _ in range(len(self._events))]

        return await self.use(take, self._settings.deadline())

    def close(self) -> None:
        self.is_closed = True
        if self._connection:
            self._connection.close()

    async def _connect(self, deadline: float) -> Connection:
        return await connect(self._driver, self._settings.path, deadline)

    async def _retire(self, connection: Connection) -> None:
        with suppress(Disconnected):
            await drain(self._driver, connection)
        self._keep_events(connection)

    def _reset(self) -> None:
        self._connection: Connection | None = None
        self._events: deque[Line] = deque(maxlen=EVENT_LIMIT)
        self._turns = self._driver.turns()
        self._owner = os.getpid()

    async def _attempt(self, work: Callable[[Connection], Awaitable[Result]], deadline: float,
                       is_repeatable: bool) -> Result:
        while not self.is_closed:
            connection = self._connection
            start = time.monotonic()
            try:
                if connection:
                    return await work(connection)
                opened = await self._connect(deadline)
                # Another task may have connected meanwhile.
                self._connection = self._connection or opened
            except HuddleError as error:
                if not self._settings.waits_out(error) or error.may_take_effect and not is_repeatable:
                    raise
                # Even a request without a timeout does not wait for its node for ever.
                deadline = min(deadline, self._settings.deadline())
                if connection and connection is self._connection and connection.has_ended():
                    self._connection = None
                    await self._retire(connection)
                # An attempt that the deadline cuts short would turn a refusal into an unknown outcome.
                elif not await pause(self._driver, deadline - 1.5 * (time.monotonic() - start)):
                    raise
        self.close()
        raise closed_by_program()

    def _keep_events(self, connection: Connection) -> None:
        self._events.extend(connection.stream.events.values())
        connection.stream.events.clear()


class ThreadLinks:
    """A link for each thread, for requests that must not wait for each other."""

    def __init__(self, driver: Driver, settings: Settings) -> None:
        self._driver = driver
        self._settings = settings
        self._links: weakref.WeakKeyDictionary[threading.Thread, Link] = weakref.WeakKeyDictionary()

    def get(self) -> Link:
        thread = threading.current_thread()
        return self._links.get(thread) or self._links.setdefault(thread, Link(self._driver, self._settings))

    def close(self) -> None:
        for link in list(self._links.values()):
            link.close()
