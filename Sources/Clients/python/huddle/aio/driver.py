"""Waits on the running event loop."""

from __future__ import annotations

import asyncio
import threading
import time
from collections import deque
from collections.abc import Awaitable, Callable, Coroutine
from contextlib import suppress
from typing import Any

from ..core.connection import Connection
from ..core.driver import NEVER, Result, Turns, Wakeup, remaining
from ..errors import Timeout

#: A node refuses more than 256 unanswered requests on a connection, and counts cancelled ones too.
REQUEST_LIMIT = 128
#: The seconds for which calls that need not wait may keep the event loop to themselves.
TIME_SLICE = 0.002


class _Slice(threading.local):
    end = 0.0


_slice = _Slice()


async def share_loop() -> None:
    """Lets other tasks run now and then; a backlog would starve them, even one that renews a lock."""
    if time.monotonic() >= _slice.end:
        await asyncio.sleep(0)
        _slice.end = time.monotonic() + TIME_SLICE


class _TaskWakeup:
    def __init__(self) -> None:
        self._loop = asyncio.get_running_loop()
        self._future: asyncio.Future[bool] = self._loop.create_future()

    def finish(self, result: bool = True) -> None:
        if not self._future.done():
            self._future.set_result(result)

    def set(self) -> None:
        # The loop may have closed.
        with suppress(RuntimeError):
            self._loop.call_soon_threadsafe(self.finish)

    async def wait(self, deadline: float) -> bool:
        timer = None if deadline == NEVER else self._loop.call_later(remaining(deadline), self.finish, False)
        try:
            return await self._future
        finally:
            if timer:
                timer.cancel()


class _TaskTurns:
    """Admits tasks in order. Before Python 3.12, a semaphore in `wait_for` can swallow a cancellation."""

    def __init__(self) -> None:
        self._active: set[_TaskWakeup] = set()
        self._waiting: deque[_TaskWakeup] = deque()

    async def take(self, work: Callable[[], Awaitable[Result]], deadline: float) -> Result:
        turn = _TaskWakeup()
        self._waiting.append(turn)
        self._admit()
        try:
            if not await turn.wait(NEVER if turn in self._active else deadline):
                raise Timeout("timeOut", f"{REQUEST_LIMIT} other requests have been waiting the whole time")
            return await work()
        finally:
            if turn in self._active:
                self._active.remove(turn)
                self._admit()
            else:
                self._waiting.remove(turn)

    def _admit(self) -> None:
        while self._waiting and len(self._active) < REQUEST_LIMIT:
            turn = self._waiting.popleft()
            self._active.add(turn)
            turn.finish()


class AsyncioDriver:
    """Several tasks may wait on one connection; each read wakes all of them."""

    is_concurrent = True

    def __init__(self) -> None:
        #: By connection, and by whether they wait to read.
        self._waiters: dict[tuple[Connection, bool], list[_TaskWakeup]] = {}

    async def read(self, connection: Connection, deadline: float) -> bool:
        return await self._wait(connection, True, deadline)

    async def wait_until_writable(self, connection: Connection, deadline: float) -> bool:
        return await self._wait(connection, False, deadline)

    def wakeup(self) -> Wakeup:
        return _TaskWakeup()

    def turns(self) -> Turns:
        return _TaskTurns()

    def caller(self) -> Any:
        return asyncio.current_task()

    def speaks_for(self, caller: Any) -> bool:
        return caller is asyncio.current_task() or bool(
            caller.done() and not caller.cancelled() and not caller.exception())

    def expose(self, steps: Coroutine[Any, Any, Any]) -> Any:
        return steps

    async def _wait(self, connection: Connection, reads: bool, deadline: float) -> bool:
        if connection.is_closed:
            return True
        key = (connection, reads)
        if key not in self._waiters:
            self._loop = asyncio.get_running_loop()
            watch = self._loop.add_reader if reads else self._loop.add_writer
            watch(connection.fileno(), self._handle, connection, reads)
            connection.before_close = self._forget
        waiter = _TaskWakeup()
        waiters = self._waiters.setdefault(key, [])
        waiters.append(waiter)
        try:
            return await waiter.wait(deadline)
        finally:
            waiters.remove(waiter)
            if not waiters and self._waiters.get(key) is waiters:
                self._wake(connection, reads)

    def _handle(self, connection: Connection, reads: bool) -> None:
        if reads:
            connection.read()
        self._wake(connection, reads)

    def _forget(self, connection: Connection) -> None:
        for reads in True, False:
            self._wake(connection, reads)

    def _wake(self, connection: Connection, reads: bool) -> None:
        waiters = self._waiters.pop((connection, reads), None)
        if waiters is not None and not self._loop.is_closed():
            (self._loop.remove_reader if reads else self._loop.remove_writer)(connection.fileno())
            for waiter in waiters:
                waiter.finish()
