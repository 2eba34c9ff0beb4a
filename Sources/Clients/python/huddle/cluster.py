"""Real nodes on loopback, for fault-injection tests."""

from __future__ import annotations

import os
import shutil
import tempfile
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

from .core.model import Policy
from .errors import HuddleError, Timeout
from .local_node import LocalNode
from .node import Peer, Peers

__all__ = ["Cluster", "LocalNode"]


def find_program(program: str | None) -> str:
    """Returns the absolute path of `huddle`."""
    found = shutil.which(program or os.environ.get("HUDDLE_PROGRAM") or "huddle")
    if not found:
        raise HuddleError("notInstalled", "cannot find the huddle program",
                          "install it, or set HUDDLE_PROGRAM to its path")
    return os.path.abspath(found)


class Cluster:
    """A room of `huddle up` processes, which end with the cluster, or with this process if it is killed."""

    def __init__(self, program: str | None = None) -> None:
        self.nodes: list[LocalNode] = []
        #: The faults that nodes get which start later.
        self._conditions = ""
        self._sides: list[list[LocalNode]] = []
        self._command = [find_program(program), "up", "--loopback", "--json", f"--parent={os.getpid()}"]
        # The path of a socket must be short, and /tmp/huddle-NUMBER is reserved for the user with that ID.
        self._folder = Path(tempfile.mkdtemp(prefix="huddle-mesh-", dir="/tmp"))
        # A node ends with the thread that started it, so one thread starts them all.
        self._parent = ThreadPoolExecutor(1)

    def start(self, *names: str, policy: Policy | None = None) -> list[LocalNode]:
        """Starts a node for each name, and waits until all are in the room; the first sets `policy`."""
        cut_off = [node for side in self._sides for node in side]
        for name in names:
            live = [node for node in self.nodes if node.is_running and not node.is_paused]
            inviter = next((node for node in live if node not in cut_off), live[0] if live else None)
            if self.nodes and not inviter:
                raise HuddleError("notRunning", "no node is left to invite another", "restart one first")
            if inviter and policy and policy != inviter.status()["room"]["policy"]:
                raise ValueError(f"the room's policy is not {policy!r}; change it with a node's 'set_policy'")
            node = LocalNode(name, self._folder / str(len(self.nodes)),
                             lambda run: self._parent.submit(run).result(), self._command)
            self.nodes.append(node)
            creation = ["--room=test", f"--policy={policy}"] if policy else ["--room=test"]
            node._launch(*(["--no-room"] if inviter else creation))
            self._place(node, inviter)
            if inviter:
                node.request("room.join", target=inviter.request("invite.open")["link"])
        started = self.nodes[len(self.nodes) - len(names):]
        self.wait_until(lambda: all(self._sees(node, started) for node in started), "the room to form")
        # Messages reach only the participants that their sender knows of, and a read brings it up to date.
        for node in started:
            node.request("session.join", session="room")
        for node in self.nodes:
            if node.is_running and not node.is_paused and self._sees(node, started):
                # A side that is cut off refuses the read.
                if node.status()["room"].get("suspended") is None:
                    node.values.all()
        for node in started if self._conditions else []:
            node._impair(self._conditions)
        return started

    def impair(self, conditions: str, *nodes: Peers) -> None:
        """Applies conditions to the packets that these nodes send, or all and later ones; "" removes them."""
        chosen = [node for group in nodes for node in self._find_all(group)]
        for node in chosen or self.nodes:
            node._impair(conditions)
        if not nodes:
            self._conditions = conditions

    def partition(self, *groups: Peers) -> None:
        """Cuts each group off from all other nodes."""
        sides = [self._find_all(group) for group in groups]
        if all(set(side) == set(self.nodes) for side in sides):
            raise ValueError("a partition needs nodes on both sides")
        for side in sides:
            self._sides.append(side)
            for node in self.nodes:
                node._cut_off([other for other in self.nodes if (other in side) != (node in side)])

    def heal(self, wait: bool = True) -> None:
        """Ends all partitions, and waits until the nodes that run share one view."""
        self._sides = []
        for node in self.nodes:
            node._heal()
        if wait:
            self.settle()

    def settle(self, timeout: float = 30) -> None:
        """Waits until the nodes that run and are not paused share one view, as after a restart."""
        live = [node for node in self.nodes if node.is_running and not node.is_paused]

        def is_settled() -> bool:
            self._check()
            views = {node.status()["room"].get("epoch") for node in live}
            return len(views) == 1 and None not in views and all(self._sees(node, live) for node in live)

        self.wait_until(is_settled, "one view of the room", timeout)

    @staticmethod
    def wait_until(condition: Callable[[], object], subject: str = "a condition",
                   timeout: float = 30) -> None:
        """Calls `condition` until it returns something true, or raises `Timeout`."""
        deadline = time.monotonic() + timeout
        while not condition():
            if time.monotonic() > deadline:
                raise Timeout("timeOut", f"waited {timeout} s for {subject}")
            time.sleep(0.02)

    def close(self) -> None:
        """Kills all nodes, and deletes their files; raises `HuddleError` if a node has crashed."""
        for node in self.nodes:
            node._look_for_crash()
            node.kill()
        self._parent.shutdown()
        shutil.rmtree(self._folder, ignore_errors=True)
        self._check()

    def __enter__(self) -> Cluster:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def _check(self) -> None:
        for node in self.nodes:
            node._check()

    def _place(self, new: LocalNode, inviter: LocalNode | None) -> None:
        """Puts a new node on its inviter's side of each partition, so that it bridges none."""
        for side in self._sides:
            if inviter in side:
                side.append(new)
            others = [node for node in self.nodes if (node in side) != (new in side)]
            new._cut_off(others)
            for node in others:
                node._cut_off([new])

    def _find_all(self, group: Peers) -> list[LocalNode]:
        peers: Any = [group] if isinstance(group, str) or hasattr(group, "fingerprint") else group
        nodes = [self._find(peer) for peer in peers]
        if not nodes:
            raise ValueError("a group of nodes is empty")
        return nodes

    def _find(self, peer: Peer) -> LocalNode:
        key = peer if isinstance(peer, str) else peer.fingerprint
        matches = [node for node in self.nodes if key in (node.name, node.fingerprint)]
        if len(matches) != 1:
            names = ", ".join(node.name for node in self.nodes) or "none"
            raise ValueError(f"{key!r} is not exactly one of this cluster's nodes: {names}")
        return matches[0]

    @staticmethod
    def _sees(node: LocalNode, others: list[LocalNode]) -> bool:
        present = {member.fingerprint for member in node.members() if member.is_present}
        return all(other is node or other.fingerprint in present for other in others)
