"""Messages, values, locks, members and faults of a running Huddle node."""

import importlib
from typing import TYPE_CHECKING

from .core.fences import unfenced
from .errors import Conflict, Disconnected, HuddleError, LockLost, NotDelivered, Timeout
from .locks import Lock
from .messages import Lane, Message, Receipt, Sender, Subscription
from .node import Member, Node, connect
from .values import Value, Values, Watch

__all__ = [
    "Conflict", "Disconnected", "HuddleError", "Lane", "Lock", "LockLost", "Member", "Message", "Node",
    "NotDelivered", "Receipt", "Sender", "Subscription", "Timeout", "Value", "Values", "Watch", "connect",
    "unfenced",
]

if TYPE_CHECKING:
    from . import aio as aio  # noqa: F401
else:
    def __getattr__(name: str) -> object:
        # Importing asyncio would double the start time of a blocking program.
        if name == "aio":
            return importlib.import_module(".aio", __name__)
        raise AttributeError(f"module {__name__!r} has no attribute {name!r}")
