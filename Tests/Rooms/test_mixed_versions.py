"""Rooms of the released program and this one; Tools/test-compatibility runs these tests."""

import itertools
import os
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager

import pytest

import huddle
from huddle.cluster import Cluster
from workload import TIMEOUT, Workload, program_of, run

PROGRAMS = {
    "released": os.path.realpath(os.environ["HUDDLE_RELEASED_PROGRAM"]),
    "current": os.path.realpath(os.environ["HUDDLE_PROGRAM"]),
}


class Installations:
    """Gives each node its own program, which an upgrade replaces."""

    def __init__(self, folder):
        self._folder = folder
        self.launcher = folder / "launcher"
        self.launcher.write_text('#!/bin/sh\nexec "${0%/*}/huddle-$HUDDLE_NODE" "$@"\n')
        self.launcher.chmod(0o755)

    def install(self, name, version):
        link = self._folder / f"huddle-{name}"
        link.unlink(missing_ok=True)
        link.symlink_to(PROGRAMS[version])


def version_of(node):
    version, = (version for version, path in PROGRAMS.items() if path == program_of(node))
    return version


@contextmanager
def cluster(program):
    with Cluster(str(program)) as mesh:
        try:
            yield mesh
        finally:
            # pytest shows this only after a failure.
            for node in mesh.nodes:
                print(f"--- {node.name}\n{node.log.read_text(errors='replace')}")


@contextmanager
def writing(mesh, workload):
    """Writes through each node in turn, and yields a function that waits for ten more writes."""
    stop = threading.Event()
    count = 0

    def write():
        nonlocal count
        nodes = itertools.cycle(mesh.nodes)

        def attempt():
            try:
                with huddle.connect(next(nodes).path) as client:
                    workload.write(client, f"upgrade/{count}", str(count))
                return True
            except huddle.HuddleError:
                return False

        # Each write has its own key, so that no later one hides its loss. The pace keeps them within
        # a session's 1,024 keys.
        while not stop.wait(0.02 if count < 500 else 1):
            mesh.wait_until(attempt, "a node that accepts a write", TIMEOUT)
            count += 1

    def await_writes():
        target = count + 10
        mesh.wait_until(lambda: count >= target or writer.done(), "more writes", TIMEOUT)

    with ThreadPoolExecutor(1) as pool:
        writer = pool.submit(write)
        try:
            yield await_writes
        finally:
            stop.set()
        writer.result()


def elect(version, mesh, workload):
    """Restarts leaders until one has this version. By rank it has already, unless the machine is busy."""
    for _ in range(2 * len(mesh.nodes)):
        leader = workload.leader(mesh.nodes)
        if version_of(leader) == version:
            return
        leader.kill()
        workload.leader([node for node in mesh.nodes if node is not leader])
        leader.restart()
    pytest.fail(f"no {version} node becomes the leader")


def upgrade_under_writes(mesh, workload, installations):
    with writing(mesh, workload) as await_writes:
        for node in [node for node in mesh.nodes if version_of(node) == "released"]:
            await_writes()
            supported = node.status()["node"]["featureLevel"]
            assert all(other.status()["room"]["featureLevel"] <= supported for other in mesh.nodes)
            run(node, "down")
            mesh.wait_until(lambda: not node.is_running, f"{node.name} to stop")
            await_writes()
            installations.install(node.name, "current")
            node.restart()
            workload.leader(mesh.nodes)
        level = mesh.nodes[0].status()["node"]["featureLevel"]
        mesh.wait_until(lambda: all(node.status()["room"]["featureLevel"] == level for node in mesh.nodes),
                        f"feature level {level}", TIMEOUT)
        await_writes()


@pytest.mark.parametrize("policy", ["available", "majority"])
@pytest.mark.parametrize("inviter, other", itertools.permutations(PROGRAMS))
def test_a_mixed_room_survives_faults_and_is_upgraded(tmp_path, policy, inviter, other):
    installations = Installations(tmp_path)
    versions = {"ada": inviter, "bob": other, "cy": inviter, "dan": other}
    for name, version in versions.items():
        installations.install(name, version)
    with cluster(installations.launcher) as mesh:
        workload = Workload(mesh, policy, tmp_path)
        # The first node invites all others.
        mesh.start("ada", "bob", "cy", policy=policy)
        elect(inviter, mesh, workload)
        workload.exchange(mesh.nodes)
        workload.kill_leader()

        elect(other, mesh, workload)
        mesh.start("dan")
        assert {node.name: version_of(node) for node in mesh.nodes} == versions
        workload.partition_leader()

        upgrade_under_writes(mesh, workload, installations)
        assert {version_of(node) for node in mesh.nodes} == {"current"}
        workload.exchange(mesh.nodes)


@pytest.mark.parametrize("level", [0, 1])
def test_only_a_room_at_level_0_admits_the_released_program(tmp_path, level):
    installations = Installations(tmp_path)
    installations.install("bob", "current")
    installations.install("cy", "released")
    limited = tmp_path / "huddle-ada"
    limited.write_text(f'#!/bin/sh\nexec "$HUDDLE_PROGRAM" "$@" --feature-level={level}\n')
    limited.chmod(0o755)
    with cluster(installations.launcher) as mesh:
        ada, _ = mesh.start("ada", "bob")
        assert ada.status()["node"]["featureLevel"] == level
        mesh.wait_until(lambda: ada.status()["room"]["featureLevel"] == level)
        if level == 0:
            mesh.start("cy")
            Workload(mesh, "available", tmp_path).exchange(mesh.nodes)
            with pytest.raises(huddle.HuddleError, match="feature level 1"):
                mesh.nodes[1].call("c", "")
        else:
            with pytest.raises(huddle.HuddleError, match=r"needs Huddle 1\.1"):
                mesh.start("cy")


def test_a_server_votes_alone_only_after_the_released_program_is_upgraded(tmp_path):
    installations = Installations(tmp_path)
    installations.install("bob", "released")
    installations.install("cy", "current")
    server = tmp_path / "huddle-ada"
    server.write_text('#!/bin/sh\nexec "$HUDDLE_PROGRAM" "$@" --server\n')
    server.chmod(0o755)
    with cluster(installations.launcher) as mesh:
        workload = Workload(mesh, "majority", tmp_path)
        bob, ada, cy = mesh.start("bob", "ada", "cy", policy="majority")
        workload.exchange(mesh.nodes)

        # At level 0 every member votes, so the two others go on without the server.
        ada.kill()
        workload.exchange([bob, cy])
        ada.restart()

        upgrade_under_writes(mesh, workload, installations)
        mesh.wait_until(lambda: workload.leader(mesh.nodes) is ada, "the server to lead", TIMEOUT)
        workload.exchange(mesh.nodes)
        ada.kill()
        mesh.wait_until(lambda: cy.status()["room"].get("waitsFor", {}).get("areServers"),
                        "the laptops to wait for the server", TIMEOUT)
        ada.restart()
        workload.exchange(mesh.nodes)
