"""Hosts for the benchmarks, as network namespaces."""

import os
import subprocess
import sys
import tempfile
from contextlib import ExitStack


class Host:
    """A network namespace with a home folder of its own."""

    def __init__(self, stack: ExitStack) -> None:
        home = stack.enter_context(tempfile.TemporaryDirectory())
        self.environment = {"HOME": home, "XDG_RUNTIME_DIR": home, "PATH": f"{os.environ['PATH']}:/usr/sbin"}
        holder = stack.enter_context(subprocess.Popen(
            ["unshare", "--net", "sh", "-c", "echo; exec cat"],
            stdin=subprocess.PIPE, stdout=subprocess.PIPE))
        assert holder.stdout and holder.stdout.readline()
        self.pid = holder.pid
        self.enter = ["nsenter", f"--net=/proc/{self.pid}/ns/net"]

    def run(self, *command: str) -> str:
        """Returns the output of a command in the namespace."""
        result = subprocess.run([*self.enter, *command],
                                env=self.environment, text=True, capture_output=True, timeout=120)
        if result.returncode:
            sys.exit(f"{' '.join(command)} failed: {result.stdout}{result.stderr}")
        return result.stdout
