"""What a program opens through an asyncio node."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator, Coroutine, Generator
from typing import Any, TypeVar

from ..core import fences
from ..core.changes import Change, Changes
from ..core.driver import deadline_after
from ..core.inbox import Inbox
from ..core.lease import Lease
from ..core.model import Message
from ..errors import HuddleError
from .driver import share_loop

Opened = TypeVar("Opened", bound="Handle")


class Handle:
    """Closes at the end of `async with`."""

    async def close(self) -> None:
        raise NotImplementedError

    async def __aenter__(self: Opened) -> Opened:
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.close()


class Opening(Coroutine[Any, Any, Opened]):
    """A coroutine that opens something, and that `async with` also takes directly."""

    def __init__(self, steps: Coroutine[Any, Any, Opened]) -> None:
        self._steps = steps

    def send(self, value: Any) -> Any:
        return self._steps.send(value)

    def throw(self, *exception: Any) -> Any:
        return self._steps.throw(*exception)

    def close(self) -> None:
        self._steps.close()

    def __await__(self) -> Generator[Any, None, Opened]:
        return self._steps.__await__()

    async def __aenter__(self) -> Opened:
        self._opened = await self._steps
        return await self._opened.__aenter__()

    async def __aexit__(self, *exception: object) -> None:
        await self._opened.__aexit__(*exception)

    async def __aiter__(self) -> AsyncIterator[Any]:
        source: Any
        async with self as source:
            async for item in source:
                yield item


class Subscription(Handle):
    """As `huddle.Subscription`; a cancelled `receive` loses no message."""

    def __init__(self, inbox: Inbox) -> None:
        self._inbox = inbox
        self._is_receiving = False

    @property
    def gaps(self) -> int:
        """How often messages may have been missed."""
        return self._inbox.gaps

    @property
    def skipped(self) -> int:
        """How many messages were dropped because of `newest`, before the last one that was received."""
        return self._inbox.skipped

    def drain(self) -> None:
        """Takes no more messages; iteration ends after those that were sent to it already."""
        self._inbox.drain()

    async def receive(self, timeout: float | None = None) -> Message:
        """Returns the next message, or raises `Timeout`."""
        if self._is_receiving:
            raise HuddleError("busy", "another task is reading this subscription",
                              "read it in one task, and pass the messages on")
        self._is_receiving = True
        try:
            await share_loop()
            cursor = self._inbox.poll() or await self._inbox.wait(deadline_after(timeout))
        finally:
            self._is_receiving = False
        cursor.taken += 1
        return cursor.messages[cursor.taken - 1]

    async def close(self) -> None:
        await self._inbox.close()

    def __aiter__(self) -> Subscription:
        return self

    async def __anext__(self) -> Message:
        try:
            return await self.receive()
        except HuddleError as error:
            if error.code == "drained":
                raise StopAsyncIteration from None
            raise


class Watch(Handle):
    """As `huddle.Watch`; a cancelled `receive` loses no change."""

    def __init__(self, changes: Changes) -> None:
        self._changes = changes

    @property
    def is_current(self) -> bool:
        """Whether the changes so far were up to date at the last `receive`."""
        return self._changes.is_current

    async def receive(self, timeout: float | None = None) -> Change:
        """Returns the next key with its new value, which is `None` after a deletion."""
        await share_loop()
        return await self._changes.receive(deadline_after(timeout))

    async def close(self) -> None:
        self._changes.feed.close()

    def __aiter__(self) -> Watch:
        return self

    async def __anext__(self) -> Change:
        return await self.receive()


class Lock(Handle):
    """As `huddle.Lock`. A task renews it, so blocking the event loop for seconds can lose it."""

    def __init__(self, name: str, lease: Lease) -> None:
        self.name = name
        #: A number that is larger than those of all earlier holders.
        self.token = lease.token
        #: Names this grant; a subprocess that has it in HUDDLE_FENCE is fenced too.
        self.fence = lease.fence
        self._lease = lease
        self._renewal = asyncio.create_task(lease.keep_valid())

    @property
    def is_held(self) -> bool:
        """Whether the lock is still held; once it is `False`, it stays so."""
        return self._lease.show(self._lease.is_valid)

    async def confirm(self) -> bool:
        """Waits until the room's primary side has renewed the lease, and returns `False` if it is lost."""
        return self._lease.show(await self._lease.check(confirm=True))

    async def wait_until_lost(self) -> None:
        """Returns when the lock is lost or released."""
        await asyncio.wait([self._renewal])
        self._lease.is_loss_seen = True

    async def release(self) -> None:
        """Passes the lock on; it does nothing the second time."""
        self._renewal.cancel()
        await self._lease.release()

    close = release

    async def __aenter__(self) -> Lock:
        fences.enter(self._lease)
        return self

    async def __aexit__(self, failure: object = None, *_: object) -> None:
        try:
            await self.release()
        finally:
            fences.leave(self._lease)
        if failure is None:
            self._lease.raise_unseen_loss(self.name)
