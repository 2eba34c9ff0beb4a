#!/usr/bin/env python3
"""Reads a meter that only one machine may use at a time, and sends the readings to an archive.

usage: meter.py ARCHIVE

Run it on each machine: one is active, and the others stand by. The member ARCHIVE runs
`huddle subscribe readings`. A call on the channel "meter" returns the active instance's token.
SIGHUP reloads, and SIGTERM stops.
"""

import itertools
import multiprocessing
import os
import signal
import socket
import sys
import time
from collections.abc import Callable
from contextlib import suppress

import huddle

NAME = os.environ.get("HUDDLE_NODE") or socket.gethostname()
INTERVAL = 0.2
WORKER_LIMIT = 4


def log(text: str) -> None:
    os.write(1, f"{text}\n".encode())


def has_free_worker() -> bool:
    return len(multiprocessing.active_children()) < WORKER_LIMIT


def start_worker(work: Callable[[], None]) -> None:
    """A worker has no share in the lock, so it must not use the meter. It finishes despite the signals."""
    signals = {signal.SIGHUP, signal.SIGTERM}
    signal.pthread_sigmask(signal.SIG_BLOCK, signals)
    multiprocessing.get_context("fork").Process(target=work).start()
    signal.pthread_sigmask(signal.SIG_UNBLOCK, signals)


def upload(node: huddle.Node, archive: str, batch: str) -> None:
    try:
        for index in range(3):
            node.post("readings", f"{batch}/{index}", to=archive)
        node.flush(timeout=10)
        log(f"sent {batch}")
    except huddle.HuddleError as error:
        log(f"unconfirmed {batch} {error}")


def answer_calls(calls: huddle.Subscription, token: int) -> None:
    end = time.monotonic() + INTERVAL
    with suppress(huddle.Timeout, huddle.Disconnected):
        while (remaining := end - time.monotonic()) > 0:
            if (message := calls.receive(remaining)).is_call:
                message.reply(str(token))


def lead(node: huddle.Node, archive: str) -> None:
    with node.lock("meter") as lock, node.subscribe("meter", local=True) as calls:
        log(f"active {lock.token} {NAME}")
        numbers = itertools.count()
        while lock.is_held:
            if has_free_worker():
                batch = f"{lock.token}-{next(numbers)}"
                log(f"read {batch}")
                start_worker(lambda: upload(node, archive, batch))
            answer_calls(calls, lock.token)


def main(archive: str) -> None:
    signal.signal(signal.SIGHUP, lambda *_: log("reloaded"))
    signal.signal(signal.SIGTERM, lambda *_: sys.exit())
    with huddle.connect(reconnect=True) as node:
        node.values.set(f"instances/{NAME}", str(os.getpid()), ephemeral=True)
        while True:
            lead(node, archive)


if __name__ == "__main__":
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    main(sys.argv[1])
