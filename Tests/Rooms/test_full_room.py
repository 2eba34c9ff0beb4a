"""A room of 64 real nodes; Tools/release-check runs this test."""

import os
import tempfile
import unittest
from contextlib import ExitStack
from pathlib import Path

import huddle
from huddle.cluster import Cluster
from workload import TIMEOUT, Workload, run


class FullRoom(unittest.TestCase):
    def test_the_last_member_uses_every_feature(self):
        with tempfile.TemporaryDirectory() as folder, Cluster() as mesh:
            for number in range(1, 65):
                mesh.start(f"pc{number}")
            *others, last = mesh.nodes
            Workload(mesh, "available", Path(folder)).leader(mesh.nodes)

            last.values.set("topic", "tea")
            self.assertEqual(others[0].values.all()["topic"].text, "tea")

            receipt = last.request("chat.send", text="hello")
            self.assertEqual((len(receipt["delivered"]), receipt["missed"]), (63, []))

            with ExitStack() as stack:
                subscriptions = [stack.enter_context(node.subscribe("news")) for node in mesh.nodes]
                last.publish("news", b"from the last", timeout=TIMEOUT)
                for subscription in subscriptions[:-1]:
                    self.assertEqual(subscription.receive(TIMEOUT).payload, b"from the last")
                others[0].publish("news", b"from the first", timeout=TIMEOUT)
                self.assertEqual(subscriptions[-1].receive(TIMEOUT).payload, b"from the first")

            run(last, "ping", others[0].name, "--count", "3")
            run(others[0], "ping", last.name, "--count", "3")

            with last.lock("door", timeout=TIMEOUT), self.assertRaises(huddle.Timeout):
                others[0].lock("door", timeout=0)

            for sender, receiver in (last, others[0]), (others[0], last):
                self.check_file(mesh, sender, receiver, Path(folder))

            with self.assertRaisesRegex(huddle.HuddleError, "full"):
                mesh.start("pc65")

    def check_file(self, mesh, sender, receiver, folder):
        file = folder / f"{sender.name}.bin"
        file.write_bytes(os.urandom(300_000))
        offer = sender.request("files.send", path=str(file))["file"]
        self.assertEqual(len(offer["recipients"]), 63)
        mesh.wait_until(
            lambda: any(listed["id"] == offer["id"] for listed in receiver.request("files.list")["files"]),
            f"the offer of {file.name}", TIMEOUT)
        run(receiver, "files", "get", file.name, folder / receiver.name)
        self.assertEqual((folder / receiver.name / file.name).read_bytes(), file.read_bytes())
