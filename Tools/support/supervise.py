"""Runs a command with a time limit, and ends all its descendants; see Tools/supervise."""

from __future__ import annotations

import ctypes
import os
import signal
import sys
import time
from contextlib import suppress
from pathlib import Path
from typing import NamedTuple

PR_SET_PDEATHSIG = 1
PR_SET_CHILD_SUBREAPER = 36
TIMED_OUT = 124
#: The seconds that a command has to clean up after SIGTERM.
GRACE = 10
SIGNALS = {signal.SIGALRM, signal.SIGCHLD, signal.SIGHUP, signal.SIGINT, signal.SIGQUIT, signal.SIGTERM}


class Process(NamedTuple):
    pid: int
    is_runnable: bool
    cpu_seconds: int


def descendants() -> set[Process]:
    children: dict[int, list[Process]] = {}
    for name in filter(str.isdigit, os.listdir("/proc")):
        with suppress(OSError):
            # The fields follow the program's name, which may contain any character; see proc(5).
            fields = Path("/proc", name, "stat").read_bytes().rpartition(b")")[2].split()
            seconds = (int(fields[11]) + int(fields[12])) // os.sysconf("SC_CLK_TCK")
            children.setdefault(int(fields[1]), []).append(Process(int(name), fields[0] == b"R", seconds))
    found = children.pop(os.getpid(), [])
    for process in found:
        found.extend(children.pop(process.pid, []))
    return set(found)


def reap(command: int) -> int | None:
    """Collects the children that have ended, and returns the command's status if it is among them."""
    while True:
        pid, status = os.waitpid(-1, os.WNOHANG)
        if pid == 0:
            return None
        if pid == command:
            code = os.waitstatus_to_exitcode(status)
            return code if code >= 0 else 128 - code


def terminate(command: int) -> None:
    with suppress(ProcessLookupError):
        os.killpg(command, signal.SIGTERM)
    deadline = time.monotonic() + GRACE
    while reap(command) is None and (left := deadline - time.monotonic()) > 0:
        signal.sigtimedwait({signal.SIGCHLD}, left)


def kill_descendants() -> None:
    # A process can fork between the listing and the signal, so this repeats until no child is left.
    with suppress(ChildProcessError):
        while True:
            for process in descendants():
                with suppress(ProcessLookupError, PermissionError):
                    os.kill(process.pid, signal.SIGKILL)
            os.wait()


def wait(command: int, seconds: int, extends_while_busy: bool) -> int:
    signal.setitimer(signal.ITIMER_REAL, seconds, seconds)
    earlier: set[Process] = set()
    while (status := reap(command)) is None:
        received = signal.sigwait(SIGNALS)
        # A blocked signal arrives even if it is ignored, as SIGHUP is under nohup.
        if received == signal.SIGCHLD or signal.getsignal(received) == signal.SIG_IGN:
            continue
        if received == signal.SIGALRM and extends_while_busy:
            current = descendants()
            # A runnable process that has used no time is starved, and not stuck.
            if current != earlier or any(process.is_runnable for process in current):
                earlier = current
                continue
        terminate(command)
        return TIMED_OUT if received == signal.SIGALRM else 128 + received
    return status


def prctl(option: int, value: int) -> None:
    if ctypes.CDLL(None, use_errno=True).prctl(option, value, 0, 0, 0) != 0:
        raise OSError(ctypes.get_errno(), f"prctl option {option} failed")


def main(limit: str, *arguments: str) -> int:
    # A subreaper becomes the parent of every orphan, including daemons in their own session.
    prctl(PR_SET_CHILD_SUBREAPER, 1)
    # The command must not go on building in a folder that its killed caller had locked.
    prctl(PR_SET_PDEATHSIG, signal.SIGTERM)
    signal.pthread_sigmask(signal.SIG_BLOCK, SIGNALS)
    try:
        command = os.posix_spawnp(
            arguments[0], arguments, os.environ, setpgroup=0, setsigmask=(),
            setsigdef=SIGNALS | {signal.SIGPIPE, signal.SIGXFSZ},
            file_actions=[(os.POSIX_SPAWN_OPEN, 0, os.devnull, os.O_RDONLY, 0)])
    except OSError as error:
        print(f"Tools/supervise: cannot run '{arguments[0]}': {error.strerror}", file=sys.stderr)
        return 127
    try:
        return wait(command, int(limit.removeprefix("idle:")), limit.startswith("idle:"))
    finally:
        kill_descendants()


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
