"""Replaces a connection that has ended, without waiting for the program's next call."""

from __future__ import annotations

from collections.abc import Callable

from ..errors import Disconnected, HuddleError, Timeout
from .connection import Connection, closed_by_program
from .driver import BLOCKING, NEVER, Driver, Notifier, deadline_after, run_in_thread
from .exchange import RETRY_INTERVAL, Setup, connect, pause


def is_transient(error: HuddleError) -> bool:
    return isinstance(error, (Disconnected, Timeout)) or error.code in ("suspended", "notJoined", "tooMany")


class Restorer:
    """Watches a connection from a thread, and runs `setup` on a new one whenever the last has ended."""

    def __init__(self, path: str, connection: Connection, setup: Setup,
                 on_change: Callable[[], None] = lambda: None) -> None:
        self._path = path
        self._setup = setup
        self._on_change = on_change
        self._ready = connection
        #: The connection that is being set up, or else the one that is ready.
        self._newest = connection
        self._failure: HuddleError | None = None
        self._changes = Notifier()
        run_in_thread("reconnect", self._run)

    async def successor(self, driver: Driver, ended: Connection, deadline: float) -> Connection:
        """Waits for a later connection, or raises the reason why there will be none."""
        if not await self._changes.wait_until(driver, lambda: self._failure or self._ready is not ended,
                                              deadline):
            raise Timeout("timeOut", "the node has not returned in time", "check that it runs")
        if self._failure:
            raise self._failure
        return self._ready

    def close(self) -> None:
        self._failure = closed_by_program()
        self._newest.close()
        self._changes.notify()

    async def _run(self) -> None:
        while not self._failure:
            if not self._ready.has_ended(within=1):
                continue
            try:
                self._ready = await self._open()
            except HuddleError as error:
                if is_transient(error):
                    await pause(BLOCKING, NEVER)
                    continue
                self._failure = error
            except OSError:
                # The process has no descriptor to spare at the moment.
                await pause(BLOCKING, NEVER)
                continue
            self._changes.notify()
            self._on_change()

    async def _open(self) -> Connection:
        connection = await connect(BLOCKING, self._path, deadline_after(RETRY_INTERVAL))
        self._newest = connection
        try:
            # `close` may have missed this connection.
            if self._failure:
                raise closed_by_program()
            connection.greeting = await self._setup(BLOCKING, connection)
        except HuddleError:
            connection.close()
            raise
        return connection
