"""A client that outlives restarts of its node."""

import gc
import os
import select
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest

import huddle
from support import stop


@pytest.mark.parametrize("how", ["kill", "down"])
def test_everything_but_a_lock_returns_without_a_call(mesh, how):
    ada, bob, _ = mesh.start("ada", "bob", "cy")
    for key in "same", "changed", "deleted":
        ada.values.set(f"w/{key}", "old")
    bob.values.all()
    with huddle.connect(bob.path, reconnect=True) as node, node.subscribe("c") as inbox, \
            node.values.watch(prefix="w/") as watch, node.lock("x") as lock, ada.subscribe("out") as out:
        for key in "given up", "taken", "kept":
            revision = node.values.set(f"p/{key}", "mine", ephemeral=True)
        node.values.delete("p/given up")
        descriptor = inbox.fileno()
        stop(mesh, bob, how)
        node.post("out", "during the outage")
        with pytest.raises(huddle.Timeout):
            inbox.receive(0)
        assert not select.select([descriptor], [], [], 0)[0]
        mesh.settle()
        for key in "w/changed", "w/added", "p/taken":
            ada.values.set(key, "new")
        ada.values.delete("w/deleted")
        bob.restart()

        mesh.wait_until(lambda: ada.publish("c", "again").received)
        mesh.wait_until(lambda: (value := ada.values.get("p/kept")) and value.revision != revision)
        assert select.select([descriptor], [], [], 60)[0]
        assert inbox.receive(60).text == "again" and inbox.gaps
        assert out.receive(60).text == "during the outage"
        assert [value.text for value in node.values.all(prefix="p/").values()] == ["mine", "new"]
        assert select.select([watch], [], [], 60)[0]
        changes = [watch.receive(60) for _ in range(3)]
        assert {key: value and value.text for key, value in changes} == {
            "w/added": "new", "w/changed": "new", "w/deleted": None}
        node.values.set("w/later", "")
        assert watch.receive(60)[0] == "w/later" and not lock.is_held
    mesh.wait_until(lambda: not ada.values.get("p/kept"))


def test_a_descriptor_is_quiet_during_an_outage(mesh):
    ada, = mesh.start("ada")
    with huddle.connect(ada.path, reconnect=True) as node, node.subscribe("c") as inbox:
        descriptor = inbox.fileno()
        # The reconnecting thread holds such a reference until it has returned from `poll`.
        reference = os.dup(inbox._inbox.feed.connection.fileno())
        try:
            ada.kill()
            for _ in range(2):
                pytest.raises(huddle.Timeout, inbox.receive, 0)
                assert not select.select([descriptor], [], [], 0)[0]
        finally:
            os.close(reference)


def test_an_uncertain_write_is_not_repeated(mesh):
    ada, _, cy = mesh.start("ada", "bob", "cy")
    with huddle.connect(cy.path, reconnect=True) as node, ThreadPoolExecutor() as pool:
        def write():
            node.impair("down", direction="in")
            node.values.set("order", "paid")

        writing = pool.submit(write)
        mesh.wait_until(lambda: ada.values.get("order", local=True))
        cy.kill()
        ada.values.set("order", "shipped")
        reading = pool.submit(node.values.get, "order")
        cy.restart()
        error = writing.exception(60)
        assert isinstance(error, huddle.Disconnected) and error.may_take_effect
        assert reading.result(60).text == "shipped"


def test_an_ephemeral_write_that_succeeds_after_its_timeout_is_restored(mesh):
    ada, = mesh.start("ada")
    with huddle.connect(ada.path, reconnect=True) as node:
        node.values.set("old", "idle", ephemeral=True)
        ada.pause()
        node.timeout = 0.1
        for key in "old", "new":
            pytest.raises(huddle.Timeout, node.values.set, key, "busy", ephemeral=True)
        node.timeout = 60
        ada.resume()
        mesh.wait_until(lambda: ada.values.get("new"))
        ada.values.set("plain", "busy")
        ada.restart()
        node.values.set("later", "busy", ephemeral=True)
        assert [value.text for value in ada.values.all().values()] == ["busy"] * 4


def test_a_node_that_stays_down_is_an_error_after_the_timeout(mesh):
    ada, = mesh.start("ada")
    with huddle.connect(ada.path, reconnect=True) as node, ThreadPoolExecutor() as pool:
        with node.subscribe("c") as inbox:
            ada.kill()
            reading = pool.submit(inbox.receive)
            node.timeout = 0.3
            for attempt in lambda: node.values.set("k", ""), lambda: node.publish("c", ""):
                assert not pytest.raises(huddle.Disconnected, attempt).value.may_take_effect
        assert isinstance(reading.exception(60), huddle.Disconnected)


def test_a_request_waits_for_the_majority_after_a_restart_of_all(mesh):
    ada, bob, _ = mesh.start("ada", "bob", "cy")
    ada.pause()
    bob.pause()
    for member in mesh.nodes:
        member.kill()
    bob.restart()
    with huddle.connect(bob.path, reconnect=True) as node, ThreadPoolExecutor() as pool:
        writing = pool.submit(node.values.set, "k", "v")
        assert pytest.raises(huddle.HuddleError, bob.values.set, "k", "v").value.code == "suspended"
        ada.restart()
        assert writing.result(60) == ada.values.get("k").revision


def test_restarts_leave_no_thread_or_descriptor_behind(mesh):
    def usage():
        gc.collect()
        return len(os.listdir("/proc/self/fd")) + threading.active_count()

    ada, = mesh.start("ada")
    before = usage()
    with huddle.connect(ada.path, reconnect=True) as node:
        for _ in range(3):
            node.subscribe("dropped")
            node.values.set("here", "", ephemeral=True)
            node.post("c", "")
            node.flush()
            ada.restart()
    mesh.wait_until(lambda: usage() <= before)
