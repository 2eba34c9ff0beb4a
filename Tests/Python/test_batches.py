"""Posts and subscriptions in the binary form of the control socket."""

import struct

import pytest
from support import RawClient, batch, python


def read_batch(client):
    count, = struct.unpack("<I", client.file.read(4))
    return [client.file.read(size) for size in struct.unpack(f"<{count}I", client.file.read(4 * count))]


def await_count(client, count):
    """Returns the other lines up to the event that says that so many messages have an outcome."""
    others = []
    while (line := client.line()) != {"event": "posted", "count": count, "pending": [], "queued": 0}:
        if line.get("event") != "posted":
            others.append(line)
    return others


@pytest.mark.parametrize("awaited", [False, True])
def test_posts_are_confirmed_by_a_count_and_arrive_in_batches(mesh, awaited):
    ada, bob = mesh.start("ada", "bob")
    sender, reader = RawClient(ada), RawClient(bob)
    assert reader.ask(op="messages.subscribe", channel="c", batch=True)["ok"]
    sent = [b"", b"\n{", bytes(70_000), b"last"]
    sender.send(batch(*sent[:3]), op="messages.post", channel="c", awaited=awaited)
    sender.send(batch(sent[3]), op="messages.post", channel="c", awaited=awaited)
    assert await_count(sender, 4) == []
    received = []
    while len(received) < 4:
        assert reader.line() == {
            "event": "batch", "subscription": 1, "from": "ada", "fingerprint": ada.fingerprint}
        received += read_batch(reader)
    assert received == sent


def test_only_a_post_that_fails_has_a_response(mesh):
    ada, _ = mesh.start("ada", "bob")
    sender = RawClient(ada)
    sender.send(batch(b"1", b"2"), op="messages.post", channel="unread")
    sender.send(batch(b"3"), op="messages.post", channel="c", lane="slow")
    sender.send(batch(b"4"), op="messages.post", channel="unread", to=["bob"])
    refused, missed = await_count(sender, 4)
    assert (refused["id"], refused["error"]["code"]) == (2, "request")
    assert (missed["id"], missed["recipients"][0]["outcome"]) == (3, "noSubscriber")


@pytest.mark.parametrize("start", [
    b'{"op":"messages.post","channel":"c"}\n' + struct.pack("<I", 0),
    b'{"op":"messages.post","channel":"c"}\n' + struct.pack("<I", 4097),
    b'{"op":"messages.post","channel":"c"}\n' + struct.pack("<II", 1, (16 << 20) - 16),
    b'{"op":"messages.post","channel":"c"}\n' + struct.pack("<III", 2, 2**32 - 1, 2**32 - 1),
    b'{"op":"messages.post",}\n',
    b'{"op":"messages.publish","length":-1}', b'{"op":"messages.publish","length":99999999}',
    b'{"op":"messages.publish","length":14,}',
])
def test_a_payload_of_unknown_size_is_never_taken_for_requests(mesh, start):
    ada, = mesh.start("ada")
    client = RawClient(ada)
    client.socket.sendall(start + b'\n{"op":"values.set","key":"k","value":"v"}\n')
    assert "error" in client.line()
    assert client.file.read() == b""
    assert ada.values.get("k") is None


def test_the_largest_batch_and_the_largest_message(mesh):
    ada, bob = mesh.start("ada", "bob")
    with bob.subscribe("c") as inbox:
        sender = RawClient(ada)
        sender.send(batch(*[b"x"] * 4096), op="messages.post", channel="c")
        assert [inbox.receive(60).payload for _ in range(4096)] == [b"x"] * 4096
        largest = b"y" * ((16 << 20) - 17)
        ada.post("c", largest)
        assert inbox.receive(60).payload == largest


def test_a_member_out_of_reach_does_not_hold_up_posts_to_others(mesh):
    ada, bob, cy = mesh.start("ada", "bob", "cy")
    with bob.subscribe("near") as inbox, cy.subscribe("far"):
        ada.publish("far", "first")
        cy.pause()
        ada.post("far", "waits", to=cy)
        for number in range(400):
            ada.post("near", str(number), to=bob)
            assert inbox.receive(20).text == str(number)
        cy.resume()


def test_a_list_of_recipients_may_change_during_a_burst(mesh):
    ada, bob, cy = mesh.start("ada", "bob", "cy")
    with bob.subscribe("c") as first, cy.subscribe("c") as second:
        to = []
        for number in range(200):
            to[:] = ["cy" if number % 2 else "bob"]
            ada.post("c", str(number), to=to)
        assert [int(first.receive(60).text) for _ in range(100)] == list(range(0, 200, 2))
        assert [int(second.receive(60).text) for _ in range(100)] == list(range(1, 200, 2))


@pytest.mark.parametrize("handler", ["raise KeyboardInterrupt", "node.post('other', 'x')"])
def test_signals_neither_lose_nor_repeat_a_post_that_has_returned(mesh, handler):
    ada, bob = mesh.start("ada", "bob")
    code = f"""
import random
node = huddle.connect()
node.post("other", "x")
is_posting = False
def handle(*_):
    if is_posting:
        {handler}
signal.signal(signal.SIGALRM, handle)
uncertain = []
for number in range(20_000):
    signal.setitimer(signal.ITIMER_REAL, random.uniform(1e-6, 5e-5))
    try:
        is_posting = True
        node.post("c", str(number))
        is_posting = False
    except KeyboardInterrupt:
        is_posting = False
        uncertain.append(number)
    if random.random() < 0.2:
        time.sleep(1e-4)
signal.setitimer(signal.ITIMER_REAL, 0)
node.post("c", "end")
node.flush(60)
print(*uncertain)
"""
    with bob.subscribe("c") as inbox, python(ada, code) as poster:
        received = [int(text) for text in iter(lambda: inbox.receive(60).text, "end")]
        output, errors = poster.communicate(timeout=60)
    assert (poster.returncode, errors) == (0, b"")
    assert received == sorted(set(received))
    assert set(range(20_000)) - set(received) <= set(map(int, output.split()))
