"""Reads and writes of a session's values."""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from typing import TYPE_CHECKING

from ..errors import HuddleError
from .encoding import view
from .model import Line, Value

if TYPE_CHECKING:
    from types import EllipsisType


def _condition(revision: str | EllipsisType) -> Line:
    """Returns the fields for an `if_revision`, whose default is the ellipsis."""
    if revision is ...:
        return {}
    if not isinstance(revision, str):
        raise TypeError(f"if_revision must be a value's revision, not {type(revision).__name__}; "
                        "use if_absent=True for a key that must not exist")
    return {"ifRevision": revision}


class Store:
    """Reads see every write that the room has acknowledged, unless they are `local`."""

    def __init__(self, request: Callable[..., Awaitable[Line]], session: str | None) -> None:
        self._request = request
        self._session = session

    async def get(self, key: str, *, local: bool = False) -> Value | None:
        """Returns a key's value, or `None` if it has none."""
        try:
            return Value.parse(await self._request("values.get", key=key, session=self._session, local=local))
        except HuddleError as error:
            if error.code == "noValue":
                return None
            raise

    async def all(self, *, local: bool = False, prefix: str | None = None,
                  limit: int | None = None) -> dict[str, Value]:
        """Returns every key with its value, or those that begin with `prefix`; at most the first `limit`."""
        response = await self._request("values.list", session=self._session, local=local, prefix=prefix,
                                       limit=limit)
        return {entry["key"]: Value.parse(entry) for entry in response["values"]}

    async def set(self, key: str, value: bytes | str, *, if_revision: str | EllipsisType = ...,
                  if_absent: bool = False, ephemeral: bool = False, mergeable: bool = False) -> str:
        """Writes a value and returns its revision; raises `Conflict` if a condition does not hold."""
        content = ({"value": value} if isinstance(value, str)
                   else {"value": view(value).hex(), "encoding": "hex"})
        response = await self._request("values.set", key=key, session=self._session,
                                       ifAbsent=if_absent or None, ephemeral=ephemeral or None,
                                       mergeable=mergeable or None, **content, **_condition(if_revision))
        return str(response["revision"])

    async def delete(self, key: str, *, if_revision: str | EllipsisType = ...,
                     mergeable: bool = False) -> None:
        """Deletes a value, which must exist."""
        await self._request("values.delete", key=key, session=self._session, mergeable=mergeable or None,
                            **_condition(if_revision))
