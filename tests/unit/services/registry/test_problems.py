"""A registry that cannot read its topic is a problem of its node."""

from __future__ import annotations

import asyncio

import pytest

from raftkafka.broker.jobs import problems, runner
from raftkafka.broker.jobs.task_kinds import TaskKind
from raftkafka.model.api.registry import SyncSchemasResponse
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.services.registry.service import RegistryService
from raftkafka.services.registry.store import Store


class Leader:
    """The leader of `_schemas`, and the clock of the table. Each response takes 30 s and brings one offset."""

    def __init__(self):
        self.now = 0.0
        self.is_down = False
        self.end_offset = 0
        self.table = problems.Problems(lambda: self.now)
        self.seen = []
        problems.OF_NODE.set(self.table)

    async def sync(self, request):
        if self.is_down:
            raise ApiError(ErrorCode.LEADER_NOT_AVAILABLE, "_schemas has no leader")
        self.now += 30
        self.seen += self.table.current()
        return SyncSchemasResponse(next_offset=request.offset + 1, end_offset=self.end_offset)


@pytest.mark.parametrize("ending", ["recovery", "stop"])
async def test_reads_that_keep_failing_are_a_problem(ending):
    leader = Leader()
    leader.is_down = True
    store = Store(leader.sync)
    assert not await store.catch_up()
    assert "has no leader" in store.why_unreadable()
    assert leader.table.current() == []

    leader.now += runner.GRACE_S
    assert not await store.catch_up()
    assert [each.key.kind for each in leader.table.current()] == [TaskKind.SCHEMA_READS]
    if ending == "recovery":
        leader.is_down = False
        assert await store.catch_up()
    else:
        await store.stop()
    assert leader.table.current() == []
    assert store.why_unreadable() is None


async def test_a_long_read_is_no_stall():
    leader = Leader()
    leader.end_offset = 10
    registry = RegistryService(leader.sync)
    registry.follow()
    while registry.store.copy.offset < leader.end_offset:
        await asyncio.sleep(0)
    await registry.stop()
    assert leader.seen == []
