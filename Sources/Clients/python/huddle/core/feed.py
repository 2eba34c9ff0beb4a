"""The connection of a subscription or a watch."""

from __future__ import annotations

import os
import select
import weakref
from contextlib import suppress

from ..errors import Disconnected, HuddleError
from .connection import Connection
from .driver import Driver
from .exchange import Settings, Setup
from .restorer import Restorer


class Selector:
    """One descriptor for `select` that stands for a changing connection."""

    def __init__(self, connection: Connection) -> None:
        self.epoll = select.epoll()
        self._alarm, self._bell = os.pipe2(os.O_NONBLOCK | os.O_CLOEXEC)
        for end in self._alarm, self._bell:
            weakref.finalize(self, os.close, end).atexit = False
        self.epoll.register(self._alarm, select.EPOLLIN)
        if connection.is_closed:
            # A successor may be ready already.
            self.ring()
        else:
            self.epoll.register(connection, select.EPOLLIN)

    def forget(self, connection: Connection) -> None:
        """Closing is not enough: epoll reports a socket for as long as another thread is polling it."""
        # Another thread may have closed the connection, or an earlier call has.
        with suppress(OSError, ValueError):
            self.epoll.unregister(connection)

    def ring(self) -> None:
        with suppress(BlockingIOError):
            os.write(self._bell, b"!")

    def silence(self) -> None:
        with suppress(BlockingIOError):
            os.read(self._alarm, 1 << 16)


class Feed:
    """Has one reader; with `reconnect`, a new connection follows each one that ends."""

    def __init__(self, driver: Driver, settings: Settings, connection: Connection, restore: Setup) -> None:
        self.connection = connection
        self.is_closed = False
        self._driver = driver
        self._restorer: Restorer | None = None
        #: Empty until `fileno` needs one. The restorer shares the list, so that it does not keep the feed.
        self._selectors: list[Selector] = []
        selectors = self._selectors
        connection.is_inheritable = not settings.reconnect and not driver.is_concurrent
        if settings.reconnect:
            self._restorer = Restorer(settings.path, connection, restore,
                                      lambda: selectors[0].ring() if selectors else None)
            weakref.finalize(self, self._restorer.close).atexit = False

    def claim(self) -> None:
        """Precedes each read; a forked process takes the feed over unless its parent has begun to read."""
        connection = self.connection
        if connection.owner != os.getpid():
            if not connection.is_inheritable:
                raise HuddleError("forked", "the parent process reads this subscription",
                                  "subscribe again after the fork")
            connection.owner = os.getpid()
        connection.is_inheritable = False
        if self._selectors:
            self._selectors[0].silence()
        if self.is_closed:
            raise Disconnected("closed", "the subscription is closed")

    def fileno(self) -> int:
        if not self._restorer or self.is_closed:
            return self.connection.fileno()
        if not self._selectors:
            self._selectors.append(Selector(self.connection))
        return self._selectors[0].epoll.fileno()

    async def successor(self, end: HuddleError, deadline: float) -> Connection:
        """Waits for the connection to `adopt`, or closes the feed and raises why it is over."""
        if not self._restorer or not isinstance(end, Disconnected):
            self.close()
            raise end
        for selector in self._selectors:
            selector.forget(self.connection)
        self.connection.close()
        return await self._restorer.successor(self._driver, self.connection, deadline)

    def adopt(self, connection: Connection) -> None:
        self.connection = connection
        for selector in self._selectors:
            selector.epoll.register(connection, select.EPOLLIN)

    def close(self) -> None:
        self.is_closed = True
        if self._restorer:
            self._restorer.close()
        self.connection.close()
