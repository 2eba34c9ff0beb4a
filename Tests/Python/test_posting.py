"""Posted messages, and subscribers on the publisher's own node."""

import gc
import os
import signal
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor

import pytest

import huddle
from support import python, run, start_subscriber, stop


def test_posts_leave_without_a_later_call_and_keep_their_order(mesh):
    ada, bob = mesh.start("ada", "bob")
    with bob.subscribe("c") as inbox, ThreadPoolExecutor(1) as pool:
        ada.post("c", "alone")
        assert inbox.receive(60).text == "alone"
        received = pool.submit(lambda: [inbox.receive(60).text for _ in range(20_001)])
        for number in range(20_000):
            ada.post("c", str(number), to="bob" if number % 1000 == 0 else None)
        ada.publish("c", "last")
        ada.flush()
        assert received.result() == [*map(str, range(20_000)), "last"]


def test_a_program_that_ends_sends_what_it_has_posted(mesh):
    ada, bob = mesh.start("ada", "bob")
    with bob.subscribe("c") as inbox:
        program = "import huddle\nnode = huddle.connect()\nfor n in range(100): node.post('c', str(n))"
        subprocess.run([sys.executable, "-c", program], env=ada.environment, check=True)
        assert [inbox.receive(60).text for _ in range(100)] == [*map(str, range(100))]


def test_each_kind_of_failure_of_a_post_is_raised_once(mesh):
    ada, _ = mesh.start("ada", "bob")
    client = huddle.connect(ada.path)
    client.post("c", "x", to="bob")
    with pytest.raises(huddle.NotDelivered, match="noSubscriber"):
        client.flush()
    client.post("huddle.reserved", "x")
    with pytest.raises(huddle.HuddleError, match="channel"):
        client.flush()
    client.post("c", "nobody listens, and nobody was named")
    client.flush()
    ada.pause()
    client.post("c", "x")
    with pytest.raises(huddle.Timeout):
        client.flush(0.1)
    ada.kill()
    with pytest.raises(huddle.Disconnected):
        client.flush()
    client.close()


@pytest.mark.parametrize("is_local", [False, True])
def test_a_stalled_subscriber_fills_the_queue_and_loses_nothing(mesh, is_local):
    ada, bob = mesh.start("ada", "bob")
    with (ada if is_local else bob).subscribe("c", local=is_local) as inbox:
        client, posted = huddle.connect(ada.path, timeout=1), 0
        with pytest.raises(huddle.Timeout, match="full"):
            while posted < 1000:
                client.post("c", b"%8d" % posted + bytes(200_000))
                posted += 1
        assert [int(inbox.receive(60).payload[:8]) for _ in range(posted)] == list(range(posted))
        client.flush()
        client.close()


def test_a_local_subscriber_is_one_more_recipient(mesh):
    ada, bob = mesh.start("ada", "bob")
    with ada.subscribe("c", local=True) as own, ada.subscribe("c") as usual, bob.subscribe("c") as other:
        assert sorted(ada.publish("c", "mine").received) == ["ada", "bob"]
        assert ada.publish("c", "for bob", to="bob").received == ["bob"]
        assert own.receive(60) == (b"mine", ("ada", ada.fingerprint), "c")
        bob.publish("c", "theirs")
        assert [inbox.receive(60).text for inbox in (own, usual, other)] == ["theirs", "theirs", "mine"]


def test_the_latest_fast_message_of_a_key_arrives(mesh):
    ada, bob = mesh.start("ada", "bob")
    with bob.subscribe("c", lane="fast") as inbox, ada.subscribe("c", lane="fast", local=True) as own:
        ada.impair("loss 100%", seconds=0.1)
        ada.publish("c", "last", lane="fast", key=7, latest=True)
        assert inbox.receive(60).text == own.receive(60).text == "last"


def test_two_terminals_on_one_node(mesh):
    (ada,) = mesh.start("ada")
    with start_subscriber(ada, "c", "--local", "--count", "2", "--timeout", "100s") as subscriber:
        assert run(ada, "publish", "c", data=b"one\ntwo\n").stdout == b"2 messages received by ada\n"
        assert (subscriber.stdout.read(), subscriber.wait()) == (b"one\ntwo\n", 0)
    with start_subscriber(ada, "c", "--local", "--count", "1") as subscriber:
        assert b"only 1 of 2 messages" in run(ada, "publish", "c", data=b"one\ntwo\n").stdout


def test_subscribe_ends_at_its_timeout_and_when_its_output_is_closed(mesh):
    (ada,) = mesh.start("ada")
    silent = run(ada, "subscribe", "c", "--timeout", "100ms")
    assert silent.returncode == 4 and b"no message arrived" in silent.stderr
    with start_subscriber(ada, "c") as subscriber:
        subscriber.stdout.close()
        assert subscriber.wait(60) == 128 + signal.SIGPIPE


def test_a_failure_costs_no_other_post_and_is_logged_and_raised(mesh, caplog):
    ada, bob, _, _ = mesh.start("ada", "bob", "cy", "dan")
    with bob.subscribe("c") as inbox:
        for number in range(100):
            ada.post("c", "lost", to="cy" if number else "dan")
            ada.post("c", str(number))
            assert inbox.receive(60).text == str(number)
    assert caplog.text.count("not delivered to cy") == 1
    with pytest.raises(huddle.NotDelivered) as caught:
        ada.flush()
    assert caught.value.details.missed == {"cy": "noSubscriber", "dan": "noSubscriber"}


def test_a_service_that_never_flushes_hears_of_a_failure_again(mesh, caplog, monkeypatch):
    def lose_one():
        ada.post("c", "lost", to="bob")
        # The first waits for the outcome, and the second logs it.
        ada.publish("other", "")
        ada.post("other", "")
        return caplog.text.count("not delivered to bob")

    ada, _ = mesh.start("ada", "bob")
    assert [lose_one(), lose_one()] == [1, 1]
    monkeypatch.setattr("huddle.core.post_queue.REPORT_INTERVAL", 0)
    assert lose_one() == 2
    pytest.raises(huddle.NotDelivered, ada.flush)


def test_a_pool_worker_logs_every_failure(mesh):
    ada, _ = mesh.start("ada", "bob")
    code = """node = huddle.connect()
def work(_): node.post("c", "", to="bob")
with multiprocessing.get_context("fork").Pool(1) as pool: pool.map(work, range(5))
"""
    with python(ada, code) as program:
        assert program.stderr.read().count(b"not delivered to bob") == 5


def test_a_member_that_has_stopped_is_reported_by_name(mesh):
    ada, bob = mesh.start("ada", "bob")
    stop(mesh, bob, "down")
    mesh.settle()
    for send in ada.publish, ada.call:
        error = pytest.raises(huddle.NotDelivered, send, "c", "", to="bob").value
        assert error.details.missed == {"bob": "failed"}


def test_closing_frees_the_descriptors_of_posts_without_a_garbage_collection(mesh):
    ada, = mesh.start("ada")
    gc.disable()
    try:
        before = len(os.listdir("/proc/self/fd"))
        for _ in range(10):
            with huddle.connect(ada.path) as node:
                node.post("c", "")
        mesh.wait_until(lambda: len(os.listdir("/proc/self/fd")) <= before)
    finally:
        gc.enable()


def test_a_fast_post_that_is_too_large_fails_alone(mesh):
    ada, bob = mesh.start("ada", "bob")
    with bob.subscribe("c", lane="fast") as inbox:
        for payload in bytes(1_000_000), b"small":
            ada.post("c", payload, lane="fast")
        with pytest.raises(huddle.HuddleError, match="too large"):
            ada.flush()
        assert inbox.receive(60).text == "small"


@pytest.mark.parametrize("start", [
    "context.Process(target=work).start()",
    "with context.Pool(1) as pool: pool.apply(work)",
    "concurrent.futures.ProcessPoolExecutor(1, context).submit(work).result()",
    "atexit.register(work)",
])
def test_the_posts_of_a_worker_arrive_or_are_reported(mesh, start):
    ada, bob = mesh.start("ada", "bob")
    code = """import atexit, concurrent.futures
context = multiprocessing.get_context("fork")
node = huddle.connect()
node.post("other", "the parent has a queue too")
def work():
    for number in range(100): node.post("c", str(number))
    node.post("other", "", to="bob")
"""
    with bob.subscribe("c") as inbox, python(ada, code + start) as program:
        assert [inbox.receive(60).text for _ in range(100)] == [*map(str, range(100))]
        assert b"not delivered to bob" in program.stderr.read()


@pytest.mark.parametrize("flush", ["node.flush()", "with node: node.flush()", "with node: time.sleep(600)"])
def test_ctrl_c_does_not_wait_for_posts(mesh, flush):
    ada, = mesh.start("ada")
    ada.pause()
    code = """node = huddle.connect(timeout=600)
node.post("c", "x")
signal.signal(signal.SIGALRM, signal.default_int_handler)
signal.setitimer(signal.ITIMER_REAL, 0.2)
"""
    with python(ada, code + flush) as program:
        errors = program.communicate(timeout=60)[1]
        assert program.returncode == -signal.SIGINT and b"may be lost" in errors


@pytest.mark.parametrize("outcome", ["returns", "is left behind"])
def test_flush_waits_for_a_silent_subscriber_although_another_has_the_posts(mesh, outcome):
    ada, bob, cy = mesh.start("ada", "bob", "cy")
    with bob.subscribe("c") as near, cy.subscribe("c") as far:
        cy.pause()
        ada.post("c", "reading")
        ada.publish("c", "a later publication need not wait")
        assert near.receive(60).text == "reading"
        with pytest.raises(huddle.Timeout, match="out of reach"):
            ada.flush(0.2)
        if outcome == "returns":
            cy.resume()
            ada.flush(60)
            assert far.receive(60).text == "reading"
        else:
            ada.request("down")
            with pytest.raises(huddle.HuddleError):
                ada.flush(60)
            cy.resume()


def test_a_name_that_is_not_unicode_costs_no_other_post(mesh):
    ada, bob = mesh.start("ada", "bob")
    with bob.subscribe("c") as inbox:
        with pytest.raises(huddle.HuddleError, match="not valid Unicode"):
            ada.post("c\udcff", "never")
        ada.post("c", "valid")
        ada.flush(60)
        assert inbox.receive(60).text == "valid"
