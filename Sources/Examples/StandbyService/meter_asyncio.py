#!/usr/bin/env python3
"""The service of meter.py, with asyncio.

usage: meter_asyncio.py ARCHIVE
"""

import asyncio
import itertools
import os
import signal
import sys
from contextlib import suppress

import huddle.aio
from meter import INTERVAL, NAME, has_free_worker, log, start_worker


async def upload(archive: str, batch: str) -> None:
    try:
        # Closing flushes, and raises what has failed.
        async with huddle.aio.connect(timeout=10, reconnect=True) as node:
            for index in range(3):
                await node.post("readings", f"{batch}/{index}", to=archive)
        log(f"sent {batch}")
    except huddle.HuddleError as error:
        log(f"unconfirmed {batch} {error}")


async def answer_calls(calls: huddle.aio.Subscription, token: int) -> None:
    with suppress(huddle.Timeout, huddle.Disconnected):
        async for message in calls:
            if message.is_call:
                await message.reply(str(token))


async def lead(node: huddle.aio.Node, archive: str) -> None:
    async with node.lock("meter") as lock, node.subscribe("meter", local=True) as calls:
        log(f"active {lock.token} {NAME}")
        answering = asyncio.create_task(answer_calls(calls, lock.token))
        numbers = itertools.count()
        while lock.is_held:
            if has_free_worker():
                batch = f"{lock.token}-{next(numbers)}"
                log(f"read {batch}")
                start_worker(lambda: asyncio.run(upload(archive, batch)))
            await asyncio.sleep(INTERVAL)
    await answering


async def serve(archive: str) -> None:
    async with huddle.aio.connect(reconnect=True) as node:
        await node.values.set(f"instances/{NAME}", str(os.getpid()), ephemeral=True)
        while True:
            await lead(node, archive)


async def main(archive: str) -> None:
    service = asyncio.create_task(serve(archive))
    asyncio.get_running_loop().add_signal_handler(signal.SIGHUP, log, "reloaded")
    asyncio.get_running_loop().add_signal_handler(signal.SIGTERM, service.cancel)
    with suppress(asyncio.CancelledError):
        await service


if __name__ == "__main__":
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    asyncio.run(main(sys.argv[1]))
