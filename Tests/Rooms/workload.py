"""An application on real nodes that uses values, messages, files and locks, and checks what it gets."""

import os
import subprocess
from contextlib import ExitStack

import huddle

TIMEOUT = 60


def run(node, *words):
    """Runs a command with the node's own executable."""
    program = os.readlink(f"/proc/{node.status()['node']['pid']}/exe")
    result = subprocess.run([program, *map(str, words)], env=node.environment, text=True,
                            capture_output=True, timeout=TIMEOUT)
    assert result.returncode == 0, f"{node.name}: huddle {words}: {result.stderr}"


class Workload:
    def __init__(self, mesh, policy, folder):
        self._mesh = mesh
        self._policy = policy
        self._folder = folder
        self._acknowledged = {}
        self._last_token = -1
        self._round = 0

    def leader(self, nodes):
        """Waits until exactly these nodes form a view, and returns its leader."""
        leaders = []

        def agree():
            rooms = [node.status()["room"] for node in nodes]
            leaders[:] = [node for node in nodes if node.fingerprint == rooms[0].get("leader")]
            views = {(room.get("epoch"), room.get("viewSize"), room.get("isUsable")) for room in rooms}
            return leaders and views == {(rooms[0].get("epoch"), len(nodes), True)}

        self._mesh.wait_until(agree, f"a view of {[node.name for node in nodes]}", TIMEOUT)
        return leaders[0]

    def write(self, node, key, text):
        node.values.set(key, text)
        self._acknowledged[key] = text

    def exchange(self, nodes):
        """Has every node use each feature with all the others."""
        self._round += 1
        self.leader(nodes)
        for node in nodes:
            self.write(node, f"{self._round}/{node.name}", f"from {node.name}")
        self._exchange_messages(nodes)
        self._exchange_files(nodes)
        self._pass_lock(nodes)
        self.check_replicas(nodes)

    def check_replicas(self, nodes):
        for node in nodes:
            found = {key: value.text for key, value in node.values.all().items()}
            assert found == self._acknowledged, f"{node.name} has {found}, and not {self._acknowledged}"
        self._mesh.wait_until(lambda: len({node.status()["room"]["state"] for node in nodes}) == 1,
                              "equal state hashes", TIMEOUT)

    def kill_leader(self):
        """Kills the leader while it holds a lock, works without it, and restarts it."""
        leader, others = self._split()
        with self._lock(leader) as lock:
            leader.kill()
            self.exchange(others)
            assert not lock.is_held
        leader.restart()
        self.exchange(self._mesh.nodes)

    def partition_leader(self):
        """Cuts the leader off while it holds a lock, works on both sides, and heals the partition."""
        leader, others = self._split()
        self.write(leader, "deleted", "soon")
        with self._lock(leader) as lock:
            self._mesh.partition(leader)
            self.exchange(others)
            assert not lock.is_held
        others[0].values.delete("deleted")
        del self._acknowledged["deleted"]
        self.write(others[0], "contested", "primary")
        if self._policy == "available":
            self.leader([leader])
            self.write(leader, "uncontested", "cut off")
            leader.values.set("contested", "cut off")
        self._mesh.heal()
        self.exchange(self._mesh.nodes)
        for node in self._mesh.nodes:
            conflicts = node.request("values.conflicts")["conflicts"]
            lost = [(conflict["key"], side["value"]) for conflict in conflicts for side in conflict["lost"]]
            assert lost == ([("contested", "cut off")] if self._policy == "available" else []), conflicts

    def _split(self):
        leader = self.leader(self._mesh.nodes)
        return leader, [node for node in self._mesh.nodes if node is not leader]

    def _exchange_messages(self, nodes):
        channel = f"round-{self._round}"
        sent = {node.name: [os.urandom(size) for size in (1, 100_000, 1000)] for node in nodes}
        with ExitStack() as stack:
            subscriptions = [stack.enter_context(node.subscribe(channel)) for node in nodes]
            for node in nodes:
                others = [other for other in nodes if other is not node]
                node.publish(channel, *sent[node.name], to=others, timeout=TIMEOUT)
            for node, subscription in zip(nodes, subscriptions):
                expected = {name: payloads for name, payloads in sent.items() if name != node.name}
                received = {name: [] for name in expected}
                for _ in range(sum(map(len, expected.values()))):
                    message = subscription.receive(TIMEOUT)
                    received[message.sender.name].append(message.payload)
                assert received == expected, f"{node.name} received other messages than were sent"

    def _exchange_files(self, nodes):
        for sender, receiver in zip(nodes, nodes[1:] + nodes[:1]):
            file = self._folder / f"{self._round}-{sender.name}.bin"
            file.write_bytes(os.urandom(300_000))
            run(sender, "send", file, "--to", receiver.name, "--no-wait")
            self._mesh.wait_until(
                lambda: any(offer["name"] == file.name for offer in receiver.request("files.list")["files"]),
                f"the offer of {file.name}", TIMEOUT)
            run(receiver, "files", "get", file.name, self._folder / receiver.name)
            assert (self._folder / receiver.name / file.name).read_bytes() == file.read_bytes()

    def _lock(self, node, timeout=TIMEOUT):
        lock = node.lock("door", timeout=timeout)
        assert lock.token > self._last_token, f"{node.name} got an old fencing token"
        self._last_token = lock.token
        return lock

    def _pass_lock(self, nodes):
        for holder, contender in zip(nodes, nodes[1:] + nodes[:1]):
            with self._lock(holder) as lock:
                try:
                    with self._lock(contender, timeout=0):
                        # On a starved machine, the holder's lease can end first.
                        assert not lock.is_held, f"{holder.name} and {contender.name} hold one lock"
                except huddle.Timeout:
                    pass
