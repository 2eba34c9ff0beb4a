"""The locks that a write must not outlast."""

from __future__ import annotations

import os
import threading
from collections.abc import Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from typing import NamedTuple

from .lease import Lease


class Scope(NamedTuple):
    """The blocks of `with lock` that enclose the running code."""

    leases: tuple[Lease, ...] = ()
    #: Whether the locks of the whole process count too, which they do outside `unfenced`.
    inherits: bool = True


_scope: ContextVar[Scope] = ContextVar("huddle.fences", default=Scope())
#: The open blocks of the main thread, each with the threads that are older than it. A new thread gets no
#: context variables, and Python does not record who has started it. A block in another thread is more often
#: one of many that run side by side, so it would claim threads that have nothing to do with it.
_main_blocks: dict[Lease, frozenset[threading.Thread]] = {}


def enter(lease: Lease, covers_threads: bool = False) -> None:
    """Fences the writes of this context, and of the tasks that it starts, until `leave`."""
    scope = _scope.get()
    _scope.set(scope._replace(leases=(*scope.leases, lease)))
    if covers_threads and threading.current_thread() is threading.main_thread():
        _main_blocks.setdefault(lease, frozenset(threading.enumerate()))


def leave(lease: Lease) -> None:
    """Blocks need not end in the reverse order of their starts, so this does not restore an earlier scope."""
    scope = _scope.get()
    _scope.set(scope._replace(leases=tuple(other for other in scope.leases if other is not lease)))
    _main_blocks.pop(lease, None)


@contextmanager
def unfenced() -> Iterator[None]:
    """Lets the writes in this block, and in the tasks that it starts, outlast the enclosing locks."""
    token = _scope.set(Scope(inherits=False))
    try:
        yield
    finally:
        _scope.reset(token)


class Fences:
    """The fences of a write that begins now."""

    def __init__(self) -> None:
        scope = _scope.get()
        self._own = scope.leases
        self._variable = os.environ.get("HUDDLE_FENCE") if scope.inherits else None
        self._presumed = [lease for lease, older in _main_blocks.copy().items() if scope.inherits
                          and lease not in self._own and threading.current_thread() not in older]

    def field(self, given: str | None) -> str | None:
        """Returns the request's `fence`, which includes one that the program has `given`."""
        texts = [lease.fence for lease in (*self._own, *self._presumed)]
        texts += [] if given is None else [given]
        texts += [self._variable] if self._variable else []
        return ",".join(texts) if texts else None

    def drop_released(self) -> bool:
        """After a refusal, stops presuming the locks that were released in time; returns whether it did.

        The thread may have nothing to do with them, and its next write would not be fenced either.
        """
        count = len(self._presumed)
        self._presumed = [lease for lease in self._presumed if not lease.is_released_in_time]
        return len(self._presumed) < count

    def note_refusal(self) -> None:
        """The program learns of a loss from the refused write, so its blocks need not raise again."""
        for lease in self._own:
            lease.is_loss_seen = True
