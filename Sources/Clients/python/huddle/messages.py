"""Subscriptions to channels."""

from __future__ import annotations

from collections.abc import Iterator

from .core.driver import BLOCKING, deadline_after, run
from .core.exchange import Settings
from .core.inbox import Inbox
from .core.model import Lane, Message, Receipt, Sender, Source
from .errors import HuddleError

__all__ = ["Lane", "Message", "Receipt", "Sender", "Subscription"]
#: The seconds of a timeout that the inbox's brief wait might exceed.
SHORT_TIMEOUT = 0.05


class Subscription:
    """The messages of a channel or a prefix, from the moment of its creation; senders wait for a slow reader.

    A message counts as processed when the program asks for a later one, or closes the subscription other
    than because of an exception.
    """

    def __init__(self, settings: Settings, source: Source) -> None:
        self._inbox = run(Inbox.open(BLOCKING, settings, source))

    @property
    def skipped(self) -> int:
        """How many messages were dropped because of `newest`, before the last one that was received."""
        return self._inbox.skipped

    @property
    def gaps(self) -> int:
        """How often messages may have been missed."""
        return self._inbox.gaps

    @gaps.setter
    def gaps(self, count: int) -> None:
        self._inbox.gaps = count

    def receive(self, timeout: float | None = None) -> Message:
        """Returns the next message, or raises `Timeout`; the end of the session raises `HuddleError`."""
        cursor = self._inbox.cursor
        if cursor.taken >= cursor.ready or cursor.connection.is_closed:
            deadline = deadline_after(timeout)
            cursor = self._inbox.poll(timeout is None or timeout > SHORT_TIMEOUT) or run(
                self._inbox.wait(deadline))
        message = cursor.messages[cursor.taken]
        # Until this line, an interrupt leaves the message for the next call.
        cursor.taken += 1
        return message

    def drain(self) -> None:
        """Takes no more messages; iteration ends after those that were sent to it already.

        `receive` then raises `HuddleError` with the code "drained". Any thread or signal handler may call it.
        """
        self._inbox.drain()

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
            try:
                message = self.receive()
            except HuddleError as error:
                if error.code == "drained":
                    return
                raise
            yield message

    def __enter__(self) -> Subscription:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()
