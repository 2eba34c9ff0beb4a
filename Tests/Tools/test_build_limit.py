"""The time limit of a build ends only a command that has stopped computing."""

BUSY = "while [ $SECONDS -lt 4 ]; do :; done & wait"


def test_a_descendant_that_computes_extends_the_limit(repository):
    repository.run("Tools/supervise", "idle:1", "bash", "-c", BUSY)


def test_an_ordinary_limit_is_not_extended(repository):
    repository.run("Tools/supervise", "1", "bash", "-c", "while :; do :; done", status=124)


def test_a_build_that_hangs_fails(repository):
    output = repository.run("bash", "-c", "source Tools/lib.sh; phase build idle:1 sleep 600", status=124)
    assert "made no progress for 1 s" in output
