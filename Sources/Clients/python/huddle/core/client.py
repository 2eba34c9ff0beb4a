"""The calls of a node that both clients have in the same form."""

from __future__ import annotations

import inspect
import os
import warnings
from collections.abc import Callable, Coroutine
from typing import Any

from ..errors import HuddleError, LockLost, NotDelivered, Timeout
from .connection import Connection, closed_by_program
from .driver import Driver, deadline_after, remaining
from .encoding import BATCH_LIMIT, MESSAGE_LIMIT, encode, milliseconds, names, route, to_bytes
from .exchange import Settings, exchange
from .fences import Fences
from .link import Link, ThreadLinks
from .model import Confirmation, Direction, Lane, Line, Member, Message, Peers, Policy, Receipt, Sender
from .outbox import Outbox
from .presence import Presence

#: The operations that change nothing, and so can be repeated after any failure.
READS = {"status", "peers", "sessions", "values.get", "values.list", "values.export", "values.conflicts",
         "lock.list", "fault.list", "files.list", "invite.list", "notices.list"}
WRITES = {"values.set", "values.delete", "values.import"}


def _warn(response: Line) -> Line:
    """Shows a response's warnings at the program's own line."""
    for warning in response.get("warnings", ()):
        modules = [entry.frame.f_globals.get("__name__", "") for entry in inspect.stack(0)]
        own = next((index for index, name in enumerate(modules) if not name.startswith("huddle.")), 0)
        warnings.warn(warning, RuntimeWarning, stacklevel=own + 1)
    return response


class Client:
    """The blocking `Node` documents each call."""

    def __init__(self, driver: Driver, settings: Settings) -> None:
        self._driver = driver
        self._settings = settings
        self._link = Link(driver, settings)
        # The node stops reading a connection whose messages wait, which must not hold up other tasks.
        self._publishing = Link(driver, settings) if driver.is_concurrent else self._link
        self._calls = ThreadLinks(driver, settings)
        self._presence = Presence(driver, settings) if settings.reconnect else None
        #: By process; a forked one leaves its parent's messages alone.
        self._outboxes: dict[int, Outbox] = {}
        #: Queues a message that continues a burst with the same arguments; otherwise it needs `begin_post`.
        self.extend_post: Callable[[object, bytes | str], bool] = lambda key, payload: False

    async def open(self) -> None:
        await self._link.open()

    async def request(self, op: str, **fields: Any) -> Line:
        deadline = self._settings.deadline()
        if op not in WRITES:
            return await self._request(op, fields, deadline)
        # A field that is None is not sent, which would make the write unconditional.
        for condition in "ifRevision", "expect":
            if fields.get(condition, "") is None:
                raise TypeError(f"{condition} is None; use ifAbsent=True for a key that must not exist")
        fences = Fences()
        while True:
            try:
                fence = fences.field(fields.get("fence"))
                return await self._request(op, {**fields, "fence": fence}, deadline)
            except LockLost:
                # The node has dropped the earlier parts of a refused import.
                if op == "values.import" or not fences.drop_released():
                    fences.note_refusal()
                    raise

    async def _request(self, op: str, fields: Line, deadline: float) -> Line:
        request = {"op": op, **fields, "id": None}
        if self._presence and self._presence.concerns(request):
            return _warn(await self._presence.write(request, deadline))

        def send(connection: Connection) -> Coroutine[Any, Any, Line]:
            if fields.get("ephemeral") or op == "lock.acquire":
                connection.pin()
            return exchange(self._driver, connection, encode(request), deadline)

        return _warn(await self._link.use(send, deadline, is_repeatable=op in READS))

    async def status(self) -> Line:
        return await self.request("status")

    async def set_policy(self, policy: Policy) -> None:
        await self.request("room.policy", policy=policy)

    async def members(self) -> list[Member]:
        response = await self.request("peers")
        return [
            Member(peer["name"], peer["fingerprint"], bool(peer.get("isPresent")), bool(peer.get("isLeader")))
            for peer in response["peers"] + response.get("offline", [])
        ]

    async def publish(self, channel: str, *payloads: bytes | str, to: Peers | None = None,
                      session: str | None = None, lane: Lane = "reliable",
                      confirm: Confirmation | None = None, timeout: float | None = None,
                      key: int | None = None, latest: bool = False) -> Receipt:
        data = [*map(to_bytes, payloads)]
        if sum(map(len, data)) > MESSAGE_LIMIT or len(data) > BATCH_LIMIT:
            raise HuddleError("tooLarge", f"one call sends at most {BATCH_LIMIT} messages and "
                              f"{MESSAGE_LIMIT} bytes", "use several calls")
        fields = route(channel, names(to), session, lane, confirm, key, latest).fields(data)
        deadline = deadline_after(timeout)
        if self._outboxes and (outbox := self._outboxes.get(os.getpid())):
            await outbox.wait(self._driver, deadline)
        receipt = Receipt.parse(await self._publishing.request(fields, deadline, data))
        if to is not None and receipt.missed:
            raise NotDelivered.of(receipt)
        return receipt

    async def call(self, channel: str, payload: bytes | str, *, to: Peers | None = None,
                   session: str | None = None, timeout: float | None = None) -> Message:
        data = [to_bytes(payload)]
        deadline = deadline_after(self._settings.timeout if timeout is None else timeout)
        if self._link.is_closed:
            raise closed_by_program()
        if outbox := self._outboxes.get(os.getpid()):
            await outbox.wait(self._driver, deadline)
        fields = route(channel, names(to), session, None, op="messages.call").fields(data)
        fields += b',"timeoutMilliseconds":%d' % milliseconds(remaining(deadline))
        try:
            reply = await self._calls.get().request(fields, deadline, data)
        except NotDelivered as error:
            error.details = Receipt.parse(error.details)
            raise
        except Timeout as error:
            if error.may_take_effect:
                error.message = "no subscriber replied in time"
            raise
        return Message(reply["payload"], Sender(reply["from"], reply["fingerprint"]))

    def begin_post(self, channel: str, payload: bytes | str, to: Peers | None, session: str | None,
                   lane: Lane) -> Coroutine[Any, Any, None] | None:
        """Queues a message, or returns the steps that do so after waiting."""
        outbox = self._outboxes.get(os.getpid())
        if outbox is None:
            if self._link.is_closed:
                raise closed_by_program()
            outbox = self._outboxes.setdefault(os.getpid(), Outbox(self._driver, self._settings))
            self.extend_post = outbox.extend
        if type(payload) is not bytes or len(payload) > MESSAGE_LIMIT:
            payload = to_bytes(payload)
        # A list of members may change between two calls.
        key = (channel, to, session, lane) if to is None or isinstance(to, str) else None
        way = route(channel, None if to is None else names(to), session, lane, op="messages.post")
        return outbox.post(way, key, payload)

    async def flush(self, timeout: float | None = None) -> None:
        if outbox := self._outboxes.get(os.getpid()):
            await outbox.flush(self._driver, deadline_after(timeout))

    async def undelivered(self) -> list[Receipt]:
        events = await self._publishing.take_events()
        return [Receipt.parse(event) for event in events if event["event"] == "undelivered"]

    async def impair(self, conditions: str, *, to: Peers | None = None, direction: Direction = "out",
                     seconds: float | None = None) -> None:
        await self.request("fault.set", conditions=conditions, to=names(to), direction=direction,
                           duration=None if seconds is None else f"{seconds:f}s")

    async def partition(self, peers: Peers, *, seconds: float | None = None) -> None:
        listed = names(peers)
        if not listed:
            raise ValueError("there is no member to cut off")
        await self.request("fault.set", partition=listed,
                           duration=None if seconds is None else f"{seconds:f}s")

    async def faults(self) -> list[Line]:
        return list((await self.request("fault.list"))["active"])

    async def clear_faults(self) -> None:
        await self.request("fault.clear")

    async def close(self) -> None:
        try:
            if outbox := self._outboxes.pop(os.getpid(), None):
                await outbox.close()
        finally:
            self.extend_post = lambda key, payload: False
            self._calls.close()
            for link in self._link, self._publishing, self._presence:
                if link:
                    link.close()
