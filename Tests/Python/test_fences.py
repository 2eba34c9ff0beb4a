"""Writes under a lock fail once its grant has ended, without any further code."""

import asyncio
import contextvars
import multiprocessing
import os
import signal
import subprocess
import sys
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack

import pytest

import huddle
import huddle.aio
from support import HUDDLE, RawClient, run, started

BACKUP = b'{"values":[{"key":"k","value":"late"}]}'


def run_with_fence(node, fence, *command, data=b""):
    return subprocess.run(command, env={**node.environment, "HUDDLE_FENCE": fence}, input=data,
                          capture_output=True, timeout=120)


def take_away(mesh, holder, successor, name):
    """Makes a node lose its lock to another one, and brings it back into the room."""
    mesh.partition(holder)
    successor.lock(name, timeout=60).release()
    mesh.heal()


@pytest.mark.parametrize("policy", [None, "available"])
def test_each_script_that_succeeds_under_the_lock_has_counted(mesh, policy):
    ada, _, cy = mesh.start("ada", "bob", "cy", policy=policy)
    ada.values.set("count", "0")
    add = ["lock", "count", "--", "sh", "-ec",
           'count=$("$0" values get count); echo read; read go; "$0" values set count $((count + 1))', HUDDLE]
    with started(cy, HUDDLE, *add, stdin=subprocess.PIPE) as first:
        assert first.stdout.readline() == b"read\n"
        mesh.partition(cy)
        first.stdin.write(b"go\n")
        first.stdin.flush()
        assert run(ada, *add, data=b"go\n").returncode == 0
        assert first.wait(60) != 0
    assert run(ada, *add, data=b"go\n").returncode == 0
    mesh.heal()
    assert cy.values.get("count").text == "2" and not cy.request("values.conflicts")["conflicts"]


def test_every_write_of_a_command_fails_after_any_enclosing_lock_has_ended(mesh):
    ada, = mesh.start("ada")
    program = [sys.executable, "-c", "import huddle; huddle.connect().values.set('k', 'late')"]
    outer = ada.lock("outer")
    writes = [["set", "k", "late"], ["set", "k", "late", "--mergeable"], ["set", "k", "late", "--ephemeral"],
              ["delete", "k"], ["import", "-"]]
    inner = [HUDDLE, "lock", "inner", "--"]
    assert run_with_fence(ada, outer.fence, *inner, *program).returncode == 0
    assert run_with_fence(ada, outer.fence, *inner, HUDDLE, "values", "set", "k", "early").returncode == 0
    outer.release()
    for words in writes:
        result = run_with_fence(ada, outer.fence, *inner, HUDDLE, "values", *words, "--json", data=BACKUP)
        assert result.returncode != 0 and b"lockLost" in result.stdout + result.stderr, words
    assert b"LockLost" in run_with_fence(ada, outer.fence, *inner, *program).stderr
    ended = run(ada, "lock", "inner", "--", "printenv", "HUDDLE_FENCE").stdout.decode().strip()
    assert b"LockLost" in run_with_fence(ada, ended, *program).stderr
    assert run_with_fence(ada, ended, HUDDLE, "values", "get", "k").stdout == b"early\n"
    assert run_with_fence(ada, "", *program).returncode == 0


def test_a_malformed_fence_is_an_error(mesh, monkeypatch):
    ada, = mesh.start("ada")
    ada.values.set("k", "early")
    lock = ada.lock("x")
    for fence in "nonsense", ",", lock.fence + "z":
        for words in ["values", "set", "k", "late"], ["values", "delete", "k"], ["values", "import", "-"], \
                ["lock", "y", "--", "true"]:
            result = run_with_fence(ada, fence, HUDDLE, *words, data=BACKUP)
            assert result.returncode == 2 and b"HUDDLE_FENCE" in result.stderr
    client = RawClient(ada)
    for fence in "", "nonsense", 7, [lock.fence]:
        assert client.ask(op="values.set", key="k", value="late", fence=fence)["error"]["code"] == "request"
    for request in {"op": "values.set", "key": "k", "value": "late", "fences": lock.fence}, \
            {"op": "chat.send", "text": "late", "fence": lock.fence}:
        assert client.ask(**request)["error"]["code"] == "request"
    lock.release()
    part = [{"key": "k", "value": "late"}]
    assert client.ask(op="values.import", values=part, more=True, fence=lock.fence)["ok"]
    assert client.ask(op="values.import", values=[])["error"]["code"] == "lockLost"
    client.close()
    monkeypatch.setenv("HUDDLE_FENCE", "nonsense")
    with pytest.raises(huddle.HuddleError, match="HUDDLE_FENCE"):
        ada.values.set("k", "late")
    assert ada.values.get("k").text == "early"


def test_a_write_can_be_under_sixteen_locks(mesh):
    ada, = mesh.start("ada")
    with ExitStack() as stack:
        for number in range(16):
            stack.enter_context(ada.lock(str(number)))
        ada.values.set("k", "early")
        with ada.lock("more"), pytest.raises(huddle.HuddleError, match="16 locks"):
            ada.values.set("k", "late")
    assert ada.values.get("k").text == "early"


def test_a_node_does_not_inherit_a_fence(mesh):
    ada, bob = mesh.start("ada", "bob")
    with ada.lock("x") as lock:
        pass
    for fence in lock.fence, "nonsense":
        bob._own_environment["HUDDLE_FENCE"] = fence
        bob.restart()
        mesh.settle()
        bob.values.set("k", "v")
        bob.values.delete("k")


def test_the_lock_of_another_room_does_not_concern_a_write(mesh):
    ada, = mesh.start("ada")
    with type(mesh)() as other, ada.lock("x") as lock:
        bob, = other.start("bob")
        lock.release()
        bob.values.set("k", "v")
        pytest.raises(huddle.LockLost, ada.values.set, "k", "v")


def test_a_block_is_fenced_with_its_threads_and_workers(mesh):
    ada, bob, _ = mesh.start("ada", "bob", "cy")

    def write():
        return ada.values.set("k", "late")

    def write_in_worker():
        pytest.raises(huddle.LockLost, write)

    with ThreadPoolExecutor(1) as old, ThreadPoolExecutor(1) as new:
        old.submit(write).result()
        with ada.lock("x"):
            new.submit(ada.values.set, "k", "early").result()
            take_away(mesh, ada, bob, "x")
            assert not pytest.raises(huddle.LockLost, write).value.may_take_effect
            assert isinstance(new.submit(write).exception(), huddle.LockLost)
            assert isinstance(old.submit(contextvars.copy_context().run, write).exception(), huddle.LockLost)
            worker = multiprocessing.get_context("fork").Process(target=write_in_worker)
            worker.start()
            worker.join()
            assert worker.exitcode == 0 and bob.values.get("k").text == "early"
            old.submit(ada.values.set, "unrelated", "v").result()
            with huddle.unfenced():
                ada.values.set("exempt", "v")
        write()
        new.submit(write).result()


def test_an_orderly_release_fails_no_write_of_a_thread_that_goes_on(mesh):
    ada, = mesh.start("ada")

    def write(has_begun, must_end):
        with huddle.connect(ada.path) as node:
            while not must_end.is_set():
                node.values.set("k", "v")
                has_begun.set()

    for _ in range(30):
        has_begun, must_end = threading.Event(), threading.Event()
        with ThreadPoolExecutor(4) as pool:
            with ada.lock("x"):
                writers = [pool.submit(write, has_begun, must_end) for _ in range(4)]
                is_writing = has_begun.wait(60)
            must_end.set()
            assert is_writing and [writer.exception() for writer in writers] == [None] * 4


@pytest.mark.parametrize("step", ["nothing", "release", "is_held", "confirm", "wait_until_lost", "failure"])
@pytest.mark.parametrize("form", ["blocking", "asyncio"])
def test_a_block_raises_at_its_end_unless_the_program_has_seen_the_loss(mesh, form, step):
    ada, = mesh.start("ada")

    def lose(lock):
        ada.kill()
        if step == "failure":
            raise KeyError
        member = getattr(lock, step, None)
        return member() if callable(member) else member

    def block():
        with ada.lock("x") as lock:
            lose(lock)

    async def async_block():
        async with huddle.aio.connect(ada.path) as node, node.lock("x") as lock:
            if asyncio.iscoroutine(steps := lose(lock)):
                await steps

    perform = block if form == "blocking" else lambda: asyncio.run(async_block())
    if expected := {"nothing": huddle.LockLost, "release": huddle.LockLost, "failure": KeyError}.get(step):
        pytest.raises(expected, perform)
    else:
        perform()


def test_a_task_stays_fenced_after_its_block(mesh):
    ada, = mesh.start("ada")

    async def main():
        async with huddle.aio.connect(ada.path) as node:
            has_ended = asyncio.Event()

            async def write(key):
                await has_ended.wait()
                await node.values.set(key, "v")

            tasks = [asyncio.create_task(write("older"))]
            async with node.lock("x"):
                await asyncio.create_task(node.values.set("inside", "v"))
                with huddle.unfenced():
                    tasks.append(asyncio.create_task(write("exempt")))
                late = asyncio.create_task(write("late"))
            has_ended.set()
            await asyncio.gather(*tasks, write("afterward"))
            with pytest.raises(huddle.LockLost):
                await late

    asyncio.run(main())
    assert list(ada.values.all()) == ["afterward", "exempt", "inside", "older"]


def test_a_stopped_holder_cannot_write_when_it_goes_on(mesh):
    ada, bob, _ = mesh.start("ada", "bob", "cy")
    program = """import huddle, os, signal
node = huddle.connect()
with node.lock("x"):
    os.kill(os.getpid(), signal.SIGSTOP)
    node.values.set("k", "late")
"""
    with started(ada, sys.executable, "-c", program) as holder:
        os.waitid(os.P_PID, holder.pid, os.WSTOPPED)
        take_away(mesh, ada, bob, "x")
        holder.send_signal(signal.SIGCONT)
        assert b"LockLost" in holder.stderr.read() and holder.wait(60) == 1
    assert bob.values.get("k") is None


def test_a_subprocess_writes_under_the_lock_of_the_block_that_started_it(mesh):
    ada, = mesh.start("ada")
    program = f"import huddle; input(); huddle.connect({ada.path!r}).values.set('k', 'late')"
    command = [sys.executable, "-c", program]

    def start():
        return subprocess.Popen(command, stdin=subprocess.PIPE, stderr=subprocess.PIPE, text=True)

    with ada.lock("job"):
        fenced = start()
        with huddle.unfenced():
            free = start()
    assert "HUDDLE_FENCE" not in os.environ
    assert "LockLost" in fenced.communicate("\n")[1] and ada.values.get("k") is None
    assert free.communicate("\n")[1] == "" and ada.values.get("k").text == "late"
