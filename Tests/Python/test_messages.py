"""Messages through the package, and through the bare control socket."""

import json
import os
import select
import socket
from concurrent.futures import ThreadPoolExecutor
from tempfile import TemporaryDirectory

import pytest

import huddle
from huddle.core.exchange import Settings
from huddle.core.model import Source
from support import RawClient, batch, resident_megabytes


def test_payloads_arrive_whole_in_order_and_with_their_sender(mesh):
    ada, bob, cy = mesh.start("ada", "bob", "cy")
    mesh.impair("loss 5% delay 2ms")
    payloads = [b"", b"\n", b'{"op":"down"}\n', bytes(range(256)), os.urandom(300_000)]
    payloads += [b"%d" % number for number in range(2000)]
    with bob.subscribe("c") as inbox:
        assert ada.publish("c", *payloads) == huddle.Receipt(["bob"], {"cy": "noSubscriber"})
        messages = [inbox.receive(60) for _ in payloads]
        assert [message.payload for message in messages] == payloads
        assert {message.sender for message in messages} == {("ada", ada.fingerprint)}
        with pytest.raises(huddle.Timeout):
            inbox.receive(0)


def test_a_subscriber_gets_nothing_from_before_it(mesh):
    ada, bob = mesh.start("ada", "bob")
    assert ada.publish("c", "early").received == []
    with bob.subscribe("c") as first:
        ada.publish("c", "read", "given up")
        assert first.receive(60).text == "read"
    mesh.wait_until(lambda: not ada.publish("c", "between").received)
    with bob.subscribe("c") as second:
        ada.publish("c", "late")
        assert second.receive(60).text == "late"


def test_recipients_sessions_and_lanes(mesh):
    ada, bob, cy = mesh.start("ada", "bob", "cy")
    with bob.subscribe("c", session="game") as bobs, cy.subscribe("c", session="game") as cys:
        assert ada.publish("c", "room").received == []
        assert ada.publish("c", "private", to="bob", session="game").received == ["bob"]
        ada.publish("c", "public", session="game")
        assert [bobs.receive(60).text, bobs.receive(60).text] == ["private", "public"]
        message = cys.receive(60)
        assert message.text == "public"
    with pytest.raises(huddle.NotDelivered) as caught:
        cy.publish("c", "reply", to=message.sender)
    assert caught.value.details.missed == {"ada": "noSubscriber"}
    cy.publish("c", "unconfirmed", to="ada", confirm="accepted")
    failures = []
    mesh.wait_until(lambda: failures.extend(cy.undelivered()) or failures)
    assert failures == [huddle.Receipt([], {"ada": "noSubscriber"})]
    with bob.subscribe("c", lane="fast") as fast:
        mesh.wait_until(
            lambda: ada.publish("c", "quick", lane="fast") and select.select([fast], [], [], 0.1)[0])
        assert fast.receive(60).text == "quick"


def test_processed_means_that_the_program_is_done_with_it(mesh):
    ada, bob = mesh.start("ada", "bob")
    with ThreadPoolExecutor() as pool:
        with bob.subscribe("c") as inbox:
            sending = pool.submit(ada.publish, "c", "one", confirm="processed")
            inbox.receive(60)
            bob.values.set("a round trip", "later")
            assert not sending.done()
        assert sending.result(60).received == ["bob"]
        with pytest.raises(ZeroDivisionError), bob.subscribe("c") as inbox:
            sending = pool.submit(ada.publish, "c", "two", confirm="processed")
            inbox.receive(60)
            raise ZeroDivisionError
        assert sending.result(60).missed == {"bob": "noSubscriber"}


@pytest.mark.parametrize("timeout", [0, 0.05])
def test_a_reader_that_finds_nothing_has_confirmed_all_before(timeout):
    event = b'{"event":"batch","subscription":1,"from":"a","fingerprint":"f"}\n' + batch(b"x")
    pool = ThreadPoolExecutor()
    with TemporaryDirectory() as folder, socket.socket(socket.AF_UNIX) as server, pool:
        server.bind(f"{folder}/s")
        server.listen()
        opening = pool.submit(huddle.Subscription, Settings(f"{folder}/s", 60), Source("c"))
        with server.accept()[0] as link, link.makefile("rb") as lines:
            link.settimeout(60)
            lines.readline()
            link.sendall(b'{"ok":true,"subscription":1,"id":1}\n')
            inbox = opening.result()
            for _ in range(3):
                link.sendall(event)
                assert inbox.receive(60).text == "x"
            with pytest.raises(huddle.Timeout):
                inbox.receive(timeout)
            assert json.loads(lines.readline()) == {"op": "messages.ack", "subscription": 1, "count": 3}


def test_a_slow_reader_holds_back_its_sender_and_nobody_else(mesh):
    ada, bob = mesh.start("ada", "bob")
    before = resident_megabytes(ada) + resident_megabytes(bob)
    count, size, sent = 1500, 100_000, []

    def flood():
        with huddle.connect(ada.path) as client:
            for number in range(count):
                client.publish("slow", b"%08d" % number * (size // 8), confirm="accepted")
                sent.append(number)

    with bob.subscribe("slow") as slow, bob.subscribe("other") as other, ThreadPoolExecutor() as pool:
        sending = pool.submit(flood)
        mesh.wait_until(lambda: len(sent) >= 80, timeout=120)
        for number in range(200):
            ada.publish("other", str(number))
            assert other.receive(60).text == str(number)
        assert len(sent) < 200
        assert resident_megabytes(ada) + resident_megabytes(bob) < before + 70
        for number in range(count):
            assert slow.receive(60).payload == b"%08d" % number * (size // 8)
        sending.result(60)


def test_a_client_that_ignores_its_responses_is_no_longer_read(mesh):
    ada, bob = mesh.start("ada", "bob")
    client = RawClient(ada)
    client.socket.settimeout(3)
    with bob.subscribe("c"), pytest.raises(socket.timeout):
        for _ in range(60):
            client.send(bytes(1_000_000), op="messages.publish", channel="c", length=1_000_000)
    client.close()
    assert ada.members()[0].is_present


def test_a_crashed_bystander_does_not_hold_up_the_receipt(mesh):
    ada, bob, cy = mesh.start("ada", "bob", "cy")
    with bob.subscribe("c"):
        cy.kill()
        assert ada.publish("c", "x") == huddle.Receipt(["bob"], {"cy": "pending"})


def test_the_bare_socket(mesh):
    ada, bob = mesh.start("ada", "bob")
    sender, reader = RawClient(ada), RawClient(bob)
    assert reader.ask(op="messages.subscribe", channel="c") == {"ok": True, "subscription": 1}
    receipt = sender.ask(op="messages.publish", channel="c", text="hi", confirm="processed", id="a")
    assert receipt == {"ok": True, "id": "a", "recipients": [
        {"name": "bob", "fingerprint": bob.fingerprint, "outcome": "received", "count": 1}]}
    assert reader.line() == {
        "event": "message", "subscription": 1, "from": "ada", "fingerprint": ada.fingerprint, "length": 2}
    assert reader.file.read(3) == b"hi\n"
    # The first of these waits for the lookup of a name, and the second must not overtake it.
    sender.send(b"1", op="messages.publish", channel="c", length=1, to=["bob"])
    sender.send(b"23", op="messages.publish", channel="c", length=[1, 1])
    assert [reader.line() and reader.file.read(2) for _ in range(3)] == [b"1\n", b"2\n", b"3\n"]
    assert reader.ask(op="messages.unsubscribe", subscription=1) == {"ok": True}
    for wrong in [{"lane": "slow"}, {"confirm": "maybe"}, {"to": []}, {"key": 1}, {"channel": "huddle.x"},
                  {"channel": None}, {"text": "both"}, {"lane": "fast", "confirm": "delivered"}]:
        request = {"op": "messages.publish", "channel": "c", "length": 14, **wrong}
        assert reader.ask(b'{"op":"down"}\n', **request)["error"]["exit"] == 2
    assert reader.ask(op="status")["ok"]


def test_a_subscription_ends_with_the_room(mesh):
    ada, bob = mesh.start("ada", "bob")
    inbox = bob.subscribe("c")
    ada.publish("c", "last")
    bob.request("room.leave")
    assert inbox.receive(60).text == "last"
    with pytest.raises(huddle.HuddleError) as caught:
        inbox.receive(60)
    assert caught.value.code == "noRoom"


def test_a_subscription_ends_when_its_node_leaves_the_session(mesh):
    ada, bob = mesh.start("ada", "bob")
    with ada.subscribe("c", session="s"), bob.subscribe("c", session="s") as inbox:
        bob.request("session.leave", session="s")
        with pytest.raises(huddle.HuddleError, match="has left it"):
            inbox.receive(60)


@pytest.mark.parametrize("side", [0, 1])
def test_a_session_that_both_sides_of_a_partition_start(mesh, side):
    nodes = mesh.start("ada", "bob")
    sender, reader = nodes[side], nodes[1 - side]
    mesh.partition(sender)
    mesh.wait_until(lambda: not any(node.members()[0].is_present for node in nodes))
    with reader.subscribe("c", session="new") as inbox:
        assert sender.publish("c", "lost", session="new") == huddle.Receipt([], {reader.name: "failed"})
        mesh.heal()
        mesh.wait_until(lambda: sender.publish("c", "again", session="new").received)
        assert inbox.receive(60).text == "again"


def test_a_subscriber_counts_the_gap_when_its_publisher_crashes(mesh, caplog):
    ada, bob = mesh.start("ada", "bob")
    with bob.subscribe("c") as inbox:
        ada.publish("c", "first")
        assert inbox.receive(60).text == "first" and inbox.gaps == 0
        ada.restart()
        mesh.wait_until(lambda: pytest.raises(huddle.Timeout, inbox.receive, 0) and inbox.gaps, timeout=60)
    assert "the subscription to 'c' may have missed messages" in caplog.text


def test_a_number_is_no_payload(mesh):
    ada, = mesh.start("ada")
    for call in ada.publish, ada.post, ada.values.set:
        with pytest.raises(TypeError, match="text or bytes, not float"):
            call("c", 1.5)
    with pytest.raises(TypeError):
        ada.publish("c", 5)
