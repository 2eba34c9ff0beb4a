"""A job queue that runs no job twice, whatever fails.

    python3 jobs.py add NAME COMMAND...    queues a job
    python3 jobs.py work                   runs jobs in turn with the workers on other members
    huddle values list --prefix state/     shows the results
"""

import json
import subprocess
import sys
import time
from contextlib import suppress

import huddle


def add(node: huddle.Node, name: str, command: list[str]) -> None:
    """Queues a job under a name that has not been used."""
    try:
        node.values.set(f"job/{name}", json.dumps(command), if_absent=True)
    except huddle.Conflict:
        sys.exit(f"there is a job named {name!r} already")


def coordinate(node: huddle.Node, lock: huddle.Lock) -> None:
    """Runs the jobs that nobody has started, for as long as this worker holds the lock."""
    with node.values.watch(prefix="job/", initial=True) as jobs:
        while lock.is_held:
            try:
                key, job = jobs.receive(timeout=1)
                if job is None:
                    continue
                # The next holder sees this claim, because a write under a lock is final.
                node.values.set(f"state/{key}", f"started by holder {lock.token}", if_absent=True)
            except (huddle.Conflict, huddle.Timeout):
                continue
            try:
                outcome = f"exited with {subprocess.run(json.loads(job.text)).returncode}"
            except (OSError, TypeError, ValueError) as error:
                outcome = f"did not start: {error}"
            # The job is this worker's alone, so its outcome counts even if the lock was lost meanwhile.
            with huddle.unfenced():
                node.values.set(f"state/{key}", outcome, mergeable=True)


def work(node: huddle.Node) -> None:
    """Stands by until it is this worker's turn, and again after each loss of the lock."""
    while True:
        with suppress(huddle.HuddleError), node.lock("jobs") as lock:
            coordinate(node, lock)
        node.status()  # Ends the worker if its node has stopped.
        time.sleep(1)


if __name__ == "__main__":
    if sys.argv[1:] == ["work"]:
        work(huddle.connect())
    elif sys.argv[1:2] == ["add"] and len(sys.argv) > 3:
        add(huddle.connect(), sys.argv[2], sys.argv[3:])
    else:
        sys.exit(__doc__)
