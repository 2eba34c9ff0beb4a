"""Rooms whose homes are recorded for later versions to open; see test_stored_rooms.py.

    stored_rooms.py ARCHIVE SITUATION [OPTION OF 'huddle up'...]

HUDDLE_PROGRAM and HUDDLE_PRODUCTS name the version that makes the room. The archive has a home for each
member, and `expected.json` with what that same version shows when it opens a copy of them.
"""

import json
import os
import select
import shutil
import signal
import subprocess
import sys
import tarfile
import tempfile
from contextlib import contextmanager
from pathlib import Path

from huddle.cluster import Cluster

HUDDLE = os.environ["HUDDLE_PROGRAM"]
PRODUCTS = Path(os.environ["HUDDLE_PRODUCTS"])
TIMEOUT = 120


def read_line(process):
    assert select.select([process.stdout], [], [], TIMEOUT)[0]
    return process.stdout.readline().decode().strip()


class Member:
    """A home, and the node that runs in it."""

    def __init__(self, home, options=()):
        self.home = home
        self.options = options
        self.environment = {**os.environ, "HUDDLE_HOME": str(home)}
        self.environment.pop("HUDDLE_SOCKET", None)
        # A test's node must not delay this machine's sleep.
        self.environment["DBUS_SYSTEM_BUS_ADDRESS"] = f"unix:path={home}/no-bus"
        self.process = None

    def up(self, *options, near=None):
        address = [f"--at=127.0.0.1:{near.port}"] if near else []
        self.process = subprocess.Popen(
            [HUDDLE, "up", "--loopback", "--json", f"--parent={os.getpid()}", f"--name={self.home.name}",
             *self.options, *address, *options], env=self.environment, bufsize=0, stdout=subprocess.PIPE)
        greeting = json.loads(read_line(self.process))
        assert "damagedDatabase" not in greeting
        self.port = greeting["port"]

    def join(self, inviter):
        self.up("--no-room")
        self.run("join", inviter.run("invite", "--link").strip())

    def stop(self, number=signal.SIGTERM):
        if self.process:
            self.process.send_signal(number)
            self.process.communicate(timeout=TIMEOUT)
        self.process = None

    def run(self, *arguments, program=HUDDLE, check=True, **options):
        return subprocess.run([program, *arguments], env=self.environment, text=True, check=check,
                              stdout=subprocess.PIPE, timeout=TIMEOUT, **options).stdout

    def query(self, *arguments):
        return json.loads(self.run(*arguments, "--json"))

    def set(self, **values):
        for key, value in values.items():
            self.run("values", "set", key, value)

    def move(self):
        assert self.run("propose", program=PRODUCTS / "RoomProgram") == "[7]\n"

    def ask_office(self, *lines):
        """Returns all that a ticket office prints for these lines."""
        text = "".join(f"{line}\n" for line in lines)
        return self.run(program=PRODUCTS / "TicketOffice", input=text).splitlines()

    def describe(self):
        """Returns what the node holds, without asking another member."""
        status = self.query("status")
        sessions = ["room"] + ["game"] * any(each["activity"] == "huddle.game" for each in status["sessions"])
        conflicts = self.query("values", "conflicts", "--local")
        # Version 1 has no count.
        assert conflicts.pop("count", len(conflicts["conflicts"])) == len(conflicts["conflicts"])
        # A node names only the authors that it has met; all nodes know them by `participant`.
        for conflict in conflicts["conflicts"]:
            for side in conflict["kept"], *conflict["lost"]:
                del side["author"]
        return {
            "identity": [status["node"]["name"], status["node"]["fingerprint"]],
            "room": [status["room"]["name"], status["room"]["id"], status["room"]["policy"]],
            "members": sorted([each["name"], each["fingerprint"]] for each in status["room"]["members"]
                              if (self.home.parent / each["name"]).is_dir()),
            "values": {name: self.query("values", "list", "--local", "--session", name)["values"]
                       for name in sessions},
            "conflicts": conflicts,
        }


def wait_for_one_view(members):
    def is_settled():
        rooms = [member.query("status")["room"] for member in members]
        return all(room.get("viewSize") == len(members) and room["isUsable"] and room["isPrimary"]
                   and room["applied"] == rooms[0]["applied"] for room in rooms)

    Cluster.wait_until(is_settled, "one view of the room", TIMEOUT)


def start_together(members):
    for member in members:
        member.up(near=None if member is members[0] else members[0])
    wait_for_one_view(members)


@contextmanager
def members_in(folder, names=None, options=()):
    names = names or sorted(home.name for home in folder.iterdir() if home.is_dir())
    members = [Member(folder / name, options) for name in names]
    try:
        yield members
    finally:
        for member in members:
            member.stop(signal.SIGKILL)


@contextmanager
def copy_of(folder):
    with tempfile.TemporaryDirectory(prefix="huddle-", dir="/tmp") as copy:
        shutil.copytree(folder, copy, dirs_exist_ok=True)
        with members_in(Path(copy)) as members:
            yield members


def describe_apart(members):
    """Starts each member by itself."""
    result = {}
    for member in members:
        member.up()
        result[member.home.name] = member.describe()
        member.stop()
    return result


def describe_together(members):
    """Returns what all members agree on, once they have met."""
    start_together(members)
    first, *others = [member.describe() for member in members]
    for other in others:
        assert {**other, "identity": first["identity"]} == first, (first, other)
    # A merge of version 1 gives what it takes over a new revision, which differs from run to run.
    shared = {
        "members": first["members"],
        "values": {name: {each["key"]: each["value"] for each in values}
                   for name, values in first["values"].items()},
        "conflicts": first["conflicts"],
    }
    if any(each["activity"] == "huddle.tickets" for each in members[0].query("status")["sessions"]):
        shared["tickets"] = [sorted(member.ask_office("list")) for member in members]
    return shared


# Each situation returns the number of arbiter's moves that were acknowledged in the session `game`.

def found(members, policy):
    members[0].up("--room=den", f"--policy={policy}")
    for member in members[1:]:
        member.join(members[0])
    wait_for_one_view(members)
    members[0].set(topic="tea", notes="old", door="1234")


def fill(member):
    """Writes 1,024 keys and then one more, which only some versions accept."""
    values = [{"key": f"stock/{number}", "value": str(number)} for number in range(1023)]
    member.run("values", "import", "-", "--session=game", input=json.dumps({"values": values}))
    member.run("values", "set", "last", "fits", "--session=game")
    member.run("values", "set", "extra", "may not fit", "--session=game", check=False)


def lone(ada, *_):
    """A member that never had company."""
    found([ada], "available")
    ada.run("values", "delete", "door")
    ada.run("lock", "job", "--", "true")
    ada.stop()
    return 0


def power_cut(ada, bob, cy):
    """The logs have three lengths: cy's lacks acknowledged writes, and only ada's has the last one."""
    found([ada, bob, cy], "majority")
    cy.stop(signal.SIGKILL)
    fill(ada)
    ada.move()
    bob.move()
    bob.set(topic="milk")
    ada.run("values", "delete", "door")
    wait_for_one_view([ada, bob])
    bob.process.send_signal(signal.SIGSTOP)
    subprocess.run(["timeout", "0.3", HUDDLE, "values", "set", "topic", "milk"], env=ada.environment)
    ada.stop(signal.SIGKILL)
    bob.stop(signal.SIGKILL)
    return 2


def unmerged(ada, bob, _):
    """Each side has written while the other was off."""
    found([ada, bob], "available")
    bob.stop()
    ada.set(topic="milk", left="ada")
    ada.run("values", "delete", "door")
    ada.stop(signal.SIGKILL)
    bob.up()
    bob.set(topic="coffee", right="bob", notes="new")
    bob.stop(signal.SIGKILL)
    return 0


def conflicts(ada, bob, cy):
    """The sides have merged, and nobody has acknowledged the conflict."""
    unmerged(ada, bob, cy)
    start_together([ada, bob])
    assert bob.query("values", "conflicts")["conflicts"]
    bob.stop(signal.SIGKILL)
    ada.stop(signal.SIGKILL)
    return 0


def backlog(ada, bob, _):
    """A state machine has commands after its snapshot, on two sides that have yet to merge."""
    found([ada, bob], "available")
    ada.ask_office(*(f"{seat} early" for seat in range(1, 31)))
    wait_for_one_view([ada, bob])
    bob.stop()
    ada.ask_office("40 ann", "41 ann")
    ada.stop(signal.SIGKILL)
    bob.up()
    bob.ask_office("41 ben", "42 ben")
    bob.stop(signal.SIGKILL)
    return 0


def record(archive, situation, *options):
    def lasting(entry):
        is_runtime = entry.name.endswith(("-port", ".log", ".lock", "-shm", "/run"))
        entry.uid = entry.gid = 0
        entry.uname = entry.gname = ""
        return None if is_runtime else entry

    with tempfile.TemporaryDirectory(prefix="huddle-", dir="/tmp") as name:
        work, packed = Path(name) / "work", Path(name) / "packed"
        work.mkdir()
        with members_in(work, ["ada", "bob", "cy"], options) as members:
            expected = {"moves": globals()[situation](*members)}
        with tarfile.open(Path(name) / "homes.tar", "w") as tar:
            for home in sorted(work.iterdir()):
                tar.add(home, home.name, filter=lasting)
        shutil.unpack_archive(Path(name) / "homes.tar", packed)
        with copy_of(packed) as members:
            expected["apart"] = describe_apart(members)
        with copy_of(packed) as members:
            expected["together"] = describe_together(members)
        (packed / "expected.json").write_text(json.dumps(expected))
        with tarfile.open(archive, "x:gz") as tar:
            for item in sorted(packed.iterdir()):
                tar.add(item, item.name, filter=lasting)


if __name__ == "__main__":
    record(*sys.argv[1:])
