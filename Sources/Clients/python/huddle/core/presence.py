"""The ephemeral values of a client that reconnects."""

from __future__ import annotations

import logging
import os
from contextlib import suppress

from ..errors import Conflict, Disconnected, HuddleError
from .connection import Connection
from .driver import NEVER, Driver, deadline_after
from .encoding import encode
from .exchange import catch_up, drain, exchange, pause
from .link import Link
from .model import Line
from .restorer import Restorer, is_transient

#: The room deletes the values of the node's former process within this many seconds.
EXPIRY = 10


def _place(request: Line) -> tuple[str, str]:
    return str(request.get("session") or "room"), str(request.get("key"))


class Presence(Link):
    """Owns ephemeral values, and writes them again on each new connection before any later change."""

    def concerns(self, request: Line) -> bool:
        if request["op"] not in ("values.set", "values.delete"):
            return False
        is_own = _place(request) in self._owned or _place(request) in self._unanswered
        return bool(request.get("ephemeral")) or is_own and self._owner == os.getpid()

    async def write(self, request: Line, deadline: float) -> Line:
        fields = encode(request)

        async def write(connection: Connection) -> Line:
            try:
                self._writes.add(id(request))
                # From its end on, the connection belongs to the restoring thread.
                if connection.has_ended():
                    raise Disconnected("closed", "the connection to the node is closed")
                self._unanswered.add(_place(request))
                return await exchange(self._driver, connection, fields, deadline,
                                      observer=lambda response: self._record(request, response))
            except HuddleError as error:
                # A value that may have been deleted must not come back.
                if not request.get("ephemeral") and (error.may_take_effect or error.code == "noValue"):
                    self._owned.pop(_place(request), None)
                raise
            finally:
                self._writes.discard(id(request))

        return await self.use(write, deadline)

    def close(self) -> None:
        if self._restorer:
            self._restorer.close()
        super().close()

    def _reset(self) -> None:
        super()._reset()
        #: For each value, the request that would write it again if it is unchanged.
        self._owned: dict[tuple[str, str], Line] = {}
        self._unanswered: set[tuple[str, str]] = set()
        #: The writes whose callers are using the connection.
        self._writes: set[int] = set()
        self._restorer: Restorer | None = None

    async def _connect(self, deadline: float) -> Connection:
        if not self._restorer:
            first = await super()._connect(deadline)
            if not self._restorer:
                self._latest = first
                self._restored = first
                self._restorer = Restorer(self._settings.path, first, self._restore)
        if self._latest.has_ended():
            self._latest = await self._restorer.successor(self._driver, self._latest, deadline)
        return self._latest

    async def _retire(self, connection: Connection) -> None:
        """Leaves the last responses to `_restore`."""

    def _record(self, request: Line, response: Line) -> None:
        self._unanswered.discard(_place(request))
        if "error" in response:
            return
        if request.get("ephemeral"):
            # The condition of a restoration must not tie a value to the primary side that never needed it.
            is_conditional = request.get("ifAbsent") or any(
                request.get(name) is not None for name in ("expect", "ifRevision"))
            # A value lasts as long as its owner, even if it was written under a lock.
            self._owned[_place(request)] = {
                **request, "ifAbsent": None, "expect": None, "ifRevision": response["revision"],
                "fence": None, "mergeable": request.get("mergeable") or not is_conditional}
        else:
            self._owned.pop(_place(request), None)

    async def _restore(self, driver: Driver, connection: Connection) -> Line:
        while self._writes and not connection.is_closed:
            await pause(driver, NEVER)
        connection.check()
        # A write may have succeeded after its caller gave up.
        with suppress(Disconnected):
            await drain(driver, self._restored)
        self._restored = connection
        expiry = deadline_after(EXPIRY)
        missing = list(self._owned.values())
        is_current = not missing or await catch_up(driver, connection, self._settings.deadline())
        if not is_current and not all(write["mergeable"] for write in missing):
            raise HuddleError("suspended", "a conditional value needs the room's primary side")
        is_last = False
        while missing := [write for write in missing
                          if not await self._settle(driver, connection, write, is_last)]:
            is_last = not await pause(driver, expiry)
        return {}

    async def _settle(self, driver: Driver, connection: Connection, write: Line, is_last: bool) -> bool:
        """Restores a value or gives it up; returns `False` if the one in its place may be about to expire."""
        read = {"op": "values.list", "session": write.get("session"), "prefix": write["key"], "local": True}
        may_expire = True
        try:
            listed = await exchange(driver, connection, encode(read), self._settings.deadline())
            present = next((entry for entry in listed["values"] if entry["key"] == write["key"]), None)
            may_expire = present is None or "isEphemeral" in present
            if present and present["revision"] != write["ifRevision"]:
                raise Conflict("conflict", "another write has replaced it")
            fields = encode(write if present else {**write, "ifRevision": None, "ifAbsent": True})
            self._record(write, await exchange(driver, connection, fields, self._settings.deadline()))
        except HuddleError as error:
            if is_transient(error):
                raise
            if isinstance(error, Conflict) and may_expire and not is_last:
                return False
            self._owned.pop(_place(write), None)
            logging.getLogger("huddle").warning("huddle: the ephemeral value %r is not restored: %s",
                                                write["key"], error)
        return True
