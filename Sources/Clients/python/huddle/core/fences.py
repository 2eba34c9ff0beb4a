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
#: Those of them that the main thread has left for a block of `unfenced`.
_suspended: list[Lease] = []
#: The fences that this process has added to its environment, for subprocesses.
_exported: set[str] = set()


def _inherited() -> list[str]:
    """Returns the fences of the environment that this process has not added itself."""
    # The main thread may add or remove one meanwhile.
    own = _exported.copy()
    texts = os.environ.get("HUDDLE_FENCE", "")
    own |= _exported
    return [text for text in texts.split(",") if text not in own] if texts else []


def _export() -> None:
    """Makes the subprocesses that start from now on write under the main thread's locks."""
    wanted = [lease.fence for lease in _main_blocks.copy() if lease not in _suspended]
    texts = _inherited() + wanted
    _exported.update(wanted)
    if texts:
        os.environ["HUDDLE_FENCE"] = ",".join(texts)
    else:
        os.environ.pop("HUDDLE_FENCE", None)
    _exported.intersection_update(wanted)


def enter(lease: Lease, covers_threads: bool = False) -> None:
    """Fences the writes of this context, and of the tasks that it starts, until `leave`."""
    scope = _scope.get()
    _scope.set(scope._replace(leases=(*scope.leases, lease)))
    if covers_threads and threading.current_thread() is threading.main_thread():
        _main_blocks.setdefault(lease, frozenset(threading.enumerate()))
        _export()


def leave(lease: Lease) -> None:
    """Blocks need not end in the reverse order of their starts, so this does not restore an earlier scope."""
    scope = _scope.get()
    _scope.set(scope._replace(leases=tuple(other for other in scope.leases if other is not lease)))
    if _main_blocks.pop(lease, None) is not None:
        _export()


@contextmanager
def unfenced() -> Iterator[None]:
    """Lets the writes in this block, and in the tasks that it starts, outlast the enclosing locks."""
    token = _scope.set(Scope(inherits=False))
    left = list(_main_blocks) if threading.current_thread() is threading.main_thread() else []
    _suspended.extend(left)
    try:
        if left:
            _export()
        yield
    finally:
        _scope.reset(token)
        for lease in left:
            _suspended.remove(lease)
        if left:
            _export()


class Fences:
    """The fences of a write that begins now."""

    def __init__(self) -> None:
        scope = _scope.get()
        self._own = scope.leases
        self._inherited = _inherited() if scope.inherits else []
        self._presumed = [lease for lease, older in _main_blocks.copy().items() if scope.inherits
                          and lease not in self._own and threading.current_thread() not in older]

    def field(self, given: str | None) -> str | None:
        """Returns the request's `fence`, which includes one that the program has `given`."""
        texts = [lease.fence for lease in (*self._own, *self._presumed)]
        texts += [] if given is None else [given]
        texts += self._inherited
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
