"""What a member that is cut off refuses, accepts and says, in a room with default settings."""

import asyncio
import json
import subprocess
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing

import pytest

import huddle
import huddle.aio
from support import HUDDLE, RawClient, cut_off, run, started


def backup(values):
    return json.dumps({"values": [{"key": key, "value": value} for key, value in values.items()]}).encode()


def texts(node, **options):
    return {key: value.text for key, value in node.values.all(**options).items()}


def test_a_seat_is_sold_once_while_both_sides_talk(mesh):
    ada, bob = mesh.start("ada", "bob")
    cut_off(mesh, bob)
    buyers = [node.name for node in (bob, ada)
              if run(node, "values", "set", "seat", node.name, "--if-absent").returncode == 0]
    assert buyers == ["ada"]
    ada.pause()
    cy, = mesh.start("cy")
    ada.resume()
    with cy.subscribe("moves") as moves:
        assert bob.publish("moves", "e4", to=cy).received == ["cy"] and moves.receive(60).text == "e4"
    mesh.heal()
    assert [texts(node) for node in mesh.nodes] == [{"seat": "ada"}] * 3


def test_only_one_side_is_told_that_its_notes_are_saved(mesh):
    ada, bob = mesh.start("ada", "bob")
    cut_off(mesh, bob)
    notes = {node: {f"note/{number}": f"{node.name} {number}".ljust(8000) for number in range(100)}
             for node in (ada, bob)}
    statuses = [run(node, "values", "import", "-", data=backup(notes[node])).returncode for node in notes]
    assert statuses == [0, 1]
    mesh.heal()
    assert texts(bob) == notes[ada] and not bob.request("values.conflicts")["conflicts"]


def test_a_refusal_names_the_ways_out_and_has_no_effect(mesh, tmp_path):
    ada, bob = mesh.start("ada", "bob")
    ada.values.set("old", "1")
    bob.values.all()
    cut_off(mesh, bob)
    ada.request("session.start", activity="game")
    commands = [["set", "new", "1"], ["set", "new", "1", "--ephemeral", "--if-absent"], ["delete", "old"],
                ["import", "-"], ["get", "old"], ["list"], ["export", tmp_path / "backup"]]
    commands += [[*words, "--session", "game"] for words in (["list"], ["set", "new", "1"], ["import", "-"])]

    def attempt(words):
        return run(bob, "values", *words, data=backup({"new": "1"}))

    with ThreadPoolExecutor(len(commands)) as pool:
        for result in pool.map(attempt, commands):
            assert (result.returncode, result.stdout) == (1, b"")
            for word in b"ada", b"--local", b"--mergeable", b"huddle adopt":
                assert word in result.stderr
    assert not (tmp_path / "backup").exists()
    for call in lambda: bob.values.set("new", "1"), lambda: bob.values.get("old"):
        error = pytest.raises(huddle.HuddleError, call).value
        assert (error.code, error.may_take_effect) == ("suspended", False) and "--" not in str(error)
        assert all(word in str(error) for word in ("ada", "local=True", "mergeable=True", "huddle adopt"))
    assert run(bob, "values", "get", "old", "--local").stdout == b"1\n"
    mesh.heal()
    assert texts(bob) == {"old": "1"} and not bob.values_of("game").all()


def test_a_client_that_reconnects_gets_the_refusal_and_not_a_timeout(mesh):
    ada, bob = mesh.start("ada", "bob")
    bob.values.all()
    cut_off(mesh, bob)
    with huddle.connect(bob.path, reconnect=True, timeout=8) as service:
        error = pytest.raises(huddle.HuddleError, service.values.set, "seat", "bob", if_absent=True).value
    assert (error.code, error.may_take_effect) == ("suspended", False) and "ada" in str(error)


def test_a_write_that_was_sent_before_the_cut_says_that_it_may_take_effect(mesh):
    ada, _, cy = mesh.start("ada", "bob", "cy")
    with closing(RawClient(cy)) as client:
        client.socket.sendall(b'{"op":"fault.set","conditions":"down","direction":"in"}\n'
                              b'{"op":"values.set","key":"order","value":"paid"}\n')
        assert client.line()["ok"]
        error = client.line()["error"]
    assert (error["code"], error["mayTakeEffect"], error["exit"]) == ("suspended", True, 4)
    assert "may still take effect" in error["message"] and ada.values.get("order").text == "paid"


def test_every_kind_of_mergeable_write_works_on_a_side_that_is_cut_off(mesh):
    ada, bob = mesh.start("ada", "bob")
    revisions = {key: ada.values.set(key, "old") for key in "abcdef"}
    bob.values.all()
    cut_off(mesh, bob)
    for words in ["set", "a", "new", "--expect", "old"], ["delete", "b"], ["import", "-"]:
        result = run(bob, "values", *words, "--mergeable", data=backup({"imported": "new"}))
        assert result.returncode == 0, result.stderr
    assert run(bob, "values", "get", "a", "--mergeable").returncode == 2
    bob.values.delete("c", mergeable=True)
    bob.values.set("here", "new", if_absent=True, ephemeral=True, mergeable=True)
    bob.request("values.set", key="d", value="new", expect="old", ifRevision=revisions["d"], mergeable=True)
    pytest.raises(huddle.Conflict, bob.values.set, "a", "late", if_absent=True, mergeable=True)

    async def write():
        async with huddle.aio.connect(bob.path) as node:
            await node.values.set("e", "new", if_revision=revisions["e"], mergeable=True)
            await node.values.delete("f", if_revision=revisions["f"], mergeable=True)

    asyncio.run(write())
    expected = dict.fromkeys(["a", "d", "e", "here", "imported"], "new")
    assert texts(bob, local=True) == expected
    mesh.heal()
    mesh.wait_until(lambda: texts(ada) == expected)


def test_only_the_primary_side_changes_the_policy(mesh):
    ada, bob = mesh.start("ada", "bob")
    ada.set_policy("available")
    mesh.wait_until(lambda: bob.status()["room"]["policy"] == "available")
    cut_off(mesh, bob)
    bob.values.set("note", "alone")
    assert pytest.raises(huddle.HuddleError, bob.set_policy, "majority").value.code == "suspended"
    mesh.heal()

    async def change():
        async with huddle.aio.connect(bob.path) as node:
            await node.set_policy("majority")

    asyncio.run(change())
    cut_off(mesh, bob)
    assert pytest.raises(huddle.HuddleError, bob.values.set, "note", "again").value.code == "suspended"
    assert texts(ada) == {"note": "alone"}


def test_presence_and_watches_return_after_a_restart_on_a_side_that_is_cut_off(mesh):
    _, bob = mesh.start("ada", "bob")
    with huddle.connect(bob.path, reconnect=True) as node, node.values.watch("note") as watch:
        revision = node.values.set("here", "bob", ephemeral=True)
        cut_off(mesh, bob)
        bob.restart()
        mesh.wait_until(lambda: (value := bob.values.get("here", local=True)) and value.revision != revision)
        node.values.set("note", "alone", mergeable=True)
        assert watch.receive(60)[1].text == "alone" and not watch.is_current


@pytest.mark.parametrize("form", ["text", "json"])
def test_the_command_says_when_its_watch_is_outdated_and_when_it_has_caught_up(mesh, form):
    ada, _, cy = mesh.start("ada", "bob", "cy")
    ada.values.set("speed", "full")
    cy.values.all()
    command = [HUDDLE, "values", "watch", "speed", "--initial", *(["--json"] if form == "json" else [])]
    with started(cy, *command) as early:
        assert b"full" in early.stdout.readline()
        cut_off(mesh, cy)
        outdated = early.stderr.readline()
        ada.values.set("speed", "halt")
        # One pipe for both streams shows their order.
        with started(cy, "sh", "-c", 'exec "$@" 2>&1', "sh", *command) as late:
            assert late.stdout.readline() == outdated and b"full" in late.stdout.readline()
            mesh.heal()
            assert b"halt" in late.stdout.readline()
            current = late.stdout.readline()
        assert b"halt" in early.stdout.readline() and early.stderr.readline() == current
        early.terminate()
        assert early.stdout.read() == b""
    if form == "json":
        assert (json.loads(outdated), json.loads(current)) == ({"event": "outdated"}, {"event": "current"})
    else:
        assert b"cut off" in outdated and b"current again" in current


def test_current_follows_all_missed_changes_even_for_a_slow_reader(mesh):
    ada, _, cy = mesh.start("ada", "bob", "cy")
    client = RawClient(cy)
    assert client.ask(op="subscribe", topic="values") == {"ok": True}
    cut_off(mesh, cy)
    assert client.line() == {"event": "outdated"}
    assert client.ask(op="subscribe", topic="values", key="none") == {"ok": True, "isOutdated": True}
    missed = {f"key/{number}": "x" * 1000 for number in range(3000)}
    subprocess.run([HUDDLE, "values", "import", "-"], env=ada.environment, input=backup(missed), check=True)
    mesh.heal()
    cy.values.get("key/0")
    assert {line["key"] for line in iter(client.line, {"event": "current"})} == set(missed)
    client.close()


def test_a_program_learns_whether_its_watch_is_current(mesh, caplog):
    ada, _, cy = mesh.start("ada", "bob", "cy")
    ada.values.set("speed", "full")
    cy.values.all()

    def is_current(watch):
        pytest.raises(huddle.Timeout, watch.receive, 0)
        return watch.is_current

    with cy.values.watch() as early:
        assert is_current(early)
        cut_off(mesh, cy)
        mesh.wait_until(lambda: not is_current(early))
        assert "cut off" in caplog.text
        ada.values.set("speed", "halt")
        with cy.values.watch(initial=True) as late:
            assert not late.is_current and late.receive(60)[1].text == "full"
            mesh.heal()
            for watch in early, late:
                assert watch.receive(60)[1].text == "halt" and not watch.is_current
                mesh.wait_until(lambda: is_current(watch))


def test_opening_a_watch_has_the_timeout_of_its_connection(mesh):
    (ada,) = mesh.start("ada")
    with huddle.connect(ada.path) as client, ThreadPoolExecutor() as pool:
        client.timeout = 0.2
        ada.pause()
        # The default timeout is 30 s.
        assert isinstance(pool.submit(client.values.watch).exception(timeout=25), huddle.Timeout)
