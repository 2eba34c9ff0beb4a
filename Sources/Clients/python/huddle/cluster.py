"""Real nodes on loopback, for fault-injection tests."""

from __future__ import annotations

import os
import select
import shutil
import signal
import subprocess
import tempfile
import time
from collections.abc import Callable, Iterable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Literal

from .connection import Connection, Line
from .errors import HuddleError, Timeout
from .node import Node


class LocalNode(Node):
    """A client of a node that a `Cluster` runs; it stays usable across a restart."""

    def __init__(self, name: str, home: Path, spawn: Callable[[Callable[[], None]], None],
                 command: list[str]) -> None:
        self.name, self.log = name, home / "node.log"
        self.is_paused = False
        folders = {f"XDG_{kind}_HOME": str(home / kind.lower()) for kind in ("DATA", "STATE", "CACHE")}
        #: The variables with which a program of the test, or `huddle`, finds this node.
        self.environment = {**os.environ, "HUDDLE_SOCKET": str(home / "node.sock"), "HUDDLE_NODE": name}
        self._own_environment = {**self.environment, **folders, "HOME": str(home)}
        self._spawn, self._command = spawn, command
        #: The requests that have set its faults, and how many of them the process has seen.
        self._faults: list[Line] = []
        self._applied = 0
        home.mkdir(0o700)

    @property
    def is_running(self) -> bool:
        return hasattr(self, "_process") and self._process.poll() is None

    def pause(self) -> None:
        """Freezes the process, as a suspended laptop is."""
        self._process.send_signal(signal.SIGSTOP)
        os.waitid(os.P_PID, self._process.pid, os.WSTOPPED | os.WEXITED | os.WNOWAIT)
        self.is_paused = True

    def resume(self) -> None:
        """Continues a paused process."""
        self._process.send_signal(signal.SIGCONT)
        self.is_paused = False
        self._apply_faults()

    def kill(self) -> None:
        """Ends the process with SIGKILL; its files stay."""
        if hasattr(self, "_process"):
            self._process.kill()
            self._process.wait()
        if hasattr(self, "_connection"):
            self.close()
        self.is_paused = False

    def restart(self) -> None:
        """Kills the node if it runs, and starts it from its files, with the cluster's faults."""
        self.kill()
        self._start()
        self._connection = Connection(self.path)
        self._applied = 0
        self._apply_faults()

    def _launch(self, *options: str) -> None:
        self._start(*options)
        super().__init__(self.environment["HUDDLE_SOCKET"])
        self.fingerprint: str = self.status()["node"]["fingerprint"]

    def _start(self, *options: str) -> None:
        def run() -> None:
            with self.log.open("ab") as log:
                self._process = subprocess.Popen(
                    [*self._command, f"--name={self.name}", *options], env=self._own_environment,
                    stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=log, start_new_session=True)

        self._spawn(run)
        assert self._process.stdout
        with self._process.stdout as output:
            greeting = output.readline() if select.select([output], [], [], 60)[0] else b""
        if not greeting or greeting.startswith(b'{"error"'):
            self.kill()
            log = self.log.read_text(errors="replace")
            raise HuddleError("start", f"{self.name} did not start: {log[-1000:].strip()}")

    def _add_fault(self, request: Line) -> None:
        self._faults.append(request)
        self._apply_faults()

    def _apply_faults(self) -> None:
        while self.is_running and not self.is_paused and self._applied < len(self._faults):
            try:
                self.request(**self._faults[self._applied])
            except HuddleError:
                del self._faults[self._applied]
                raise
            self._applied += 1


class Cluster:
    """A room of `huddle up` processes, which end with the cluster, or with this process if it is killed."""

    def __init__(self, program: str | None = None) -> None:
        found = shutil.which(program or os.environ.get("HUDDLE_PROGRAM") or "huddle")
        if not found:
            raise HuddleError("notInstalled", "cannot find the huddle program",
                              "install it, or set HUDDLE_PROGRAM to its path")
        self.nodes: list[LocalNode] = []
        self._command = [os.path.abspath(found), "up", "--loopback", "--json", f"--parent={os.getpid()}"]
        # The path of a socket must be short.
        self._folder = Path(tempfile.mkdtemp(prefix="huddle-", dir="/tmp"))
        # A node ends with the thread that started it, so one thread starts them all.
        self._parent = ThreadPoolExecutor(1)

    def start(self, *names: str, policy: Literal["available", "majority"] = "available") -> list[LocalNode]:
        """Starts a node for each name, and waits until all are in the room; the first sets `policy`."""
        for name in names:
            inviter = next((node for node in self.nodes if node.is_running and not node.is_paused), None)
            if self.nodes and not inviter:
                raise HuddleError("notRunning", "no node is left to invite another", "restart one first")
            node = LocalNode(name, self._folder / str(len(self.nodes)),
                             lambda run: self._parent.submit(run).result(), self._command)
            self.nodes.append(node)
            node._launch(*(["--no-room"] if inviter else ["--room=test", f"--policy={policy}"]))
            if inviter:
                node.request("room.join", target=inviter.request("invite.open")["link"])
        started = self.nodes[len(self.nodes) - len(names):]
        self.wait_until(lambda: all(self._sees(node, started) for node in started), "the room to form")
        # Messages reach only the participants that their sender knows of, and a read brings it up to date.
        for node in started:
            node.request("session.join", session="room")
        for node in self.nodes:
            if node.is_running and not node.is_paused and self._sees(node, started):
                node.values.all()
        return started

    def impair(self, conditions: str, *nodes: LocalNode) -> None:
        """Applies conditions to the packets that these nodes, or all, send; "" removes them."""
        for node in nodes or self.nodes:
            node._add_fault({"op": "fault.set", "conditions": conditions})

    def partition(self, *groups: Iterable[LocalNode] | LocalNode) -> None:
        """Cuts each group off from all other nodes."""
        for group in groups:
            inside = [group] if isinstance(group, LocalNode) else list(group)
            for node in self.nodes:
                others = [other.fingerprint for other in self.nodes if (other in inside) != (node in inside)]
                node._add_fault({"op": "fault.set", "cut": others})

    def heal(self, wait: bool = True) -> None:
        """Ends all partitions, and waits until the nodes that run share one view."""
        for node in self.nodes:
            node._add_fault({"op": "fault.clear", "cutsOnly": True})
        if wait:
            self.settle()

    def settle(self, timeout: float = 30) -> None:
        """Waits until the nodes that run and are not paused share one view, as after a restart."""
        live = [node for node in self.nodes if node.is_running and not node.is_paused]

        def is_settled() -> bool:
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
        """Kills all nodes, and deletes their files."""
        for node in self.nodes:
            node.kill()
        self._parent.shutdown()
        shutil.rmtree(self._folder, ignore_errors=True)

    def __enter__(self) -> Cluster:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    @staticmethod
    def _sees(node: LocalNode, others: list[LocalNode]) -> bool:
        present = {member.fingerprint for member in node.members() if member.is_present}
        return all(other is node or other.fingerprint in present for other in others)
