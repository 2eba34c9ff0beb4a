"""Copies the manual for DocC: docc_catalog.py SOURCE TARGET.

The pages link to each other as `[text](Page.md#heading)`, which any Markdown viewer can follow.
DocC follows only `doc:Page#Heading`, so the copy has that form.
"""

import re
import shutil
import sys
from pathlib import Path

FENCE = "```"


def docc_anchors(page: Path) -> dict[str, str]:
    """Returns DocC's anchor for each heading of a page, by the anchor that GitHub gives it."""
    prose = "".join(page.read_text().split(FENCE)[::2])
    return {re.sub(r"[^\w -]", "", heading.lower()).replace(" ", "-"):
            re.sub(r"[^\w-]+", "-", re.sub(r"['\"`]", "", heading)).strip("-")
            for heading in re.findall(r"^#+ (.*)", prose, re.MULTILINE)}


def convert(page: Path) -> str:
    def replace(link: re.Match[str]) -> str:
        target = page.with_name(link[1] or page.name)
        if not target.exists() or link[2] and link[2] not in docc_anchors(target):
            sys.exit(f"{page}: error: dead link {link[0][1:]}")
        return f"](doc:{target.stem}#{docc_anchors(target)[link[2]]})" if link[2] else f"](doc:{target.stem})"

    parts = page.read_text().split(FENCE)
    parts[::2] = [re.sub(r"\]\((\w+\.md|(?=#))(?:#([\w-]+))?\)", replace, prose) for prose in parts[::2]]
    return FENCE.join(parts)


if __name__ == "__main__":
    source, copy = map(Path, sys.argv[1:])
    shutil.copytree(source, copy)
    for article in source.glob("*.md"):
        (copy / article.name).write_text(convert(article))
