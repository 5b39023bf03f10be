from __future__ import annotations

import pytest

from tests.unit.broker.conftest import pytest_asyncio_loop_factories  # noqa: F401 - a hook
from tests.unit.registry.service.schemas_topic import SchemasTopic


@pytest.fixture
def topic():
    return SchemasTopic()
