"""A truncation withdraws its records from the journal first. They then no longer count as durable (I1)."""

import pytest

from raftkafka.model.errors import DiskFullError
from raftkafka.model.features import LOG_STATE
from raftkafka.storage.epoch_file import EPOCHS_FILE
from tests.unit.broker.logs.restarted import journaled, key, topic


@pytest.mark.parametrize("level", [LOG_STATE - 1, LOG_STATE])
@pytest.mark.parametrize("truncate", ["truncate_to", "truncate_fully_and_start_at"])
async def test_a_replay_does_not_bring_back_truncated_records(truncate, level):
    node, log = await journaled(level)
    end = 2 if truncate == "truncate_to" else 0
    getattr(log.truncation, truncate)(end)
    node.start()
    again = (await node.logs.open(key("x"), topic("x"))).log
    assert (again.log_end_offset, again.corruption) == (end, None)
    await node.stop()


@pytest.mark.parametrize(("truncate", "durable_end"), [("truncate_to", 2), ("truncate_fully_and_start_at", 0)])
async def test_records_that_a_full_disk_keeps_in_the_log_need_another_sync(truncate, durable_end):
    node, log = await journaled(LOG_STATE - 1)
    log.appender.begin_epoch(1)
    node.fail(DiskFullError("no space"), "write_atomic", EPOCHS_FILE)
    with pytest.raises(DiskFullError):
        getattr(log.truncation, truncate)(2)
    assert (log.offline, log.log_end_offset, log.flushed_offset) == (None, 3, durable_end)
    node.logs.drop()


async def test_a_log_that_starts_again_lower_is_not_hidden_by_its_saved_start():
    node, log = await journaled()
    log.cleanup.advance_log_start(2)
    await node.logs.checkpoint_log_starts()
    log.truncation.truncate_fully_and_start_at(1)
    node.start()
    assert (await node.logs.open(key("x"), topic("x"))).log.log_start_offset == 1
    await node.stop()
