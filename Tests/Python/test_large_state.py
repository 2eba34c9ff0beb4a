"""A session at its limits, on real nodes."""

import json
from contextlib import ExitStack, closing

from support import RawClient, run


def backup(count, value, start=0):
    entries = [{"key": f"job/{number:06}", "value": value} for number in range(start, start + count)]
    return json.dumps({"values": entries}).encode()


def test_100000_keys_are_imported_watched_joined_recovered_and_exported(mesh):
    ada, bob = mesh.start("ada", "bob")
    with bob.values.watch(prefix="job/01") as watch:
        assert run(ada, "values", "import", "-", data=backup(100_000, "new")).returncode == 0
        assert [watch.receive(60)[0] for _ in range(10_000)] == [f"job/01{n:04}" for n in range(10_000)]
    usage = ada.status()["room"]["usage"]
    assert usage["isNearlyFull"] and usage["sessions"][0]["keys"] == usage["sessionKeyLimit"] == 100_000
    status = run(ada, "status").stdout
    assert b"100 % full" in status and b"session 'room' has reached its limit of 100000 keys" in status
    assert b"the limit is 100000 keys" in run(bob, "values", "set", "more", "1").stderr
    bob.values.set("here", "bob", ephemeral=True)
    bob.values.set("job/099999", "done")
    cy, = mesh.start("cy")
    for node in ada, bob, cy:
        node.kill()
    for node in ada, bob, cy:
        node.restart()
    mesh.settle(120)
    exported = json.loads(run(cy, "values", "export").stdout)["values"]
    assert exported == json.loads(backup(99_999, "new"))["values"] + [{"key": "job/099999", "value": "done"}]
    assert list(cy.values.all(prefix="job/01", limit=2)) == ["job/010000", "job/010001"]
    assert len(json.loads(run(cy, "values", "list", "--limit", "150", "--json").stdout)["values"]) == 150
    result = run(cy, "values", "import", "-", "--replace", data=backup(3000, "x", start=99_000))
    assert result.stdout == b"imported 3000 values, and deleted 99000\n"


def test_an_import_past_a_limit_changes_nothing(mesh):
    ada, = mesh.start("ada")
    for data, reason in (backup(100_001, ""), b"100000"), (backup(2049, "v" * 16_320), b"32 MiB"):
        result = run(ada, "values", "import", "-", data=data)
        assert result.returncode == 2 and reason in result.stderr
    assert run(ada, "values", "import", "-", data=backup(2048, "v" * 16_326)).returncode == 0
    assert ada.status()["room"]["usage"]["sessions"][0]["bytes"] == 32 << 20
    result = run(ada, "values", "import", "-", data=backup(4000, "w", start=5000))
    assert result.returncode == 1 and b"33554432 bytes" in result.stderr
    assert ada.values.get("job/005000") is None


def test_unfinished_imports_share_a_bounded_memory(mesh):
    ada, = mesh.start("ada")

    def send(client):
        for part in range(280):
            values = json.loads(backup(7, "v" * 16_000, start=7 * part))["values"]
            if "error" in (reply := client.ask(op="values.import", values=values, more=True)):
                return reply["error"]["code"]
        return None

    with ExitStack() as stack:
        clients = [stack.enter_context(closing(RawClient(ada))) for _ in range(3)]
        assert [send(client) for client in clients] == [None, None, "busy"]
        assert clients[0].ask(op="values.import", values=[])["imported"] == 1960
    with closing(RawClient(ada)) as client:
        assert send(client) is None


def test_a_watch_that_is_busy_with_an_import_misses_no_later_write(mesh):
    ada, = mesh.start("ada")
    with ada.values.watch(prefix="job/") as watch:
        assert run(ada, "values", "import", "-", data=backup(20_000, "old")).returncode == 0
        for start in range(15_000, 21_000, 1000):
            assert run(ada, "values", "import", "-", data=backup(1000, "new", start)).returncode == 0
        ada.values.delete("job/000000")
        ada.values.set("job/end", "")
        mirror = {}
        while "job/end" not in mirror:
            key, value = watch.receive(60)
            mirror[key] = value and value.text
    assert mirror == {"job/000000": None, **{key: value.text for key, value in ada.values.all().items()}}
