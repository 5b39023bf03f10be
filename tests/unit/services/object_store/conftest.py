"""These tests run in virtual time, on a broker without a network."""

from tests.unit.broker.world import failed_tasks, make_world, os_world, settings, text_files, world  # noqa: F401 - fixtures
from tests.unit.virtual_loop import pytest_asyncio_loop_factories  # noqa: F401 - a hook
