"""The exceptions of this package."""

from __future__ import annotations

import re
from typing import Any


class HuddleError(Exception):
    """A failed request: `code` is a stable word such as "noRoom", and `hint` says what to try next."""

    #: Whether the outcome is unknown, so that repeating the request could do its work twice.
    may_take_effect = False

    def __init__(self, code: str, message: str, hint: str | None = None, details: Any = None) -> None:
        super().__init__(code, message, hint, details)
        self.code, self.message, self.hint, self.details = code, message, hint, details

    def __str__(self) -> str:
        return f"{self.message}; {self.hint}" if self.hint else self.message


class Conflict(HuddleError):
    """The condition of a write did not hold."""


class LockLost(HuddleError):
    """A write was refused because its lock had ended, or a `with` block has outlasted its lock."""


class NotDelivered(HuddleError):
    """A member that a message was addressed to did not confirm it; `details` is the `Receipt`."""

    @classmethod
    def of(cls, receipt: Any) -> NotDelivered:
        """Returns the error that names the members who missed a message."""
        missed = ", ".join(f"{name} ({outcome})" for name, outcome in receipt.missed.items())
        error = cls("notDelivered", f"not delivered to {missed}",
                    "check that the member runs and subscribes to the channel; "
                    "if it is gone for good, run 'huddle remove'", receipt)
        error.may_take_effect = bool(receipt.received or set(receipt.missed.values()) - {"noSubscriber"})
        return error


class Timeout(HuddleError, TimeoutError):
    """Nothing arrived in time; a request may still take effect."""


class Disconnected(HuddleError, ConnectionError):
    """The node is not running, or has closed the connection."""


def from_response(error: dict[str, Any]) -> HuddleError:
    """Returns the exception for the `error` member of a line, with arguments in place of options."""
    kinds: dict[str, type[HuddleError]] = {
        "conflict": Conflict, "notDelivered": NotDelivered, "timeOut": Timeout, "timedOut": Timeout,
        "closed": Disconnected, "stopped": Disconnected, "lockLost": LockLost,
    }
    kind = kinds.get(error["code"], Timeout if error.get("mayTakeEffect") else HuddleError)
    hint = error.get("hint")
    if hint:
        hint = re.sub(r"--(local|mergeable)\b", r"\1=True", hint)
    exception = kind(error["code"], error["message"], hint, error.get("details"))
    exception.may_take_effect = error.get("mayTakeEffect", False)
    return exception
