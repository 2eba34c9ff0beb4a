"""Boundary values in every field of every request; HUDDLE_BOUNDARY_SEEDS=FIRST..LAST selects other seeds."""

import json
import random
import re
import select
from contextlib import closing, suppress

import pytest

import huddle
from support import ROOT, RawClient, seeds

NUMBERS = [0, 1, -1, 256, 65_536, 2**31, 2**32, 2**62 - 1, 2**62, 2**63 - 1, -2**63, 2**64,
           0.5, 1e308, 5e-324]
TEXTS = ["", "\0", "é" * 120, "x" * 239, "x" * 257, "x" * 70_000, "9" * 30, "9" * 30 + "s", "-1s", "nan", "%",
         "delay " + "9" * 18 + "s", "loss nan", "f" * 32, "9" * 20 + "@0:" + "9" * 20]
OTHERS = [None, True, {}, [], [""], [2**63 - 1] * 2, [[]], ["bob"] * 65]
PLAN = {"peer": "bob", "count": 1, "intervalMilliseconds": 1, "size": 64, "lane": "fast", "load": None}
#: Valid values, so that a request gets as far as the field under test. All addresses are on loopback.
VALID = {"channel": "c", "text": "t", "subscription": 1, "count": 0, "key": "k", "value": "v", "name": "n",
         "lock": 1, "session": "s", "activity": "org.example.a", "member": "nobody", "file": "f", "number": 1,
         "topic": "values", "call": 1, "target": "1-2", "addresses": ["127.0.0.1:9"], "plan": PLAN,
         "values": [{"key": "k", "value": "v", "encoding": None}], "data": "dGVh", "room": "nowhere",
         "policy": "majority",
         "conflicts": [{"session": "f" * 32, "about": "value", "key": "k", "lostCount": 1}]}
NESTED = ("probe", "values.import", "values.acknowledgeMany", "subscribe")
EXTRA = {"messages.publish": [{}, {"lane": "fast"}], "message.send": [{}, {"lane": "fast"}],
         "fault.set": [{"conditions": "delay 1ms"}]}


def operations():
    """Yields each operation of the reference page, which another test compares with the code."""
    page = (ROOT / "Sources/API/Huddle/Huddle.docc/ControlSocket.md").read_text()
    for table in re.findall(r"^\| Operation .*?\n\n", page, re.MULTILINE | re.DOTALL):
        for op, cell in re.findall(r"^\| `(.*?)` \|(.*?)\|", table, re.MULTILINE):
            if fields := re.findall(r"`(\w+)`", cell):
                yield op, re.findall(r"`(\w+)`", cell.partition("[")[0]), fields


def changed(request, field, value):
    if request["op"] == "probe" and field in PLAN:
        return {**request, "plan": {**PLAN, field: value}}
    if request["op"] == "values.import" and field in VALID["values"][0]:
        return {**request, "values": [{**VALID["values"][0], field: value}]}
    if request["op"] == "values.acknowledgeMany" and field in VALID["conflicts"][0]:
        return {**request, "conflicts": [{**VALID["conflicts"][0], field: value}]}
    return {**request, field: value}


def requests(chance, valid):
    boundaries = NUMBERS + TEXTS + OTHERS
    for op, required, fields in operations():
        required = required[:1] if op in NESTED else required
        for extra in EXTRA.get(op, [{}]):
            base = {"op": op, "id": 0, **{key: valid[key] for key in required if key != "length"}, **extra}
            yield from (changed(base, field, value) for field in fields for value in boundaries)
            for _ in range(20):
                request = base
                for field in chance.sample([*fields, "id"], 2):
                    request = changed(request, field, chance.choice(boundaries))
                yield request


@pytest.mark.parametrize("seed", seeds("HUDDLE_BOUNDARY_SEEDS", "1..1"))
def test_no_request_ends_a_node(mesh, tmp_path, monkeypatch, seed):
    monkeypatch.chdir(tmp_path)
    (tmp_path / "f").write_text("a file")
    ada, bob = mesh.start("ada", "bob")
    valid = {**VALID, "fingerprint": bob.fingerprint, "path": f"{tmp_path}/f"}
    accepted = set()
    with ada.subscribe("c", session="s"), bob.subscribe("c", session="s"), bob.subscribe("c", lane="fast"):
        for request in requests(random.Random(seed), valid):
            with closing(RawClient(ada)) as client, suppress(ConnectionError):
                if "lock" in request:
                    client.ask(op="lock.acquire", name="n")
                if "subscription" in request:
                    client.ask(op="messages.subscribe", channel="c", acknowledge=True)
                client.socket.sendall(json.dumps(request).encode() + b"\n")
                # Some requests rightly wait, such as for their payload.
                if select.select([client.socket], [], [], 0.1)[0] and b'"ok"' in client.file.readline():
                    accepted.add(request["op"])
            assert ada.is_running and bob.is_running, str(request)[:300]
    assert len(accepted) >= 25
    ada.clear_faults()
    mesh.settle()
    ada.values.set("after", "all")
    assert bob.values.get("after").text == "all"


def test_the_largest_key_of_the_fast_lane(mesh):
    ada, bob = mesh.start("ada", "bob")
    with bob.subscribe("c", lane="fast") as inbox:
        with pytest.raises(huddle.HuddleError, match=r"2\^62"):
            ada.publish("c", "x", lane="fast", key=2**62)
        ada.publish("c", "y", lane="fast", key=2**62 - 1, latest=True)
        assert inbox.receive(60).text == "y"
