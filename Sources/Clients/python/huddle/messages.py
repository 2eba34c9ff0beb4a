"""Subscriptions to channels."""

from __future__ import annotations

from collections.abc import Iterator

from .core.driver import BLOCKING, deadline_after, run
from .core.exchange import Settings
from .core.inbox import Inbox
from .core.model import Lane, Message, Receipt, Sender

__all__ = ["Lane", "Message", "Receipt", "Sender", "Subscription"]


class Subscription:
    """The messages of one channel, from the moment of its creation; senders wait for a slow reader.

    A message counts as processed when the program asks for a later one, or closes the subscription other
    than because of an exception.
    """

    def __init__(self, path: str, channel: str, session: str | None, lane: Lane, timeout: float,
                 local: bool = False, reconnect: bool = False) -> None:
        settings = Settings(path, timeout, reconnect)
        self._inbox = run(Inbox.open(BLOCKING, settings, channel, session, lane, local))

    @property
    def gaps(self) -> int:
        """How often messages may have been missed."""
        return self._inbox.gaps

    @gaps.setter
    def gaps(self, count: int) -> None:
        self._inbox.gaps = count

    def receive(self, timeout: float | None = None) -> Message:
        """Returns the next message, or raises `Timeout`; the end of the session raises `HuddleError`."""
        inbox = self._inbox
        frame = inbox.poll() or run(inbox.wait(deadline_after(timeout)))
        message = inbox.message(frame)
        # Until this line, an interrupt leaves the message for the next call.
        inbox.current = frame
        return message

    def fileno(self) -> int:
        """The descriptor for `select`; call `receive(timeout=0)` until it raises before you wait on it."""
        return self._inbox.feed.fileno()

    def close(self) -> None:
        """Ends the subscription, and gives up the messages that it has not returned.

        Another thread may call it, which makes `receive` raise `Disconnected`.
        """
        run(self._inbox.close())

    def __iter__(self) -> Iterator[Message]:
        while True:
            yield self.receive()

    def __enter__(self) -> Subscription:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()
