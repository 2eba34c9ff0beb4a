"""Interrupts, threads and forks in the middle of calls."""

import itertools
import linecache
import os
import random
import signal
import socket
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager, suppress

import pytest

import huddle
from support import run

PACKAGE = os.path.dirname(huddle.__file__)
# These tests also interrupt between the creation of a coroutine and its start.
pytestmark = pytest.mark.filterwarnings("ignore:coroutine .* was never awaited")


@contextmanager
def interrupt_after(steps):
    """Raises `KeyboardInterrupt` before the bytecode with this number in the package, and swallows it.

    It yields a list that gets the text of the interrupted line.
    """
    counter, lines = itertools.count(), []

    def trace(frame, event, _):
        if not frame.f_code.co_filename.startswith(PACKAGE):
            return None
        frame.f_trace_opcodes = True
        if event == "opcode" and next(counter) == steps:
            lines.append(linecache.getline(frame.f_code.co_filename, frame.f_lineno or 0).strip())
            raise KeyboardInterrupt
        return trace

    with suppress(KeyboardInterrupt):
        sys.settrace(trace)
        try:
            yield lines
        finally:
            sys.settrace(None)


@pytest.mark.parametrize("seed", range(2))
def test_interrupted_calls_mix_nothing_up(mesh, seed):
    chance = random.Random(seed)
    ada, bob = mesh.start("ada", "bob")
    for key in "abcd":
        ada.values.set(key, key * 16_000)
    returned = []
    with bob.subscribe("c") as inbox, ThreadPoolExecutor(1) as pool:
        reading = pool.submit(lambda: list(itertools.takewhile(bool, (item.payload for item in inbox))))
        for number in range(1, 151):
            with interrupt_after(chance.randrange(2000)):
                ada.publish("c", bytes([number]) * chance.choice([1, 400_000]), confirm="accepted")
                returned.append(number)
            key = chance.choice("abcd")
            with interrupt_after(chance.randrange(1500)):
                assert ada.values.get(key, local=True).text == key * 16_000
        ada.publish("c", b"")
        payloads = reading.result(60)
        assert pool.submit(ada.values.get, "a").result(60).text[0] == "a"
    numbers = [payload[0] for payload in payloads]
    assert all(payload == payload[:1] * len(payload) and len(payload) in (1, 400_000) for payload in payloads)
    assert numbers == sorted(set(numbers)) and set(returned) <= set(numbers)
    assert 0 < len(returned) < 150


@pytest.mark.parametrize("seed", range(2))
def test_an_interrupted_receive_confirms_each_message_once(mesh, seed):
    chance = random.Random(seed)
    ada, bob = mesh.start("ada", "bob")
    jobs, seen, late = [b"%d" % number for number in range(300)], [], 0
    with ThreadPoolExecutor(1) as pool:
        with bob.subscribe("c") as inbox:
            sending = pool.submit(ada.publish, "c", *jobs, confirm="processed")
            while not sending.done():
                with suppress(huddle.Timeout), interrupt_after(chance.randrange(600)) as lines:
                    seen.append(inbox.receive(0.05).payload)
                late += lines == ["return message"]
        assert sending.result().received == ["bob"]
    # Only an interrupt in the `return` itself can take a message from the program.
    assert seen == [job for job in jobs if job in seen] and len(seen) + late == len(jobs)


@pytest.mark.parametrize("ending", ["signal.raise_signal(signal.SIGINT)", "sys.exit()", "os._exit(9)"])
@pytest.mark.parametrize("cleanup", ["with jobs:", "with contextlib.closing(jobs):"])
def test_only_finished_jobs_are_confirmed(mesh, ending, cleanup):
    ada, bob = mesh.start("ada", "bob")
    program = f"""
import contextlib, huddle, os, signal, sys
signal.signal(signal.SIGINT, signal.default_int_handler)
jobs = huddle.connect().subscribe("jobs")
print(flush=True)
{cleanup}
    for job in jobs:
        if job.text == "7":
            {ending}
"""
    with subprocess.Popen([sys.executable, "-c", program], env=bob.environment, stdout=subprocess.PIPE,
                          stderr=subprocess.DEVNULL) as worker:
        worker.stdout.readline()
        result = run(ada, "publish", "jobs", "--json", data=b"1\n2\n3\n4\n5\n6\n7\n8\n")
    assert b'"count":6' in result.stdout


def test_a_blocked_call_holds_no_thread_past_its_timeout(mesh):
    ada, bob = mesh.start("ada", "bob")
    with ThreadPoolExecutor(1) as pool, bob.subscribe("c") as inbox:
        sending = pool.submit(ada.publish, "c", "job", confirm="processed")
        inbox.receive(60)
        with pytest.raises(huddle.Timeout, match="another thread"):
            ada.publish("c", "next", timeout=0.05)
        ada.close()
        with pytest.raises(huddle.Disconnected):
            sending.result(60)


def test_close_wakes_a_reader(mesh):
    ada, = mesh.start("ada")
    for source in ada.subscribe("c"), ada.values.watch():
        with ThreadPoolExecutor(1) as pool:
            reading = pool.submit(source.receive)
            mesh.wait_until(lambda: any(frame.f_code.co_name == "_wait"
                                        for frame in sys._current_frames().values()))
            source.close()
            with pytest.raises(huddle.Disconnected):
                reading.result(60)


@pytest.mark.filterwarnings("ignore:.*multi-threaded:DeprecationWarning")
def test_forked_processes_read_their_own_keys(mesh):
    ada, = mesh.start("ada")
    for key in "abcd":
        ada.values.set(key, key)
    children = []
    for key in "bcd":
        if (child := os.fork()) == 0:
            signal.alarm(60)
            with suppress(BaseException):
                os._exit(any(ada.values.get(key).text != key for _ in range(100)))
            os._exit(2)
        children.append(child)
    assert all(ada.values.get("a").text == "a" for _ in range(100))
    assert [os.waitpid(child, 0)[1] for child in children] == [0, 0, 0]


@pytest.mark.filterwarnings("ignore:.*multi-threaded:DeprecationWarning")
def test_a_forked_process_neither_reads_nor_keeps_its_parents_subscription(mesh):
    ada, bob = mesh.start("ada", "bob")
    inbox, (parent_end, child_end) = bob.subscribe("c"), socket.socketpair()
    ada.publish("c", "one", "two")
    inbox.receive(60)
    if (child := os.fork()) == 0:
        with suppress(BaseException):
            parent_end.close()
            with pytest.raises(huddle.HuddleError, match="parent process"):
                inbox.receive(0)
            os._exit(len(child_end.recv(1)))
        os._exit(2)
    with parent_end, child_end:
        assert inbox.receive(60).text == "two"
        inbox.close()
        mesh.wait_until(lambda: ada.publish("c", "three").missed == {"bob": "noSubscriber"})
    assert os.waitpid(child, 0)[1] == 0
