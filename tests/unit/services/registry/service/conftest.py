from __future__ import annotations

import pytest

from tests.unit.services.registry.service.schemas_topic import SchemasTopic
from tests.unit.virtual_loop import pytest_asyncio_loop_factories  # noqa: F401 - a hook


@pytest.fixture
def topic():
    return SchemasTopic()
