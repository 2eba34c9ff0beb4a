"""The fixture `lab`, and the disks of its hosts."""

import os
import re
import shutil
import signal
import socket
import subprocess
import sys
import time
import warnings

import pytest
from huddle import HuddleError
from support import ROOT, needs_namespaces

pytestmark = needs_namespaces

ECHO = """import socket, threading
def serve(client):
    while data := client.recv(100):
        client.sendall(data)
server = socket.create_server(("", 7))
while True:
    threading.Thread(target=serve, args=[server.accept()[0]]).start()
"""
KNOCK = [sys.executable, "-c", "import socket; socket.create_connection(('localhost', 7))"]
# Evaluates the text of each connection in the host's data folder, and answers with the error number.
CLERK = """import ctypes, mmap, os, socket
os.chdir(os.environ["HUDDLE_DATA"])
def file(name, flags=0):
    return os.open(name, os.O_CREAT | os.O_RDWR | flags)
server = socket.create_server(("", 7))
while True:
    client = server.accept()[0]
    try:
        exec(client.recv(4000))
        client.sendall(b"0")
    except OSError as error:
        client.sendall(b"%d" % error.errno)
"""


def connect(client, server, timeout=30):
    connection = client.socket()
    connection.settimeout(timeout)
    try:
        connection.connect((server.address, 7))
    except OSError:
        connection.close()
        raise
    return connection


def echo(connection, timeout=30):
    connection.settimeout(timeout)
    connection.sendall(b"x")
    return connection.recv(1)


@pytest.fixture
def pair(lab):
    server, client = lab.hosts("server", "client")
    server.start(sys.executable, "-c", ECHO, ready=KNOCK)
    return server, client


@pytest.mark.skipif(not shutil.which("redis-server"), reason="needs Redis")
def test_the_manuals_example(lab):
    page = (ROOT / "Sources/API/Huddle/Huddle.docc/PythonTests.md").read_text()
    names = {}
    exec(re.search(r"```python\n(.*?)```", page, re.DOTALL)[1], names)
    names["test_redis_keeps_a_synced_write"](lab)


def test_commands_run_on_their_host(pair, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    result = pair[1].run("sh", "-c", "hostname; id -u; pwd; getent hosts server; cat", input="typed")
    assert result.stdout.split() == f"client {os.getuid()} {tmp_path} 10.77.0.1 server typed".split()
    assert pair[1].run("sh", "-c", "exit 5", check=False).returncode == 5
    with pytest.raises(subprocess.CalledProcessError):
        pair[1].run("false")
    with pytest.raises(subprocess.TimeoutExpired):
        pair[1].run("sh", "-c", "sleep 600 & wait", timeout=0.2)


def test_links_change_step_by_step(lab, pair):
    server, client = pair
    with connect(client, server) as connection:
        lab.impair("cable rtt 200ms")
        start = time.monotonic()
        assert echo(connection) == b"x" and time.monotonic() - start >= 0.2
        lab.impair("")
        lab.partition(server, one_way=True)
        with pytest.raises(socket.timeout):
            echo(connection, 0.5)
        lab.heal()
        connection.settimeout(30)
        assert connection.recv(1) == b"x"


def test_a_pause_holds_the_answer_back(pair):
    server, client = pair
    with connect(client, server) as connection:
        server.pause()
        with pytest.raises(socket.timeout):
            echo(connection, 0.3)
        server.resume()
        connection.settimeout(30)
        assert connection.recv(1) == b"x"


def test_a_kill_refuses_and_a_power_cut_is_silent(pair):
    server, client = pair
    server.pause()
    server.kill()
    with pytest.raises(ConnectionRefusedError):
        connect(client, server)
    with pytest.raises(HuddleError, match="server is down"):
        server.run("true")
    server.restart()
    with connect(client, server) as connection:
        assert echo(connection) == b"x"
        server.cut_power()
        with pytest.raises(socket.timeout):
            echo(connection, 0.5)
    server.restart()
    with connect(client, server) as connection:
        assert echo(connection) == b"x"


def test_a_slow_ready_command_gets_more_time(lab):
    server, _ = lab.hosts("server", "client")
    server.start("sleep", "600", ready=["sleep", "4"])
    lab.wait_until(lambda: "did not end within 3 s" in server.log)


def test_mistakes_name_their_cause(lab, pair):
    with pytest.raises(HuddleError, match="did you mean loss"):
        lab.impair("los 5%")
    with pytest.raises(ValueError, match="both sides"):
        lab.partition(pair)
    with pytest.raises(ValueError, match="'db' is not one"):
        lab.partition("db")
    with pytest.raises(HuddleError, match="each word as an argument"):
        pair[1].start("sleep 5")
    with pytest.raises(HuddleError, match="no port"):
        pair[1].start("sh", "-c", "echo no port; exit 1", ready=["false"])
    with pytest.raises(HuddleError, match="on client has failed: exit status 1"):
        lab.close()


def test_hosts_end_with_a_killed_test(lab, tmp_path):
    marker = f"sleep 600.{os.getpid()}"
    code = f"from huddle.lab import Lab; Lab().hosts('a', 'b')[0].start(*{marker!r}.split()); input()"

    def is_left():
        return subprocess.run(["pgrep", "-fx", marker], capture_output=True).returncode == 0

    environment = {**os.environ, "TMPDIR": str(tmp_path)}
    with subprocess.Popen([sys.executable, "-c", code], stdin=subprocess.PIPE, env=environment) as test:
        lab.wait_until(is_left)
        test.send_signal(signal.SIGKILL)
    lab.wait_until(lambda: not is_left())


class Disk:
    def __init__(self, lab):
        self.host, self.client = lab.hosts("server", "client")
        self.host.start(sys.executable, "-c", CLERK, ready=KNOCK)

    def do(self, code):
        with connect(self.client, self.host) as connection:
            connection.sendall(code.encode())
            return int(connection.recv(10))

    def after_power_cut(self, *names):
        self.host.cut_power()
        self.host.restart()
        return [self.host.run("sh", "-c", f'cat "$HUDDLE_DATA/{name}"').stdout for name in names]


def test_a_power_cut_undoes_exactly_what_was_not_synced(lab):
    disk = Disk(lab)
    synced = "f = file('%s'); os.write(f, b'old' * 3000); os.fsync(f); "
    old = "old" * 3000
    cases = {
        "os.write(f, b'new')": old,
        "os.pwrite(f, b'new' * 2000, 4000)": old,
        "os.pwritev(f, [b'a', b'b' * 5000], 1)": old,
        "os.lseek(f, 5, 0); os.writev(f, [b'a', b'b'])": old,
        "os.write(file(name, os.O_APPEND), b'new')": old,
        "os.copy_file_range(f, f, 100, 0, 5000)": old,
        "os.lseek(f, 1, 0); os.sendfile(f, file(name), 5000, 100)": old,
        "os.pwrite(f, b'new', 0); os.rename(name, 'x'); os.rename('x', name); os.chmod(name, 0o400)": old,
        "os.write(f, b'one'); os.fdatasync(file(name)); os.write(f, b'two')": old + "one",
        "os.write(file(name, os.O_DSYNC | os.O_APPEND), b'new')": old + "new",
        "os.write(f, b'x'); os.write(file(name, os.O_TRUNC), b'new')": "",
        "os.pwrite(f, b'x', 0); os.remove(name); os.write(file(name), b'new')": "",
    }
    for number, code in enumerate(cases):
        assert disk.do(f"name = '{number}'; " + synced % number + code) == 0
    with warnings.catch_warnings():
        warnings.simplefilter("error")
        contents = disk.after_power_cut(*range(len(cases)))
    assert dict(zip(cases, contents)) == cases


REPLACE = "f = file('d/tmp'); os.write(f, b'new'); os.fsync(f); os.rename('d/tmp', 'd/a'); "
SYNC_FOLDER = "os.fsync(os.open('d', os.O_RDONLY)); "


@pytest.mark.parametrize("code, files", [
    (REPLACE, {"d/a": "old", "d/tmp": "new"}),
    (REPLACE + SYNC_FOLDER, {"d/a": "new"}),
    (REPLACE + "os.fsync(f)", {"d/a": "new"}),
    (REPLACE + "os.sync()", {"d/a": "new"}),
    ("os.write(file('d/tmp'), b'new'); os.rename('d/tmp', 'd/a')", {"d/a": ""}),
    ("os.write(f, b'er'); os.remove('d/a'); os.rmdir('d')", {"d/a": "old"}),
    ("os.remove('d/a'); " + SYNC_FOLDER, {}),
    ("os.link('d/a', 'd/b'); " + SYNC_FOLDER + "os.remove('d/a')", {"d/a": "old", "d/b": "old"}),
    ("os.rename('d', b'\\xff')", {"d/a": "old"}),
    ("os.rename('d/a', 'd/b'); file('d/a')", {"d/a": "", "d/b": "old"}),
])
def test_a_power_cut_undoes_renames_and_deletions_that_were_not_synced(lab, code, files):
    disk = Disk(lab)
    assert disk.do("os.mkdir('d'); f = file('d/a'); os.write(f, b'old'); os.fsync(f); " + code) == 0
    # The kernel's memory outlives the program.
    disk.host.restart()
    with warnings.catch_warnings():
        warnings.simplefilter("error")
        contents = disk.after_power_cut(*files)
    names = disk.host.run("sh", "-c", 'cd "$HUDDLE_DATA" && find * -type f').stdout.split()
    assert dict(zip(files, contents)) == files and sorted(names) == sorted(files)


def test_a_power_cut_keeps_the_files_that_the_test_has_made(lab):
    disk = Disk(lab)
    disk.do("os.fsync(file('a'))")
    disk.host.run("sh", "-c", 'echo mine >"$HUDDLE_DATA/b"')
    assert disk.after_power_cut("b") == ["mine\n"]


@pytest.mark.filterwarnings("ignore:.*could not list the files")
def test_a_file_that_moves_during_syncs_keeps_exactly_one_name(lab):
    disk = Disk(lab)
    assert disk.do("""import threading
os.mkdir('d'); os.mkdir('e'); f = file('d/a'); os.write(f, b'kept'); os.fsync(f)
def move():
    while True:
        os.rename('d/a', 'e/a'); os.rename('e/a', 'd/a')
threading.Thread(target=move).start()
folder = os.open('d', os.O_RDONLY)
for _ in range(100):
    os.fsync(folder)
""") == 0
    disk.after_power_cut()
    assert disk.host.run("sh", "-c", 'cat "$HUDDLE_DATA"/*/a').stdout == "kept"


def test_a_sync_of_the_file_system_keeps_writes(lab):
    disk = Disk(lab)
    disk.do("f = file('a'); os.write(f, b'kept'); ctypes.CDLL(None).syncfs(f)")
    assert disk.after_power_cut("a") == ["kept"]


@pytest.mark.parametrize("restarts", [False, True])
def test_a_kill_neither_loses_nor_syncs_writes(lab, restarts):
    disk = Disk(lab)
    disk.do("f = file('a'); os.write(f, b'old'); os.fsync(f); os.pwrite(f, b'newer', 0)")
    disk.host.kill()
    if restarts:
        disk.host.restart()
        assert disk.do("assert os.read(file('a'), 9) == b'newer'") == 0
    assert disk.after_power_cut("a") == ["old"]


def test_a_full_disk_still_takes_overwrites(lab):
    disk = Disk(lab)
    disk.do("f = file('a'); os.write(f, b'old')")
    disk.host.fail_disk(full=True)
    steps = ["os.write(f, b'x')", "os.posix_fallocate(f, 0, 9999)", "os.pwrite(f, b'new', 0); os.fsync(f)"]
    assert list(map(disk.do, steps)) == [28, 28, 0]
    disk.host.fail_disk()
    assert disk.do("os.write(f, b'x')") == 0


def test_a_repeated_sync_does_not_save_what_a_failed_one_has_dropped(lab):
    disk = Disk(lab)
    disk.do("f, g = file('a'), file('b'); os.write(f, b'old'); os.fsync(f)")
    disk.do("os.write(f, b'new'); os.write(g, b'one')")
    disk.host.fail_disk(sync=True)
    assert [disk.do("os.fsync(f)"), disk.do("os.fsync(g)")] == [5, 5]
    disk.host.fail_disk()
    assert disk.do("os.fsync(f); os.pwrite(g, b'two', 0); os.fsync(g)") == 0
    assert disk.after_power_cut("a", "b") == ["old\0\0\0", "two"]


def test_writes_that_the_lab_cannot_undo_are_kept_and_named(lab, tmp_path):
    disk = Disk(lab)
    disk.do("f = file('a'); os.write(f, b'old'); m = mmap.mmap(f, 3); m[:] = b'new'; m.flush()")
    disk.do(f"os.write(file('{tmp_path}/b'), b'mine')")
    with pytest.warns(UserWarning) as caught:
        assert disk.after_power_cut("a") == ["new"]
    text = " ".join(str(warning.message) for warning in caught)
    assert "a is written through mmap" in text and "/b is outside $HUDDLE_DATA" in text
    assert (tmp_path / "b").read_text() == "mine"
