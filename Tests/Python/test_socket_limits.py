"""Large responses, many clients, and the start and end of a node."""

import json
import os
import resource
import signal
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, closing, suppress

import pytest

import huddle
from support import RawClient, run, waiter_count


def fill(node):
    """Each byte takes six in JSON."""
    values = {f"{number:02}": bytes(16_300) for number in range(64)}
    for key, value in values.items():
        node.values.set(key, value)
    return values


def test_a_full_store_of_control_characters_is_listed_watched_and_exported(mesh):
    ada, = mesh.start("ada")
    with ada.values.watch() as early:
        values = fill(ada)
        assert {key: value.data for key, value in ada.values.all().items()} == values
        with ada.values.watch(initial=True) as late:
            for watch in early, late:
                assert [watch.receive(60)[1].data for _ in values] == list(values.values())
    assert len(json.loads(run(ada, "values", "export").stdout)["values"]) == 64


def test_a_list_that_is_read_slowly_shows_one_state_before_later_events(mesh):
    ada, = mesh.start("ada")
    fill(ada)
    with closing(RawClient(ada)) as client:
        client.send(op="subscribe", topic="values", initial=True)
        client.file.peek(1)
        ada.values.set("63", "\x7f\x9b")
        assert {len(entry["value"]) for entry in client.line()["values"]} == {16_300}
        assert b'"value":"\\u007f\\u009b"' in client.file.readline()


def test_a_client_may_leave_64_mib_of_lists_unread(mesh):
    ada, = mesh.start("ada")
    fill(ada)
    with closing(RawClient(ada)) as client:
        for _ in range(63):
            client.send(op="values.list", local=True)
        client.send(op="lock.acquire", name="alive")
        mesh.wait_until(lambda: ada.request("lock.list")["locks"])
        client.socket.sendall(b'{"op":"values.list","local":true}\n' * 2)
        assert not client.file.read().endswith(b"\n")


def test_1024_requests_for_a_lock_and_4096_clients_leave_room_for_the_operator(mesh):
    soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    with ExitStack() as stack:
        stack.callback(resource.setrlimit, resource.RLIMIT_NOFILE, (soft, hard))
        resource.setrlimit(resource.RLIMIT_NOFILE, (1024, hard))
        ada, bob = mesh.start("ada", "bob")
        resource.setrlimit(resource.RLIMIT_NOFILE, (5120, hard))
        clients = [stack.enter_context(closing(RawClient(ada))) for _ in range(4095)]
        for client in clients[:1024]:
            client.send(op="lock.acquire", name="x")
        mesh.wait_until(lambda: waiter_count(bob) == 1023, timeout=120)
        assert "1024" in clients[-1].ask(op="lock.acquire", name="x")["error"]["message"]
        displaced = stack.enter_context(huddle.connect(ada.path))
        for _ in range(200):
            stack.enter_context(closing(RawClient(ada)))
        assert b"the limit is 4096" in run(ada, "values", "list").stderr
        with pytest.raises(huddle.HuddleError, match="too many clients"):
            displaced.values.all()
        assert b"and 1018 more" in run(ada, "locks").stdout
        assert [run(ada, command).returncode for command in ("status", "down")] == [0, 0]


def test_all_conditions_of_a_write_count(mesh):
    ada, = mesh.start("ada")
    old = ada.values.set("k", "a")
    new = ada.values.set("k", "a")
    for op, extra in ("values.set", {"value": "b"}), ("values.delete", {}):
        for key, conditions in [("k", {"expect": "a", "ifRevision": old}),
                                ("k", {"expect": "b", "ifRevision": new}),
                                ("none", {"ifAbsent": True, "ifRevision": new})]:
            with pytest.raises(huddle.Conflict) as caught:
                ada.request(op, key=key, **extra, **conditions)
            assert not caught.value.may_take_effect
    assert ada.values.all() == {"k": (b"a", new)}
    ada.request("values.set", key="k", value="b", expect="a", ifRevision=new)


def test_a_write_without_an_answer_says_that_it_may_take_effect(mesh):
    ada, _, cy = mesh.start("ada", "bob", "cy")
    with closing(RawClient(cy)) as client:
        client.socket.sendall(b'{"op":"fault.set","conditions":"down","direction":"in"}\n'
                              b'{"op":"values.set","key":"order","value":"paid"}\n')
        assert client.line()["ok"]
        mesh.wait_until(lambda: ada.values.get("order", local=True))
        cy.request("room.leave")
        error = client.line()["error"]
    assert error["mayTakeEffect"] is True
    assert isinstance(huddle.errors.from_response(error), huddle.Timeout)


@pytest.mark.parametrize("is_alone", [False, True])
def test_a_request_waits_for_a_node_that_resumes_its_room(mesh, is_alone):
    ada, bob = mesh.start("ada", "bob")
    revision = bob.values.set("k", "v")
    bob.kill()
    ada.kill() if is_alone else mesh.impair("delay 50ms", ada)
    with ThreadPoolExecutor() as pool:
        starting = pool.submit(bob.restart)
        client = None
        while not client:
            with suppress(huddle.Disconnected):
                client = huddle.connect(bob.path)
        assert client.values.set("k", "w", mergeable=is_alone) != revision
        starting.result()


def test_a_node_that_has_resumed_alone_takes_a_mergeable_write_at_once(mesh):
    ada, bob, cy = mesh.start("ada", "bob", "cy")
    for _ in range(4):
        for node in mesh.nodes:
            node.kill()
        cy.restart()
        assert cy.values.set("k", "v", mergeable=True)
        ada.restart()
        bob.restart()
        mesh.settle()


def test_a_crash_leaves_a_line_in_the_log(mesh):
    ada, = mesh.start("ada")
    os.kill(ada.status()["node"]["pid"], signal.SIGILL)
    mesh.wait_until(lambda: not ada.is_running)
    assert "the node has crashed with SIGILL" in ada.log.read_text()
    with pytest.raises(huddle.HuddleError, match="SIGILL"):
        mesh.settle()
