"""Tools/release-check records and resumes. A short script stands in for the sweeps that it starts."""

import os
import signal

import pytest

CHECK = ["Tools/release-check", "consensus", "transport", "daemon"]


@pytest.fixture
def started(repository, tmp_path):
    """Returns a function that lists the parts that have started since its last call."""
    log = repository.write("../started", "")
    repository.write("Tools/sweep", f'#!/bin/sh\ncd {tmp_path}; echo $3 >>started; [ ! -e $3 ] || . ./$3\n')
    repository.commit()

    def take():
        names = log.read_text().split()
        log.write_text("")
        return names

    return take


def test_it_resumes_with_the_interrupted_part(repository, started, tmp_path):
    os.mkfifo(tmp_path / "running")
    script = repository.write("../transport", "echo >running; sleep 600")
    with repository.start(*CHECK) as check:
        (tmp_path / "running").read_text()
        os.killpg(check.pid, signal.SIGINT)
        check.communicate()
    assert check.returncode != 0 and started() == ["consensus", "transport"]
    repository.run(*CHECK, "--status", status=1)
    script.unlink()
    repository.run(*CHECK)
    assert started() == ["transport", "daemon"]
    repository.run(*CHECK, "--status")


def test_a_failure_replaces_a_pass(repository, started):
    repository.run(*CHECK)
    repository.write("../transport", "exit 1")
    repository.run(*CHECK, "--again", status=1)
    assert len(started()) == 6
    assert "FAILED (transport)" in repository.run(*CHECK, status=1)
    assert started() == ["transport"]


def test_a_result_belongs_to_its_commit(repository, started):
    first = repository.commit()
    repository.write("Tools/sweep", "#!/bin/sh\nexit 1\n")
    assert "without your uncommitted changes" in repository.run(*CHECK)
    repository.commit()
    assert f"passed on {first[:12]}" in repository.run(*CHECK, "--status", status=1)
    repository.run(*CHECK, "--since", first)
    repository.run(*CHECK, status=1)
    repository.run(*CHECK, "--status", "--since", first, status=1)


@pytest.mark.parametrize("words", [["nothing"], ["--nothing"], ["--since"], ["--since", "nothing"], [""]])
def test_a_mistake_runs_nothing(repository, started, words):
    assert "usage:" in repository.run(*CHECK, *words, status=2)
    assert started() == []
