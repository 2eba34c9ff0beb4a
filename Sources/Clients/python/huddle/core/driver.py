"""The ways of waiting that the protocol needs, and their blocking form."""

from __future__ import annotations

import select
import signal
import threading
import time
from collections.abc import Awaitable, Callable, Coroutine
from contextlib import suppress
from typing import Any, Protocol, TypeVar

from ..errors import Timeout
from .connection import Connection

Result = TypeVar("Result")
#: The deadline of a wait without a timeout.
NEVER = float("inf")


def deadline_after(timeout: float | None) -> float:
    """Converts seconds from now to a time on the monotonic clock."""
    return NEVER if timeout is None else time.monotonic() + timeout


def remaining(deadline: float) -> float:
    return max(deadline - time.monotonic(), 0)


class Wakeup(Protocol):
    """Ends one wait, from any thread."""

    def set(self) -> None: ...

    async def wait(self, deadline: float) -> bool: ...


class Turns(Protocol):
    """Limits how many callers use one connection at a time."""

    async def take(self, work: Callable[[], Awaitable[Result]], deadline: float) -> Result: ...


class Driver(Protocol):
    """Waits for the protocol; a wait returns `False` at its deadline."""

    #: Whether several callers can wait on one connection.
    is_concurrent: bool

    async def read(self, connection: Connection, deadline: float) -> bool:
        """Waits for bytes or the connection's end, and reads them into its stream."""

    async def wait_until_writable(self, connection: Connection, deadline: float) -> bool: ...

    def wakeup(self) -> Wakeup: ...

    def turns(self) -> Turns: ...

    def caller(self) -> Any:
        """Returns the present thread or task."""

    def speaks_for(self, caller: Any) -> bool:
        """Returns whether an earlier caller is the present one, or has ended."""

    def expose(self, steps: Coroutine[Any, Any, Any]) -> Any:
        """Returns what a call of the public API returns for these steps."""


def run(steps: Coroutine[Any, Any, Result]) -> Result:
    """Runs steps that wait only through the blocking driver."""
    try:
        steps.send(None)
    except StopIteration as end:
        result: Result = end.value
        return result
    raise AssertionError("the blocking driver never suspends")


def run_in_thread(name: str, steps: Callable[[], Coroutine[Any, Any, None]]) -> None:
    """Starts work that must go on while the program, or its event loop, does something else."""
    def main() -> None:
        # A signal that this thread took would not wake the main one.
        signal.pthread_sigmask(signal.SIG_BLOCK, signal.valid_signals())
        run(steps())

    threading.Thread(target=main, name=f"huddle {name}", daemon=True).start()


def _timeout(deadline: float) -> float:
    """Returns the seconds for a lock or for `poll`, whose longest wait is 24 days."""
    if deadline == NEVER:
        return -1
    seconds = deadline - time.monotonic()
    return 0 if seconds < 0 else seconds if seconds < 2e6 else 2e6


def _wait(connection: Connection, event: int, deadline: float) -> bool:
    poller = connection.poller(event)
    return poller is None or bool(poller.poll(_timeout(deadline) * 1000))


class _ThreadWakeup:
    """Uses a plain lock, because an interrupt can leave a `threading.Condition` inconsistent."""

    def __init__(self) -> None:
        self._lock = threading.Lock()
        self._lock.acquire()

    def set(self) -> None:
        with suppress(RuntimeError):
            self._lock.release()

    async def wait(self, deadline: float) -> bool:
        return self._lock.acquire(timeout=_timeout(deadline))


class _ThreadTurns:
    def __init__(self) -> None:
        self._lock = threading.RLock()

    async def take(self, work: Callable[[], Awaitable[Result]], deadline: float) -> Result:
        try:
            if not self._lock.acquire(timeout=_timeout(deadline)):
                raise Timeout("timeOut", "another thread has used the connection for the whole time",
                              "give each thread that waits a connection of its own")
            return await work()
        finally:
            # An interrupt may have come before the lock was taken, or before an earlier release.
            try:
                while True:
                    self._lock.release()
            except RuntimeError:
                pass


class _BlockingDriver:
    is_concurrent = False
    caller = staticmethod(threading.current_thread)

    async def read(self, connection: Connection, deadline: float) -> bool:
        if is_ready := _wait(connection, select.POLLIN, deadline):
            connection.read()
        return is_ready

    async def wait_until_writable(self, connection: Connection, deadline: float) -> bool:
        return _wait(connection, select.POLLOUT, deadline)

    def wakeup(self) -> Wakeup:
        return _ThreadWakeup()

    def turns(self) -> Turns:
        return _ThreadTurns()

    def speaks_for(self, caller: Any) -> bool:
        return caller is threading.current_thread() or not caller.is_alive()

    def expose(self, steps: Coroutine[Any, Any, Any]) -> Any:
        return run(steps)


BLOCKING: Driver = _BlockingDriver()


class Notifier:
    """Lets callers of either driver wait for a condition that another thread changes."""

    def __init__(self) -> None:
        self._waiters: set[Wakeup] = set()

    def notify(self) -> None:
        for waiter in self._waiters.copy():
            waiter.set()

    async def wait_until(self, driver: Driver, condition: Callable[[], object], deadline: float) -> bool:
        while not condition():
            waiter = driver.wakeup()
            try:
                self._waiters.add(waiter)
                if not condition() and not await waiter.wait(deadline):
                    return False
            finally:
                self._waiters.discard(waiter)
        return True
