"""The replicated values of a session."""

from __future__ import annotations

from collections import deque
from collections.abc import Callable, Iterator
from typing import NamedTuple

from .connection import Connection, Line, deadline_after
from .errors import HuddleError, from_response


class Value(NamedTuple):
    """The content of a key, and the revision that a conditional write compares."""

    data: bytes
    revision: str

    @property
    def text(self) -> str:
        """The content as UTF-8."""
        return self.data.decode()


def _parse(line: Line) -> Value:
    text = line["value"]
    return Value(bytes.fromhex(text) if line.get("encoding") == "hex" else text.encode(), line["revision"])


class Watch:
    """The changes of values from the moment of its creation; with `initial`, the values by then first."""

    def __init__(self, path: str, session: str | None, key: str | None, prefix: str | None = None,
                 initial: bool = False) -> None:
        self._connection = Connection(path)
        self._is_in_use = False
        request = {"op": "subscribe", "topic": "values", "session": session, "key": key, "prefix": prefix,
                   "initial": initial or None}
        response = self._connection.request(request, deadline=deadline_after(30))
        self._initial: deque[Line] = deque(response.get("values", []))

    def receive(self, timeout: float | None = None) -> tuple[str, Value | None]:
        """Returns the next key with its new value, which is `None` after a deletion."""
        self._connection.claim(self._is_in_use)
        self._is_in_use = True
        events = self._connection.events
        while not events and not self._initial:
            self._connection.receive(deadline_after(timeout))
        line = self._initial.popleft() if self._initial else events.pop(next(iter(events)))
        if "error" in line:
            raise from_response(line["error"])
        return line["key"], None if line["value"] is None else _parse(line)

    def close(self) -> None:
        self._connection.close()

    def __iter__(self) -> Iterator[tuple[str, Value | None]]:
        while True:
            yield self.receive()

    def __enter__(self) -> Watch:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()


class Values:
    """Reads see every write that the room has acknowledged, unless they are `local`."""

    def __init__(self, request: Callable[..., Line], path: str, session: str | None) -> None:
        self._request, self._path, self._session = request, path, session

    def get(self, key: str, *, local: bool = False) -> Value | None:
        """Returns a key's value, or `None` if it has none."""
        try:
            return _parse(self._request("values.get", key=key, session=self._session, local=local))
        except HuddleError as error:
            if error.code == "noValue":
                return None
            raise

    def all(self, *, local: bool = False, prefix: str | None = None) -> dict[str, Value]:
        """Returns every key with its value, or those that begin with `prefix`."""
        entries = self._request("values.list", session=self._session, local=local, prefix=prefix)["values"]
        return {entry["key"]: _parse(entry) for entry in entries}

    def set(self, key: str, value: bytes | str, *, if_revision: str | None = None,
            if_absent: bool = False, ephemeral: bool = False) -> str:
        """Writes a value and returns its revision; raises `Conflict` if a condition does not hold.

        An `ephemeral` value is deleted when the `Node` closes, and while its node is out of reach.
        """
        content = {"value": value} if isinstance(value, str) else {"value": value.hex(), "encoding": "hex"}
        return str(self._request("values.set", key=key, session=self._session, ifRevision=if_revision,
                                 ifAbsent=if_absent or None, ephemeral=ephemeral or None,
                                 **content)["revision"])

    def delete(self, key: str, *, if_revision: str | None = None) -> None:
        """Deletes a value, which must exist."""
        self._request("values.delete", key=key, session=self._session, ifRevision=if_revision)

    def watch(self, key: str | None = None, *, prefix: str | None = None, initial: bool = False) -> Watch:
        """Follows one key, those with a prefix, or all; with `initial`, it begins with the present values."""
        return Watch(self._path, self._session, key, prefix, initial)
