"""Locks that one program in a room holds at a time."""

from __future__ import annotations

import time

from .core import fences
from .core.driver import BLOCKING, run
from .core.exchange import Settings
from .core.lease import Lease


class Lock:
    """A granted lock; it passes on when it is released or its process ends. Threads may share it.

    Writes inside `with lock` raise `LockLost` once the grant has ended. So does the end of the block, if the
    lock was lost and the program has not seen that.
    """

    def __init__(self, path: str, name: str, session: str | None, timeout: float | None,
                 reconnect: bool = False) -> None:
        self.name = name
        settings = Settings(path, reconnect=reconnect)
        self._lease = run(Lease.acquire(BLOCKING, settings, name, session, timeout))
        #: A number that is larger than those of all earlier holders.
        self.token: int = self._lease.token
        #: Names this grant; a subprocess that has it in HUDDLE_FENCE is fenced too.
        self.fence: str = self._lease.fence

    @property
    def is_held(self) -> bool:
        """Whether the lock is still held; once it is `False`, it stays so."""
        return self._lease.show(run(self._lease.check()))

    def confirm(self) -> bool:
        """Waits until the room's primary side has renewed the lease, and returns `False` if it is lost.

        After `True`, later holders see the values that this node had written before the call.
        """
        return self._lease.show(run(self._lease.check(confirm=True)))

    def wait_until_lost(self) -> None:
        """Returns when the lock is lost, or another thread has released it."""
        # Waiting on the connection would keep other threads from using it.
        while self.is_held:
            time.sleep(0.05)

    def release(self) -> None:
        """Passes the lock on; it does nothing the second time."""
        run(self._lease.release())

    def __enter__(self) -> Lock:
        fences.enter(self._lease, covers_threads=True)
        return self

    def __exit__(self, failure: object = None, *_: object) -> None:
        try:
            self.release()
        finally:
            fences.leave(self._lease)
        if failure is None:
            self._lease.raise_unseen_loss(self.name)
