"""Any programs on hosts of their own, with a network and faults that a test controls step by step."""

from __future__ import annotations

import contextlib
import json
import os
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
import warnings
from collections.abc import Iterable, Sequence
from pathlib import Path
from typing import Any, Union

from .cluster import Cluster, find_program
from .errors import HuddleError

__all__ = ["Host", "Lab"]

Word = Union[str, int, "os.PathLike[str]"]
Group = Union[str, "Host", Iterable[Union[str, "Host"]]]

# Runs on a host, and sends a new socket of its network back.
_MAKE_SOCKET = """import socket, sys
new = socket.socket(int(sys.argv[1]), int(sys.argv[2]))
socket.send_fds(socket.socket(fileno=0), [b"."], [new.fileno()])
"""


def _words(command: Sequence[Word]) -> list[str]:
    if isinstance(command, str):
        raise TypeError(f"expected a list of words, such as {command.split()!r}")
    if any(isinstance(word, (list, tuple)) for word in command):
        raise TypeError("pass each word of the command as an argument, or unpack the list with '*'")
    return [str(word) if isinstance(word, int) else os.fspath(word) for word in command]


class Host:
    """One machine of a `Lab`, which the others reach by its `name`."""

    def __init__(self, lab: Lab, name: str, index: int) -> None:
        self.name = name
        self._lab = lab
        self._index = index

    def __repr__(self) -> str:
        return f"Host({self.name!r})"

    @property
    def address(self) -> str:
        """Its IPv4 address, for the sockets of the test itself."""
        return str(self._lab._entries[self._index]["address"])

    @property
    def is_running(self) -> bool:
        return "prefix" in self._lab._entries[self._index]

    @property
    def log(self) -> str:
        """What the programs of `start` have printed."""
        path = self._lab._folder / f"{self.name}.log"
        return path.read_text(errors="replace") if path.exists() else ""

    def start(self, *command: Word, ready: Sequence[Word] | None = None) -> None:
        """Starts a program that lives as long as the host, and repeats `ready` until that succeeds."""
        self._lab.start(self, *command, ready=ready)

    def run(self, *command: Word, input: str | None = None, timeout: float = 30,
            check: bool = True) -> subprocess.CompletedProcess[str]:
        """Runs a command to its end, like `subprocess.run`, and captures its output as text."""
        pipe = subprocess.PIPE
        with self.popen(*command, stdin=pipe, stdout=pipe, stderr=pipe, text=True) as process:
            try:
                output, errors = process.communicate(input, timeout)
            except BaseException as error:
                with contextlib.suppress(ProcessLookupError):
                    os.killpg(process.pid, signal.SIGKILL)
                if isinstance(error, subprocess.TimeoutExpired):
                    error.cmd = _words(command)
                raise
        result: subprocess.CompletedProcess[str] = subprocess.CompletedProcess(
            _words(command), process.returncode, output, errors)
        if check and result.returncode != 0:
            # pytest shows this beside the exception, whose message leaves it out.
            print(errors, end="", file=sys.stderr)
            result.check_returncode()
        return result

    def popen(self, *command: Word, **options: Any) -> subprocess.Popen[Any]:
        """Starts a command in a process group of its own, like `subprocess.Popen`."""
        entry = self._lab._entries[self._index]
        if not self.is_running:
            raise HuddleError("notRunning", f"{self.name} is down", "restart it first")
        environment = dict(options.pop("env", None) or os.environ)
        for name, is_set, value in (variable.partition("=") for variable in entry["environment"]):
            environment.pop(name, None)
            if is_set:
                environment[name] = value
        # Entering the host's mounts changes the folder.
        folder = os.path.abspath(options.pop("cwd", None) or ".")
        prefix = [*entry["prefix"], "sh", "-c", 'cd "$0" && exec "$@"', folder]
        return subprocess.Popen(prefix + _words(command), env=environment, start_new_session=True, **options)

    def socket(self, family: int = socket.AF_INET, type: int = socket.SOCK_STREAM) -> socket.socket:
        """Returns a new socket in this host's network, with which the test itself can be a client."""
        own, other = socket.socketpair()
        with own:
            with other:
                self.popen(sys.executable, "-ISc", _MAKE_SOCKET, int(family), int(type), stdin=other).wait()
            descriptors = socket.recv_fds(own, 1, 1)[1]
        if not descriptors:
            raise HuddleError("lab", f"cannot make a socket on {self.name}")
        return socket.socket(fileno=descriptors[0])

    def pause(self) -> None:
        """Stops the programs of `start`; the host's kernel still acknowledges TCP data."""
        self._lab._request("pause", hosts=[self._index])

    def resume(self) -> None:
        self._lab._request("resume", hosts=[self._index])

    def kill(self) -> None:
        """Kills every process of the host; its kernel then resets and refuses connections."""
        self._lab._request("kill", hosts=[self._index])

    def cut_power(self) -> None:
        """Silences the host, and undoes what the programs of `start` have not synced."""
        self._lab.cut_power(self)

    def restart(self, wait: bool = True) -> None:
        """Starts the host and its programs again, after killing it if it runs."""
        self._lab.restart(self, wait=wait)

    def fail_disk(self, full: bool = False, sync: bool = False) -> None:
        """Makes the disk full, or its syncs fail, until the next call or restart."""
        faults = [{"index": 0, "isFull": is_full} for is_full, on in [(True, full), (False, sync)] if on]
        self._lab._request("disk", hosts=[self._index], faults=faults)


class Lab:
    """Hosts on this machine, which end with the lab, or with this process if it is killed."""

    def __init__(self, program: str | None = None, seed: int = 1) -> None:
        self.all: list[Host] = []
        self._command = [find_program(program), "lab", "hosts", "--json", f"--seed={seed}"]
        self._folder = Path(tempfile.mkdtemp(prefix="huddle-logs-"))
        self._process: subprocess.Popen[str] | None = None
        self._entries: list[dict[str, Any]] = []
        self._blocked: set[tuple[int, int]] = set()

    def hosts(self, *names: str) -> list[Host]:
        """Creates all hosts, on links without any delay or loss."""
        if self._process:
            raise ValueError("create all hosts of a lab in one call")
        self._process = subprocess.Popen(
            [*self._command, f"--out={self._folder}", "--", *names], stdin=subprocess.PIPE,
            stdout=subprocess.PIPE, text=True, start_new_session=True)
        self._receive()
        self.all = [Host(self, name, index) for index, name in enumerate(names)]
        return list(self.all)

    def start(self, hosts: Group, *command: Word, ready: Sequence[Word] | None = None) -> None:
        """Starts a program on several hosts at once, as a cluster needs it, and waits until all are ready."""
        chosen = self._indices(hosts)
        # Without `ready`, nothing else would notice before the end of the test.
        for name in _words(command)[:1] if chosen else []:
            if self.all[chosen[0]].run("sh", "-c", 'command -v "$0"', name, check=False).returncode != 0:
                raise HuddleError("notFound", f"cannot find the program {name!r}",
                                  "pass each word as an argument of its own" if " " in name else None)
        self._request("start", hosts=chosen, command=_words(command), ready=_words(ready) if ready else None)
        self._request("awaitReady", hosts=chosen)

    def impair(self, conditions: str, hosts: Group | None = None, others: Group | None = None, *,
               one_way: bool = False) -> None:
        """Replaces the conditions of the links between some hosts and others; both default to all."""
        self._request("impair", conditions=conditions, links=_links(self._pairs(hosts, others, one_way)))

    def partition(self, hosts: Group, others: Group | None = None, *, one_way: bool = False) -> None:
        """Drops all packets between some hosts and others, by default the rest, until `heal`."""
        if others is None:
            others = [host for host in self.all if host._index not in self._indices(hosts)]
        self._blocked |= self._pairs(hosts, others, one_way)
        self._request("block", links=_links(self._blocked))

    def heal(self) -> None:
        """Ends all partitions."""
        self._blocked = set()
        self._request("block", links=[])

    def cut_power(self, hosts: Group | None = None) -> None:
        """Cuts the power of several hosts at once, by default of all."""
        self._request("cutPower", hosts=self._indices(hosts))

    def restart(self, hosts: Group | None = None, *, wait: bool = True) -> None:
        """Restarts several hosts at once, by default all, and with `wait` until their programs are ready."""
        self._request("restart", hosts=self._indices(hosts))
        if wait:
            self._request("awaitReady", hosts=self._indices(hosts))

    wait_until = staticmethod(Cluster.wait_until)

    def close(self) -> None:
        """Kills all hosts, and deletes their files; raises `HuddleError` if a program has crashed."""
        try:
            if self.all:
                self._request("finish")
        finally:
            self.all = []
            if self._process and self._process.returncode is None:
                self._process.communicate()
            shutil.rmtree(self._folder, ignore_errors=True)

    def __enter__(self) -> Lab:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def _indices(self, group: Group | None) -> list[int]:
        members: Iterable[str | Host] = self.all
        if group is not None:
            members = [group] if isinstance(group, (str, Host)) else group
        names = [host.name for host in self.all]
        wanted = [member if isinstance(member, str) else member.name for member in members]
        if unknown := [name for name in wanted if name not in names]:
            raise ValueError(f"{unknown[0]!r} is not one of this lab's hosts: {', '.join(names) or 'none'}")
        return sorted(set(map(names.index, wanted)))

    def _pairs(self, hosts: Group | None, others: Group | None, one_way: bool) -> set[tuple[int, int]]:
        receivers = self._indices(others)
        pairs = {(one, other) for one in self._indices(hosts) for other in receivers if one != other}
        if not pairs:
            raise ValueError("a link needs hosts on both sides")
        return pairs if one_way else pairs | {(other, one) for one, other in pairs}

    def _request(self, operation: str, **fields: Any) -> None:
        if not self.all or not self._process:
            raise HuddleError("notRunning", "the lab has no hosts", "create them with 'hosts'")
        print(json.dumps({"op": operation, **fields}), file=self._process.stdin, flush=True)
        self._receive()

    def _receive(self) -> None:
        assert self._process and self._process.stdout
        try:
            line = self._process.stdout.readline()
        except BaseException:
            # The answer would be taken for that of the next request.
            self.all = []
            self._process.terminate()
            raise
        reply = json.loads(line) if line else {"error": {"code": "lab", "message": "the lab has ended"}}
        if error := reply.get("error"):
            raise HuddleError(error["code"], error["message"], error.get("hint"))
        self._entries = reply["hosts"]
        for text in reply["warnings"]:
            warnings.warn(text, stacklevel=4)


def _links(pairs: Iterable[tuple[int, int]]) -> list[dict[str, int]]:
    return [{"from": sender, "to": receiver} for sender, receiver in pairs]
