"""The example service in its three forms, as real processes under random faults.

HUDDLE_SERVICE_SEEDS=FIRST..LAST selects other seeds.
"""

import os
import random
import shutil
import signal
import subprocess
import sys
import time
from collections import Counter
from contextlib import ExitStack, closing, suppress

import pytest

import huddle
from support import HUDDLE, ROOT, seeds, stop, waiter_count

FOLDER = ROOT / "Sources/Examples/StandbyService"
FORMS = {
    "shell": [HUDDLE, "lock", "meter", "--", FOLDER / "meter.sh"],
    "blocking": [sys.executable, FOLDER / "meter.py"],
    "asyncio": [sys.executable, FOLDER / "meter_asyncio.py"],
}


class Instance:
    """The service on one machine, which is named after its form."""

    def __init__(self, node, journal):
        self.node = node
        self.process = None
        self._journal = journal

    def keep_running(self):
        if self.node.is_running and (self.process is None or self.process.poll() is not None):
            environment = {**self.node.environment, "PATH": f"{self._journal.parent}:{os.environ['PATH']}"}
            with self._journal.open("ab") as output:
                self.process = subprocess.Popen(
                    [*FORMS[self.node.name], "archive"], env=environment, stdout=output,
                    start_new_session=True, preexec_fn=lambda: signal.signal(signal.SIGHUP, signal.SIG_DFL))

    def close(self):
        if self.process and self.process.poll() is None:
            os.killpg(self.process.pid, signal.SIGKILL)
            self.process.wait()


class Site:
    """Restarts the instances as a service manager would, and checks what the owner cares about."""

    def __init__(self, mesh, chance, journal, stack):
        names = chance.sample([*FORMS, "archive"], 4)
        nodes = dict(zip(names, mesh.start(*names)))
        self.mesh = mesh
        self.chance = chance
        self.journal = journal
        self.archive = nodes.pop("archive")
        self.client = stack.enter_context(huddle.connect(self.archive.path, reconnect=True))
        self.readings = stack.enter_context(self.client.subscribe("readings"))
        self.instances = {name: stack.enter_context(closing(Instance(node, journal)))
                          for name, node in nodes.items()}
        self.arrived = []
        #: The batches that were under way while the archive's node was down.
        self.in_gap = set()
        #: By token, how many batches a signal may have cut short before they were reported.
        self.cut_short = Counter()

    def lines(self, kind):
        lines = [line.split() for line in self.journal.read_text().split("\n")[:-1]]
        return [words[1:] for words in lines if words[0] == kind]

    def batches(self, kind):
        return [words[0] for words in self.lines(kind)]

    def collect(self):
        with suppress(huddle.Timeout):
            while True:
                self.arrived.append(self.readings.receive(0).text)

    def wait(self, condition, subject):
        def step():
            time.sleep(0.05)
            for instance in self.instances.values():
                instance.keep_running()
            self.collect()
            with suppress(huddle.HuddleError):
                return condition()

        self.mesh.wait_until(step, subject, timeout=90)

    def active(self):
        token, name = self.lines("active")[-1]
        return token, self.instances.get(name)

    def await_health(self):
        self.mesh.settle(60)
        self.wait(lambda: self.lines("active") and waiter_count(self.client) == len(self.instances) - 1,
                  "all standbys")
        self.wait(lambda: {value.text for value in self.client.values.all(prefix="instances/").values()}
                  == {str(self.instances[name].process.pid) for name in self.instances if name != "shell"},
                  "the presence of exactly the instances that run")
        old = set(self.batches("read"))
        self.wait(lambda: any(text.split("/")[0] not in old for text in self.arrived), "a new reading")
        self.wait(lambda: self.lines("active")[-1][1] == "shell"
                  or self.client.call("meter", "", timeout=5).text == self.active()[0], "a reply")

    def await_takeover(self, token):
        self.wait(lambda: self.active()[0] != token, "a standby to take over")

    def reload(self):
        token, instance = self.active()
        for _ in range(3):
            count = len(self.lines("reloaded"))
            instance.process.send_signal(signal.SIGHUP)
            self.wait(lambda: len(self.lines("reloaded")) > count, "a reload")
        assert self.active()[0] == token

    def end_active(self):
        token, instance = self.active()
        send = self.chance.choice([os.kill, os.killpg])
        number = self.chance.choice([signal.SIGTERM, signal.SIGKILL])
        print(send.__name__, number.name, instance.node.name)
        self.cut_short[token] = 4 if (send, number) == (os.killpg, signal.SIGKILL) else 1
        send(instance.process.pid, number)
        self.await_takeover(token)

    def restart_node(self):
        token, active = self.active()
        instance = self.chance.choice(list(self.instances.values()))
        process = instance.process
        how = self.chance.choice(["kill", "down"])
        print(how, instance.node.name)
        stop(self.mesh, instance.node, how)
        time.sleep(self.chance.uniform(0, 1.5))
        instance.node.restart()
        if instance is active:
            self.await_takeover(token)
        self.await_health()
        assert process.poll() == (4 if instance is active and instance.node.name == "shell" else None)

    def restart_archive(self):
        earlier = set(self.batches("sent")[:-4])
        self.collect()
        gaps = self.readings.gaps
        stop(self.mesh, self.archive, self.chance.choice(["kill", "down"]))
        self.in_gap |= set(self.batches("read")) - earlier
        self.archive.restart()
        self.wait(lambda: self.readings.gaps > gaps, "the report of a gap")

    def isolate_active(self):
        token, instance = self.active()
        if self.chance.random() < 0.5:
            self.mesh.partition(instance.node)
        else:
            instance.node.pause()
        self.await_takeover(token)
        instance.node.resume()
        self.mesh.heal(wait=False)

    def lose_node(self):
        token, active = self.active()
        instance = self.instances.pop(self.chance.choice([*self.instances, active.node.name]))
        instance.node.kill()
        if instance is active:
            self.await_takeover(token)

    def audit(self):
        read = self.batches("read")
        tokens = [int(batch.split("-")[0]) for batch in read]
        assert tokens == sorted(tokens), "two instances have used the meter at the same time"
        assert len(set(self.arrived)) == len(self.arrived)
        # The shell's two workers are ended with its lock.
        shells = {token: 2 for token, name in self.lines("active") if name == "shell"}
        limits = Counter({**self.cut_short, **shells})

        def unreported():
            reported = {*self.batches("sent"), *self.batches("unconfirmed")}
            return Counter(batch.split("-")[0] for batch in read if batch not in reported) - limits

        self.wait(lambda: not unreported(), "an outcome for each batch")
        owed = {f"{batch}/{index}" for batch in set(self.batches("sent")) - self.in_gap for index in range(3)}
        self.wait(lambda: owed <= set(self.arrived), "every reading that was reported as sent")


@pytest.mark.parametrize("seed", seeds("HUDDLE_SERVICE_SEEDS", "1..3"))
def test_work_never_overlaps_and_no_reading_vanishes(mesh, tmp_path, seed):
    chance = random.Random(seed)
    (tmp_path / "huddle").symlink_to(os.path.abspath(shutil.which(HUDDLE)))
    (tmp_path / "journal").touch()
    with ExitStack() as stack:
        site = Site(mesh, chance, tmp_path / "journal", stack)
        chance.choice(list(site.instances.values())).keep_running()
        mesh.wait_until(lambda: site.lines("active"))
        site.await_health()
        faults = [site.reload, site.end_active, site.end_active, site.restart_node, site.lose_node]
        faults += chance.sample([site.restart_node, site.restart_archive, site.isolate_active], 2)
        for fault in chance.sample(faults, len(faults)):
            print(fault.__name__, "while active:", site.lines("active")[-1])
            time.sleep(chance.uniform(0, 0.3))
            fault()
            site.await_health()
        site.audit()
