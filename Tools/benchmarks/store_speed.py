"""Times every operation on stored state in Huddle and its peers, in turns; started by Tools/bench-durable."""

import argparse
import itertools
import random
import statistics
import sys
import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import AbstractContextManager, ExitStack, closing
from functools import partial
from pathlib import Path
from typing import NamedTuple

import stores
from store_client import Client, request_rate
from stores import Store

SESSION_BYTES = 32 << 20
KEY_OVERHEAD = 60
LISTED_KEYS, IMPORTED_KEYS = 10_000, 100_000
SECONDS = 1.0


class Run(NamedTuple):
    per_second: float
    server_microseconds: float


def make_keys(prefix: bytes, count: int) -> list[bytes]:
    return [b"%b%06d" % (prefix, number) for number in range(count)]


def timed(store: Store, action: Callable[[], object], count: int) -> Run:
    processor_start = store.processor_seconds()
    start = time.monotonic()
    action()
    seconds = time.monotonic() - start
    return Run(count / seconds, 1e6 * (store.processor_seconds() - processor_start) / count)


class Workload:
    """The operations of the table. Each returns one run on one store."""

    def __init__(self, keys: int, size: int) -> None:
        self.keys = make_keys(b"k.", keys)
        self.value = b"v" * size
        self.order: Iterator[bytes] = itertools.cycle(random.sample(self.keys, keys))

    def fill(self, store: Store, keys: Sequence[bytes]) -> Run:
        with closing(store.connector(True)()) as client:
            return timed(store, client.prepare_import(keys, self.value), len(keys))

    def requests(self, store: Store, clients: int, is_write: bool = True, is_leader: bool = True) -> Run:
        connect = store.connector(is_leader)
        processor_start = store.processor_seconds()

        def send(client: Client) -> None:
            if is_write:
                client.put(next(self.order), self.value)
            else:
                client.get(next(self.order))

        rate = request_rate(connect, clients, send, SECONDS)
        return Run(rate, 1e6 * (store.processor_seconds() - processor_start) / rate / SECONDS)

    def watch(self, store: Store) -> Run:
        """The speed is the inverse of the median time from a write at the leader to its event."""
        delays: list[float] = []
        with closing(store.connector(True)()) as writer, closing(store.connector(False)()) as watcher:
            watcher.watch(self.keys[0])
            processor_start = store.processor_seconds()
            for number in range(200):
                time.sleep(0.003)
                start = time.monotonic()
                writer.put(self.keys[0], (b"%03d" % number + self.value)[:len(self.value)])
                watcher.wait()
                delays.append(time.monotonic() - start)
                writer.wait()
        return Run(1 / statistics.median(delays), 1e6 * (store.processor_seconds() - processor_start) / 200)

    def lock(self, store: Store) -> Run:
        with closing(store.connector(True)()) as client:
            client.lock_and_unlock()

            def repeat() -> None:
                for _ in range(300):
                    client.lock_and_unlock()

            return timed(store, repeat, 300)

    def list_values(self, store: Store) -> Run:
        counters: list[Callable[[], int]] = []
        with ExitStack() as stack:
            clients = [stack.enter_context(closing(store.connector(True)())) for _ in range(5)]
            run = timed(store, lambda: counters.extend(client.list_values(b"list.") for client in clients),
                        len(clients) * LISTED_KEYS)
        assert all(count() == LISTED_KEYS for count in counters)
        return run

    def import_values(self, start: Callable[[], AbstractContextManager[Store]]) -> Run:
        with start() as store:
            return self.fill(store, make_keys(b"k.", min(IMPORTED_KEYS, capacity(len(self.value)))))


def capacity(size: int) -> int:
    return SESSION_BYTES // (size + KEY_OVERHEAD)


def report(title: str, target: float, rounds: Sequence[Sequence[Run]]) -> bool:
    """Prints a row, in which each round's ratio is to the peer with the highest median."""
    rates = [statistics.median(run.per_second for run in runs) for runs in zip(*rounds)]
    costs = [statistics.median(run.server_microseconds for run in runs) for runs in zip(*rounds)]
    best = rates.index(max(rates[1:]), 1)
    ratios = [runs[0].per_second / runs[best].per_second for runs in rounds]
    cells = " | ".join(f"{rate:,.0f}; {cost:,.{int(cost < 10)}f}" for rate, cost in zip(rates, costs))
    ratio = statistics.median(ratios)
    spread = f"{min(ratios):.2f} to {max(ratios):.2f}"
    print(f"| {title} | {cells} | {ratio:.2f} ({spread}) | {target:g} |", flush=True)
    return ratio >= target


def main() -> bool:
    parser = argparse.ArgumentParser(prog="Tools/bench-durable peers", description=__doc__)
    parser.add_argument("folder", type=Path, help=argparse.SUPPRESS)
    parser.add_argument("--keys", type=int, default=100, help="the keys that are stored, written and read")
    parser.add_argument("--bytes", type=int, default=64, help="the size of a value")
    parser.add_argument("--runs", type=int, default=7)
    parser.add_argument("--rows", default="", help="only the rows whose title contains this")
    parser.add_argument("--beside", metavar="PROGRAM", help="another build of huddle, instead of the peers")
    parser.add_argument("--floor", action="store_true", help="store-floor.c in place of Huddle")
    options = parser.parse_args()
    if not 0 < options.keys <= min(IMPORTED_KEYS, capacity(options.bytes)) - LISTED_KEYS:
        parser.error(f"so many keys, and {LISTED_KEYS:,} for the list, do not fit into a session")
    starters: list[Callable[[], AbstractContextManager[Store]]] = [stores.huddle]
    if options.floor:
        starters = [stores.floor]
    starters += ([partial(stores.huddle, options.beside, "Other")] if options.beside
                 else [partial(stores.nats, options.folder), partial(stores.etcd, options.folder)])
    load = Workload(options.keys, options.bytes)
    rows: list[tuple[str, float, Callable[[Store], Run]]] = [
        ("Writes, 1 client", 1.3, partial(load.requests, clients=1)),
        ("Writes, 16 clients", 2, partial(load.requests, clients=16)),
        ("Writes, 64 clients", 2, partial(load.requests, clients=64)),
        ("Writes through a follower, 1 client", 1.3, partial(load.requests, clients=1, is_leader=False)),
        ("Writes through a follower, 16 clients", 2, partial(load.requests, clients=16, is_leader=False)),
        ("Reads, 1 client", 2, partial(load.requests, clients=1, is_write=False)),
        ("Reads, 16 clients", 3, partial(load.requests, clients=16, is_write=False)),
        ("A write to a follower's watcher", 1.2, load.watch),
        ("Lock and unlock", 1.3, load.lock),
        ("List, keys", 2.5, load.list_values)]
    results = []
    with ExitStack() as stack:
        running = [stack.enter_context(start()) for start in starters]
        print("Cells give operations a second, and the three servers' processor time for each in µs.")
        print("| Operation |", " | ".join(store.name for store in running), "| Ratio (range) | Target |")
        for store in running:
            load.fill(store, load.keys)
        for title, target, measure in rows:
            if options.rows not in title:
                continue
            if measure == load.list_values:
                for store in running:
                    load.fill(store, make_keys(b"list.", LISTED_KEYS))
            results.append(report(title, target, [list(map(measure, running)) for _ in range(options.runs)]))
    if options.rows in "Import, keys":
        rounds = [list(map(load.import_values, starters)) for _ in range(options.runs)]
        results.append(report("Import, keys", 2.5, rounds))
    return all(results)


if __name__ == "__main__":
    sys.exit(0 if main() else 1)
