"""One `huddle up` process of a cluster."""

from __future__ import annotations

import os
import select
import signal
import subprocess
import time
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path

from .core.model import Line
from .errors import Disconnected, HuddleError
from .node import Node

START_TIMEOUT = 60
#: The signals that ask a process to end.
DELIBERATE = (signal.SIGHUP, signal.SIGINT, signal.SIGTERM)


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
        self._own_environment.pop("HUDDLE_HOME", None)
        self._spawn, self._command = spawn, command
        #: The cluster's faults for this node, and the requests that a paused process has yet to get.
        self._conditions = ""
        self._cuts: list[str] = []
        self._unsent: list[Line] = []
        self._is_watched = False
        self._crash: str | None = None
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
            # A test that kills or restarts a node may have sent the SIGKILL itself.
            if self._process.poll() != -signal.SIGKILL:
                self._look_for_crash()
            self._is_watched = False
            self._process.kill()
            self._process.wait()
        if hasattr(self, "_client"):
            # Messages that were posted to a killed node are lost by design.
            with suppress(HuddleError):
                self.close()
        self.is_paused = False

    def restart(self) -> None:
        """Kills the node if it runs, and starts it from its files, with the cluster's faults."""
        self.kill()
        self._check()
        self._start()
        self._open()

    def _launch(self, *options: str) -> None:
        self._start(*options)
        super().__init__(self.environment["HUDDLE_SOCKET"])
        self.fingerprint: str = self.status()["node"]["fingerprint"]

    def _start(self, *options: str) -> None:
        is_faulty = bool(self._conditions or self._cuts)
        # It sends nothing until its faults are in force.
        gate = ["--fault=loss 100%"] if is_faulty else []

        def run() -> None:
            with self.log.open("ab") as log:
                self._process = subprocess.Popen(
                    [*self._command, f"--name={self.name}", *gate, *options], env=self._own_environment,
                    stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=log, start_new_session=True)

        self._spawn(run)
        self._unsent = []
        assert self._process.stdout
        with self._process.stdout as output:
            try:
                if is_faulty:
                    self._restore_faults()
            except HuddleError:
                self.kill()
                raise
            greeting = output.readline() if select.select([output], [], [], START_TIMEOUT)[0] else b""
        if not greeting or greeting.startswith(b'{"error"'):
            self.kill()
            raise HuddleError("start", f"{self.name} did not start: {self._log_tail()}")
        self._is_watched = True

    def _restore_faults(self) -> None:
        """Uses the socket as soon as it exists, so that the node still finds its room when it starts."""
        deadline = time.monotonic() + START_TIMEOUT
        while self.is_running and time.monotonic() < deadline:
            try:
                client = Node(self.environment["HUDDLE_SOCKET"], START_TIMEOUT)
            except Disconnected:
                time.sleep(0.002)
                continue
            with client:
                client.request("fault.set", partition=self._cuts)
                client.request("fault.set", conditions=self._conditions)
            return

    def _impair(self, conditions: str) -> None:
        self._add_fault({"op": "fault.set", "conditions": conditions})
        self._conditions = conditions

    def _cut_off(self, others: list[LocalNode]) -> None:
        keys = [other.fingerprint for other in others]
        self._add_fault({"op": "fault.set", "partition": keys})
        self._cuts = sorted({*self._cuts, *keys})

    def _heal(self) -> None:
        self._add_fault({"op": "fault.clear", "cutsOnly": True})
        self._cuts = []

    def _add_fault(self, request: Line) -> None:
        self._unsent.append(request)
        self._apply_faults()

    def _apply_faults(self) -> None:
        while self.is_running and not self.is_paused and self._unsent:
            self.request(**self._unsent.pop(0))

    def _check(self) -> None:
        """Raises `HuddleError`, once, if a process has ended by itself."""
        self._look_for_crash()
        crash, self._crash = self._crash, None
        if crash:
            raise HuddleError("crashed", crash)

    def _look_for_crash(self) -> None:
        code = self._process.poll() if self._is_watched else None
        if code and -code not in DELIBERATE and code - 128 not in DELIBERATE:
            cause = signal.Signals(-code).name if code < 0 else f"exit status {code}"
            self._is_watched = False
            self._crash = f"{self.name} has crashed with {cause}; its log ends with:\n{self._log_tail()}"

    def _log_tail(self) -> str:
        return self.log.read_text(errors="replace")[-1000:].strip()
