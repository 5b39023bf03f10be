"""Tests of the present code against the data and the nodes of earlier releases."""

from __future__ import annotations

from unittest.mock import AsyncMock

import pytest

from raftkafka.client.connection import first_contact
from tests.support.nodes.fixtures import new_cluster, pytest_runtest_makereport

__all__ = ["new_cluster", "pytest_runtest_makereport"]


@pytest.fixture
def client_of_old_nodes(monkeypatch: pytest.MonkeyPatch) -> None:
    """Today's client refuses nodes before 0.6.0. Its basic requests still work, and can prepare their data."""
    monkeypatch.setattr(first_contact, "check_release", AsyncMock())
