"""`huddle lock` under signals, on a terminal and from cron."""

import json
import os
import re
import select
import shlex
import shutil
import signal
import subprocess
import sys
from contextlib import ExitStack
from pathlib import Path

import pytest

import huddle
from support import HUDDLE, ROOT, is_running, run, started, stop, waiter_count

#: A test may have been started with ignored signals, which every child inherits.
DEFAULTS = ["env", "--default-signal"]
LOCK = [*DEFAULTS, HUDDLE, "lock", "x", "--"]
ECHO = """import os, signal
# SIGCONT follows the supervisor's SIGTERM, in case a process is stopped.
numbers = signal.valid_signals() - {signal.SIGCONT}
signal.pthread_sigmask(signal.SIG_BLOCK, numbers)
print(os.getpid())
while True: print(int(signal.sigwait(numbers)))
"""


def parent_of(pid):
    return int(Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()[1])


@pytest.mark.parametrize("victim", ["group", "command", "supervisor"])
def test_a_descendant_in_another_session_ends_before_the_lock_passes_on(mesh, victim):
    ada, = mesh.start("ada")
    script = "trap '' TERM; (setsid sh -c 'echo $0 $$; exec sleep 600' $$ &); sleep 600"
    with started(ada, *LOCK, "sh", "-c", script, start_new_session=True) as holder:
        command, orphan = map(int, holder.stdout.readline().split())
        os.kill({"group": -holder.pid, "command": command, "supervisor": parent_of(command)}[victim], 9)
        with ada.lock("x", timeout=60):
            assert not is_running(orphan) and not is_running(command)


def test_a_crash_behind_a_shell_ends_the_workers_too(mesh):
    ada, = mesh.start("ada")
    result = run(ada, "lock", "x", "--", "sh", "-c", "sh -c 'sleep 600 >&- 2>&- & echo $!; kill -9 $$'; exit")
    assert result.returncode == 137 and not is_running(int(result.stdout))


def test_with_close_a_background_process_runs_on_without_the_lock(mesh):
    ada, = mesh.start("ada")
    orphan = int(run(ada, "lock", "x", "--close", "--", "sh", "-c", "sleep 600 >&- 2>&- & echo $!").stdout)
    with ada.lock("x", timeout=0):
        assert is_running(orphan)
    os.kill(orphan, signal.SIGKILL)


def test_a_background_process_keeps_the_lock_but_not_the_callers_pipes(mesh, tmp_path):
    ada, = mesh.start("ada")
    os.mkfifo(tmp_path / "go")
    job = f'(read go <{tmp_path}/go; "$0" values set k late) >/dev/null 2>&1 5>&- & echo out; exit 7'
    script = 'output=$("$0" lock x -- "$0" lock y -- sh -c "$1" "$0" 5>&1); echo $output $?'
    result = subprocess.run(["sh", "-c", script, HUDDLE, job], env=ada.environment, capture_output=True,
                            timeout=60)
    assert (result.stdout, result.stderr) == (b"out 7\n", b"")
    # Together, these outlast a lease.
    for name in "xy":
        pytest.raises(huddle.Timeout, ada.lock, name, timeout=2.5)
    (tmp_path / "go").write_text("go\n")
    with ada.lock("x", timeout=60), ada.lock("y", timeout=60):
        assert ada.values.get("k").text == "late"


def test_without_a_background_process_the_lock_is_free_on_return(mesh):
    ada, = mesh.start("ada")
    for _ in range(20):
        assert run(ada, "lock", "x", "--timeout", "0s", "--", "true").returncode == 0
        assert not ada.request("lock.list")["locks"]


def test_a_background_process_ends_with_a_lost_lock(mesh):
    ada, bob, _ = mesh.start("ada", "bob", "cy")
    script = "trap '' TERM; setsid sleep 600 >&- 2>&- & echo $! $PPID"
    orphan, supervisor = map(int, run(ada, "lock", "x", "--", "sh", "-c", script).stdout.split())
    assert is_running(orphan)
    mesh.partition(ada)
    with bob.lock("x", timeout=60):
        assert not is_running(orphan)
    mesh.wait_until(lambda: not is_running(supervisor))


@pytest.mark.parametrize("send", [os.kill, os.killpg])
def test_each_signal_reaches_the_command_once(mesh, send):
    ada, = mesh.start("ada")
    with started(ada, *LOCK, sys.executable, "-uc", ECHO, start_new_session=True) as holder:
        holder.stdout.readline()
        common = [signal.SIGHUP, signal.SIGINT, signal.SIGQUIT, signal.SIGTERM, signal.SIGUSR1]
        rare = [signal.SIGABRT, signal.SIGPWR, signal.SIGXCPU, signal.SIGTTIN, signal.SIGTTOU,
                signal.SIGRTMIN, signal.SIGRTMAX]
        for number in common * 4 + rare:
            send(holder.pid, number)
            assert int(holder.stdout.readline()) == number
            # A second copy would come before this one.
            holder.send_signal(signal.SIGUSR2)
            assert int(holder.stdout.readline()) == signal.SIGUSR2


def test_the_command_inherits_ignored_signals_limits_and_descriptors(mesh):
    ada, = mesh.start("ada")
    report = ["sh", "-c", "grep '^Sig[IB]' /proc/self/status; ulimit -Hc; ls /proc/self/fd"]
    direct, wrapped = (subprocess.check_output(["env", "--ignore-signal=HUP,INT,PIPE", *wrapper, *report],
                                               env=ada.environment) for wrapper in ([], LOCK[2:]))
    assert wrapped == direct


@pytest.mark.parametrize("send", [os.kill, os.killpg])
def test_a_server_behind_a_script_keeps_the_lock_while_it_stops(mesh, send):
    number = signal.SIGTERM
    ada, = mesh.start("ada")
    with started(ada, *LOCK, "sh", "-c", '"$@"; true', "sh", sys.executable, "-uc", ECHO,
                 start_new_session=True) as holder:
        server = int(holder.stdout.readline())
        send(holder.pid, number)
        assert int(holder.stdout.readline()) == number
        with pytest.raises(huddle.Timeout):
            ada.lock("x", timeout=2)
        os.kill(server, signal.SIGKILL)
        assert (holder.stdout.read(), holder.wait(60)) == (b"", 128 + number)


class Terminal:
    def __init__(self, node, stack):
        self._master, slave = os.openpty()
        self._seen = b""
        variables = {"HISTFILE": "/dev/null", "LC_ALL": "C", "PS1": "ready>"}
        shell = subprocess.Popen([*DEFAULTS, "setsid", "--ctty", "bash", "--norc", "--noediting", "-i"],
                                 env={**node.environment, **variables},
                                 stdin=slave, stdout=slave, stderr=slave)
        os.close(slave)
        stack.enter_context(shell)
        stack.callback(os.close, self._master)
        self.type("", "ready>")

    def type(self, keys, until):
        """Returns the output before `until`."""
        os.write(self._master, keys.encode())
        while until.encode() not in self._seen:
            assert select.select([self._master], [], [], 60)[0], self._seen
            self._seen += os.read(self._master, 4096)
        before, _, self._seen = self._seen.partition(until.encode())
        return before.decode()


def test_ctrl_z_keeps_the_lock_and_ctrl_c_ends_the_script(mesh):
    ada, = mesh.start("ada")
    with ExitStack() as stack:
        terminal = Terminal(ada, stack)
        script = shlex.join([HUDDLE, "lock", "x", "--", "tr", "a-z", "A-Z"]) + "; echo continued"
        terminal.type(shlex.join(["bash", "-c", script]) + "\nfirst\n", "FIRST")
        assert "Stopped" in terminal.type("\x1a", "ready>")
        # This outlasts a lease.
        with pytest.raises(huddle.Timeout):
            ada.lock("x", timeout=5)
        # In the background, the job stops again as soon as it reads the terminal.
        terminal.type("set -b; bg\n", "Stopped")
        terminal.type("fg\nsecond\n", "SECOND")
        assert "continued" not in terminal.type("\x03", "ready>")
        terminal.type("echo status $?\n", "status 130")
        with ada.lock("x", timeout=60):
            terminal.type(shlex.join(["bash", "-c", script]) + "\n", "waiting for the lock")
            assert "continued" not in terminal.type("\x03", "ready>")


def test_ctrl_c_between_the_grant_and_the_start_ends_the_script_too(mesh):
    ada, = mesh.start("ada")
    for _ in range(10):
        with started(ada, *LOCK, "sleep", "600", start_new_session=True) as holder:
            while subprocess.run(["pgrep", "-P", str(holder.pid)], stdout=subprocess.DEVNULL).returncode:
                assert holder.poll() is None
            os.killpg(holder.pid, signal.SIGINT)
            assert holder.wait(60) == -signal.SIGINT


def test_an_interrupt_that_the_command_sends_itself_is_only_a_status(mesh):
    ada, = mesh.start("ada")
    with started(ada, *LOCK, "sh", "-c", "kill -INT $$") as holder:
        assert holder.wait(60) == 128 + signal.SIGINT


@pytest.mark.parametrize("how", ["kill", "down"])
def test_a_waiter_outlasts_a_restart_of_its_node(mesh, how):
    ada, bob, _ = mesh.start("ada", "bob", "cy")
    with ada.lock("x") as lock, started(bob, *LOCK, "echo", "ran") as waiter:
        mesh.wait_until(lambda: waiter_count(ada))
        listed, = json.loads(run(bob, "locks", "--json").stdout)["locks"]
        assert (listed["holder"]["name"], listed["token"]) == ("ada", lock.token)
        assert re.search(rb"x +room +ada +\d+ +bob\n", run(ada, "locks").stdout)
        stop(mesh, bob, how)
        assert any(b"waiting for it to return" in line for line in waiter.stderr)
        bob.restart()
        lock.release()
        assert (waiter.stdout.read(), waiter.wait()) == (b"ran\n", 0)


def test_the_conflict_code_stands_only_for_a_lock_that_is_taken(mesh):
    ada, _, cy = mesh.start("ada", "bob", "cy")
    words = ["lock", "x", "--timeout", "0s", "--conflict-exit-code", "75", "--", "false"]
    assert run(cy, *words).returncode == 1
    with ada.lock("x"):
        taken = run(cy, *words)
        assert (taken.returncode, taken.stderr) == (75, b"")
        mesh.partition(cy)
        mesh.wait_until(lambda: not cy.status()["room"]["isPrimary"])
        assert run(cy, *words).returncode == 4
        assert b"out of date" in run(cy, "locks").stdout


def test_the_manuals_cron_job_runs_once_a_day(mesh, tmp_path):
    nodes = mesh.start("ada", "bob", "cy")
    page = (ROOT / "Sources/API/Huddle/Huddle.docc/Locks.md").read_text()
    script = re.search(r"```sh\n(#!/bin/sh.*?)```", page, re.DOTALL)[1]
    command = re.search(r"^0 3 \* \* \* (.*)", page, re.MULTILINE)[1]
    for name, text in {"daily-report": script, "send-report": "echo $DAY >>runs; exit $STATUS",
                       "date": "echo $DAY"}.items():
        (tmp_path / name).write_text(text)
        (tmp_path / name).chmod(0o755)
    (tmp_path / "huddle").symlink_to(os.path.abspath(shutil.which(HUDDLE)))

    def fire(day, members, status=0):
        variables = {"DAY": day, "STATUS": str(status), "PATH": f"{tmp_path}:{os.environ['PATH']}"}
        jobs = [subprocess.Popen(command, shell=True, cwd=tmp_path, env={**node.environment, **variables})
                for node in members]
        return [job.wait(60) for job in jobs]

    assert fire("monday", nodes) + fire("monday", nodes[2:]) == [0, 0, 0, 0]
    assert fire("tuesday", nodes[:1], status=7) + fire("tuesday", nodes) == [7, 0, 0, 0]
    assert (tmp_path / "runs").read_text().split() == ["monday", "tuesday", "tuesday"]
