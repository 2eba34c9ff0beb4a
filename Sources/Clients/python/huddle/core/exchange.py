"""The basic steps on a connection: opening it, and getting the response to a request."""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Sequence
from dataclasses import dataclass

from ..errors import Disconnected, HuddleError, Timeout, from_response
from .connection import Connection
from .driver import Driver, deadline_after, remaining
from .encoding import encode
from .model import Line

#: Makes the first requests on a new connection, and returns its greeting.
Setup = Callable[[Driver, Connection], Awaitable[Line]]
RETRY_INTERVAL = 0.1


@dataclass
class Settings:
    path: str
    timeout: float = 30
    reconnect: bool = False

    def deadline(self) -> float:
        return deadline_after(self.timeout)

    def waits_out(self, error: BaseException) -> bool:
        """Whether the error is part of a restart: the node is down, or has not found its majority yet."""
        is_suspended = isinstance(error, HuddleError) and error.code == "suspended"
        return self.reconnect and (is_suspended or isinstance(error, Disconnected))


async def pause(driver: Driver, deadline: float) -> bool:
    """Waits before another attempt; returns `False` if there is no time left for one."""
    await driver.wakeup().wait(min(deadline, deadline_after(RETRY_INTERVAL)))
    return remaining(deadline) > 0


async def connect(driver: Driver, path: str, deadline: float) -> Connection:
    while True:
        try:
            return Connection(path)
        except BlockingIOError:
            if not await pause(driver, deadline):
                raise Timeout("timeOut", "the node did not accept a connection in time") from None


async def establish(driver: Driver, settings: Settings, setup: Setup, deadline: float) -> Connection:
    """Opens and sets up a connection; a client that reconnects waits for its node."""
    while True:
        connection = None
        try:
            connection = await connect(driver, settings.path, deadline)
            connection.greeting = await setup(driver, connection)
            return connection
        except BaseException as error:
            if connection:
                connection.close()
            if not (settings.waits_out(error) and await pause(driver, deadline)):
                raise


async def read_more(driver: Driver, connection: Connection, deadline: float) -> None:
    connection.check()
    if not await driver.read(connection, deadline):
        raise Timeout("timeOut", "nothing arrived from the node in time")


async def drain(driver: Driver, connection: Connection) -> None:
    """Dispatches all that has arrived, and raises `Disconnected` if that includes the end."""
    while True:
        while connection.stream.dispatch():
            pass
        connection.check()
        if not await driver.read(connection, 0):
            return


async def exchange(driver: Driver, connection: Connection, fields: bytes, deadline: float,
                   payloads: Sequence[bytes] = (), observer: Callable[[Line], None] | None = None) -> Line:
    """Returns the response to a request, or raises its error."""
    stream = connection.stream
    number = stream.new_id()
    try:
        if observer:
            stream.observers[number] = observer
        stream.request(number, fields, payloads)
        while not connection.write() and number in stream.output:
            if not await driver.wait_until_writable(connection, deadline):
                raise Timeout("timeOut", "the node did not take the request in time")
        while (line := stream.response(number)) is None:
            await read_more(driver, connection, deadline)
    except Timeout as error:
        error.may_take_effect = stream.has_begun(number)
        raise
    except Disconnected as error:
        if (line := stream.response(number)) is None:
            error.may_take_effect = number not in stream.output
            raise
    finally:
        stream.forget(number)
    if "error" in line:
        raise from_response(line["error"])
    return line


async def catch_up(driver: Driver, connection: Connection, deadline: float) -> bool:
    """Brings the node up to date with the room's primary side, or returns `False` if it is cut off."""
    try:
        await exchange(driver, connection, encode({"op": "values.list", "prefix": "\0"}), deadline)
    except HuddleError as error:
        if error.code != "suspended":
            raise
        return False
    return True
