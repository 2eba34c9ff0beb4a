"""The bytes that a connection has received, and the frames in them."""

from __future__ import annotations

import io
import json
import struct
from collections.abc import Sequence

from .model import Line

#: A line, the payloads after it, and the position in the stream that follows.
Frame = tuple[Line, Sequence[bytes], int]
#: The start of a response that has nothing but its `id`.
BARE_RESPONSE = b'{"ok":true,"id":'
#: The start of a batch: the number of its messages, and the size of the first.
BATCH_START = struct.Struct("<II")
#: The sizes of a new buffer, and of the largest that is kept while it is empty.
FIRST_BUFFER, LARGEST_KEPT = 16 << 10, 4 << 20
#: The most that one read takes; what it brings of the next frame has to be moved.
READ_LIMIT = 256 << 10


class Input:
    """Reuses its memory, because fresh pages cost more than the copy out of the socket."""

    def __init__(self) -> None:
        #: The position in the stream of the first byte that no frame has passed.
        self.position = 0
        #: The buffer, the position of its start, and the sizes of the reads that have filled it.
        #: It is replaced as a whole, so no interrupt finds it half changed.
        self._state: tuple[bytearray, int, list[int]] = (bytearray(FIRST_BUFFER), 0, [])
        self._spare = bytearray()
        #: No newline lies between `position` and this one, so a long line is searched only once.
        self._searched = 0
        #: The last line that had payloads, and its parsed form; most such lines repeat it.
        self._header: tuple[bytes, Line] = (b"\0", {})

    def space(self) -> tuple[memoryview, list[int]]:
        """Returns where to read to, and the list to which the size of that read must be appended."""
        data, base, sizes = self._state
        start = self.position - base
        end = sum(sizes)
        if start == end and len(data) <= LARGEST_KEPT:
            sizes = []
            self._state = (data, self.position, sizes)
            return memoryview(data)[:READ_LIMIT], sizes
        if start or end == len(data):
            self._move(memoryview(data)[start:end])
            data, _, sizes = self._state
            end -= start
        return memoryview(data)[end:end + READ_LIMIT], sizes

    def peek(self) -> Frame | None:
        """Returns the next frame, if all of it has been read."""
        data, base, sizes = self._state
        start = self.position - base
        limit = sum(sizes)
        if start == limit:
            return None
        known, line = self._header
        if data.startswith(known, start, limit):
            end = start + len(known)
        else:
            end = data.find(b"\n", max(start, self._searched - base), limit) + 1
            if not end:
                self._searched = base + limit
                return None
            text = memoryview(data)[start:end].tobytes()
            if text.startswith(BARE_RESPONSE) and (number := text[len(BARE_RESPONSE):-2]).isdigit():
                return {"ok": True, "id": int(number)}, (), base + end
            line = json.loads(text.decode())
            if "length" not in line and line.get("event") != "batch":
                return line, (), base + end
            self._header = (text, line)
        if "length" in line:
            after = end + line["length"]
            if limit <= after:
                return None
            return line, (memoryview(data)[end:after].tobytes(),), base + after + 1
        if limit < end + BATCH_START.size:
            return None
        count, size = BATCH_START.unpack_from(data, end)
        body = end + 4 + 4 * count
        if limit < body + size:
            return None
        if count == 1:
            return line, (memoryview(data)[body:body + size].tobytes(),), base + body + size
        lengths = struct.unpack_from(f"<{count}I", data, end + 4)
        after = body + sum(lengths)
        if limit < after:
            return None
        return line, [*map(io.BytesIO(memoryview(data)[body:after]).read, lengths)], base + after

    def _move(self, unread: memoryview) -> None:
        """Continues in another buffer, because an interrupt would find a move within this one half done."""
        old = self._state[0]
        new = self._spare
        self._spare = bytearray()
        needed = max(2 * len(unread), len(old) if len(old) <= LARGEST_KEPT else FIRST_BUFFER)
        if len(new) < needed:
            new = bytearray(needed)
        new[:len(unread)] = unread
        self._state = (new, self.position, [len(unread)])
        if len(old) <= LARGEST_KEPT:
            self._spare = old
