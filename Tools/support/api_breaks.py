"""Fails unless the changelog names every break in a report of `swift api-digester`; see Tools/check-api."""

from __future__ import annotations

import re
import sys
from pathlib import Path


def announced(changelog: str) -> set[str]:
    """Returns the code spans of the newest version's section; an earlier one announces no new break."""
    sections = re.split(r"^#+ \d+\.\d+\.\d+\b.*$", changelog, flags=re.MULTILINE)
    return set(re.findall(r"`([^`\n]+)`", sections[1])) if len(sections) > 1 else set()


def breaks(report: str) -> list[str]:
    # The report has a heading for each kind of change, whether or not it found any.
    return [line for line in report.splitlines() if line.strip() and not line.startswith("/*")]


def declaration(line: str) -> str:
    """Returns `Type.member(label:)` from a line such as "Func Type.member(label:) has been removed"."""
    name = line.partition(" ")[2].partition(" ")[0] or line
    # Users know a synthesized equality by its operator.
    name = re.sub(r"__derived_(struct|enum)_equals", "==", name)
    return re.sub(r"\.(Get|Set|Modify|Read)\(\)$", "", name)


def main(report: str, changelog: str) -> int:
    names = announced(Path(changelog).read_text(encoding="utf-8"))
    found = breaks(Path(report).read_text(encoding="utf-8"))
    unannounced = [line for line in found if declaration(line) not in names]
    for line in unannounced:
        print(f"error: {line}; undo that, or name `{declaration(line)}` under the changelog's newest version")
    if unannounced:
        return 1
    print(f"verdict: the changelog names all {len(found)} breaks of the API")
    return 0


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
