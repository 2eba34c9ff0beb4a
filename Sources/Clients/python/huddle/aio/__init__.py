"""The same calls for asyncio: `node = await huddle.aio.connect()`."""

from .handles import Lock, Subscription, Watch
from .node import Node, Values, connect

__all__ = ["Lock", "Node", "Subscription", "Values", "Watch", "connect"]
