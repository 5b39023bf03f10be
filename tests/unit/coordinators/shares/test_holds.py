"""Retention stops at the durable start offsets of the groups that a topic names (S10)."""

from __future__ import annotations

from dataclasses import replace

import pytest

from raftkafka.coordinators.rules.shares import snapshot
from raftkafka.coordinators.shares import holds
from raftkafka.coordinators.shares.holds import Holds, due_on_disk
from raftkafka.coordinators.shares.share_partition import SharePartition
from raftkafka.model.api.share_fetch import AcknowledgeType
from raftkafka.model.errors import ErrorCode
from tests.unit.broker.replication.lone_replica import LoneReplica
from tests.unit.coordinators.shares.queues import NOW_MS, SharedQueue

RECORDS = 6
ACCEPT, REJECT = AcknowledgeType.ACCEPT, AcknowledgeType.REJECT


class HeldQueue(SharedQueue):
    """It stands in for the table too. The group `g` is the only one that the coordinator knows."""

    def open(self, group_id, key):
        if group_id != "g":
            unknown = SharePartition(group_id, self.replica, self.context)
            unknown.stored.close(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)
            return unknown
        if not self.share.stored.is_open():
            self.share = SharePartition(group_id, self.replica, self.context)
        return self.share

    def set_start(self, offset, leader_epoch=-1):
        self.coordinator.states.reset(*self.key, snapshot.encode(offset, (), leader_epoch))

    async def finish(self, *kinds):
        """In memory only."""
        await self.share.stored.synced()
        self.share.find_start()
        await self.stored()
        self.acquire(len(kinds))
        self.acknowledge(*kinds)

    def delete(self):
        log = self.replica.log
        log.cleanup.delete_old_segments(now_ms=NOW_MS, high_watermark=self.replica.high_watermark)
        return log.log_start_offset

    async def retain(self):
        async with Holds(self).lifted(due_on_disk([self.replica], NOW_MS)):
            return self.delete()


async def held(groups="g", *, settings=None, **config):
    """Each record has its own segment, and is past retention."""
    replica = await LoneReplica.open(retention_share_groups=groups, **(config or {"retention_ms": 1}))
    replica.become()
    for _ in range(RECORDS):
        replica.log.cleanup.close_active(at_least=1)
        replica.produce(b"job")
    return HeldQueue(replica, **(settings or {}))


@pytest.mark.parametrize("config", [{"retention_ms": 1}, {"retention_bytes": 0}])
async def test_only_the_records_below_the_start_offset_go(config):
    queue = await held(**config)
    assert await queue.retain() == 0  # no start offset
    await queue.finish(ACCEPT, ACCEPT, AcknowledgeType.RELEASE, ACCEPT)
    assert queue.delete() == 0  # the hold is not lifted
    assert await queue.retain() == 2
    assert (await queue.stored(0)).start_offset == 2
    queue.set_start(RECORDS)
    assert [await queue.retain(), await queue.retain()] == [2, RECORDS]  # the first check finds the claim void


async def test_a_record_that_waits_for_its_dead_letter_stays():
    queue = await held(settings={"dead_letter_topic": "dlq.g"})
    await queue.finish(ACCEPT, REJECT, ACCEPT)
    assert await queue.retain() == 1


async def test_a_group_without_state_holds_everything_whatever_the_others_have_finished():
    queue = await held("g,other")
    queue.set_start(RECORDS)
    assert await queue.retain() == 0


async def test_a_start_offset_that_is_not_stored_does_not_count(monkeypatch, caplog):
    monkeypatch.setattr(holds, "TIMEOUT_S", 0.05)
    queue = await held()
    await queue.finish(ACCEPT, ACCEPT)
    queue.coordinator.is_away = True
    assert await queue.retain() == 0
    assert "whose coordinator does not respond: g" in caplog.text


async def test_records_that_are_finished_during_the_write_stay_until_the_next_check():
    queue = await held()
    await queue.finish(ACCEPT)
    async with Holds(queue).lifted([queue.replica]):
        queue.acquire(1)
        queue.acknowledge(ACCEPT, first=1)
        assert (queue.deliveries.start_offset, queue.delete()) == (2, 1)


async def test_an_unchanged_state_is_written_again_because_a_deposed_coordinator_cannot_commit():
    queue = await held(retention_ms=1)
    await queue.finish(ACCEPT)
    await queue.share.stored.synced()
    number = queue.coordinator.states.get(*queue.key).number
    await queue.retain()
    assert queue.coordinator.states.get(*queue.key).number == number + 1


async def test_a_reset_that_the_leader_has_missed_or_hears_of_meanwhile_holds():
    queue = await held()
    await queue.finish(ACCEPT, ACCEPT, ACCEPT)
    async with Holds(queue).lifted([queue.replica]):
        queue.set_start(2)
        await queue.share.stored.synced()
        assert queue.delete() == 0
    await queue.open("g", queue.key).stored.synced()
    queue.set_start(1)
    assert [await queue.retain(), await queue.retain()] == [0, 1]


async def test_a_leader_that_is_deposed_meanwhile_deletes_nothing():
    queue = await held()
    queue.set_start(3)
    async with Holds(queue).lifted([queue.replica]):
        queue.replica.become(leader=2, leader_epoch=1)
        assert queue.delete() == 0


async def test_the_hold_returns_after_the_block():
    queue = await held()
    queue.set_start(3)
    async with Holds(queue).lifted([queue.replica]):
        pass
    assert queue.delete() == 0


async def test_other_records_at_offsets_that_a_lost_epoch_had_finished_stay():
    queue = await held()
    queue.replica.become(leader_epoch=2)
    for _ in range(2):
        queue.replica.log.cleanup.close_active(at_least=1)
        queue.replica.produce(b"new job")
    queue.set_start(RECORDS + 2, leader_epoch=0)
    assert await queue.retain() == RECORDS


async def test_a_reset_beyond_the_end_stays_a_reset():
    queue = await held()
    queue.set_start(RECORDS + 1)
    assert await queue.retain() == RECORDS
    assert (await queue.stored()).leader_epoch == -1


async def test_deleted_records_go_despite_the_hold():
    queue = await held()
    queue.replica.raise_log_start(4)
    assert (queue.delete(), queue.replica.log.size_bytes) == (4, queue.replica.log.cleanup.bytes_from(4))


async def test_only_a_leader_with_something_to_delete_asks_its_groups():
    replica = (await held()).replica
    config = replica.log.config
    assert due_on_disk([replica], NOW_MS) == [replica]
    for change in ({"retention_ms": NOW_MS}, {"retention_share_groups": ""}, {"is_tiered": True}):
        replica.log.reconfigure(replace(config, **change))
        assert due_on_disk([replica], NOW_MS) == [], change
    replica.log.reconfigure(config)
    replica.become(leader=2, leader_epoch=1)
    assert due_on_disk([replica], NOW_MS) == []


@pytest.mark.parametrize(("groups", "start"), [("g", 0), ("other", RECORDS)])
async def test_a_named_group_begins_at_the_earliest_offset(groups, start):
    queue = await held(groups, settings={"auto_offset_reset": "latest"})
    await queue.share.stored.synced()
    assert queue.share.find_start()
    assert (await queue.stored()).start_offset == start
