"""The homes that released versions have left behind open whole; stored_rooms.py has recorded them."""

import json
import shutil
from pathlib import Path

import pytest
from stored_rooms import PRODUCTS, copy_of, describe_apart, describe_together, wait_for_one_view

ARCHIVES = sorted((Path(__file__).parent.parent / "Recordings").glob("*/rooms/*.tar.gz"))


def upgrade(apart, archive):
    """Changes what each member showed by itself in version 1 into what it must show now."""
    for member in apart.values():
        member["room"][2] = "majority"
    if archive.startswith("power-cut"):
        # Version 1 formed no view without a majority, and so hid the last acknowledged write.
        bob, cy = (apart[name]["values"]["room"] for name in ("bob", "cy"))
        door, = (each for each in bob if each["key"] == "door")
        bob.remove(door)
        cy.insert(0, door)


@pytest.fixture(params=ARCHIVES, ids=lambda path: f"{path.parts[-3]}-{path.name.split('.')[0]}")
def room(request, tmp_path):
    shutil.unpack_archive(request.param, tmp_path)
    with copy_of(tmp_path) as members:
        expected = json.loads((tmp_path / "expected.json").read_text())
        if request.param.parts[-3].startswith("1."):
            upgrade(expected["apart"], request.param.name)
        yield members, expected


def test_there_are_recordings():
    assert len(ARCHIVES) >= 8


def test_each_member_has_what_it_had(room):
    members, expected = room
    assert describe_apart(members) == expected["apart"]


def test_the_members_meet_and_go_on(room):
    members, expected = room
    assert describe_together(members) == expected["together"]
    for member in members:
        assert member.run("moves", program=PRODUCTS / "RoomProgram") == f"{expected['moves']}\n"
    # Some of these rooms were full by the limits of their version.
    later = json.dumps({"values": [{"key": "later", "value": "fits"}]})
    members[-1].run("values", "import", "-", "--session=game", input=later)
    members[0].move()
    wait_for_one_view(members)
    assert len({member.query("status")["room"]["state"] for member in members}) == 1
