"""Tools/cached keeps builds, but never lets an outdated one pass."""

import os
import shutil
import signal

import pytest

PACKAGE = """// swift-tools-version: 6.3
import PackageDescription
let package = Package(name: "small", targets: [
    .target(name: "Base"), .executableTarget(name: "App", dependencies: ["Base"]),
])
"""
BUILD = "mkdir -p .build/debug .build/sodium; echo code | tee .build/debug/object >.build/sodium/library"


def cached(repository, script, status=0):
    return repository.run("Tools/cached", "sh", "-ec", script, status=status)


def kept_builds(repository):
    return cached(repository, "echo kept: $(ls .build)").rpartition("kept:")[2].split()


def test_another_clone_compiles_only_what_differs(repository):
    repository.write("Package.swift", PACKAGE)
    repository.write("Sources/Base/One.swift", "public func one() -> Int { 1 }")
    repository.write("Sources/Base/Two.swift", "public func two() -> Int { 2 }")
    repository.write("Sources/App/main.swift", 'import Base\nprint("result", one() + two())')
    repository.commit()
    script = "swift build -c release; .build/release/App"
    output = cached(repository, script)
    assert "result 3" in output and "Compiling Base" in output

    repository.run("git", "clone", "-q", ".", "../second")
    shutil.rmtree(repository.path)
    repository.path = repository.path.with_name("second")
    # Neither its size nor its time shows that this file has changed.
    before = (repository.cache / "huddle-ci/huddle/Sources/App/main.swift").stat()
    main = repository.write("Sources/App/main.swift", 'import Base\nprint("result", one() * two())')
    os.utime(main, ns=(before.st_atime_ns, before.st_mtime_ns))
    output = cached(repository, script)
    assert "result 2" in output and "Compiling Base" not in output

    (repository.path / "Sources/Base/Two.swift").unlink()
    assert "cannot find 'two' in scope" in cached(repository, script, status=1)


def test_the_copy_equals_the_working_tree(repository):
    for name in "file", "folder/inner", "edited", "gone/deep/file", "script":
        repository.write(name, "text")
    commit = repository.commit()
    cached(repository, "echo left >behind; echo TEXT >edited")
    repository.run("sh", "-ec", "rm -r file folder gone; ln -s Tools folder; chmod +x script")
    repository.write("file/with space\nand newline", "new")
    output = cached(repository, "test -x script; git rev-parse HEAD; git status --porcelain")
    assert output.endswith(commit + "\n" + repository.run("git", "status", "--porcelain"))
    repository.run("diff", "-r", "--no-dereference", "-x.git", "-x.build", ".", "../cache/huddle-ci/huddle")


@pytest.mark.parametrize("change, kept", [
    ("true", ["debug", "sodium"]),
    ("cd $0/huddle/.build/debug; echo CODE >new; touch -r object new; mv new object", ["sodium"]),
    ("rm $0/huddle/.build/sodium/library", ["debug"]),
    ("truncate -s 20 $0/manifest.json", []),
    ("rm -r $0/huddle; touch $0/huddle", []),
    ("echo >>Package.swift", ["sodium"]),
    ("echo >>Sources/C/shim.h", ["sodium"]),
    ("rm Sources/Base/Only.swift", ["sodium"]),
])
def test_a_build_that_cannot_be_trusted_is_discarded(repository, change, kept):
    for name in "Package.swift", "Sources/C/shim.h", "Sources/Base/Only.swift":
        repository.write(name, "")
    cached(repository, BUILD)
    repository.run("sh", "-ec", change, repository.cache / "huddle-ci")
    assert kept_builds(repository) == kept


def test_another_toolchain_discards_every_build(repository):
    cached(repository, BUILD)
    swift = repository.write("../bin/swift", "#!/bin/sh\necho Swift version 6.9\n")
    swift.chmod(0o755)
    repository.environment["PATH"] = f"{swift.parent}:{os.environ['PATH']}"
    assert kept_builds(repository) == []


def test_without_a_cache_the_command_runs_in_the_clone(repository):
    repository.cache.write_text("not a folder")
    assert "unusable" in cached(repository, "Tools/cached touch here; exit 3", status=3)
    assert (repository.path / "here").exists()


def test_a_second_run_waits_and_gets_the_builds_of_an_interrupted_one(repository):
    with repository.start("Tools/cached", "sh", "-c", f"{BUILD}; echo built; sleep 600") as first:
        assert "built\n" in first.stdout
        with repository.start("Tools/cached", "cat", ".build/debug/object") as second:
            notice = second.stdout.readline()
            first.send_signal(signal.SIGINT)
            assert "waiting" in notice
            assert second.stdout.read().endswith("code\n")
    assert (first.returncode, second.returncode) == (130, 0)
