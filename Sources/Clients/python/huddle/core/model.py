"""The values that both clients take and return."""

from __future__ import annotations

from collections.abc import Callable, Iterable
from dataclasses import dataclass
from typing import Any, Literal, NamedTuple, Protocol, Union

from ..errors import HuddleError

Line = dict[str, Any]
Lane = Literal["reliable", "fast"]
Confirmation = Literal["accepted", "delivered", "processed"]
Policy = Literal["available", "majority"]
Direction = Literal["out", "in", "both"]


class Identified(Protocol):
    """A `Sender`, a `Member`, or a node of a cluster."""

    @property
    def fingerprint(self) -> str: ...


Peer = Union[str, Identified]
Peers = Union[Peer, Iterable[Peer]]


class Member(NamedTuple):
    """Another member of the room; one that is not present is out of reach or stopped."""

    name: str
    fingerprint: str
    is_present: bool
    is_leader: bool


class Sender(NamedTuple):
    """A member: it chooses its name, and its fingerprint identifies it."""

    name: str
    fingerprint: str


class Source(NamedTuple):
    """What a subscription asks for."""

    channel: str
    session: str | None = None
    lane: Lane | None = None
    local: bool = False
    prefix: bool = False
    newest: int | None = None


class Message(NamedTuple):
    """A received message."""

    payload: bytes
    sender: Sender
    #: Empty for the reply to a call.
    channel: str = ""

    @property
    def text(self) -> str:
        """The payload as UTF-8."""
        return self.payload.decode()

    @property
    def is_call(self) -> bool:
        """Whether the sender waits for a `reply`."""
        return isinstance(self, Call)

    def reply(self, payload: bytes | str) -> Any:
        """Answers a call, from any thread and at any time; with asyncio, await the result."""
        raise HuddleError("notACall", "nobody waits for a reply to this message",
                          "check 'is_call' first; only the process that has received a call can reply")


class Call(Message):
    """A message that can be answered; as a tuple, it is like any other."""

    send_reply: Callable[[bytes | str], Any]

    def reply(self, payload: bytes | str) -> Any:
        return self.send_reply(payload)

    def __reduce__(self) -> tuple[Any, ...]:
        # A connection cannot go to another process.
        return Message, tuple(self)


@dataclass(frozen=True)
class Receipt:
    """Who has confirmed published messages, by name."""

    received: list[str]
    #: The others, each with "noSubscriber", "pending" (still queued for a silent node) or "failed".
    missed: dict[str, str]

    @classmethod
    def parse(cls, line: Line) -> Receipt:
        if "recipients" not in line:
            return cls([], {})
        outcomes = [(entry["name"], entry["outcome"]) for entry in line["recipients"]]
        return cls([name for name, outcome in outcomes if outcome == "received"],
                   {name: outcome for name, outcome in outcomes if outcome != "received"})


class Value(NamedTuple):
    """The content of a key, and the revision that a conditional write compares."""

    data: bytes
    revision: str

    @property
    def text(self) -> str:
        """The content as UTF-8."""
        return self.data.decode()

    @classmethod
    def parse(cls, line: Line) -> Value:
        text = line["value"]
        return cls(bytes.fromhex(text) if line.get("encoding") == "hex" else text.encode(), line["revision"])
