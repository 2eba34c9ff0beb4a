"""The asyncio client."""

import asyncio
import functools
import inspect
import random

import pytest

import huddle
from support import waiter_count


def with_loop(test):
    @functools.wraps(test)
    def run(**fixtures):
        asyncio.run(asyncio.wait_for(test(**fixtures), 120))

    return run


@pytest.mark.parametrize("name", ["Node", "Values", "Subscription", "Watch", "Lock"])
def test_both_clients_have_the_same_calls(name):
    for call, blocking in vars(getattr(huddle, name)).items():
        if not call.startswith("_") and call != "fileno":
            other = getattr(getattr(huddle.aio, name), call)
            if callable(blocking):
                assert inspect.signature(other).parameters == inspect.signature(blocking).parameters, call


@with_loop
async def test_many_tasks_share_one_node(mesh):
    ada, bob = mesh.start("ada", "bob")
    async with huddle.aio.connect(ada.path) as caller, await huddle.aio.connect(bob.path) as server:
        async def serve(inbox):
            async for message in inbox:
                await message.reply((await server.values.get(message.text)).data)

        async def ask(key):
            await caller.values.set(key, key * 2)
            return (await caller.call("c", key)).text

        async with server.subscribe("c") as inbox:
            serving = asyncio.create_task(serve(inbox))
            keys = [str(number) for number in range(400)]
            assert await asyncio.gather(*map(ask, keys)) == [key * 2 for key in keys]
        with pytest.raises(huddle.Disconnected):
            await serving


@with_loop
async def test_cancelled_calls_lose_and_mix_up_nothing(mesh):
    chance = random.Random(1)
    ada, bob = mesh.start("ada", "bob")
    returned = set()
    seen = []

    async def attempt(steps):
        task = asyncio.ensure_future(steps)
        for _ in range(chance.randrange(1, 4)):
            await asyncio.sleep(chance.choice([0, 0.005]))
        task.cancel()
        await asyncio.wait([task])
        return None if task.cancelled() else task.result()

    async def send(node):
        for number in range(1, 101):
            steps = node.publish("c", bytes([number]) * chance.choice([1, 400_000]), confirm="accepted")
            if await (attempt(steps) if number % 4 else steps):
                returned.add(number)
        await node.publish("c", b"\xff")

    async with huddle.aio.connect(ada.path) as sender, huddle.aio.connect(bob.path) as reader, \
            reader.subscribe("c") as inbox:
        sending = asyncio.create_task(send(sender))
        while 255 not in seen:
            if message := await attempt(inbox.receive()):
                assert message.payload in (message.payload[:1], message.payload[:1] * 400_000)
                seen.append(message.payload[0])
        await sending
    assert seen == sorted(set(seen)) and returned <= set(seen) and len(returned) < 100


@with_loop
async def test_a_cancelled_worker_confirms_no_job_and_keeps_no_lock(mesh):
    ada, bob = mesh.start("ada", "bob")
    async with huddle.aio.connect(ada.path) as boss, huddle.aio.connect(bob.path) as node:
        inbox = await node.subscribe("c")
        is_working = asyncio.Event()

        async def work():
            async with node.lock("x"), inbox:
                async for _ in inbox:
                    is_working.set()
                    await node.lock("x")

        worker = asyncio.create_task(work())
        sending = asyncio.create_task(boss.publish("c", "job", confirm="processed"))
        await is_working.wait()
        await asyncio.to_thread(mesh.wait_until, lambda: waiter_count(ada))
        worker.cancel()
        assert (await sending).missed == {"bob": "noSubscriber"}
        async with boss.lock("x") as lock:
            assert lock.is_held and await lock.confirm()


@with_loop
async def test_a_restart_loses_the_lock_and_restores_the_rest(mesh):
    ada, bob = mesh.start("ada", "bob")
    async with huddle.aio.connect(bob.path, reconnect=True) as node, node.lock("x") as lock, \
            node.subscribe("c") as inbox, node.values.watch("k") as watch:
        await node.values.set("here", "1", ephemeral=True)
        reading = asyncio.gather(inbox.receive(), watch.receive())
        bob.kill()
        await lock.wait_until_lost()
        assert not lock.is_held
        ada.values.set("k", "v")
        await asyncio.to_thread(bob.restart)
        await asyncio.to_thread(mesh.wait_until, lambda: ada.publish("c", "again").received)
        message, (_, value) = await reading
        assert (message.text, value.text) == ("again", "v") and inbox.gaps
        await node.values.set("also", "2", ephemeral=True)
        assert list(await node.values.all()) == ["also", "here", "k"]
