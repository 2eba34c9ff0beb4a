"""Tools/check-api accepts a break of the API only if the changelog names it."""

import pytest

CHANGELOG = """# Changelog

The overview mentions `Room.name`.

### 3.0.0

#### Swift

- `Room.send(_:to:)`, `Room.size` and `Policy.strict` have changed. Room.close() is gone.

### 2.0.0

- `Room.leave()` has changed.
"""


def check(repository, *lines, status, changelog=CHANGELOG):
    report = "\n/* Removed Decls */\n" + "".join(f"{line}\n" for line in lines) + "\n/* Others */\n"
    return repository.run("python3", "Tools/support/api_breaks.py", repository.write("report.txt", report),
                          repository.write("Changelog.md", changelog), status=status)


def test_a_report_of_headings_has_no_break(repository):
    assert "all 0 breaks" in check(repository, status=0)


def test_named_breaks_are_accepted(repository):
    assert "all 3 breaks" in check(
        repository,
        "Func Room.send(_:to:) has been renamed to Func send(_:to:on:)",
        "Accessor Room.size.Set() has been removed",
        "EnumElement Policy.strict has been added as a new enum case",
        status=0)


@pytest.mark.parametrize("kind, name", [
    ("Func", "Room.send(_:)"),  # Another overload is named.
    ("Func", "Session.send(_:to:)"),  # Another type's member is named.
    ("Struct", "Room"),  # Only its members are named.
    ("Func", "Room.close()"),  # It is not in a code span.
    ("Func", "Room.leave()"),  # An earlier version names it.
    ("Var", "Room.name"),  # No version names it.
])
def test_any_other_break_fails(repository, kind, name):
    output = check(repository, "Var Room.size has been removed", f"{kind} {name} has been removed", status=1)
    error, = output.splitlines()
    assert error.startswith(f"error: {kind} {name} has been removed") and f"`{name}`" in error


def test_a_line_of_unknown_form_fails(repository):
    assert "error: unreadable" in check(repository, "unreadable", status=1)


def test_a_changelog_without_versions_names_nothing(repository):
    output = check(repository, "Var Room.size has been removed", status=1, changelog="`Room.size`")
    assert output.startswith("error: Var Room.size")
