"""`huddle lab exec`, against servers of the test's own."""

import os
import pty
import signal
import socket
import subprocess
import sys
import threading
from contextlib import contextmanager

import pytest
from support import HUDDLE, needs_namespaces

pytestmark = needs_namespaces


def command(conditions, code, *options):
    head = "import os, socket, sys, time\nsocket.setdefaulttimeout(30)\n"
    return [HUDDLE, "lab", "exec", conditions, *options, "--", sys.executable, "-uc", head + code]


def behind(conditions, code, *options):
    result = subprocess.run(command(conditions, code, *options), capture_output=True, text=True, timeout=120)
    assert result.returncode == 0, result.stderr
    return result.stdout.split()


@contextmanager
def serving(handle, host="127.0.0.1"):
    """Yields the port of a server that handles one connection."""
    family = socket.AF_INET6 if ":" in host else socket.AF_INET
    with socket.create_server((host, 0), family=family) as server:
        server.settimeout(60)

        def serve():
            with server.accept()[0] as client:
                handle(client)

        thread = threading.Thread(target=serve)
        thread.start()
        yield server.getsockname()[1]
        thread.join()


def echo(client):
    while data := client.recv(1 << 16):
        client.sendall(data)


@pytest.mark.parametrize("bound, name", [
    ("127.0.0.1", "localhost"), ("127.0.0.2", "127.0.0.2"), ("::1", "localhost"), ("127.0.0.1", "10.77.0.2")])
def test_local_servers_are_behind_the_link(bound, name):
    with serving(echo, bound) as port:
        handshake, exchange = behind("rtt 100ms", f"""
start = time.monotonic(); server = socket.create_connection(("{name}", {port}))
middle = time.monotonic(); server.sendall(b"x"); assert server.recv(1) == b"x"
print(middle - start, time.monotonic() - middle)""")
    assert float(handshake) >= 0.1 and float(exchange) >= 0.1


def test_a_closed_port_refuses_and_the_commands_own_servers_work():
    with socket.socket() as closed:
        closed.bind(("127.0.0.1", 0))
        assert behind("rtt 10ms", f"""
print(socket.socket().connect_ex((os.environ["HUDDLE_MACHINE"], {closed.getsockname()[1]})))
""") == ["111"]
    assert behind("down", """
server = socket.create_server(("127.0.0.1", 0)); client = socket.create_connection(server.getsockname())
print(server.accept()[1][0])""") == ["127.0.0.1"]


def test_a_server_may_start_after_the_command():
    code = """print(); port = int(input())
while socket.socket().connect_ex(("127.0.0.1", port)): time.sleep(0.05)"""
    with subprocess.Popen(command("lan", code), stdin=subprocess.PIPE, stdout=subprocess.PIPE) as client:
        client.stdout.readline()
        with serving(lambda _: None) as port:
            client.communicate(b"%d\n" % port, 60)
    assert client.returncode == 0


def test_what_the_command_has_sent_arrives_after_its_end():
    received = []
    with serving(lambda client: received.append(client.makefile("rb").read())) as port:
        behind("rtt 50ms rate 2Mbit/s loss 3%",
               f"socket.create_connection(('127.0.0.1', {port})).sendall(bytes(range(256)) * 400)")
    assert received == [bytes(range(256)) * 400]


def test_datagrams_keep_their_size_and_meet_one_direction():
    with socket.socket(type=socket.SOCK_DGRAM) as server:
        server.bind(("127.0.0.1", 0))
        server.settimeout(60)
        code = f"""
client = socket.socket(type=socket.SOCK_DGRAM); client.connect({server.getsockname()})
for size in 0, 9000, 1: client.send(bytes(size))
print(len(client.recv(9999)))"""
        words = command("mtu 100B", code, "--direction", "in")
        with subprocess.Popen(words, stdout=subprocess.PIPE) as client:
            arrivals = [server.recvfrom(9999) for _ in range(3)]
            for size in 101, 100:
                server.sendto(bytes(size), arrivals[0][1])
            assert client.communicate(timeout=60)[0] == b"100\n"
    assert [len(data) for data, _ in arrivals] == [0, 9000, 1]


def test_the_command_keeps_its_terminal_identity_words_and_status():
    code = """
print(os.isatty(0), os.getuid(), os.getpid(), ascii(sys.argv[1]), len(os.listdir("/proc/self/fd")))
try: os.wait()
except ChildProcessError: sys.exit(9)"""
    own, terminal = pty.openpty()
    line = [*command("wifi", code), b"\xff --json"]
    with subprocess.Popen(line, stdin=terminal, stdout=subprocess.PIPE) as run:
        words = run.communicate(timeout=60)[0].decode().split()
    os.close(own)
    os.close(terminal)
    assert words == ["True", str(os.getuid()), str(run.pid), "'\\udcff", "--json'", "4"]
    assert run.returncode == 9


def test_a_signal_reaches_the_command():
    with subprocess.Popen(command("lan", "print(); time.sleep(600)"), stdout=subprocess.PIPE) as run:
        run.stdout.readline()
        run.terminate()
        assert run.wait(60) == -signal.SIGTERM


@pytest.mark.parametrize("words, status, cause", [
    (["--", "true"], 2, "needs conditions"), (["los 2%", "--", "true"], 2, "did you mean loss"),
    (["rtt 5ms", "curl"], 2, "a command follows '--'"),
    (["lan", "--", "no-such-program"], 127, "no-such-program")])
def test_mistakes_name_their_cause(words, status, cause):
    result = subprocess.run([HUDDLE, "lab", "exec", *words], capture_output=True, text=True, timeout=60)
    assert result.returncode == status and cause in result.stderr


def test_nothing_runs_where_namespaces_are_forbidden():
    script = 'echo 0 >/proc/sys/user/max_user_namespaces; exec "$0" lab exec lan -- echo ran'
    result = subprocess.run(["unshare", "-Ur", "sh", "-c", script, HUDDLE], capture_output=True, text=True)
    assert (result.returncode, result.stdout) == (77, "") and "max_user_namespaces" in result.stderr
