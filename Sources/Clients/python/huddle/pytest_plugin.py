"""The `mesh` fixture; pytest loads this module once the package is installed."""

from __future__ import annotations

from collections.abc import Generator, Iterator
from typing import Any

import pytest

from .cluster import Cluster

# Every pytest run loads this module, so one that is too old must get as far as the fixture.
CLUSTER = pytest.StashKey[Cluster]() if hasattr(pytest, "StashKey") else None


@pytest.fixture
def mesh(request: pytest.FixtureRequest) -> Iterator[Cluster]:
    """An empty cluster of real Huddle nodes on loopback; `mesh.start("ada", "bob")` adds two."""
    if CLUSTER is None:
        pytest.fail(f"the mesh fixture needs pytest 7 or later, and this is {pytest.__version__}; "
                    "run 'pip install --upgrade pytest'", pytrace=False)
    with Cluster() as cluster:
        request.node.stash[CLUSTER] = cluster
        yield cluster


@pytest.hookimpl(hookwrapper=True)  # type: ignore[misc]
def pytest_runtest_makereport(item: pytest.Item) -> Generator[None, Any, None]:
    """Attaches the nodes' logs to a failure."""
    report = (yield).get_result()
    cluster = None if CLUSTER is None else item.stash.get(CLUSTER, None)
    for node in cluster.nodes if cluster and report.failed else []:
        if node.log.exists():
            report.sections.append((f"huddle node {node.name}", node.log.read_text(errors="replace")))
