"""The bytes of one connection in both directions, without any I/O."""

from __future__ import annotations

from collections.abc import Callable, Sequence

from .encoding import parts
from .input import Input
from .model import Line

#: The bytes of a request, and the sizes of the writes that have taken some of them.
Output = tuple[Sequence[bytes], list[int]]
EVENT_LIMIT = 4096


class Stream:
    """Frames requests, and matches responses with them.

    `KeyboardInterrupt` can come between any two bytecodes. Each step here is therefore either a single
    operation or safe to repeat, and the next call continues where the last one was stopped.
    """

    def __init__(self) -> None:
        #: The events that `dispatch` has passed, by their positions in the stream.
        self.events: dict[int, Line] = {}
        #: The requests that are not written yet, by their keys.
        self.output: dict[int, Output] = {}
        #: Each gets the response to its request, even after the caller has stopped waiting.
        self.observers: dict[int, Callable[[Line], None]] = {}
        self._responses: dict[int, Line | None] = {}
        self.input = Input()
        self._last_id = 0
        #: The number of acknowledged messages, and the position after them.
        self._acknowledged = (0, 0)

    def new_id(self) -> int:
        self._last_id += 1
        return self._last_id

    def enqueue(self, number: int, fields: bytes, payloads: Sequence[bytes]) -> None:
        self.output[number] = (parts(b'{%b,"id":%d}\n' % (fields, number), payloads), [])

    def request(self, number: int, fields: bytes, payloads: Sequence[bytes]) -> None:
        """As `enqueue`, and keeps the response until `forget`."""
        self._responses[number] = None
        self.enqueue(number, fields, payloads)

    def response(self, number: int) -> Line | None:
        """Dispatches the lines up to a request's response, and returns that if it has been read."""
        while self._responses[number] is None and self.dispatch():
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
        return self.input.position - self._acknowledged[1]

    def acknowledge(self, subscription: int, total: int) -> None:
        """Queues the acknowledgment of the connection's first `total` messages."""
        if count := total - self._acknowledged[0]:
            line = b'{"op":"messages.ack","subscription":%d,"count":%d}\n' % (subscription, count)
            # After an interrupt, this replaces the entry that was queued but not counted.
            self.output[-1 - self._acknowledged[0]] = ((line,), [])
        self._acknowledged = (total, self.input.position)

    def dispatch(self) -> bool:
        """Files the next frame as an event or a response; returns `False` if there is none."""
        if (frame := self.input.peek()) is None:
            return False
        line, payloads, end = frame
        if self.observers and line.get("id") in self.observers:
            self.observers[line["id"]](line)
            del self.observers[line["id"]]
        if "event" in line:
            self.events[end] = line
            if len(self.events) > EVENT_LIMIT:
                del self.events[next(iter(self.events))]
        elif "id" not in line:
            # The node could not read a request, and any of those that wait may be the one.
            waiting = [number for number, response in self._responses.items() if response is None]
            line["error"].setdefault("mayTakeEffect", len(waiting) > 1)
            self._responses.update(dict.fromkeys(waiting, line))
        elif line["id"] in self._responses:
            self._responses[line["id"]] = {**line, "payload": payloads[0]} if payloads else line
        self.input.position = end
        return True
