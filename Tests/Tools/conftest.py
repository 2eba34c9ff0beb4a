"""A small repository with this project's tools, for tests that must not touch the real one."""

import os
import shutil
import subprocess
from pathlib import Path

import pytest

TOOLS = Path(__file__).resolve().parents[2] / "Tools"


class Repository:
    def __init__(self, folder):
        self.path = folder / "clone"
        self.cache = folder / "cache"
        self.environment = {key: text for key, text in os.environ.items() if not key.startswith("HUDDLE_")}
        self.environment["HUDDLE_CACHE"] = str(self.cache)
        shutil.copytree(TOOLS, self.path / "Tools")
        self.write(".gitignore", "/.build\n")
        self.run("git", "init", "-q")
        self.commit()

    def write(self, name, text):
        path = self.path / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(text)
        return path

    def commit(self):
        self.run("git", "add", ".")
        self.run("git", "-c", "user.name=test", "-c", "user.email=test@localhost", "commit", "--allow-empty",
                 "-qm", "Change")
        return self.run("git", "rev-parse", "HEAD").strip()

    def start(self, *command):
        return subprocess.Popen(["env", "--default-signal", *command], cwd=self.path, env=self.environment,
                                text=True, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                                start_new_session=True)

    def run(self, *command, status=0):
        with self.start(*command) as process:
            output = process.communicate()[0]
        assert process.returncode == status, output
        return output


@pytest.fixture
def repository(tmp_path):
    return Repository(tmp_path)
