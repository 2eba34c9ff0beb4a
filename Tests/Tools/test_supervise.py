"""When Tools/supervise ends a command, and when it lets one go on."""

BUSY = "while [ $SECONDS -lt 4 ]; do :; done & wait"


def test_a_descendant_that_computes_extends_the_limit(repository):
    repository.run("Tools/supervise", "idle:1", "bash", "-c", BUSY)


def test_an_ordinary_limit_is_not_extended(repository):
    repository.run("Tools/supervise", "1", "bash", "-c", "while :; do :; done", status=124)


def test_a_build_that_hangs_fails(repository):
    output = repository.run("bash", "-c", "source Tools/lib.sh; phase build idle:1 sleep 600", status=124)
    assert "made no progress for 1 s" in output


def test_the_command_ends_with_a_killed_caller(repository):
    script = "Tools/supervise 600 sh -c 'echo started; sleep 60; echo survived'; true"
    with repository.start("bash", "-c", script) as caller:
        assert caller.stdout.readline() == "started\n"
        caller.kill()
        assert caller.stdout.read() == ""


def test_a_hangup_is_ignored_under_nohup(repository):
    repository.run("nohup", "Tools/supervise", "600", "sh", "-c", "kill -HUP $PPID; exit 3", status=3)
