"""Swift programs beside real nodes; HUDDLE_PRODUCTS is the folder in which they were built."""

import json
import os
import select
import subprocess
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from pathlib import Path

import pytest

from huddle.cluster import Cluster

HUDDLE = os.environ["HUDDLE_PROGRAM"]
PRODUCTS = Path(os.environ["HUDDLE_PRODUCTS"])
TIMEOUT = 120


@pytest.fixture
def mesh():
    with Cluster(HUDDLE) as cluster:
        yield cluster


def run(node, action):
    return subprocess.run([PRODUCTS / "RoomProgram", action], env=node.environment, text=True, check=True,
                          stdout=subprocess.PIPE, timeout=TIMEOUT).stdout.strip()


class Counter:
    """A running ticket office."""

    def __init__(self, node, stack):
        self.process = stack.enter_context(subprocess.Popen(
            [PRODUCTS / "TicketOffice"], env=node.environment, bufsize=0,
            stdin=subprocess.PIPE, stdout=subprocess.PIPE))
        stack.callback(self.process.kill)
        assert self.read().startswith("open")

    def read(self):
        assert select.select([self.process.stdout], [], [], TIMEOUT)[0]
        return self.process.stdout.readline().decode().strip()

    def ask(self, line):
        self.process.stdin.write(f"{line}\n".encode())
        return self.read()


@pytest.mark.parametrize("action, result", [("name", "test"), ("activate", "true"),
                                            ("prepare", "activationPreferred")])
def test_the_first_call_waits_for_the_named_room(mesh, action, result):
    ada, = mesh.start("ada")
    assert run(ada, action) == result


def test_a_program_without_a_node_says_so(mesh):
    ada, = mesh.start("ada")
    ada.kill()
    assert run(ada, "name").startswith("error: no room")
    assert run(ada, "prepare") == "activationDisabled"


def test_a_subscriber_does_not_stay_the_host(mesh):
    ada, = mesh.start("ada")
    with ada.subscribe("scores", session="game"):
        assert run(ada, "propose") == "[7]"


def test_a_send_does_not_wait_for_the_previous_run(mesh):
    for node in mesh.start("ada", "bob"):
        assert [run(node, "send") for _ in range(3)] == ["sent"] * 3


def test_a_send_does_not_wait_for_a_run_that_crashed(mesh):
    for node in mesh.start("ada", "bob"):
        run(node, "crash")
        # A send that begins before the node has noticed the crash reports that recipient.
        assert run(node, "send").endswith(("sent", "(left the session)"))


def test_a_typed_channel_talks_to_python(mesh):
    ada, bob = mesh.start("ada", "bob")
    with bob.subscribe("orders", session="game") as inbox, ThreadPoolExecutor(1) as pool:
        program = pool.submit(run, ada, "double")
        inbox.receive(timeout=TIMEOUT)
        bob.publish("orders", json.dumps({"dish": "crêpe", "count": 2}), session="game")
        assert json.loads(inbox.receive(timeout=TIMEOUT).text) == {"dish": "crêpe", "count": 4}
        assert program.result() == "done"


def test_sets_and_dictionaries_agree_between_processes(mesh):
    with ThreadPoolExecutor(2) as pool:
        assert list(pool.map(run, mesh.start("ada", "bob"), ["tag"] * 2)) == ["200"] * 2


def test_ticket_offices_share_their_nodes_partition_and_outlast_a_restart(mesh):
    ada, _, cy = mesh.start("ada", "bob", "cy", policy="available")
    with ExitStack() as stack:
        first = Counter(ada, stack)
        second = Counter(cy, stack)
        mesh.partition(cy)
        mesh.wait_until(lambda: [node.status()["room"]["viewSize"] for node in (ada, cy)] == [3, 2])
        assert [first.ask("1 ann"), second.ask("1 ben"), second.ask("2 cat")] == ["sold"] * 3
        mesh.heal()
        refund = first.read()
        assert refund == second.read() == 'refund "ben": seat 1 is taken'
    for node in mesh.nodes:
        node.kill()
    for node in mesh.nodes:
        node.restart()
    mesh.settle()
    with ExitStack() as stack:
        later = Counter(cy, stack)
        assert later.read() == refund
        assert later.ask("list") == 'seats: 1 "ann", 2 "cat"'


def test_the_lab_partitions_its_programs(tmp_path):
    # Both counters can sell the seat only if they cannot reach each other.
    (tmp_path / "counter.sh").write_text("""
        { until huddle status --json | grep -q '"viewSize": *4'; do sleep 0.1; done
          until grep -q open "$HUDDLE_NODE.out"; do sleep 0.1; done
          echo '{"ready": true}' >&3
          until huddle status --json | grep -q '"viewSize": *2'; do sleep 0.1; done
          echo "1 $HUDDLE_NODE"
        } | "$HUDDLE_PRODUCTS/TicketOffice" >"$HUDDLE_NODE.out"
    """)
    (tmp_path / "run.json5").write_text(json.dumps({
        "duration": "12s", "nodes": ["a", "b"], "backend": "processes",
        "room": {"policy": "available", "durable": True},
        "workload": [{"kind": "program", "command": ["sh", "-c", "exec sh counter.sh 3>&1"], "ready": True}],
        "timeline": [{"at": "1s", "fault": "partition", "shape": "halves", "for": "10s"}],
    }))
    subprocess.run([HUDDLE, "lab", "run", "run.json5", "--allow-programs"], cwd=tmp_path, check=True,
                   timeout=TIMEOUT)
    assert [(tmp_path / f"{name}.out").read_text().splitlines()[1:] for name in "ab"] == [["sold"]] * 2
