"""Calls and replies."""

import os
import pickle
import re
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, suppress

import pytest

import huddle
from support import ROOT, RawClient, python


def test_a_call_follows_earlier_messages_and_gets_its_own_first_reply(mesh):
    ada, bob, cy = mesh.start("ada", "bob", "cy")
    with bob.subscribe("c") as bobs, cy.subscribe("c") as cys, ThreadPoolExecutor(1) as pool:
        ada.post("c", "plain", to=bob)
        first = pool.submit(ada.call, "c", "one")
        with pytest.raises(huddle.HuddleError, match="nobody waits"):
            bobs.receive(60).reply("")
        late = bobs.receive(60)
        assert late.is_call and pickle.loads(pickle.dumps(late)) == (b"one", ("ada", ada.fingerprint), "c")
        cys.receive(60).reply("quick")
        assert first.result(60) == (b"quick", ("cy", cy.fingerprint), "")
        second = pool.submit(ada.call, "c", "two", to="bob")
        message = bobs.receive(60)
        late.reply("late")
        message.reply(b"")
        assert second.result(60).payload == b""


@pytest.mark.parametrize("names", [["ada"], ["ada", "bob"]])
def test_the_largest_call_and_reply(mesh, names):
    nodes = mesh.start(*names)
    payload = os.urandom((16 << 20) - 17)
    with nodes[-1].subscribe("c", session="s", local=True) as inbox, ThreadPoolExecutor() as pool:
        calling = pool.submit(nodes[0].call, "c", payload, session="s", timeout=120)
        message = inbox.receive(120)
        assert nodes[0].status()["ok"]
        message.reply(message.payload[::-1])
        assert calling.result().payload == payload[::-1]


def test_a_call_says_why_it_has_no_reply(mesh):
    ada, bob = mesh.start("ada", "bob")
    for to in None, "bob":
        error = pytest.raises(huddle.NotDelivered, ada.call, "c", "", to=to).value
        assert error.details.missed == {"bob": "noSubscriber"} and not error.may_take_effect
    with bob.subscribe("c"):
        assert pytest.raises(huddle.Timeout, ada.call, "c", "", timeout=0.1).value.may_take_effect


def test_a_connection_has_4096_waiting_calls(mesh):
    ada, = mesh.start("ada")
    with ada.subscribe("c", local=True) as inbox, closing(RawClient(ada)) as client:
        request = {"op": "messages.call", "channel": "c", "text": ""}
        assert client.ask(**request, timeoutMilliseconds=0)["error"]["code"] == "timedOut"
        inbox.receive(60).reply("too late")
        for number in range(4097):
            client.send(**request, id=number, timeoutMilliseconds=600_000)
        refusal = client.line()
        assert (refusal["id"], refusal["error"]["code"]) == (4096, "busy")
        inbox.receive(60).reply("hi")
        assert client.line() == {"ok": True, "from": "ada", "fingerprint": ada.fingerprint,
                                 "length": 2, "id": 0}
        assert client.file.readline() == b"hi\n"


@pytest.mark.parametrize("index", [0, 1])
def test_the_manuals_services(mesh, index):
    def is_answered():
        with suppress(huddle.NotDelivered):
            return ada.call("shout", "hello").text == "HELLO"

    ada, = mesh.start("ada")
    page = (ROOT / "Sources/API/Huddle/Huddle.docc/Services.md").read_text()
    with python(ada, re.findall(r"```python\n(.*?)```", page, re.DOTALL)[index]):
        mesh.wait_until(is_answered)
