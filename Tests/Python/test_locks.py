"""Locks, through the package and through `huddle lock`."""

import json
import os
import signal
import subprocess
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack

import pytest

import huddle
from support import HUDDLE, ROOT, is_running, run, started

#: Prints its token and the process id of a grandchild that ignores SIGTERM.
STUBBORN = "(trap '' TERM; exec sleep 600) & echo $HUDDLE_LOCK_TOKEN $!; wait"


def test_the_command_gets_its_streams_and_passes_on_its_status(mesh):
    (ada,) = mesh.start("ada")
    script = 'cat; printf %s "$0"; exit 7'
    result = run(ada, "lock", "x", "--timeout", "0s", "--", "sh", "-c", script, b"\xff-", data=b"in ")
    assert (result.returncode, result.stdout, result.stderr) == (7, b"in \xff-", b"")
    assert run(ada, "lock", "x", "--", "sh", "-c", "kill -USR1 $$").returncode == 128 + signal.SIGUSR1
    missing = run(ada, "lock", "x", "--", "no-such-program")
    assert missing.returncode == 127 and b"cannot run 'no-such-program'" in missing.stderr
    assert run(ada, "lock", "x" * 257, "--", "true").returncode == 2
    with ada.lock("x"):
        assert run(ada, "lock", "x", "--timeout", "0s", "--", "echo", "ran").returncode == 4
        assert run(ada, "lock", "y", "--timeout", "0s", "--", "true").returncode == 0
        with pytest.raises(huddle.Timeout):
            ada.lock("x", timeout=0.1)


@pytest.mark.parametrize("number", [signal.SIGKILL, signal.SIGTERM])
def test_the_next_holder_begins_after_all_processes_of_a_killed_one(mesh, number):
    ada, bob = mesh.start("ada", "bob")
    with started(ada, HUDDLE, "lock", "x", "--kill-after", "1s", "--", "sh", "-c", STUBBORN) as holder:
        token, grandchild = map(int, holder.stdout.readline().split())
        holder.send_signal(number)
        with bob.lock("x", timeout=60) as lock:
            assert not is_running(grandchild) and lock.token > token


@pytest.mark.parametrize("policy, fault", [("available", "cut"), (None, "cut"), (None, "pause"),
                                           (None, "kill")])
def test_a_holder_that_loses_its_node_stops_before_the_next_begins(mesh, policy, fault):
    ada, bob, _ = mesh.start("ada", "bob", "cy", policy=policy)
    with started(ada, HUDDLE, "lock", "x", "--", "sh", "-c", STUBBORN) as holder, ada.lock("y") as own:
        token, grandchild = map(int, holder.stdout.readline().split())
        assert own.is_held and own.confirm()
        {"cut": lambda: mesh.partition(ada), "pause": ada.pause, "kill": ada.kill}[fault]()
        with bob.lock("x", timeout=60) as first, bob.lock("y", timeout=60) as second:
            assert not is_running(grandchild) and not own.is_held and not own.confirm()
            assert first.token > token and second.token > own.token
        if fault == "pause":
            ada.resume()
        assert holder.wait(60) == 4 and b"the lock was lost" in holder.stderr.read()


def test_only_the_primary_side_grants(mesh):
    ada, _, _ = mesh.start("ada", "bob", "cy")
    mesh.partition(ada)
    mesh.wait_until(lambda: ada.status()["room"]["isPrimary"] is False)
    with pytest.raises(huddle.Timeout, match="primary side"):
        ada.lock("x", timeout=0)
    with started(ada, HUDDLE, "lock", "x", "--", "echo", "ran") as waiter:
        assert b"huddle adopt" in waiter.stderr.readline()
        mesh.heal()
        assert waiter.stdout.readline() == b"ran\n"


def test_threads_on_several_nodes_count_without_a_lost_update(mesh):
    nodes = mesh.start("ada", "bob", "cy")
    nodes[0].values.set("count", "0")
    tokens = []

    def count(node):
        for _ in range(10):
            with node.lock("count") as lock:
                node.values.set("count", str(int(node.values.get("count").text) + 1))
                tokens.append(lock.token)

    with ThreadPoolExecutor(6) as pool:
        list(pool.map(count, nodes * 2))
    assert nodes[1].values.get("count").text == "60" and tokens == sorted(set(tokens))


@pytest.mark.parametrize("policy", [None, "available"])
def test_the_job_queue_runs_no_job_twice_across_a_partition_and_a_kill(mesh, tmp_path, policy):
    nodes = {node.name: node for node in mesh.start("ada", "bob", "cy", policy=policy)}
    script, log = os.fspath(ROOT / "Sources/Examples/JobQueue/jobs.py"), tmp_path / "log"
    log.touch()
    job = f'echo "$0 $HUDDLE_NODE" >> {log}; sleep 0.1'
    subprocess.run([sys.executable, script, "add", "0", "sh", "-c", job, "0"], env=nodes["ada"].environment,
                   check=True)
    for number in range(1, 60):
        nodes["ada"].values.set(f"job/{number}", json.dumps(["sh", "-c", job, str(number)]))

    def runs():
        return [line.split() for line in log.read_text().splitlines()]

    def coordinator(other_than=None):
        deadline = time.monotonic() + 60
        while not (runs() and runs()[-1][1] != other_than):
            assert time.monotonic() < deadline
            time.sleep(0.01)
        return runs()[-1][1]

    with ExitStack() as stack:
        workers = {name: stack.enter_context(started(node, sys.executable, script, "work"))
                   for name, node in nodes.items()}
        first = coordinator()
        mesh.partition(nodes[first])
        second = coordinator(other_than=first)
        workers[second].kill()
        nodes[second].kill()
        nodes[second].restart()
        mesh.heal()
        mesh.wait_until(lambda: len(nodes[first].values.all(prefix="state/")) == 60)
        # Each of the two faults may stop a worker between its claim and the job's start.
        mesh.wait_until(lambda: len(runs()) >= 58)
    names = [name for name, _ in runs()]
    assert len(names) == len(set(names))


def test_a_wrong_job_does_not_end_the_worker(mesh):
    ada, _ = mesh.start("ada", "bob")
    script = [sys.executable, os.fspath(ROOT / "Sources/Examples/JobQueue/jobs.py")]
    for name, command in ("a", "no-such-program"), ("b", "true"), ("b", "false"):
        added = subprocess.run([*script, "add", name, command], env=ada.environment, capture_output=True)
    assert (added.returncode, added.stderr) == (1, b"there is a job named 'b' already\n")
    with started(ada, *script, "work"):
        mesh.wait_until(lambda: (state := ada.values.get("state/job/b")) and state.text == "exited with 0")
    assert ada.values.get("state/job/a").text.startswith("did not start")
