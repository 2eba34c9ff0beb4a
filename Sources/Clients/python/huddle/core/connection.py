"""A socket to a node that never blocks for long, and belongs to one process."""

from __future__ import annotations

import os
import select
import socket
import stat
import struct
import threading
import weakref
from collections.abc import Callable, Sequence
from contextlib import suppress

from ..errors import Disconnected, HuddleError
from .model import Line
from .stream import Stream

_SEND_FLAGS = (int(socket.MSG_NOSIGNAL | socket.MSG_DONTWAIT),)
_READ_FLAGS = ((int(socket.MSG_DONTWAIT),), (0,))
#: The seconds for which a read may wait by itself; the kernel rounds them up to a tick of its clock.
BRIEF_WAIT = 0.005
_all: weakref.WeakSet[Connection] = weakref.WeakSet()
_pinned: set[Connection] = set()
#: Keeps a fork from copying a socket that is not listed yet.
_fork_lock = threading.RLock()


def default_path() -> str:
    """Returns the control socket that the `huddle` command would use."""
    if path := os.environ.get("HUDDLE_SOCKET"):
        return path
    if home := os.environ.get("HUDDLE_HOME"):
        return os.path.join(os.path.abspath(home), "run/huddle/node.sock")
    user = os.geteuid()
    standard = f"/run/user/{user}"
    runtime = os.environ.get("XDG_RUNTIME_DIR", "")
    if runtime.startswith("/") and runtime != standard:
        return f"{runtime}/huddle/node.sock"
    # The standard folder exists only during a login, so a node that listens in /tmp keeps that place.
    usual = f"{standard}/huddle/node.sock"
    temporary = f"/tmp/huddle-{user}/node.sock"
    is_in_temporary = os.path.exists(temporary) and not os.path.exists(usual)
    return usual if os.access(standard, os.W_OK) and not is_in_temporary else temporary


def _is_group_service(path: str, owner: int) -> bool:
    """Returns whether root has set up the socket's folder for `owner` to serve a group of this process."""
    folder = os.path.dirname(path) or "."
    try:
        own, parent = os.lstat(folder), os.lstat(os.path.join(folder, ".."))
    except OSError:
        return False
    return (stat.S_ISDIR(own.st_mode) and own.st_uid == owner and not own.st_mode & 0o027
            and own.st_gid in (os.getegid(), *os.getgroups())
            and parent.st_uid == 0 and not parent.st_mode & 0o022)


def closed_by_program() -> Disconnected:
    return Disconnected("closed", "this program has closed the connection")


def _unwritten(parts: Sequence[bytes], written: int) -> bytes | memoryview:
    """Returns the rest of the first part that is not written completely."""
    for part in parts:
        if written < len(part):
            return memoryview(part)[written:] if written else part
        written -= len(part)
    return b""


class Connection:
    """Moves bytes between a socket and its `stream`, for one thread at a time; any thread may close it."""

    def __init__(self, path: str) -> None:
        """Raises `BlockingIOError` while too many connections wait for the node."""
        self.stream = Stream()
        #: The response to the request for which it was opened.
        self.greeting: Line = {}
        self.owner = os.getpid()
        #: Whether a forked process keeps it open, and so can take it over.
        self.is_inheritable = False
        #: Lets an event loop forget the descriptor before that is used again.
        self.before_close: Callable[[Connection], None] | None = None
        self.is_closed = False
        self._is_at_end = False
        with _fork_lock:
            self._socket = socket.socket(socket.AF_UNIX)
            _all.add(self)
        # A subscription that a program simply drops is no leak to warn about. Exit handlers may still use it.
        weakref.finalize(self, self._socket.close).atexit = False
        self._socket.setblocking(False)
        try:
            self._socket.connect(path)
        except OSError as error:
            self.close()
            if isinstance(error, BlockingIOError):
                raise
            raise Disconnected("notRunning", f"no node listens at {path}: {error}",
                               "start one with 'huddle up --detach'") from None
        self._socket.setblocking(True)
        self._socket.setsockopt(socket.SOL_SOCKET, socket.SO_RCVTIMEO,
                                struct.pack("ll", 0, int(BRIEF_WAIT * 1e6)))
        _, owner, _ = struct.unpack("iII", self._socket.getsockopt(socket.SOL_SOCKET, socket.SO_PEERCRED, 12))
        # Root may control any node, but anybody can create a folder in /tmp.
        user = os.geteuid()
        is_foreign = owner != user and (user != 0 or path.startswith("/tmp/huddle-0/"))
        if is_foreign and not _is_group_service(path, owner):
            self.close()
            raise HuddleError("foreignSocket", f"the control socket {path} belongs to user {owner}",
                              "choose a place of your own with XDG_RUNTIME_DIR or HUDDLE_SOCKET")

    def fileno(self) -> int:
        return self._socket.fileno()

    def widen(self) -> None:
        """Lets the socket take large writes in fewer steps, as far as the system allows."""
        self._socket.setsockopt(socket.SOL_SOCKET, socket.SO_SNDBUF, 1 << 20)

    def pin(self) -> None:
        """Keeps garbage collection from closing it, because it holds a lock or an ephemeral value."""
        _pinned.add(self)

    def unpin(self) -> None:
        _pinned.discard(self)

    def close(self) -> None:
        """Ends the connection, even if a forked process has a copy, and wakes those that wait on it."""
        self.is_closed = True
        self.unpin()
        if self.owner == os.getpid():
            if self.before_close:
                self.before_close(self)
            with suppress(OSError):
                self._socket.shutdown(socket.SHUT_RDWR)
        self._socket.close()

    def check(self) -> None:
        """Raises `Disconnected` if nothing more will be read."""
        if self.is_closed:
            raise closed_by_program()
        if self._is_at_end:
            raise Disconnected("closed", "the connection to the node is closed", "check that the node runs")

    def read(self, waits_briefly: bool = False) -> bool:
        """Appends what has arrived to the stream, and returns whether there was anything."""
        space, sizes = self.stream.input.space()
        try:
            # No bytecode runs between the system call and the record of its result.
            sizes.extend(map(self._socket.recv_into, (space,), (0,), _READ_FLAGS[waits_briefly]))
            if sizes[-1]:
                return True
        except BlockingIOError:
            return False
        except OSError:
            pass
        self._is_at_end = True
        self.unpin()
        return False

    def write(self) -> bool:
        """Writes as much of the stream's output as the socket takes, and returns whether that was all."""
        output = self.stream.output
        for key, (parts, sizes) in list(output.items()):
            while rest := _unwritten(parts, sum(sizes)):
                try:
                    # No bytecode runs between the system call and the record of its result.
                    sizes.extend(map(self._socket.send, (rest,), _SEND_FLAGS))
                except BlockingIOError:
                    return False
                except OSError:
                    # The node's last lines may answer other requests, or say why it has closed.
                    while self.read():
                        pass
                    self._is_at_end = True
                    self.check()
            del output[key]
        return True

    def interject(self, line: bytes) -> None:
        """Writes a short line from any thread or signal handler, on a connection without long ones.

        A Unix socket takes such a line whole or not at all, so it cannot split another.
        """
        try:
            self._socket.send(line, *_SEND_FLAGS)
        except BlockingIOError:
            self.stream.output[self.stream.new_id()] = ((line,), [])
        except OSError:
            # The reader finds the end of the connection by itself.
            pass

    def poller(self, events: int) -> select.poll | None:
        """Returns an object that waits for these events or the end; `None` once it is closed."""
        poll = select.poll()
        try:
            poll.register(self._socket.fileno(), events)
        except ValueError:
            return None
        return poll

    def has_ended(self, within: float = 0) -> bool:
        """Whether either side has closed, although lines may be left to read."""
        poller = self.poller(select.POLLHUP)
        return poller is None or bool(poller.poll(within * 1000))


def _close_in_child() -> None:
    """A child's copy of a socket would keep its parent's locks and presence after the parent's death."""
    _fork_lock.release()
    for connection in list(_all):
        if not connection.is_inheritable:
            connection.close()


os.register_at_fork(before=_fork_lock.acquire, after_in_parent=_fork_lock.release,
                    after_in_child=_close_in_child)
