"""One connection to a node's control socket."""

from __future__ import annotations

import json
import os
import socket
import struct
import time
from collections import deque
from collections.abc import Sequence
from typing import Any

from .errors import Disconnected, HuddleError, Timeout, from_response

Line = dict[str, Any]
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


class Connection:
    """Sends requests and reads lines, for one thread at a time."""

    def __init__(self, path: str) -> None:
        #: The events that arrived before a response.
        self.events: deque[Line] = deque(maxlen=4096)
        self._socket = socket.socket(socket.AF_UNIX)
        self._input = bytearray()
        self._header: Line | None = None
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

    def close(self) -> None:
        self._socket.close()

    def fileno(self) -> int:
        return self._socket.fileno()

    def send(self, request: Line, payloads: Sequence[bytes] = (), deadline: float | None = None) -> None:
        """Writes a request without waiting for its response."""
        line = json.dumps({key: value for key, value in request.items() if value is not None})
        try:
            self._limit(deadline)
            self._socket.sendall(b"".join((line.encode(), b"\n", *payloads)))
        except (socket.timeout, BlockingIOError):
            # What followed half a request would be misread.
            self.close()
            raise Timeout("timeOut", "the node did not take the request in time", "connect again") from None
        except OSError:
            raise self._closed() from None

    def request(self, request: Line, payloads: Sequence[bytes] = (), timeout: float | None = None) -> Line:
        """Returns the response to a request, or raises its error."""
        self._last_id += 1
        deadline = deadline_after(timeout)
        self.send({**request, "id": self._last_id}, payloads, deadline)
        while True:
            line = self.receive(deadline)
            if "event" in line:
                self.events.append(line)
            elif line.get("id", self._last_id) == self._last_id:
                if "error" in line:
                    raise from_response(line["error"])
                return line

    def receive(self, deadline: float | None) -> Line:
        """Waits for the next line."""
        while (line := self.buffered()) is None:
            try:
                self._limit(deadline)
                chunk = self._socket.recv(1 << 16)
            except (socket.timeout, BlockingIOError):
                raise Timeout("timeOut", "nothing arrived from the node in time") from None
            except OSError:
                chunk = b""
            if not chunk:
                raise self._closed()
            self._input += chunk
        return line

    def buffered(self) -> Line | None:
        """Returns the next line if all of it has been read; a message has its bytes in `payload`."""
        line = self._header
        if line is None:
            end = self._input.find(b"\n")
            if end < 0:
                return None
            line = dict(json.loads(self._input[:end].decode()))
            del self._input[:end + 1]
        if line.get("event") == "message":
            length = line["length"]
            self._header = line if len(self._input) <= length else None
            if self._header:
                return None
            line["payload"] = bytes(self._input[:length])
            del self._input[:length + 1]
        return line

    def _limit(self, deadline: float | None) -> None:
        if deadline is not None or self._socket.gettimeout() is not None:
            self._socket.settimeout(None if deadline is None else max(deadline - time.monotonic(), 0))

    def _closed(self) -> Disconnected:
        return Disconnected("closed", "the connection to the node is closed", "check that the node runs")
