"""What the benchmarks ask of a client of a replicated store, and the load that they make with it.

Every client is a bare socket. Clients share the servers' processors, and a library for gRPC or NATS would use
several times as much time as Huddle's client, and so slow its servers down.
"""

import selectors
import socket
import time
from abc import ABC, abstractmethod
from collections.abc import Callable, Sequence


class Client(ABC):
    """A connection to one server. `put` and `get` only send; `receive` takes the answer."""

    def __init__(self, address: str | tuple[str, int]) -> None:
        self.address = address
        self.connection = socket.socket(socket.AF_UNIX if isinstance(address, str) else socket.AF_INET)
        self.connection.connect(address)
        if not isinstance(address, str):
            self.connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)

    @abstractmethod
    def put(self, key: bytes, value: bytes) -> None: ...

    @abstractmethod
    def get(self, key: bytes) -> None:
        """Asks for the latest value, with the strongest guarantee that the store has."""

    @abstractmethod
    def receive(self) -> bool:
        """Reads once, and returns whether an answer or an event is complete; raises ValueError for errors."""

    @abstractmethod
    def lock_and_unlock(self) -> None: ...

    @abstractmethod
    def watch(self, key: bytes) -> None:
        """Subscribes to the changes of a key."""

    @abstractmethod
    def list_values(self, prefix: bytes) -> Callable[[], int]:
        """Receives all keys and values under a prefix, and returns a function that counts them."""

    @abstractmethod
    def prepare_import(self, keys: Sequence[bytes], value: bytes) -> Callable[[], None]:
        """Encodes an import in the fastest form that the store has, and returns a function that runs it."""

    def read(self) -> bytes:
        data = self.connection.recv(1 << 16)
        if not data:
            raise ConnectionError("the server closed the connection")
        return data

    def wait(self) -> None:
        while not self.receive():
            pass

    def close(self) -> None:
        self.connection.close()


def keep_busy(clients: Sequence[Client], send: Callable[[Client], bool]) -> int:
    """Keeps one request in flight for each client until `send` returns False; counts the answers."""
    done = 0
    with selectors.DefaultSelector() as selector:
        for client in clients:
            selector.register(client.connection, selectors.EVENT_READ, client)
        pending = sum(send(client) for client in clients)
        while pending:
            ready = selector.select(30)
            if not ready:
                raise TimeoutError("no request was answered in 30 s")
            for key, _ in ready:
                if key.data.receive():
                    done += 1
                    pending -= not send(key.data)
    return done


def request_rate(
    connect: Callable[[], Client], count: int, send: Callable[[Client], object], seconds: float
) -> float:
    """Returns the answers a second that `count` clients get."""
    clients = [connect() for _ in range(count)]
    start = time.monotonic()

    def send_in_time(client: Client) -> bool:
        if time.monotonic() - start >= seconds:
            return False
        send(client)
        return True

    rate = keep_busy(clients, send_in_time) / (time.monotonic() - start)
    for client in clients:
        client.close()
    return rate
