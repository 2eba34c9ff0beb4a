"""One connection to a node's control socket."""

from __future__ import annotations

import json
import os
import select
import socket
import struct
import time
import weakref
from collections.abc import Sequence
from contextlib import suppress
from typing import Any

from .errors import Disconnected, HuddleError, Timeout, from_response

Line = dict[str, Any]
#: What has been read, the position of that in the stream, the position of the next line in it, and the
#: number of messages before that line. It is replaced as a whole, so no interrupt finds it half changed.
Input = tuple[bytearray, int, int, int]
#: The start of a response that has nothing but its `id`.
BARE_RESPONSE = b'{"ok":true,"id":'
START_HINT = "start one with 'huddle up --detach'"


def default_path() -> str:
    """Returns the control socket that the `huddle` command would use."""
    user = os.geteuid()
    runtime = os.environ.get("XDG_RUNTIME_DIR", "")
    if not runtime.startswith("/") and os.access(f"/run/user/{user}", os.W_OK):
        runtime = f"/run/user/{user}"
    folder = f"{runtime}/huddle" if runtime.startswith("/") else f"/tmp/huddle-{user}"
    return os.environ.get("HUDDLE_SOCKET") or f"{folder}/node.sock"


def deadline_after(timeout: float | None) -> float | None:
    """Converts seconds from now to a time on the monotonic clock."""
    return None if timeout is None else time.monotonic() + timeout


def encode(request: Line) -> bytes:
    """Returns the fields of a request that have values, as JSON without braces so that more can follow."""
    return json.dumps({name: value for name, value in request.items() if value is not None})[1:-1].encode()


class Connection:
    """Sends requests and reads lines, for one thread at a time; any thread may close it.

    `KeyboardInterrupt` can come between any two bytecodes. Each step here is therefore either a single
    operation or safe to repeat, and the next call continues where the last one was stopped.
    """

    EVENT_LIMIT = 4096

    def __init__(self, path: str) -> None:
        #: The events that arrived before a response, by their positions in the stream.
        self.events: dict[int, Line] = {}
        #: The process that uses it.
        self.owner = os.getpid()
        self.is_closed = False
        self._socket = socket.socket(socket.AF_UNIX)
        # A subscription that a program simply drops is no leak to warn about.
        weakref.finalize(self, self._socket.close)
        self._input: Input = (bytearray(), 0, 0, 0)
        #: The last header of a message and its parsed form; most headers repeat it.
        self._header: tuple[bytearray, Line] = (bytearray(), {})
        #: The requests that are not written yet, each with the sizes of its parts that are.
        self._output: dict[int, tuple[bytes, list[int]]] = {}
        self._last_id = 0
        try:
            self._socket.connect(path)
        except OSError as error:
            self.close()
            raise Disconnected("notRunning", f"no node listens at {path}: {error}", START_HINT) from None
        _, owner, _ = struct.unpack("iII", self._socket.getsockopt(socket.SOL_SOCKET, socket.SO_PEERCRED, 12))
        # Root may control any node, but anybody can create a folder in /tmp.
        user = os.geteuid()
        if owner != user and (user != 0 or path.startswith("/tmp/huddle-0/")):
            self.close()
            raise HuddleError("foreignSocket", f"the control socket {path} belongs to user {owner}",
                              "set XDG_RUNTIME_DIR to a folder of your own")
        self._socket.setblocking(False)

    @property
    def has_output(self) -> bool:
        return bool(self._output)

    @property
    def message_count(self) -> int:
        """The number of messages that `advance` has passed."""
        return self._input[3]

    @property
    def position(self) -> int:
        """The number of bytes that `advance` has passed."""
        return self._input[1] + self._input[2]

    def close(self) -> None:
        """Ends the connection, even if a forked process has a copy, and wakes a thread that waits on it."""
        self.is_closed = True
        if self.owner == os.getpid():
            with suppress(OSError):
                self._socket.shutdown(socket.SHUT_RDWR)
        self._socket.close()

    def claim(self, is_in_use: bool) -> None:
        """Lets a forked process take the connection over, unless its parent has begun to read from it."""
        if self.owner != os.getpid():
            if is_in_use:
                raise HuddleError("forked", "the parent process reads this subscription",
                                  "subscribe again after the fork")
            self.owner = os.getpid()

    def fileno(self) -> int:
        return self._socket.fileno()

    def request(self, request: Line, payloads: Sequence[bytes] = (), deadline: float | None = None) -> Line:
        """Returns the response to a request, or raises its error."""
        return self.request_encoded(encode(request), payloads, deadline)

    def request_encoded(self, fields: bytes, payloads: Sequence[bytes], deadline: float | None) -> Line:
        """As `request`, for fields from `encode`."""
        # An abandoned request is dropped if nothing of it was written, and completed otherwise.
        if self._output:
            self._output = {key: entry for key, entry in self._output.items() if entry[1]}
        self._last_id += 1
        self.enqueue(self._last_id, b'%b,"id":%d' % (fields, self._last_id), payloads)
        self.flush(deadline)
        while True:
            line = self.receive(deadline)
            if "event" not in line and line.get("id", self._last_id) == self._last_id:
                if "error" in line:
                    raise from_response(line["error"])
                return line

    def enqueue(self, key: int, fields: bytes, payloads: Sequence[bytes] = ()) -> None:
        """Adds a request for `flush`, unless one with this key is waiting."""
        self._output.setdefault(key, (b"".join((b"{", fields, b"}\n", *payloads)), []))

    def flush(self, deadline: float | None) -> None:
        """Writes the waiting requests."""
        for key, (data, sizes) in list(self._output.items()):
            while (written := sum(sizes)) < len(data):
                try:
                    # No bytecode runs between the system call and the record of its result.
                    sizes.extend(map(self._socket.send, [memoryview(data)[written:]]))
                except BlockingIOError:
                    self._wait(select.POLLOUT, deadline, "the node did not take the request in time")
                except OSError:
                    raise self._closed() from None
            del self._output[key]

    def receive(self, deadline: float | None) -> Line:
        """Waits for the next line and passes it; an event is also kept in `events`."""
        line, rest = self.peek(deadline)
        if "event" in line:
            self.events[rest[1] + rest[2]] = line
            if len(self.events) > self.EVENT_LIMIT:
                del self.events[next(iter(self.events))]
        self.advance(rest)
        return line

    def peek(self, deadline: float | None) -> tuple[Line, Input]:
        """Waits for the next line, and returns it with the input that follows."""
        while (found := self.buffered()) is None:
            data, base, start, messages = self._input
            if start:
                self._input = (data[start:], base + start, 0, messages)
            self._wait(select.POLLIN, deadline, "nothing arrived from the node in time")
            data = self._input[0]
            size = len(data)
            try:
                # No bytecode runs between the system call and the record of its result.
                any(map(data.extend, map(self._socket.recv, [1 << 16])))
            except OSError:
                raise self._closed() from None
            if len(data) == size:
                raise self._closed()
        return found

    def buffered(self) -> tuple[Line, Input] | None:
        """As `peek`, if all of the line has been read; a message has its bytes in `payload`."""
        data, base, start, messages = self._input
        end = data.find(b"\n", start) + 1
        if not end:
            return None
        text, (known, line) = data[start:end], self._header
        if text != known:
            if text.startswith(BARE_RESPONSE) and (number := text[len(BARE_RESPONSE):-2]).isdigit():
                return {"ok": True, "id": int(number)}, (data, base, end, messages)
            line = json.loads(text.decode())
            if line.get("event") != "message":
                return line, (data, base, end, messages)
            self._header = (text, line)
        after = end + line["length"]
        if len(data) <= after:
            return None
        return {**line, "payload": bytes(data[end:after])}, (data, base, after + 1, messages + 1)

    def advance(self, rest: Input) -> None:
        """Passes the line that was returned with `rest`; it does nothing the second time."""
        if rest[1] + rest[2] > self._input[1] + self._input[2]:
            self._input = rest

    def _wait(self, event: int, deadline: float | None, complaint: str) -> None:
        poll = select.poll()
        try:
            poll.register(self._socket, event)
            # The longest wait that `poll` takes is 24 days.
            seconds = -1 if deadline is None else min(max(deadline - time.monotonic(), 0), 2e6)
            is_ready = poll.poll(seconds * 1000)
        except (OSError, ValueError):
            raise self._closed() from None
        if not is_ready:
            raise Timeout("timeOut", complaint)

    def _closed(self) -> Disconnected:
        if self.is_closed:
            return Disconnected("closed", "this program has closed the connection")
        return Disconnected("closed", "the connection to the node is closed", "check that the node runs")
