"""Third-party programs take minutes, so only `make conformance` runs these tests. They get their own clusters."""

from __future__ import annotations

from pathlib import Path

import pytest

from tests.cluster_fixtures import (
    cluster,
    new_cluster,
    pytest_runtest_makereport,
    shared_cluster,
    shared_clusters,
)

__all__ = ["cluster", "new_cluster", "pytest_runtest_makereport", "shared_cluster", "shared_clusters"]


def pytest_collection_modifyitems(items: list[pytest.Item]) -> None:
    for item in items:
        if item.path.is_relative_to(Path(__file__).parent):
            item.add_marker(pytest.mark.release)
