"""A client of one running node."""

from __future__ import annotations

import os
import threading
import time
import warnings
from collections.abc import Callable, Iterable, Sequence
from contextlib import suppress
from typing import Any, Literal, NamedTuple, Protocol, TypeVar, Union

from .connection import Connection, Line, default_path, deadline_after, encode
from .errors import Disconnected, HuddleError, NotDelivered, Timeout
from .locks import Lock
from .messages import BATCH_LIMIT, MESSAGE_LIMIT, Lane, Receipt, Subscription, encode_publish
from .outbox import Outbox, cached_route
from .values import Values


class Member(NamedTuple):
    """Another member of the room; one that is not present is out of reach or stopped."""

    name: str
    fingerprint: str
    is_present: bool
    is_leader: bool


class Identified(Protocol):
    """A `Sender`, a `Member`, or a node of a cluster."""

    @property
    def fingerprint(self) -> str: ...


Peer = Union[str, Identified]
Peers = Union[Peer, Iterable[Peer]]
Confirmation = Literal["accepted", "delivered", "processed"]
Result = TypeVar("Result")


def _names(peers: Peers | None) -> tuple[str, ...] | None:
    if peers is None:
        return None
    listed: Any = [peers] if isinstance(peers, str) or hasattr(peers, "fingerprint") else peers
    return tuple(peer if isinstance(peer, str) else peer.fingerprint for peer in listed)


class Node:
    """A connection to a node; threads may share it and take turns, and a forked process gets its own."""

    def __init__(self, path: str | os.PathLike[str] | None = None, timeout: float = 30) -> None:
        self.path = os.fspath(path) if path else default_path()
        #: The seconds after which a request other than `publish` raises `Timeout`.
        self.timeout = timeout
        #: The values of the room.
        self.values = Values(self.request, self.path, None)
        self._lock = threading.RLock()
        self._connection = Connection(self.path)
        self._outbox: Outbox | None = None

    def request(self, op: str, **fields: Any) -> Line:
        """Performs any operation of the control socket, and returns its response."""
        return self._ask(encode({"op": op, **fields, "id": None}), (), self.timeout)

    def status(self) -> Line:
        """Returns what `huddle status --json` prints."""
        return self.request("status")

    def members(self) -> list[Member]:
        """Returns the other members of the room."""
        response = self.request("peers")
        return [
            Member(peer["name"], peer["fingerprint"], bool(peer.get("isPresent")), bool(peer.get("isLeader")))
            for peer in response["peers"] + response.get("offline", [])
        ]

    def values_of(self, session: str) -> Values:
        """Returns the values of another session."""
        return Values(self.request, self.path, session)

    def lock(self, name: str, *, session: str | None = None, timeout: float | None = None) -> Lock:
        """Waits for a lock, and raises `Timeout` if it is still taken after `timeout` seconds."""
        try:
            return Lock(self.path, name, session, timeout)
        except HuddleError as error:
            if error.code == "timedOut":
                raise Timeout(*error.args) from None
            raise

    def subscribe(self, channel: str, *, session: str | None = None, lane: Lane = "reliable",
                  local: bool = False) -> Subscription:
        """Starts to receive what other members send on a channel; with `local`, also what this node sends."""
        return Subscription(self.path, channel, session, lane, self.timeout, local)

    def publish(self, channel: str, *payloads: bytes | str, to: Peers | None = None,
                session: str | None = None, lane: Lane = "reliable", confirm: Confirmation | None = None,
                timeout: float | None = None, key: int | None = None, latest: bool = False) -> Receipt:
        """Sends one or more messages to the channel's subscribers on other members.

        It returns when they are "delivered" to the subscribers' nodes, or as `confirm` says: "accepted"
        by this node, with an empty receipt, or "processed" by the subscribers. It raises `NotDelivered`
        if a member in `to` misses one. The fast lane confirms nothing. There, a message with a `key` never
        arrives after a newer one with that key, and with `latest` the last one arrives for certain.
        """
        data = [item.encode() if isinstance(item, str) else memoryview(item).tobytes() for item in payloads]
        lengths = [len(payload) for payload in data]
        if sum(lengths) > MESSAGE_LIMIT or len(lengths) > BATCH_LIMIT:
            raise HuddleError("tooLarge", f"one call sends at most {BATCH_LIMIT} messages and "
                              f"{MESSAGE_LIMIT} bytes", "use several calls")
        fields = encode_publish(lengths, channel, _names(to), session, lane, confirm, key, latest)
        if self._outbox and self._outbox.is_usable:
            self._outbox.wait(deadline_after(timeout))
        receipt = Receipt.parse(self._ask(fields, data, timeout))
        if to is not None and receipt.missed:
            raise NotDelivered.of(receipt)
        return receipt

    def post(self, channel: str, payload: bytes | str, *, to: Peers | None = None,
             session: str | None = None, lane: Lane = "reliable") -> None:
        """Queues a message, which a thread sends at once; it waits only while 4 MiB are queued.

        The failure of an earlier message is raised here, without queuing this one, or by `flush`.
        """
        if type(payload) is not bytes:
            payload = payload.encode() if isinstance(payload, str) else memoryview(payload).tobytes()
        if len(payload) > MESSAGE_LIMIT:
            raise HuddleError("tooLarge", f"a message has at most {MESSAGE_LIMIT} bytes", "split it")
        outbox = self._outbox
        if outbox is None or not outbox.is_usable:
            outbox = self._take_turn(self._open_outbox, deadline_after(self.timeout))
        outbox.post(cached_route(channel, _names(to), session, lane), payload)

    def flush(self, timeout: float | None = None) -> None:
        """Waits until the posted messages are delivered, as `publish` would, and raises the first failure."""
        if self._outbox and self._outbox.is_usable:
            self._outbox.flush(deadline_after(timeout))

    def undelivered(self) -> list[Receipt]:
        """Returns the newest 4,096 failures since the last call, of messages whose `publish` had returned."""
        def drain(connection: Connection) -> list[Receipt]:
            with suppress(Timeout):
                while True:
                    connection.receive(deadline_after(0))
            events = connection.events.values()
            receipts = [Receipt.parse(event) for event in events if event["event"] == "undelivered"]
            connection.events = {}
            return receipts

        return self._take_turn(drain, deadline_after(self.timeout))

    def impair(self, conditions: str, *, to: Peers | None = None,
               direction: Literal["out", "in", "both"] = "out", seconds: float | None = None) -> None:
        """Applies conditions such as "loss 5% delay 20ms" to this node's links; a trace needs a full path."""
        self.request("fault.set", conditions=conditions, to=_names(to), direction=direction,
                     duration=None if seconds is None else f"{seconds:f}s")

    def partition(self, peers: Peers, *, seconds: float | None = None) -> None:
        """Drops all packets between this node and some members; other members can still relay them."""
        names = _names(peers)
        if not names:
            raise ValueError("there is no member to cut off")
        self.request("fault.set", cut=names, duration=None if seconds is None else f"{seconds:f}s")

    def cut(self, peers: Peers, *, seconds: float | None = None) -> None:
        """The older spelling of `partition`."""
        self.partition(peers, seconds=seconds)

    def faults(self) -> list[Line]:
        """Returns the fault rules in force, with what each has done."""
        return list(self.request("fault.list")["active"])

    def clear_faults(self) -> None:
        """Removes all conditions and partitions."""
        self.request("fault.clear")

    def close(self) -> None:
        """Flushes and closes this connection, with its ephemeral values; subscriptions and locks go on."""
        outbox, self._outbox = self._outbox, None
        try:
            if outbox and outbox.owner == os.getpid():
                outbox.close()
        finally:
            self._connection.close()

    def __enter__(self) -> Node:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def _open_outbox(self, connection: Connection) -> Outbox:
        if connection.is_closed:
            raise Disconnected("closed", "this program has closed the connection")
        if self._outbox is None or not self._outbox.is_usable:
            self._outbox = Outbox(self.path, self.timeout)
        return self._outbox

    def _ask(self, fields: bytes, payloads: Sequence[bytes], timeout: float | None) -> Line:
        deadline = deadline_after(timeout)
        response = self._take_turn(lambda link: link.request_encoded(fields, payloads, deadline), deadline)
        for warning in response.get("warnings", []):
            warnings.warn(warning, RuntimeWarning, stacklevel=3)
        return response

    def _take_turn(self, use: Callable[[Connection], Result], deadline: float | None) -> Result:
        # Two processes on one socket would take each other's responses.
        if self._connection.owner != os.getpid() and not self._connection.is_closed:
            self._lock = threading.RLock()
            self._connection = Connection(self.path)
        try:
            seconds = -1 if deadline is None else min(max(deadline - time.monotonic(), 0), 2e6)
            if not self._lock.acquire(timeout=seconds):
                raise Timeout("timeOut", "another thread has used the connection for the whole time",
                              "give each thread that waits a connection of its own")
            return use(self._connection)
        finally:
            # An interrupt may have come before the lock was taken, or before an earlier release.
            try:
                while True:
                    self._lock.release()
            except RuntimeError:
                pass


def connect(path: str | os.PathLike[str] | None = None, timeout: float = 30) -> Node:
    """Connects to a control socket: by default that of `HUDDLE_SOCKET`, or else of the user's node."""
    return Node(path, timeout)
