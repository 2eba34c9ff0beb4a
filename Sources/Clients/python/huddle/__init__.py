"""Messages, values, locks, members and faults of a running Huddle node."""

from .errors import Conflict, Disconnected, HuddleError, NotDelivered, Timeout
from .locks import Lock
from .messages import Lane, Message, Receipt, Sender, Subscription
from .node import Member, Node, connect
from .values import Value, Values, Watch

__all__ = [
    "Conflict", "Disconnected", "HuddleError", "Lane", "Lock", "Member", "Message", "Node", "NotDelivered",
    "Receipt", "Sender", "Subscription", "Timeout", "Value", "Values", "Watch", "connect",
]
