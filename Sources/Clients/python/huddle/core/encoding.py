"""Turns arguments into the fields and payloads of requests."""

from __future__ import annotations

import json
import struct
from collections.abc import Sequence
from functools import lru_cache
from typing import Any, NamedTuple

from ..errors import HuddleError
from .model import Line, Peers

#: The most bytes and messages of one request.
MESSAGE_LIMIT = (16 << 20) - 17
BATCH_LIMIT = 4096
LINE_LIMIT = 128 << 10
#: From this size on, another write costs less than a copy.
LARGE_PAYLOAD = 128 << 10


def encode(request: Line) -> bytes:
    """Returns the fields of a request that have values, as JSON without braces so that more can follow."""
    fields = json.dumps({name: value for name, value in request.items() if value is not None})[1:-1].encode()
    # The node could not say which request it refuses.
    if len(fields) >= LINE_LIMIT:
        raise HuddleError("protocol", f"the request is too large: the limit is {LINE_LIMIT} bytes")
    return fields


def view(content: bytes) -> memoryview:
    """Returns the bytes of any buffer."""
    try:
        return memoryview(content)
    except TypeError:
        raise TypeError(f"expected text or bytes, not {type(content).__name__}") from None


def to_bytes(payload: bytes | str) -> bytes:
    if type(payload) is not bytes:
        payload = payload.encode() if isinstance(payload, str) else view(payload).tobytes()
    if len(payload) > MESSAGE_LIMIT:
        raise HuddleError("tooLarge", f"a message has at most {MESSAGE_LIMIT} bytes", "split it")
    return payload


def parts(head: bytes, payloads: Sequence[bytes]) -> Sequence[bytes]:
    """Returns what to write for a request."""
    if len(payloads) <= 4 and max(map(len, payloads), default=0) >= LARGE_PAYLOAD:
        return head, *payloads
    return (b"".join((head, *payloads)),)


def milliseconds(seconds: float) -> int:
    return int(min(max(seconds, 0), 1e9) * 1000)


def names(peers: Peers | None) -> tuple[str, ...] | None:
    if peers is None:
        return None
    listed: Any = [peers] if isinstance(peers, str) or hasattr(peers, "fingerprint") else peers
    return tuple(peer if isinstance(peer, str) else peer.fingerprint for peer in listed)


class Route(NamedTuple):
    """Where and how messages go."""

    options: bytes
    is_addressed: bool
    is_fast: bool

    def fields(self, payloads: list[bytes]) -> bytes:
        return b'%b,"length":%a' % (self.options, [*map(len, payloads)])

    def post(self, payloads: list[bytes], is_awaited: bool) -> Sequence[bytes]:
        """Returns a whole request, whose payloads are a batch."""
        end = b',"awaited":true}\n' if is_awaited else b"}\n"
        sizes = struct.pack(f"<{1 + len(payloads)}I", len(payloads), *map(len, payloads))
        return parts(b"".join((b"{", self.options, end, sizes)), payloads)


@lru_cache(maxsize=256, typed=True)
def route(channel: str, to: tuple[str, ...] | None, session: str | None, lane: str | None,
          confirm: str | None = None, key: int | None = None, latest: bool = False,
          op: str = "messages.publish") -> Route:
    """A program's routes seldom change, so they are encoded once."""
    options = {"op": op, "channel": channel, "to": to, "session": session, "lane": lane, "confirm": confirm,
               "key": key, "latest": latest or None}
    try:
        json.dumps(options, ensure_ascii=False).encode()
    except UnicodeEncodeError:
        # The node could not read the line, and would close the connection with all its messages.
        raise HuddleError("badChannel", f"the channel {channel!a}, its session or a recipient "
                          "is not valid Unicode") from None
    return Route(encode(options), to is not None, lane == "fast")
