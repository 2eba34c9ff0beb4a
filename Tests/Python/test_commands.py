"""`huddle publish` and `huddle subscribe`."""

import base64
import json
import os
import pty
import subprocess
from contextlib import closing

from support import HUDDLE, RawClient, run, start_subscriber


def test_text_and_lines(mesh):
    ada, bob, cy = mesh.start("ada", "bob", "cy")
    subscriber = start_subscriber(bob, "c", "--count", "5")
    result = run(ada, "publish", "c", b"caf\xe9")
    assert (result.returncode, result.stdout) == (0, b"1 message received by bob\nno subscriber on cy\n")
    result = run(ada, "publish", "c", data=b"a\r\n\n\0\nlast")
    assert result.stdout.startswith(b"4 messages received by bob\n")
    assert subscriber.communicate(timeout=60)[0] == b"caf\xe9\na\r\n\n\0\nlast\n"
    assert subscriber.returncode == 0


def test_raw_and_json(mesh):
    ada, bob = mesh.start("ada", "bob")
    data = os.urandom(50_000)
    raw = start_subscriber(bob, "c", "--raw", "--count", "1", "--session", "s")
    assert run(ada, "publish", "c", "--raw", "--session", "s", data=data).returncode == 0
    assert raw.communicate(timeout=60)[0] == data
    lines = start_subscriber(bob, "c", "--json", "--count", "2")
    run(ada, "publish", "c", data=b"\xff\n\xc3\xa9\n")
    origin = {"from": "ada", "fingerprint": ada.fingerprint}
    assert list(map(json.loads, lines.communicate(timeout=60)[0].splitlines())) == [
        {**origin, "payload": base64.b64encode(b"\xff").decode(), "encoding": "base64"},
        {**origin, "payload": "é"},
    ]


def test_the_receipt_counts_what_a_subscriber_has_printed(mesh):
    ada, bob = mesh.start("ada", "bob")
    subscriber = start_subscriber(bob, "c", "--count", "3")
    result = run(ada, "publish", "c", "--json", "--to", "bob", data=b"x\n" * 10)
    assert subscriber.communicate(timeout=60)[0] == b"x\n" * 3
    recipient, = json.loads(result.stdout)["recipients"]
    assert (result.returncode, recipient["outcome"], recipient["count"]) == (4, "noSubscriber", 3)
    subscriber = start_subscriber(bob, "c", "--count", "3")
    assert run(ada, "publish", "c", data=b"x\n" * 10).stdout == b"only 3 of 10 messages received by bob\n"
    subscriber.communicate(timeout=60)
    with open("/dev/full", "wb") as full:
        subscriber = start_subscriber(bob, "c", stdout=full)
        assert b"received by nobody" in run(ada, "publish", "c", "x").stdout
        assert subscriber.wait(60) == 1


def test_members_without_a_subscriber_do_not_block(mesh):
    ada, bob = mesh.start("ada", "bob")
    result = run(ada, "publish", "c", data=(b"x" * 9999 + b"\n") * 2000)
    assert result.returncode == 0
    assert result.stdout.startswith(b"2000 messages received by nobody\nno subscriber on bob\n")


def test_mistakes(mesh):
    ada, bob = mesh.start("ada", "bob")
    for words, data, cause in [
        (["--raw"], bytes(16 << 20), b"larger than"), (["x", "--to", "eve"], b"", b"'eve'"),
        (["x", "--lane", "slow"], b"", b"reliable, fast"),
        (["--raw", "--lane", "fast"], bytes(2 << 20), b"limit"),
    ]:
        result = run(ada, "publish", "c", *words, data=data)
        assert result.returncode != 0 and cause in result.stderr, result


def test_a_terminal_gets_no_control_characters(mesh):
    ada, bob = mesh.start("ada", "bob")
    screen, terminal = pty.openpty()
    subscriber = start_subscriber(bob, "c", "--count", "1", stdout=terminal)
    ada.publish("c", "\x1b[2J")
    assert subscriber.wait(60) == 0
    assert os.read(screen, 100) == b"\\u{1B}[2J\r\n"


def test_an_endless_publish_warns_of_a_loss_at_once(mesh):
    ada, _ = mesh.start("ada", "bob")
    with subprocess.Popen([HUDDLE, "publish", "log", "--to", "bob"], env=ada.environment, bufsize=0,
                          stdin=subprocess.PIPE, stdout=subprocess.DEVNULL,
                          stderr=subprocess.PIPE) as command:
        command.stdin.write(b"one\n")
        assert b"bob has no subscriber" in command.stderr.readline()


def test_messages_that_a_short_partition_delays_are_counted(mesh):
    ada, bob, cy = mesh.start("ada", "bob", "cy")
    readers = [start_subscriber(node, "log", "--count", "2") for node in (bob, cy)]
    with subprocess.Popen([HUDDLE, "publish", "log"], env=ada.environment, bufsize=0, stdin=subprocess.PIPE,
                          stdout=subprocess.PIPE) as command:
        command.stdin.write(b"one\n")
        assert [reader.stdout.readline() for reader in readers] == [b"one\n"] * 2
        mesh.partition(cy)
        command.stdin.write(b"two\n")
        assert readers[0].communicate()[0] == b"two\n"
        mesh.wait_until(lambda: not all(member.is_present for member in ada.members()))
        mesh.heal()
        assert readers[1].communicate()[0] == b"two\n"
        assert command.communicate()[0].startswith(b"2 messages received by") and command.returncode == 0


def test_status_names_a_slow_subscriber(mesh):
    ada, bob = mesh.start("ada", "bob")
    with bob.subscribe("jobs"), closing(RawClient(ada)) as client:
        client.send(op="messages.publish", channel="jobs", text="job", confirm="processed")
        mesh.wait_until(lambda: "slowSubscribers" in ada.status())
        assert b"for the subscriber of 'jobs' on bob" in run(ada, "status").stdout
