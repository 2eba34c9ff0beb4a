"""The baseline of python_client.py: two programs with nats-py, each beside its own NATS server."""

import asyncio
import importlib
import multiprocessing
import subprocess
import time
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any

#: The benchmark has a network namespace to itself, so these ports are free.
CLIENT_PORTS, ROUTE_PORTS = (4222, 4223), (6222, 6223)


async def connect(port: int) -> Any:
    """Connects to a server that may still be starting."""
    async def ignore(_: Exception) -> None:
        pass

    return await importlib.import_module("nats").connect(
        f"nats://127.0.0.1:{port}", reconnect_time_wait=0.1, error_cb=ignore)


def serve() -> None:
    """Echoes each request, and answers an order for a stream with its messages."""
    async def run() -> None:
        client = await connect(CLIENT_PORTS[1])

        async def echo(message: Any) -> None:
            await client.publish(message.reply or "reply", message.data)

        async def stream(message: Any) -> None:
            count, size = map(int, message.data.split())
            payload = bytes(size)
            for _ in range(count):
                await client.publish("reply", payload)
            await client.flush()

        await client.subscribe("request", cb=echo)
        await client.subscribe("order", cb=stream)
        await asyncio.Event().wait()

    asyncio.run(run())


class NatsPeer:
    """The measuring side."""

    def __init__(self, loop: asyncio.AbstractEventLoop) -> None:
        self._loop = loop
        self._missing = 0
        self._done: asyncio.Future[None] = loop.create_future()
        self._client = loop.run_until_complete(connect(CLIENT_PORTS[0]))
        loop.run_until_complete(self._client.subscribe("reply", cb=self._count))
        loop.run_until_complete(self._await_echo())

    def round_trips(self, count: int, payload: bytes, as_calls: bool = False) -> list[float]:
        """Returns the seconds of round trips that leave once a millisecond."""
        async def run() -> list[float]:
            times = []
            for _ in range(count):
                time.sleep(0.001)
                start = time.perf_counter()
                if as_calls:
                    await self._client.request("request", payload, timeout=30)
                else:
                    await self._ask("request", payload, replies=1)
                times.append(time.perf_counter() - start)
            return times

        return self._loop.run_until_complete(asyncio.wait_for(run(), 60))

    def receive_stream(self, count: int, size: int) -> None:
        """Orders messages, and waits until all have arrived."""
        order = self._ask("order", f"{count} {size}".encode(), replies=count)
        self._loop.run_until_complete(asyncio.wait_for(order, 60))

    def close(self) -> None:
        self._loop.run_until_complete(self._client.close())

    async def _ask(self, subject: str, payload: bytes, replies: int) -> None:
        self._missing, self._done = replies, self._loop.create_future()
        await self._client.publish(subject, payload)
        await self._done

    async def _count(self, _: Any) -> None:
        self._missing -= 1
        if self._missing == 0:
            self._done.set_result(None)

    async def _await_echo(self) -> None:
        for _ in range(30):
            try:
                return await asyncio.wait_for(self._ask("request", b"", replies=1), 1)
            except asyncio.TimeoutError:
                continue
        raise TimeoutError("the NATS servers have not connected")


@contextmanager
def nats_pair() -> Iterator[NatsPeer]:
    """Starts a cluster of two servers with default settings, and the echoing program."""
    servers = [
        subprocess.Popen(
            ["/usr/sbin/nats-server", "--addr", "127.0.0.1", "--port", str(port), "--cluster_name", "bench",
             "--cluster", f"nats://127.0.0.1:{own}", "--routes", f"nats://127.0.0.1:{other}"],
            stderr=subprocess.DEVNULL)
        for port, own, other in zip(CLIENT_PORTS, ROUTE_PORTS, reversed(ROUTE_PORTS))]
    echo = multiprocessing.get_context("spawn").Process(target=serve, daemon=True)
    try:
        echo.start()
        peer = NatsPeer(asyncio.new_event_loop())
        yield peer
        peer.close()
    finally:
        echo.kill()
        for server in servers:
            server.kill()
            server.wait()
