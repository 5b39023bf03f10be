"""Each row of a Produce request meets its partition as that is at the moment of its append."""

import contextvars
import os
from dataclasses import replace

import pytest

from raftkafka.model.errors import ErrorCode
from raftkafka.model.slices import PAUSE
from raftkafka.record.build import encode_values
from tests.support.partitions.leading_node import (
    REFUSALS,
    STORAGE_ERROR,
    Watcher,
    files_up_to,
    row,
    running,
)
from tests.support.partitions.random_batches import NOW_MS
from tests.support.partitions.random_batches import state as state_of_log


async def test_a_log_that_wants_a_sync_gets_it_under_any_policy():
    async with running(3) as node:
        node.partitions[1].log.appender.wants_sync = True
        node.produce(node.plain_rows())
        assert [*node.to_flush] == [1]


# A request's records are checked before its first append, and a replica leaves when it is removed.
@pytest.mark.parametrize("name", [each for each in REFUSALS if each not in ("smaller limit", "no due time", "removed")])
async def test_a_change_during_a_pause_refuses_the_next_row_of_the_partition(name):
    cause, code = REFUSALS[name]
    async with running(1) as node:
        [partition], taken = node.partitions, []
        rows = [replace(node.plain_rows()[0], leader_epoch=partition.leader_epoch) for _ in range(7)]

        def at_mark():
            if not taken and partition.log.log_end_offset > 2:
                taken.append(partition.log.log_end_offset - 2)
                cause(node, partition)

        context = contextvars.copy_context()
        context.run(PAUSE.set, at_mark)
        answer = context.run(node.produce, rows, -1)
        assert taken == [1]
        assert [each.error_code for each in answer.partitions] == [ErrorCode.NONE] + [code] * 6
        assert partition.log.log_end_offset == 3


@pytest.mark.parametrize("written_bytes", [0, 10])
async def test_a_failed_write_refuses_only_its_row(written_bytes):
    async with running(6) as node:
        failing = node.partitions[3]
        node.produce([row(3, encode_values([bytes(5_000)], timestamp_ms=NOW_MS))])
        before, node.watchers = state_of_log(failing.log), [Watcher()]
        node.partitions[2].waiting_fetches.join(node.watchers[0], follower=False)
        with files_up_to(failing.log.size_bytes + written_bytes):
            answer = node.produce(node.plain_rows(), acks=-1)
        assert [each.error_code for each in answer.partitions] == [0, 0, 0, STORAGE_ERROR, 0, 0]
        assert [each.high_watermark for each in node.partitions] == [3] * 6
        assert node.watchers[0].heard == {True}
        assert failing.offline is failing.log.offline is not None
        assert state_of_log(failing.log) == before
        for each in node.partitions:
            assert os.path.getsize(each.log._segments.active.path) == each.log.size_bytes
