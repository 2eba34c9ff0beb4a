"""Ephemeral values, prefixes and defaults."""

import json
import subprocess

import pytest

import huddle
from support import HUDDLE, run


def test_a_watch_by_prefix_shows_programs_come_and_go(mesh):
    ada, bob, _ = mesh.start("ada", "bob", "cy")
    first, second = huddle.connect(ada.path), huddle.connect(ada.path)
    first.values.set("here/1", "a", ephemeral=True)
    ada.values.set("other", "x")
    assert list(bob.values.all(prefix="here/")) == ["here/1"]
    with bob.values.watch(prefix="here/", initial=True) as watch:
        second.values.set("other", "y")
        second.values.set("here/2", "b", ephemeral=True)
        with pytest.raises(huddle.Conflict):
            second.values.set("here/1", "c", ephemeral=True, if_absent=True)
        first.close()
        changes = [watch.receive(60) for _ in range(3)]
        assert [(key, value and value.text) for key, value in changes] == [
            ("here/1", "a"), ("here/2", "b"), ("here/1", None)]
        ada.kill()
        assert watch.receive(60) == ("here/2", None)
    assert list(bob.values.all()) == ["other"]


def test_an_ephemeral_value_is_not_exported_and_not_replaced_by_an_import(mesh):
    (ada,) = mesh.start("ada")
    ada.values.set("kept", "1")
    command = [HUDDLE, "values", "set", "here", "me", "--ephemeral"]
    with subprocess.Popen(command, env=ada.environment, stdout=subprocess.PIPE) as owner:
        try:
            assert owner.stdout.readline().startswith(b"revision")
            backup = run(ada, "values", "export").stdout
            assert b"kept" in backup and b"here" not in backup
            assert run(ada, "values", "import", "-", "--replace", data=backup).returncode == 0
            listed = json.loads(run(ada, "values", "list", "--prefix", "h", "--json").stdout)["values"]
            assert [(entry["key"], entry["isEphemeral"]) for entry in listed] == [("here", True)]
        finally:
            owner.terminate()
    mesh.wait_until(lambda: ada.values.get("here") is None)


def test_a_default_stands_only_for_a_missing_key(mesh):
    ada, _, _ = mesh.start("ada", "bob", "cy")
    ada.values.set("there", "1")
    results = [run(ada, "values", "get", key, "--default", "none") for key in ("there", "missing")]
    assert [(result.returncode, result.stdout) for result in results] == [(0, b"1\n"), (0, b"none\n")]
    assert run(ada, "values", "get", "missing").returncode == 1
    assert run(ada, "values", "list", "--default", "none").returncode == 2
    mesh.partition(ada)
    mesh.wait_until(lambda: ada.status()["room"].get("suspended"))
    refused = run(ada, "values", "get", "missing", "--default", "none")
    assert (refused.returncode, refused.stdout) == (1, b"")
