"""A granted lock, and how long it is certain to be held."""

from __future__ import annotations

import os
import time
from contextlib import suppress

from ..errors import HuddleError, LockLost
from .connection import Connection
from .driver import NEVER, Driver, deadline_after, remaining
from .encoding import encode, milliseconds
from .exchange import Settings, drain, establish, exchange
from .model import Line

#: The seconds for which a node may not answer before a lock whose lease has run out counts as lost.
CHECK_TIMEOUT = 1
#: The seconds that a node may need beyond a timeout, or to hear from the room.
ROOM_TIMEOUT = 5
RENEWAL_INTERVAL = 0.5


def _now() -> float:
    """Unlike the monotonic clock, this one goes on while the machine is suspended, as the room does."""
    return time.clock_gettime(time.CLOCK_BOOTTIME)


class Lease:
    def __init__(self, driver: Driver, connection: Connection) -> None:
        self.token: int = connection.greeting["token"]
        self.fence: str = connection.greeting["fence"]
        #: Whether the program has been told that the lock is not held any more.
        self.is_loss_seen = False
        self.is_released_in_time = False
        self._driver = driver
        self._connection = connection
        self._turns = driver.turns()
        #: The end of the lease on this process's clock, so that a node that hangs cannot prolong it.
        self._end = 0.0
        self._is_lost = False
        connection.pin()

    @classmethod
    async def acquire(cls, driver: Driver, settings: Settings, name: str, session: str | None,
                      timeout: float | None) -> Lease:
        deadline = deadline_after(timeout)

        async def request(driver: Driver, connection: Connection) -> Line:
            limit = None if timeout is None else milliseconds(remaining(deadline))
            fields = {"op": "lock.acquire", "name": name, "session": session, "timeoutMilliseconds": limit}
            return await exchange(driver, connection, encode(fields),
                                  deadline_after(remaining(deadline) + ROOM_TIMEOUT))

        try:
            return cls(driver, await establish(driver, settings, request, deadline))
        except HuddleError as error:
            # The request has ended with its connection.
            error.may_take_effect = False
            raise

    @property
    def is_valid(self) -> bool:
        """Whether the last renewal still holds, without asking the node."""
        self._require_owner()
        if _now() >= self._end or self._connection.has_ended():
            self._lose()
        return not self._is_lost

    async def check(self, confirm: bool = False, renew: bool = False) -> bool:
        """Returns whether the lock is held; asks the node if told to, or if the lease has run out."""
        self._require_owner()
        with suppress(HuddleError):
            if not self._is_lost and await self._turns.take(lambda: self._check(confirm, renew), NEVER):
                return not self._is_lost
        self._lose()
        return False

    async def keep_valid(self) -> None:
        """Renews the lease until the lock is lost or released."""
        while await self.check(renew=True):
            await self._driver.read(self._connection, deadline_after(RENEWAL_INTERVAL))

    def show(self, is_held: bool) -> bool:
        """Returns an answer for the program, and notes if that tells it of the loss."""
        self.is_loss_seen = self.is_loss_seen or not is_held
        return is_held

    async def release(self) -> None:
        try:
            if self._connection.owner == os.getpid():
                if await self.check():
                    self.is_released_in_time = True
                self._lose()
                with suppress(HuddleError):
                    await self._turns.take(lambda: self._ask({"op": "lock.release"}, ROOM_TIMEOUT), NEVER)
        finally:
            self._lose()
            self._connection.close()

    def raise_unseen_loss(self, name: str) -> None:
        """Follows the release at the end of a block, which must not pass for a success without its lock."""
        if self.is_released_in_time or self.is_loss_seen or self._connection.owner != os.getpid():
            return
        error = LockLost("lockLost", f"the lock {name!r} was lost before the end of the block",
                         "another holder may have run meanwhile; check 'is_held' during long work")
        error.may_take_effect = True
        raise error

    def _require_owner(self) -> None:
        if self._connection.owner != os.getpid():
            raise HuddleError("forked", "the parent process holds this lock", "ask the parent")

    def _lose(self) -> None:
        self._is_lost = True
        self._connection.unpin()

    async def _check(self, confirm: bool, renew: bool) -> bool:
        await drain(self._driver, self._connection)
        asked = _now()
        if confirm or renew or asked >= self._end:
            timeout = ROOM_TIMEOUT if confirm else max(CHECK_TIMEOUT, self._end - asked)
            response = await self._ask({"op": "lock.check", "confirm": confirm}, timeout)
            if not response["validMilliseconds"]:
                return False
            self._end = max(self._end, asked + response["validMilliseconds"] / 1000)
        # The only event on this connection says that the lock is lost.
        return not self._connection.stream.events and (_now() < self._end or await self._check(False, False))

    async def _ask(self, request: Line, timeout: float) -> Line:
        fields = encode({**request, "lock": self._connection.greeting["lock"]})
        return await exchange(self._driver, self._connection, fields, deadline_after(timeout))
