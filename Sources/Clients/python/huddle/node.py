"""A client of one running node."""

from __future__ import annotations

import os
from typing import Any

from .core.client import Client
from .core.connection import default_path
from .core.driver import BLOCKING, run
from .core.exchange import Settings
from .core.model import (Confirmation, Direction, Identified, Lane, Line, Member, Message, Peer, Peers,
                         Policy, Receipt, Source)
from .locks import Lock
from .messages import Subscription
from .values import Values

__all__ = ["Confirmation", "Identified", "Member", "Node", "Peer", "Peers", "connect"]


class Node:
    """A connection to a node; threads may share it and take turns, and a forked process gets its own."""

    def __init__(self, path: str | os.PathLike[str] | None = None, timeout: float = 30, *,
                 reconnect: bool = False) -> None:
        self.path = os.fspath(path) if path else default_path()
        self._settings = Settings(self.path, timeout, reconnect)
        #: The values of the room.
        self.values = Values(self.request, self._settings, None)
        self._open()

    @property
    def timeout(self) -> float:
        """The seconds after which a request other than `publish` raises `Timeout`."""
        return self._settings.timeout

    @timeout.setter
    def timeout(self, seconds: float) -> None:
        self._settings.timeout = seconds

    def request(self, op: str, **fields: Any) -> Line:
        """Performs any operation of the control socket, and returns its response."""
        return run(self._client.request(op, **fields))

    def status(self) -> Line:
        """Returns what `huddle status --json` prints."""
        return self.request("status")

    def set_policy(self, policy: Policy) -> None:
        """Changes the room's policy for all members; only the primary side can."""
        run(self._client.set_policy(policy))

    def members(self) -> list[Member]:
        """Returns the other members of the room."""
        return run(self._client.members())

    def values_of(self, session: str) -> Values:
        """Returns the values of another session."""
        return Values(self.request, self._settings, session)

    def lock(self, name: str, *, session: str | None = None, timeout: float | None = None) -> Lock:
        """Waits for a lock, and raises `Timeout` if it is still taken after `timeout` seconds."""
        return Lock(self.path, name, session, timeout, self._settings.reconnect)

    def subscribe(self, channel: str, *, session: str | None = None, lane: Lane | None = None,
                  local: bool = False, prefix: bool = False, newest: int | None = None) -> Subscription:
        """Starts to receive what other members send on a channel, on both lanes unless `lane` names one.

        With `local`, it also gets what this node sends, and with `prefix` every channel that begins with
        `channel`. With `newest`, at most that many unread messages are kept, so that the senders never wait.
        """
        settings = Settings(self.path, self.timeout, self._settings.reconnect)
        return Subscription(settings, Source(channel, session, lane, local, prefix, newest))

    def publish(self, channel: str, *payloads: bytes | str, to: Peers | None = None,
                session: str | None = None, lane: Lane = "reliable", confirm: Confirmation | None = None,
                timeout: float | None = None, key: int | None = None, latest: bool = False) -> Receipt:
        """Sends one or more messages to the channel's subscribers on other members.

        It returns when they are "delivered" to the subscribers' nodes, or as `confirm` says: "accepted"
        by this node, with an empty receipt, or "processed" by the subscribers. It raises `NotDelivered`
        if a member in `to` misses one. The fast lane confirms nothing. There, a message with a `key` never
        arrives after a newer one with that key, and with `latest` the last one arrives for certain.
        """
        return run(self._client.publish(channel, *payloads, to=to, session=session, lane=lane,
                                        confirm=confirm, timeout=timeout, key=key, latest=latest))

    def call(self, channel: str, payload: bytes | str, *, to: Peers | None = None,
             session: str | None = None, timeout: float | None = None) -> Message:
        """Sends a message, and returns the first reply of a subscriber; other threads need not wait for it.

        It raises `NotDelivered` if nobody subscribes, and `Timeout` after `timeout`, or else the node's.
        """
        return run(self._client.call(channel, payload, to=to, session=session, timeout=timeout))

    def post(self, channel: str, payload: bytes | str, *, to: Peers | None = None,
             session: str | None = None, lane: Lane = "reliable") -> None:
        """Queues a message, which is sent at once; it waits only while 4 MiB are queued.

        It raises only if this message is not queued. Failures of earlier ones are logged, and raised by
        `flush` or `close`.
        """
        if self._client.extend_post((channel, to, session, lane), payload):
            return
        if steps := self._client.begin_post(channel, payload, to, session, lane):
            run(steps)

    def flush(self, timeout: float | None = None) -> None:
        """Waits until the posted messages are delivered or have failed, and raises what has failed."""
        run(self._client.flush(timeout))

    def undelivered(self) -> list[Receipt]:
        """Returns the newest 4,096 failures since the last call, of messages whose `publish` had returned."""
        return run(self._client.undelivered())

    def impair(self, conditions: str, *, to: Peers | None = None,
               direction: Direction = "out", seconds: float | None = None) -> None:
        """Applies conditions such as "loss 5% delay 20ms" to this node's links; a trace needs a full path."""
        run(self._client.impair(conditions, to=to, direction=direction, seconds=seconds))

    def partition(self, peers: Peers, *, seconds: float | None = None) -> None:
        """Drops all packets between this node and some members; other members can still relay them."""
        run(self._client.partition(peers, seconds=seconds))

    def faults(self) -> list[Line]:
        """Returns the fault rules in force, with what each has done."""
        return run(self._client.faults())

    def clear_faults(self) -> None:
        """Removes all conditions and partitions."""
        run(self._client.clear_faults())

    def close(self) -> None:
        """Flushes and closes this connection, with its ephemeral values; subscriptions and locks go on."""
        run(self._client.close())

    def __enter__(self) -> Node:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def _open(self) -> None:
        self._client = Client(BLOCKING, self._settings)
        run(self._client.open())


def connect(path: str | os.PathLike[str] | None = None, timeout: float = 30, *,
            reconnect: bool = False) -> Node:
    """Connects to a control socket: by default that of `HUDDLE_SOCKET` or `HUDDLE_HOME`, or the user's.

    With `reconnect`, calls wait for a node that is down, and subscriptions, watches and ephemeral values
    return with it.
    """
    return Node(path, timeout, reconnect=reconnect)
