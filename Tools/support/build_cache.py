"""Runs a command in a lasting copy of the working tree; see Tools/cached.

SwiftPM's records depend on paths and modification times. The copy therefore has a fixed path, and only
files whose content differs are written to it. After each run, a manifest records a digest of every folder
in `.build`. The next run deletes those that no longer match.
"""

from __future__ import annotations

import fcntl
import hashlib
import json
import os
import shutil
import signal
import stat
import subprocess
import sys
from collections.abc import Iterable, Iterator, Sequence
from pathlib import Path

#: The folders of `.build` that are not built from the working tree.
INDEPENDENT = {"python", "sodium", "shipped-sodium"}


def say(text: str) -> None:
    print(f"build cache: {text}", file=sys.stderr)


def git(*arguments: str | Path) -> str:
    return os.fsdecode(subprocess.check_output(["git", *arguments])).rstrip("\n")


def is_folder(path: Path) -> bool:
    return path.is_dir() and not path.is_symlink()


def remove(path: Path) -> None:
    if is_folder(path):
        shutil.rmtree(path)
    else:
        path.unlink(missing_ok=True)


def make_folder(path: Path) -> None:
    if not is_folder(path):
        remove(path)
        path.mkdir()


def walk(path: Path) -> Iterator[Path]:
    """Yields what is below a path and then the path itself, without following links."""
    if is_folder(path):
        for child in sorted(path.iterdir()):
            yield from walk(child)
    yield path


def content(path: Path) -> str | None:
    """Identifies the bytes and permissions of a file, or the target of a link."""
    if path.is_symlink():
        return f"link {os.readlink(path)}"
    if not path.is_file():
        return None
    hasher = hashlib.sha256()
    with path.open("rb") as file:
        while block := file.read(1 << 20):
            hasher.update(block)
    return f"{path.stat().st_mode & stat.S_IRWXU:o} {hasher.hexdigest()}"


def digest(facts: Iterable[object]) -> str:
    return hashlib.sha256(ascii(list(facts)).encode()).hexdigest()


class BuildCache:
    """The copy of the current folder's working tree, with its builds. One process uses it at a time."""

    def __init__(self, folder: Path, toolchain: str) -> None:
        self.tree = folder / "huddle"
        self._builds = self.tree / ".build"
        self._manifest = folder / "manifest.json"
        self._toolchain = toolchain
        folder.mkdir(parents=True, exist_ok=True)
        self._lock = (folder / "lock").open("w")
        try:
            fcntl.flock(self._lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            say("another run is using it; waiting ...")
            fcntl.flock(self._lock, fcntl.LOCK_EX)

        names = git("ls-files", "-z", "--cached", "--others", "--exclude-standard").split("\0")
        self._files = {path: found for path in sorted(map(Path, names)) if (found := content(path))}
        # SwiftPM keeps the modules and programs of a target that is gone or empty, and does not always
        # recompile the Swift code that imports a C header.
        self._structure = digest(
            (path, found) for path, found in self._files.items()
            if path.name == "Package.swift" or path.suffix in (".h", ".modulemap"))
        self._source_folders = {str(path.parent) for path in self._files if path.suffix in (".swift", ".c")}

    def prepare(self) -> None:
        """Deletes the builds that cannot be trusted, and makes the copy equal to the working tree."""
        make_folder(self.tree)
        make_folder(self._builds)
        for build in sorted(self._builds.iterdir()):
            if reason := self._reason_to_discard(build):
                say(f"discarding .build/{build.name}, because {reason}")
                remove(build)
        deleted = self._delete_other_files()
        copied = self._copy_changed_files()
        self._link_repository()
        say(f"{copied} files copied and {deleted} deleted in {self.tree}")

    def record(self) -> None:
        """Writes the manifest, which lets the next run use the builds as they are now."""
        manifest = {
            "toolchain": self._toolchain,
            "structure": self._structure,
            "sourceFolders": sorted(self._source_folders),
            "builds": {build.name: self._digest(build) for build in self._builds.iterdir()},
        }
        self._manifest.write_text(json.dumps(manifest))

    def _reason_to_discard(self, build: Path) -> str | None:
        try:
            manifest = json.loads(self._manifest.read_text())
            if manifest["toolchain"] != self._toolchain:
                return "the toolchain or a library has changed"
            if build.name not in INDEPENDENT:
                if manifest["structure"] != self._structure:
                    return "Package.swift or a C header has changed"
                if not self._source_folders.issuperset(manifest["sourceFolders"]):
                    return "a folder of sources is gone"
            if manifest["builds"][build.name] == self._digest(build):
                return None
        except (OSError, ValueError, LookupError, TypeError):
            pass
        return "it is damaged, or a run was killed"

    @staticmethod
    def _digest(build: Path) -> str:
        files = (path for path in walk(build) if not is_folder(path))
        return digest((path, content(path), path.lstat().st_mtime_ns) for path in files)

    def _delete_other_files(self) -> int:
        count = 0
        for top in set(self.tree.iterdir()) - {self._builds, self.tree / ".git"}:
            for path in walk(top):
                if is_folder(path):
                    if not any(path.iterdir()):
                        path.rmdir()
                elif path.relative_to(self.tree) not in self._files:
                    path.unlink()
                    count += 1
        return count

    def _copy_changed_files(self) -> int:
        changed = [path for path, found in self._files.items() if content(self.tree / path) != found]
        for path in changed:
            copy = self.tree / path
            copy.parent.mkdir(parents=True, exist_ok=True)
            remove(copy)
            # The copy gets the current time, so it is compiled even if the original is old.
            shutil.copy(path, copy, follow_symlinks=False)
        return len(changed)

    def _link_repository(self) -> None:
        """Gives the copy the clone's commit and index, for the tools that compare with a release."""
        own = self.tree / ".git"
        remove(own)
        git("clone", "--quiet", "--bare", "--shared", ".", own)
        git("config", "--file", own / "config", "core.bare", "false")
        shutil.copy(git("rev-parse", "--git-path", "index"), own / "index")


def run(command: Sequence[str], tree: Path) -> int:
    """Runs a command to its end, also after a signal, so that an interrupted run keeps its builds."""
    environment = {**os.environ, "HUDDLE_CACHED_TREE": str(tree), "PWD": str(tree)}
    # The supervisor ends every compiler before it returns.
    with subprocess.Popen(["Tools/supervise", "idle:3600", *command], cwd=tree, env=environment) as process:
        for number in (signal.SIGHUP, signal.SIGINT, signal.SIGTERM):
            signal.signal(number, lambda received, _: process.send_signal(received))
    return process.returncode


def main(folder: str, toolchain: str, *command: str) -> int:
    try:
        cache = BuildCache(Path(folder).resolve(), toolchain)
        cache.prepare()
    except OSError as error:
        say(f"building in the clone, because the cache is unusable: {error}")
        return run(command, Path.cwd())
    status = run(command, cache.tree)
    try:
        cache.record()
    except OSError as error:
        say(f"cannot keep the builds: {error}")
    return status


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
