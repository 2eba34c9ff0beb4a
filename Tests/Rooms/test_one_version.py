"""Real nodes under faults. These tests use unittest, so that Tools/test has nothing to install."""

import tempfile
import unittest
from pathlib import Path

from huddle.cluster import Cluster
from workload import Workload


class OneVersion(unittest.TestCase):
    def check_kill_and_partition(self, policy):
        with tempfile.TemporaryDirectory() as folder, Cluster() as mesh:
            workload = Workload(mesh, policy, Path(folder))
            nodes = mesh.start("ada", "bob", "cy", policy=policy)
            mesh.impair("loss 2%")
            workload.exchange(nodes)
            workload.kill_leader()
            workload.partition_leader()

    def test_an_available_room(self):
        self.check_kill_and_partition("available")

    def test_a_majority_room(self):
        self.check_kill_and_partition("majority")
