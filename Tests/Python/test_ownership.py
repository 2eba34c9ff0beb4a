"""Locks and presence belong to their process."""

import subprocess
import time
from concurrent.futures import ThreadPoolExecutor

import pytest

import huddle
from support import python


@pytest.mark.parametrize("reconnect", [False, True])
def test_neither_garbage_collection_nor_a_child_changes_what_a_process_holds(mesh, reconnect):
    ada, = mesh.start("ada")
    code = f"""huddle.connect(reconnect={reconnect}).lock("x")
huddle.connect(reconnect={reconnect}).values.set("here", "me", ephemeral=True)
gc.collect()
if os.fork() == 0:
    sys.exit()
os.wait()
if os.fork() == 0:
    print("ready")
sys.stdin.read()
"""
    with python(ada, code, stdin=subprocess.PIPE) as parent:
        assert parent.stdout.readline() == b"ready\n"
        with pytest.raises(huddle.Timeout):
            ada.lock("x", timeout=0.2)
        assert ada.values.get("here")
        parent.kill()
        with ada.lock("x", timeout=60):
            mesh.wait_until(lambda: not ada.values.get("here"))


def test_a_thread_waits_for_the_loss_while_another_uses_the_lock(mesh):
    ada, = mesh.start("ada")
    with ThreadPoolExecutor() as pool, ada.lock("x") as lock:
        waiting = pool.submit(lock.wait_until_lost)
        assert all(lock.confirm() for _ in range(5)) and not waiting.done()
        ada.kill()
        waiting.result(60)
        assert not lock.is_held


def test_a_lease_runs_out_during_suspend(mesh, monkeypatch):
    ada, = mesh.start("ada")
    with ada.lock("x") as lock:
        assert lock.is_held
        ada.pause()
        read = time.clock_gettime
        monkeypatch.setattr(time, "clock_gettime",
                            lambda clock: read(clock) + 60 * (clock == time.CLOCK_BOOTTIME))
        assert not lock.is_held
        ada.resume()
