"""Locks that one program in a room holds at a time."""

from __future__ import annotations

import os
import threading
import time
from contextlib import suppress

from .connection import Connection, deadline_after
from .errors import HuddleError, Timeout

#: The seconds for which a node may not answer before its lock counts as lost.
CHECK_TIMEOUT = 1
#: The seconds that a node may need beyond a timeout, or to hear from the room.
ROOM_TIMEOUT = 5


class Lock:
    """A granted lock; it passes on when it is released or its program ends. Threads may share it."""

    def __init__(self, path: str, name: str, session: str | None, timeout: float | None) -> None:
        self.name = name
        self._connection = Connection(path)
        self._mutex = threading.Lock()
        #: The end of the lease on this process's clock, so that a node that hangs cannot prolong it.
        self._lease_end = 0.0
        self._is_lost = False
        request = {"op": "lock.acquire", "name": name, "session": session,
                   "timeoutMilliseconds": None if timeout is None else int(min(max(timeout, 0), 1e9) * 1000)}
        try:
            response = self._connection.request(
                request, (), None if timeout is None else deadline_after(timeout + ROOM_TIMEOUT))
        except BaseException:
            self._connection.close()
            raise
        #: A number that is larger than those of all earlier holders.
        self.token: int = response["token"]
        self._number = response["lock"]

    @property
    def is_held(self) -> bool:
        """Whether the lock is still held; once it is `False`, it stays so."""
        return self._check(confirm=False)

    def confirm(self) -> bool:
        """Waits until the room's primary side has renewed the lease, and returns `False` if it is lost.

        After `True`, later holders see the values that this node had written before the call.
        """
        return self._check(confirm=True)

    def release(self) -> None:
        """Passes the lock on; it does nothing the second time."""
        if self._connection.owner != os.getpid():
            return self._connection.close()
        with self._mutex:
            self._is_lost = True
            try:
                with suppress(HuddleError):
                    self._connection.request({"op": "lock.release", "lock": self._number}, (),
                                             deadline_after(ROOM_TIMEOUT))
            finally:
                self._connection.close()

    def __enter__(self) -> Lock:
        return self

    def __exit__(self, *_: object) -> None:
        self.release()

    def _check(self, confirm: bool) -> bool:
        if self._connection.owner != os.getpid():
            raise HuddleError("forked", "the parent process holds this lock", "ask the parent")
        with self._mutex:
            try:
                self._is_lost = self._is_lost or not self._renew(confirm)
            except HuddleError:
                self._is_lost = True
            return not self._is_lost

    def _renew(self, confirm: bool) -> bool:
        with suppress(Timeout):
            while True:
                self._connection.receive(deadline_after(0))
        asked = time.monotonic()
        if confirm or asked >= self._lease_end:
            request = {"op": "lock.check", "lock": self._number, "confirm": confirm}
            deadline = asked + (ROOM_TIMEOUT if confirm else CHECK_TIMEOUT)
            response = self._connection.request(request, (), deadline)
            if not response["validMilliseconds"]:
                return False
            self._lease_end = asked + response["validMilliseconds"] / 1000
        # The only event on this connection says that the lock is lost.
        return not self._connection.events and (time.monotonic() < self._lease_end or self._renew(False))
