"""A client of one running node."""

from __future__ import annotations

import os
import threading
import time
import warnings
from collections.abc import Callable, Iterable, Sequence
from contextlib import suppress
from typing import Any, Literal, NamedTuple, Protocol, TypeVar, Union

from .connection import Connection, Line, default_path, deadline_after
from .errors import HuddleError, NotDelivered, Timeout
from .messages import Lane, Receipt, Subscription
from .values import Values

MESSAGE_LIMIT = (16 << 20) - 17
BATCH_LIMIT = 4096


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


def _names(peers: Peers | None) -> list[str] | None:
    if peers is None:
        return None
    listed: Any = [peers] if isinstance(peers, str) or hasattr(peers, "fingerprint") else peers
    return [peer if isinstance(peer, str) else peer.fingerprint for peer in listed]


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

    def request(self, op: str, **fields: Any) -> Line:
        """Performs any operation of the control socket, and returns its response."""
        return self._ask({"op": op, **fields}, (), self.timeout)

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

    def subscribe(self, channel: str, *, session: str | None = None, lane: Lane = "reliable") -> Subscription:
        """Starts to receive what other members send on a channel."""
        return Subscription(self.path, channel, session, lane, self.timeout)

    def publish(self, channel: str, *payloads: bytes | str, to: Peers | None = None,
                session: str | None = None, lane: Lane = "reliable", confirm: Confirmation | None = None,
                timeout: float | None = None) -> Receipt:
        """Sends one or more messages to the channel's subscribers on other members.

        It returns when they are "delivered" to the subscribers' nodes, or as `confirm` says: "accepted"
        by this node, with an empty receipt, or "processed" by the subscribers. It raises `NotDelivered`
        if a member in `to` misses one. The fast lane confirms nothing.
        """
        data = [item.encode() if isinstance(item, str) else memoryview(item).tobytes() for item in payloads]
        lengths = [len(payload) for payload in data]
        if sum(lengths) > MESSAGE_LIMIT or len(lengths) > BATCH_LIMIT:
            raise HuddleError("tooLarge", f"one call sends at most {BATCH_LIMIT} messages and "
                              f"{MESSAGE_LIMIT} bytes", "use several calls")
        request = {"op": "messages.publish", "channel": channel, "length": lengths, "to": _names(to),
                   "session": session, "lane": lane, "confirm": confirm}
        receipt = Receipt.parse(self._ask(request, data, timeout))
        if to is not None and receipt.missed:
            missed = ", ".join(f"{name} ({outcome})" for name, outcome in receipt.missed.items())
            raise NotDelivered("notDelivered", f"not delivered to {missed}",
                               "check that the member runs and subscribes to the channel", receipt)
        return receipt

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

    def cut(self, peers: Peers, *, seconds: float | None = None) -> None:
        """Drops all packets between this node and some members."""
        names = _names(peers)
        if not names:
            raise ValueError("there is no member to cut off")
        self.request("fault.set", cut=names, duration=None if seconds is None else f"{seconds:f}s")

    def faults(self) -> list[Line]:
        """Returns the fault rules in force, with what each has done."""
        return list(self.request("fault.list")["active"])

    def clear_faults(self) -> None:
        """Removes all conditions and cuts."""
        self.request("fault.clear")

    def close(self) -> None:
        """Closes this connection; the node and the subscriptions go on."""
        self._connection.close()

    def __enter__(self) -> Node:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def _ask(self, request: Line, payloads: Sequence[bytes], timeout: float | None) -> Line:
        deadline = deadline_after(timeout)
        response = self._take_turn(lambda link: link.request(request, payloads, deadline), deadline)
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
            with suppress(RuntimeError):
                while True:
                    self._lock.release()


def connect(path: str | os.PathLike[str] | None = None, timeout: float = 30) -> Node:
    """Connects to a control socket: by default that of `HUDDLE_SOCKET`, or else of the user's node."""
    return Node(path, timeout)
