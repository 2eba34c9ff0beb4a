"""An asyncio client of one running node."""

from __future__ import annotations

import os

from ..core.changes import Changes
from ..core.client import Client
from ..core.connection import default_path
from ..core.driver import Driver
from ..core.exchange import Settings
from ..core.inbox import Inbox
from ..core.lease import Lease
from ..core.model import Lane, Peers, Source
from ..core.store import Store
from .driver import AsyncioDriver, share_loop
from .handles import Handle, Lock, Opening, Subscription, Watch


class Values(Store):
    """As `huddle.Values`."""

    def __init__(self, client: Client, driver: Driver, settings: Settings, session: str | None) -> None:
        super().__init__(client.request, session)
        self._driver = driver
        self._settings = settings

    def watch(self, key: str | None = None, *, prefix: str | None = None,
              initial: bool = False) -> Opening[Watch]:
        """Follows one key, those with a prefix, or all; with `initial`, it begins with the present values."""
        async def steps() -> Watch:
            changes = await Changes.open(self._driver, self._settings, self._session, key, prefix, initial)
            return Watch(changes)

        return Opening(steps())


class Node(Client, Handle):
    """As `huddle.Node`, for the tasks of one event loop, whose calls run concurrently."""

    def __init__(self, settings: Settings) -> None:
        super().__init__(AsyncioDriver(), settings)
        self.path = settings.path
        #: The values of the room.
        self.values = Values(self, self._driver, settings, None)

    @property
    def timeout(self) -> float:
        """The seconds after which a request other than `publish` raises `Timeout`."""
        return self._settings.timeout

    @timeout.setter
    def timeout(self, seconds: float) -> None:
        self._settings.timeout = seconds

    def values_of(self, session: str) -> Values:
        """Returns the values of another session."""
        return Values(self, self._driver, self._settings, session)

    def lock(self, name: str, *, session: str | None = None, timeout: float | None = None) -> Opening[Lock]:
        """Waits for a lock; a cancellation gives up the place in its queue."""
        async def steps() -> Lock:
            lease = await Lease.acquire(self._driver, self._settings, name, session, timeout)
            try:
                await lease.check()
            except BaseException:
                await lease.release()
                raise
            return Lock(name, lease)

        return Opening(steps())

    def subscribe(self, channel: str, *, session: str | None = None, lane: Lane | None = None,
                  local: bool = False, prefix: bool = False,
                  newest: int | None = None) -> Opening[Subscription]:
        """As `huddle.Node.subscribe`."""
        source = Source(channel, session, lane, local, prefix, newest)

        async def steps() -> Subscription:
            return Subscription(await Inbox.open(self._driver, self._settings, source))

        return Opening(steps())

    async def post(self, channel: str, payload: bytes | str, *, to: Peers | None = None,
                   session: str | None = None, lane: Lane = "reliable") -> None:
        """Queues a message, which is sent at once; it waits only while 4 MiB are queued."""
        await share_loop()
        if self.extend_post((channel, to, session, lane), payload):
            return
        if steps := self.begin_post(channel, payload, to, session, lane):
            await steps


def connect(path: str | os.PathLike[str] | None = None, timeout: float = 30, *,
            reconnect: bool = False) -> Opening[Node]:
    """As `huddle.connect`."""
    async def steps() -> Node:
        node = Node(Settings(os.fspath(path) if path else default_path(), timeout, reconnect))
        await node.open()
        return node

    return Opening(steps())
