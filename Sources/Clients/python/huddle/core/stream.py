"""The bytes of one connection in both directions, without any I/O."""

from __future__ import annotations

import json
from collections.abc import Callable, Sequence

from .model import Line

#: What has been read, the position of that in the stream, the position of the next line in it, and the
#: number of messages before that line. It is replaced as a whole, so no interrupt finds it half changed.
Input = tuple[bytearray, int, int, int]
#: A line, the payload after it, and the input that follows.
Frame = tuple[Line, bytes, Input]
#: The start of a response that has nothing but its `id`.
BARE_RESPONSE = b'{"ok":true,"id":'
EVENT_LIMIT = 4096


class Stream:
    """Frames requests, and matches responses with them.

    `KeyboardInterrupt` can come between any two bytecodes. Each step here is therefore either a single
    operation or safe to repeat, and the next call continues where the last one was stopped.
    """

    def __init__(self) -> None:
        #: The events that `dispatch` has passed, by their positions in the stream.
        self.events: dict[int, Line] = {}
        #: The requests that are not written yet, each with the sizes of its parts that are.
        self.output: dict[int, tuple[bytes, list[int]]] = {}
        #: Each gets the response to its request, even after the caller has stopped waiting.
        self.observers: dict[int, Callable[[Line], None]] = {}
        self._responses: dict[int, Line | None] = {}
        self._input: Input = (bytearray(), 0, 0, 0)
        #: The last header of a message and its parsed form; most headers repeat it.
        self._header: tuple[bytearray, Line] = (bytearray(), {})
        self._last_id = 0
        #: The number of acknowledged messages, and the position after them.
        self._acknowledged = (0, 0)

    def new_id(self) -> int:
        self._last_id += 1
        return self._last_id

    def enqueue(self, number: int, fields: bytes, payloads: Sequence[bytes]) -> None:
        self.output[number] = (b"".join((b'{%b,"id":%d}\n' % (fields, number), *payloads)), [])

    def request(self, number: int, fields: bytes, payloads: Sequence[bytes]) -> None:
        """As `enqueue`, and keeps the response until `forget`."""
        self._responses[number] = None
        self.enqueue(number, fields, payloads)

    def response(self, number: int) -> Line | None:
        """Dispatches the lines up to a request's response, and returns that if it has been read."""
        while self._responses[number] is None and self._input[2] < len(self._input[0]) and self.dispatch():
            pass
        return self._responses[number]

    def has_begun(self, number: int) -> bool:
        """Whether some of a request is written, so that the rest must follow."""
        return number not in self.output or bool(self.output[number][1])

    def forget(self, number: int) -> None:
        if self.output and not self.has_begun(number):
            del self.output[number]
            self.observers.pop(number, None)
        self._responses.pop(number, None)

    @property
    def unacknowledged_bytes(self) -> int:
        return self._input[1] + self._input[2] - self._acknowledged[1]

    def acknowledge(self, subscription: int) -> None:
        """Queues the acknowledgment of the messages that `advance` has passed."""
        _, base, start, total = self._input
        if count := total - self._acknowledged[0]:
            line = b'{"op":"messages.ack","subscription":%d,"count":%d}\n' % (subscription, count)
            # After an interrupt, this replaces the entry that was queued but not counted.
            self.output[-1 - self._acknowledged[0]] = (line, [])
        self._acknowledged = (total, base + start)

    def buffer(self) -> bytearray:
        """Returns the array to which received bytes are appended."""
        data, base, start, messages = self._input
        if start:
            self._input = (data[start:], base + start, 0, messages)
        return self._input[0]

    def peek(self) -> Frame | None:
        """Returns the next frame, if all of it has been read."""
        data, base, start, messages = self._input
        end = data.find(b"\n", start) + 1
        if not end:
            return None
        text = data[start:end]
        known, line = self._header
        if text != known:
            if text.startswith(BARE_RESPONSE) and (number := text[len(BARE_RESPONSE):-2]).isdigit():
                return {"ok": True, "id": int(number)}, b"", (data, base, end, messages)
            line = json.loads(text.decode())
            if "length" not in line:
                return line, b"", (data, base, end, messages)
            self._header = (text, line)
        after = end + line["length"]
        if len(data) <= after:
            return None
        return line, memoryview(data)[end:after].tobytes(), (data, base, after + 1, messages + 1)

    def advance(self, rest: Input) -> None:
        """Passes the frame that was returned with `rest`; it does nothing the second time."""
        if rest[1] + rest[2] > self._input[1] + self._input[2]:
            self._input = rest

    def dispatch(self) -> bool:
        """Files the next frame as an event or a response; returns `False` if there is none."""
        if (frame := self.peek()) is None:
            return False
        line, payload, rest = frame
        if self.observers and line.get("id") in self.observers:
            self.observers[line["id"]](line)
            del self.observers[line["id"]]
        if "event" in line:
            self.events[rest[1] + rest[2]] = line
            if len(self.events) > EVENT_LIMIT:
                del self.events[next(iter(self.events))]
        elif "id" not in line:
            # The node could not read a request, and any of those that wait may be the one.
            waiting = [number for number, response in self._responses.items() if response is None]
            line["error"].setdefault("mayTakeEffect", len(waiting) > 1)
            self._responses.update(dict.fromkeys(waiting, line))
        elif line["id"] in self._responses:
            self._responses[line["id"]] = {**line, "payload": payload} if "length" in line else line
        self.advance(rest)
        return True
