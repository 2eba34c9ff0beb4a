"""The replicated values of a session."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from typing import TYPE_CHECKING, Any

from .core.changes import Changes
from .core.driver import BLOCKING, deadline_after, run
from .core.exchange import Settings
from .core.model import Line, Value
from .core.store import Store

if TYPE_CHECKING:
    from types import EllipsisType

__all__ = ["Value", "Values", "Watch"]


class Watch:
    """The changes of values from the moment of its creation; with `initial`, the values by then first."""

    def __init__(self, settings: Settings, session: str | None, key: str | None, prefix: str | None,
                 initial: bool) -> None:
        self._changes = run(Changes.open(BLOCKING, settings, session, key, prefix, initial))

    @property
    def is_current(self) -> bool:
        """Whether the changes so far were up to date at the last `receive`.

        It is `False` while the node is cut off or down, and until the missed changes have been received.
        """
        return self._changes.is_current

    def receive(self, timeout: float | None = None) -> tuple[str, Value | None]:
        """Returns the next key with its new value, which is `None` after a deletion."""
        return run(self._changes.receive(deadline_after(timeout)))

    def fileno(self) -> int:
        """The descriptor for `select`; call `receive(timeout=0)` until it raises before you wait on it."""
        return self._changes.feed.fileno()

    def close(self) -> None:
        self._changes.feed.close()

    def __iter__(self) -> Iterator[tuple[str, Value | None]]:
        while True:
            yield self.receive()

    def __enter__(self) -> Watch:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()


class Values:
    """Reads see every write that the room has acknowledged, unless they are `local`."""

    def __init__(self, request: Callable[..., Line], settings: Settings, session: str | None) -> None:
        async def perform(op: str, **fields: Any) -> Line:
            return request(op, **fields)

        self._store = Store(perform, session)
        self._settings = settings
        self._session = session

    def get(self, key: str, *, local: bool = False) -> Value | None:
        """Returns a key's value, or `None` if it has none."""
        return run(self._store.get(key, local=local))

    def all(self, *, local: bool = False, prefix: str | None = None,
            limit: int | None = None) -> dict[str, Value]:
        """Returns every key with its value, or those that begin with `prefix`; at most the first `limit`."""
        return run(self._store.all(local=local, prefix=prefix, limit=limit))

    def set(self, key: str, value: bytes | str, *, if_revision: str | EllipsisType = ...,
            if_absent: bool = False, ephemeral: bool = False, mergeable: bool = False) -> str:
        """Writes a value and returns its revision; raises `Conflict` if a condition does not hold.

        An `ephemeral` value is deleted when the `Node` closes or the process ends, and while its node is
        out of reach. A `mergeable` write also succeeds on a side that is cut off; its condition then holds
        only there, and the merge may replace it.
        """
        return run(self._store.set(key, value, if_revision=if_revision, if_absent=if_absent,
                                   ephemeral=ephemeral, mergeable=mergeable))

    def delete(self, key: str, *, if_revision: str | EllipsisType = ..., mergeable: bool = False) -> None:
        """Deletes a value, which must exist."""
        run(self._store.delete(key, if_revision=if_revision, mergeable=mergeable))

    def watch(self, key: str | None = None, *, prefix: str | None = None, initial: bool = False) -> Watch:
        """Follows one key, those with a prefix, or all; with `initial`, it begins with the present values."""
        return Watch(self._settings, self._session, key, prefix, initial)
