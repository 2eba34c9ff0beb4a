"""Prefixes, lanes, newest messages, draining, and the list of channels."""

import asyncio
import json
import signal
import time
from contextlib import suppress
from itertools import islice

import pytest

import huddle
import huddle.aio
from support import python, run, start_subscriber


def test_a_prefix_gets_its_channels_on_both_lanes(mesh):
    ada, bob = mesh.start("ada", "bob")
    with bob.subscribe("robot/", prefix=True, local=True) as inbox, bob.subscribe("", prefix=True) as every:
        assert ada.publish("robots", "x").received == ["bob"]
        ada.publish("robot/1", "a")
        ada.publish("robot/2", "b", lane="fast")
        bob.publish("robot/3", "c")
        messages = sorted((message.channel, message.text) for message in islice(inbox, 3))
        assert messages == [("robot/1", "a"), ("robot/2", "b"), ("robot/3", "c")]
        assert sorted(every.receive(60).channel for _ in range(3)) == ["robot/1", "robot/2", "robots"]
        with pytest.raises(huddle.Timeout):
            inbox.receive(0)


def test_a_prefix_gets_ten_thousand_channels(mesh):
    ada, bob = mesh.start("ada", "bob")
    with bob.subscribe("t/", prefix=True) as inbox:
        for first in range(0, 10_000, 1000):
            names = [f"t/{number}" for number in range(first, first + 1000)]
            for name in names:
                ada.post(name, name)
            messages = [inbox.receive(60) for _ in names]
            assert sorted(message.channel for message in messages) == sorted(names)
            assert all(message.channel == message.text for message in messages)
        ada.flush(60)


def test_a_stopped_reader_of_a_prefix_keeps_a_bounded_number_of_fast_messages(mesh):
    ada, bob = mesh.start("ada", "bob")
    with bob.subscribe("t/", prefix=True) as inbox, bob.subscribe("t/", prefix=True, newest=1) as monitor:
        arrived = 0
        while arrived < 3000:
            ada.publish(f"t/{arrived % 100}", bytes(15_000), lane="fast")
            with suppress(huddle.Timeout):
                monitor.receive(1)
                arrived += 1
        inbox.drain()
        # 32 MiB, and what the socket holds.
        assert 2236 <= sum(1 for _ in inbox) < 2500


def test_a_named_lane_excludes_the_other(mesh):
    ada, bob = mesh.start("ada", "bob")
    with bob.subscribe("c") as both, bob.subscribe("c", lane="reliable") as reliable:
        ada.publish("c", "fast", lane="fast")
        assert both.receive(60) == (b"fast", ("ada", ada.fingerprint), "c")
        ada.publish("c", "reliable", confirm="accepted")
        assert [both.receive(60).text, reliable.receive(60).text] == ["reliable"] * 2


def test_a_wildcard_is_a_plain_name_with_a_warning(mesh, caplog):
    ada, bob = mesh.start("ada", "bob")
    with bob.subscribe("robot/#") as inbox:
        assert "prefix=True" in caplog.text
        assert ada.publish("robot/1", "x").received == []
        ada.publish("robot/#", "literal")
        assert inbox.receive(60).text == "literal"
    assert b"--prefix" in run(bob, "subscribe", "robot.>", "--timeout", "1ms").stderr


def test_a_stopped_debugger_holds_nobody_back_and_learns_what_it_skipped(mesh):
    ada, bob = mesh.start("ada", "bob")
    with bob.subscribe("c", newest=3) as debugger:
        for number in range(40):
            ada.publish("c", b"%-1000000d" % number, confirm="processed")
        numbers = [int(debugger.receive(60).payload) for _ in range(4)]
        assert (numbers, debugger.skipped) == ([0, 37, 38, 39], 36)


@pytest.mark.parametrize("newest", [0, 65_537, "1"])
def test_newest_has_a_limit(mesh, newest):
    (ada,) = mesh.start("ada")
    ada.subscribe("c", newest=65_536).close()
    with pytest.raises(huddle.HuddleError, match="from 1 to 65536"):
        ada.subscribe("c", newest=newest)


@pytest.mark.parametrize("options", [{}, {"prefix": True}, {"newest": 1000}])
def test_a_drained_subscription_ends_after_its_backlog(mesh, options):
    ada, bob = mesh.start("ada", "bob")
    jobs = [b"%-5000d" % number for number in range(150)]
    with bob.subscribe("jobs", local=True, **options) as worker:
        ada.publish("jobs", *jobs)
        bob.publish("jobs", "local")
        worker.drain()
        accepted = 0
        while ada.publish("jobs", "late").received:
            accepted += 1
        with bob.subscribe("jobs") as successor:
            ada.publish("jobs", "next")
            payloads = [message.payload for message in worker if message.payload != b"next"]
            assert sorted(payloads) == sorted([*jobs, b"local", *[b"late"] * accepted])
            while successor.receive(60).text != "next":
                pass


def test_a_signal_handler_can_drain(mesh):
    ada, bob = mesh.start("ada", "bob")
    with python(bob, """with huddle.connect().subscribe("jobs") as jobs:
    signal.signal(signal.SIGTERM, lambda *_: jobs.drain())
    print("ready")
    print([job.text for job in jobs])""") as worker:
        worker.stdout.readline()
        ada.publish("jobs", "a", "b")
        worker.send_signal(signal.SIGTERM)
        assert worker.communicate(timeout=60) == (b"['a', 'b']\n", b"")


def test_a_backlog_lets_other_tasks_run(mesh):
    ada, bob = mesh.start("ada", "bob")

    async def work():
        done = []
        async with huddle.aio.connect(bob.path) as node, node.subscribe("jobs") as jobs:
            ada.publish("jobs", *map(str, range(50)))
            jobs.drain()
            async for job in jobs:
                asyncio.get_running_loop().call_soon(done.append, job)
                assert len(done) == int(job.text)
                time.sleep(0.003)
        return len(done)

    assert asyncio.run(asyncio.wait_for(work(), 60)) == 50


def test_the_commands_show_channels(mesh):
    ada, bob, cy = mesh.start("ada", "bob", "cy")
    assert run(cy, "channels").stdout == b"no channel is in use\n"
    with start_subscriber(bob, "robot/", "--prefix", "--count", "2") as process, cy.subscribe("robot/\x1b1"):
        ada.publish("robot/\x1b1", "x" * 500)
        prefix, channel = json.loads(run(cy, "channels", "--json").stdout)["channels"]
        assert (prefix["name"], prefix["isPrefix"], prefix["publishers"]) == ("robot/", True, [])
        members = channel["subscribers"] + channel["publishers"]
        assert [member["name"] for member in members] == ["bob", "cy", "ada"]
        assert channel["bytesPerSecond"] == pytest.approx(500 * channel["messagesPerSecond"])
        assert channel["messagesPerSecond"] > 0
        table = run(ada, "channels").stdout
        assert b"robot/..." in table and b"bob, cy" in table and b"\x1b" not in table
        ada.publish("robot/2", "y")
        assert process.communicate(timeout=60)[0].endswith(b"x\nrobot/2\ty\n")
