"""NATS in python_client.py: two programs, each beside a clustered server. As a script, it is the far one."""

import asyncio
import importlib
import time
from collections.abc import Awaitable, Callable
from functools import partial
from typing import Any

from message_peer import FAR, NEAR, Link, order, ordered_messages


async def connect() -> Any:
    """Connects to this host's server, which may still be starting."""
    async def ignore(_: Exception) -> None:
        pass

    return await importlib.import_module("nats").connect(
        "nats://127.0.0.1:4222", reconnect_time_wait=0.1, error_cb=ignore)


async def serve() -> None:
    client = await connect()

    async def answer(message: Any) -> None:
        if not message.data[0]:
            await client.publish(message.reply or "reply", message.data)
        else:
            for payload in ordered_messages(message.data):
                await client.publish("reply", payload)
            await client.flush()

    await client.subscribe("request", cb=answer)
    await asyncio.Event().wait()


class NatsPeer:
    def __init__(self, link: Link) -> None:
        for own, other in (NEAR, FAR), (FAR, NEAR):
            link.start("/usr/sbin/nats-server", "--log", "/dev/null", "--cluster_name", "bench",
                       "--cluster", f"nats://{own}:6222", "--routes", f"nats://{other}:6222",
                       is_far=own == FAR)
        link.start_echo(__file__)
        self._loop = asyncio.new_event_loop()
        self._missing = 0
        self._done: asyncio.Future[None] = self._loop.create_future()
        self._client = self._loop.run_until_complete(connect())
        link.stack.callback(self._close)
        self._loop.run_until_complete(self._client.subscribe("reply", cb=self._count))
        self._loop.run_until_complete(self._await_echo())

    def round_trips(self, count: int, payload: bytes, pause: float) -> list[float]:
        return self._timed(lambda: self._ask(payload, replies=1), count, pause)

    def calls(self, count: int, payload: bytes, pause: float) -> list[float]:
        return self._timed(partial(self._client.request, "request", payload, timeout=30), count, pause)

    def receive_stream(self, count: int, size: int) -> None:
        self._loop.run_until_complete(asyncio.wait_for(self._ask(order(count, size), replies=count), 60))

    def _close(self) -> None:
        self._loop.run_until_complete(self._client.close())

    def _timed(self, action: Callable[[], Awaitable[object]], count: int, pause: float) -> list[float]:
        async def run() -> list[float]:
            times = []
            for _ in range(count):
                if pause:
                    time.sleep(pause)
                start = time.perf_counter()
                await action()
                times.append(time.perf_counter() - start)
            return times

        return self._loop.run_until_complete(asyncio.wait_for(run(), 60))

    async def _ask(self, request: bytes, replies: int) -> None:
        self._missing = replies
        self._done = self._loop.create_future()
        await self._client.publish("request", request)
        await self._done

    async def _count(self, _: Any) -> None:
        self._missing -= 1
        if self._missing == 0:
            self._done.set_result(None)

    async def _await_echo(self) -> None:
        for _ in range(30):
            try:
                return await asyncio.wait_for(self._ask(bytes(1), replies=1), 1)
            except asyncio.TimeoutError:
                continue
        raise TimeoutError("the NATS servers have not connected")


if __name__ == "__main__":
    asyncio.run(serve())
