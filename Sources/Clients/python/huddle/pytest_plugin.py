"""The fixtures `mesh` and `lab`; pytest loads this module once the package is installed."""

from __future__ import annotations

from collections.abc import Generator, Iterator
from typing import Any, Union

import pytest

from .cluster import Cluster
from .lab import Lab

# Every pytest run loads this module, so one that is too old must get as far as the fixture.
RUNNING = pytest.StashKey[list[Union[Cluster, Lab]]]() if hasattr(pytest, "StashKey") else None


def _running(request: pytest.FixtureRequest) -> list[Cluster | Lab]:
    """Returns the fixtures of a test whose logs a failure shows."""
    if RUNNING is None:
        pytest.fail(f"the {request.fixturename} fixture needs pytest 7 or later, and this is "
                    f"{pytest.__version__}; run 'pip install --upgrade pytest'", pytrace=False)
    running: list[Cluster | Lab] = request.node.stash.setdefault(RUNNING, [])
    return running


@pytest.fixture
def mesh(request: pytest.FixtureRequest) -> Iterator[Cluster]:
    """An empty cluster of real Huddle nodes on loopback; `mesh.start("ada", "bob")` adds two."""
    running = _running(request)
    with Cluster() as cluster:
        running.append(cluster)
        yield cluster


@pytest.fixture
def lab(request: pytest.FixtureRequest) -> Iterator[Lab]:
    """A network for any programs; `lab.hosts("db", "web")` creates two hosts."""
    running = _running(request)
    with Lab() as network:
        running.append(network)
        yield network


@pytest.hookimpl(hookwrapper=True)  # type: ignore[misc]
def pytest_runtest_makereport(item: pytest.Item) -> Generator[None, Any, None]:
    """Attaches the logs of nodes and hosts to a failure."""
    report = (yield).get_result()
    for fixture in item.stash.get(RUNNING, []) if RUNNING is not None and report.failed else []:
        if isinstance(fixture, Lab):
            report.sections += [(f"host {host.name}", host.log) for host in fixture.all if host.log]
            continue
        for node in fixture.nodes:
            if node.log.exists():
                report.sections.append((f"huddle node {node.name}", node.log.read_text(errors="replace")))
