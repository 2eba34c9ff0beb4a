"""A program's place in a batch of received messages."""

from __future__ import annotations

from collections.abc import Sequence

from .connection import Connection
from .model import Message


class Cursor:
    """A reader gets `messages[taken]`, and then counts it as the last step before it returns."""

    __slots__ = ("connection", "messages", "start", "end", "is_awaited", "taken", "finished", "ready")

    def __init__(self, connection: Connection, messages: Sequence[Message], start: int, end: int,
                 is_awaited: bool) -> None:
        self.connection = connection
        self.messages = messages
        #: The number of the connection's earlier messages.
        self.start = start
        #: The position in the stream after the batch.
        self.end = end
        #: Whether a sender waits to hear of each message that is finished.
        self.is_awaited = is_awaited
        self.taken = 0
        #: Of those, the ones after which the program has asked for another; it may lag behind `taken`.
        self.finished = 0
        #: How many messages may be taken without telling the inbox.
        self.ready = 0 if is_awaited else len(messages)
