"""Values, members, faults, the fixture, and the README's examples."""

import contextlib
import os
import re
import signal
import sqlite3
import subprocess
import sys
import tempfile
import threading
from pathlib import Path

import pytest

import huddle
import huddle.aio
from huddle.cluster import Cluster
from support import ROOT, run


def readme_block(text):
    blocks = re.findall(r"^```python\n(.*?)^```", (ROOT / "README.md").read_text(), re.DOTALL | re.MULTILINE)
    return next(block for block in blocks if text in block)


def run_pytest(folder, source, *options):
    (folder / "test_it.py").write_text(source)
    return subprocess.run([sys.executable, "-m", "pytest", "-p", "no:cacheprovider", *options], cwd=folder,
                          text=True, capture_output=True, timeout=240)


def is_alive(pid):
    try:
        return " Z " not in Path(f"/proc/{pid}/stat").read_text()
    except (FileNotFoundError, ProcessLookupError):
        return False


def test_values(mesh):
    ada, bob = mesh.start("ada", "bob")
    with bob.values.watch("k") as changes:
        first = ada.values.set("k", b"\xff\x00", if_absent=True)
        assert bob.values.get("k") == (b"\xff\x00", first)
        bob.values.set("k", "é", if_revision=first)
        with pytest.raises(huddle.Conflict) as caught:
            ada.values.set("k", "late", if_revision=first)
        assert "huddle values get" in caught.value.hint and caught.value.hint in str(caught.value)
        assert ada.values.all()["k"].text == "é"
        ada.values.delete("k")
        seen = [changes.receive(60)[1] for _ in range(3)]
        assert [value and value.data for value in seen] == [b"\xff\x00", "é".encode(), None]
    assert bob.values.get("k") is None


def test_members_and_faults(mesh):
    ada, bob = mesh.start("ada", "bob")
    member, = ada.members()
    assert (member.name, member.fingerprint, member.is_present) == ("bob", bob.fingerprint, True)
    ada.impair("delay 1ms", to=member, seconds=600)
    assert [(rule["peer"], rule["conditions"]) for rule in ada.faults()] == [("bob", "delay 1ms")]
    ada.clear_faults()
    ada.partition("bob")
    mesh.wait_until(lambda: not ada.members()[0].is_present)
    with pytest.raises(huddle.HuddleError, match="did you mean loss"):
        mesh.impair("los 5%")


def test_the_method_and_the_request_set_the_same_partition(mesh):
    ada, bob = mesh.start("ada", "bob")
    for block in (lambda: ada.partition(bob, seconds=600),
                  lambda: ada.request("fault.set", partition=["bob"], duration="600s")):
        block()
        rule, = ada.faults()
        assert (rule["peer"], rule["direction"], rule.get("conditions")) == ("bob", "both", None)
        assert rule["secondsLeft"] > 0
        ada.clear_faults()


def test_commands_reach_a_cluster_whose_random_name_is_a_number(monkeypatch):
    monkeypatch.setattr(tempfile._RandomNameSequence, "characters", "123456789")
    with Cluster() as mesh:
        ada, = mesh.start("ada")
        result = run(ada, "status")
        assert result.returncode == 0, result.stderr


def test_no_node(tmp_path):
    with pytest.raises(huddle.Disconnected, match="huddle up"):
        huddle.connect(tmp_path / "none")


def test_pause_kill_and_restart(mesh):
    ada, bob, cy = mesh.start("ada", "bob", "cy")
    cy.pause()
    mesh.impair("delay 1ms")
    mesh.wait_until(lambda: sum(member.is_present for member in ada.members()) == 1)
    ada.values.set("k", "v")
    cy.resume()
    mesh.settle()
    for node in mesh.nodes:
        node.kill()
    with pytest.raises(huddle.Disconnected):
        ada.members()
    for node in mesh.nodes:
        node.restart()
    mesh.settle()
    assert cy.values.get("k").text == "v"
    assert [rule["conditions"] for rule in cy.faults()] == ["delay 1ms"]


@pytest.mark.parametrize("ending", ["assert False", "os.kill(os.getpid(), 9)"])
def test_no_process_is_left_and_a_failure_shows_the_logs(mesh, tmp_path, ending):
    result = run_pytest(tmp_path, f"""
import os, pathlib
def test(mesh):
    ada, bob = mesh.start("ada", "bob")
    pathlib.Path("left").write_text(" ".join(str(n.status()["node"]["pid"]) for n in mesh.nodes))
    pathlib.Path("folder").write_text(str(ada.log.parents[1]))
    bob.pause()
    {ending}
""")
    pids, folder = (tmp_path / "left").read_text().split(), (tmp_path / "folder").read_text()
    mesh.wait_until(lambda: not any(map(is_alive, pids)))
    if result.returncode == -9:
        subprocess.run(["rm", "-r", folder], check=True)
    else:
        assert re.search(r"huddle node ada -+\n.*bob", result.stdout, re.DOTALL), result.stdout
    assert not os.path.exists(folder)


def test_the_readmes_program(mesh):
    ada, bob = mesh.start("ada", "bob")
    program = subprocess.Popen([sys.executable, "-uc", readme_block("huddle.connect")], env=bob.environment,
                               stdout=subprocess.PIPE)
    try:
        mesh.wait_until(lambda: run(ada, "publish", "chat", "hello", "--to", "bob").returncode == 0)
        assert program.stdout.readline() == b"ada: hello\n"
    finally:
        program.kill()
        program.wait()


def test_the_readmes_test(tmp_path):
    result = run_pytest(tmp_path, readme_block("(mesh)"), "-W", "error")
    assert result.returncode == 0 and "1 passed" in result.stdout, result.stdout


def test_an_old_pytest_runs_its_other_tests(tmp_path):
    (tmp_path / "old.py").write_text("import pytest\ndel pytest.StashKey\n")
    result = run_pytest(tmp_path, "def test_a(): pass\ndef test_b(mesh): pass\n", "-p", "old")
    assert "1 passed, 1 error" in result.stdout and "needs pytest 7" in result.stdout, result.stdout


def test_names_nodes_and_members_are_interchangeable(mesh):
    mesh.impair("delay 1ms")
    ada, bob = mesh.start("ada", "bob")
    ada.impair("delay 2ms", to=bob)
    assert [rule.get("peer") for rule in ada.faults()] == [None, "bob"]
    with bob.subscribe("c"):
        assert ada.publish("c", "hello", to=[bob]).received == ["bob"]
    mesh.partition("ada")
    cy, = mesh.start("cy")
    mesh.impair("", "ada", ada.members()[0])
    cuts = [[rule["peer"] for rule in node.faults() if "conditions" not in rule] for node in mesh.nodes]
    assert [len(peers) for peers in cuts] == [2, 1, 1]
    assert [sum("conditions" in rule for rule in node.faults()) for node in mesh.nodes] == [0, 0, 1]


def test_a_fault_that_would_do_nothing_is_refused(mesh):
    ada, bob = mesh.start("ada", "bob")
    for groups in (), ([],), ("cy",), ([ada, bob],):
        with pytest.raises(ValueError):
            mesh.partition(*groups)
    with pytest.raises(ValueError):
        ada.partition([])
    for others in {}, {"conditions": "delay 1ms"}, {"partition": ["bob"]}:
        with pytest.raises(huddle.HuddleError, match="no field 'cut'; did you mean 'partition'"):
            ada.request("fault.set", cut=["bob"], **others)
    assert not hasattr(ada, "cut") and not hasattr(huddle.aio.Node, "cut") and ada.faults() == []
    with pytest.raises(ValueError):
        mesh.start("cy", policy="available")
    with pytest.raises(huddle.HuddleError, match="no field 'colour'"):
        ada.request("fault.list", colour="red")


def test_a_revision_of_none_is_refused_and_changes_nothing(mesh):
    ada, = mesh.start("ada")
    ada.values.set("k", "first")
    with pytest.raises(TypeError, match="if_absent"):
        ada.values.set("k", "second", if_revision=None)
    with pytest.raises(TypeError, match="if_absent"):
        ada.values.delete("k", if_revision=None)
    with pytest.raises(TypeError, match="ifAbsent"):
        ada.request("values.set", key="k", value="second", ifRevision=None)
    assert ada.values.get("k").text == "first"


def test_a_write_waits_for_a_backup_tool_that_holds_the_database(mesh):
    ada, = mesh.start("ada")
    ada.values.set("k", "first")
    path, = Path(ada.status()["node"]["keyFile"]).parents[2].glob("state/huddle/rooms/*.db")
    with contextlib.closing(sqlite3.connect(path, check_same_thread=False)) as tool:
        tool.execute("BEGIN IMMEDIATE")
        release = threading.Timer(1, tool.rollback)
        release.start()
        ada.values.set("k", "second")
        release.join()
    assert "storeFailure" not in ada.status()


@pytest.mark.parametrize("fault", ["loss", "cut"])
def test_faults_hold_during_a_restart(mesh, fault):
    ada, bob = mesh.start("ada", "bob")
    mesh.impair("loss 100%", ada) if fault == "loss" else mesh.partition(ada)
    mesh.wait_until(lambda: not ada.members()[0].is_present)
    ada.values.set("topic", "tea", mergeable=True)
    ada.restart()
    assert not ada.members()[0].is_present and bob.values.get("topic", local=True) is None
    mesh.impair("")
    mesh.heal()
    assert bob.values.get("topic").text == "tea"


@pytest.mark.parametrize("step, cause", [("settle", "SIGKILL"), ("close", "SIGKILL"), ("restart", "SIGALRM")])
def test_a_crash_is_noticed(mesh, step, cause):
    ada, = mesh.start("ada")
    os.kill(ada.status()["node"]["pid"], signal.Signals[cause])
    mesh.wait_until(lambda: not ada.is_running)
    with pytest.raises(huddle.HuddleError, match=f"ada has crashed with {cause}"):
        getattr(ada if step == "restart" else mesh, step)()


def test_the_version_is_the_programs(mesh):
    ada, = mesh.start("ada")
    project = (ROOT / "Sources/Clients/python/pyproject.toml").read_text()
    assert f'version = "{ada.status()["node"]["version"]}"' in project


def test_huddle_home_names_the_node(tmp_path, monkeypatch):
    with Cluster() as mesh:
        ada, = mesh.start("ada")
        (tmp_path / "home/run/huddle").mkdir(parents=True)
        (tmp_path / "home/run/huddle/node.sock").symlink_to(ada.path)
        monkeypatch.chdir(tmp_path)
        monkeypatch.delenv("HUDDLE_SOCKET", raising=False)
        monkeypatch.setenv("HUDDLE_HOME", "home")
        # A cluster's nodes keep their own folders.
        bob, = mesh.start("bob")
        assert bob.fingerprint != ada.fingerprint and not (tmp_path / "home/data").exists()
        with huddle.connect() as node:
            assert node.status()["node"]["name"] == "ada"
