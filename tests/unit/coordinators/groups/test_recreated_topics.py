"""A topic that is deleted and created again starts without the old offsets, whatever its coordinator has missed."""

from __future__ import annotations

import asyncio

import pytest

from raftkafka.broker.replication import reconciler
from raftkafka.coordinators.rules.groups.records import CommittedOffset, OffsetRecord, encode
from raftkafka.metadata.commands import DeleteTopic
from raftkafka.model.api.committed_offsets import OffsetFetch, OffsetFetchGroup
from raftkafka.model.errors import ErrorCode
from raftkafka.record.build import encode_records
from tests.unit.coordinators.groups.consumers import FOO, Consumer, Coordinator
from tests.unit.coordinators.groups.group_broker import CONTEXT, NO_LAG, in_the_log, recreate

E = ErrorCode
FETCH = OffsetFetch(groups=(OffsetFetchGroup(group_id="g"),))


@pytest.fixture
async def node(world) -> Coordinator:
    return await Coordinator.of(world)


async def recreate_unseen(node: Coordinator) -> None:
    node.hand_over()
    recreate(node.world, "t")
    node.take_over()
    await node.loaded()


async def test_a_new_coordinator_hides_and_removes_the_offsets_of_a_recreation_that_it_has_missed(world, node):
    await node.committed(5)
    await node.committed(6, topic="u")
    await recreate_unseen(node)
    assert node.shown() == {"u": 6}
    await world.until(lambda: in_the_log(node) == {("g", "u"): 6})


async def test_the_metrics_omit_dead_offsets_that_are_still_in_the_log(world, node):
    await node.committed(5)
    world.lease = False
    recreate(world, "t")
    assert (world.groups.statistics(NO_LAG).offsets, in_the_log(node)) == ((), {("g", "t"): 5})


async def test_an_offset_without_an_id_is_kept_and_then_belongs_to_its_topic(world, node):
    record = OffsetRecord(group_id="g", topic="t", partition=0, value=CommittedOffset(offset=5, commit_timestamp_ms=1))
    batch = memoryview(encode_records([(*encode(record), 1, ())]))
    node.partition.append(batch, epoch=node.partition.leader_epoch, needs_isr=True, now_ms=1)
    await node.reopen()
    await world.until(lambda: node.partition.high_watermark == 2)
    assert node.shown() == {"t": 5}
    await recreate_unseen(node)
    assert node.shown() == {}


async def test_a_deposed_coordinator_stores_no_offset_of_a_topic_that_its_successor_may_not_know(
    world, node, monkeypatch
):
    monkeypatch.setattr(reconciler, "ROLES_AT_ONCE", 0)
    node.hand_over()
    world.create("later", 1)
    assert node.partition.leader is not None, "the reconciler is behind"
    assert await node.committed(5, topic="later") is E.NOT_COORDINATOR


async def test_a_coordinator_that_also_leads_the_next_epoch_stays_while_the_reconciler_is_behind(
    world, node, monkeypatch
):
    monkeypatch.setattr(reconciler, "ROLES_AT_ONCE", 0)
    (shard,) = world.groups
    world.set_leader(node.partition.topic_partition, 1)
    await asyncio.sleep(0.1)
    assert list(world.groups) == [shard]


async def test_offsets_are_fetched_after_the_metadata_has_caught_up(world, node):
    async def catch_up() -> bool:
        recreate(world, "t")
        return True

    await node.committed(5)
    (group,) = (await node.offsets.fetch_if_current(catch_up, CONTEXT, FETCH)).groups
    assert (group.error_code, group.topics) == (E.NONE, ())


async def test_a_coordinator_that_cannot_confirm_its_metadata_hands_out_no_offsets(node):
    await node.committed(5)
    (group,) = (await node.offsets.fetch_if_current(lambda: asyncio.sleep(0, False), CONTEXT, FETCH)).groups
    assert (group.error_code, group.topics) == (E.COORDINATOR_LOAD_IN_PROGRESS, ())
    node.hand_over()
    (group,) = (await node.offsets.fetch_if_current(pytest.fail, CONTEXT, FETCH)).groups
    assert group.error_code is E.NOT_COORDINATOR


async def test_a_member_that_still_holds_the_old_topic_cannot_commit_to_the_new_one(world, node):
    member = Consumer(node, "a")
    await member.join(subscribed_topic_names=("foo", "t"))
    await member.beat()
    world.commit(DeleteTopic(topic_id=FOO))
    node.create("foo", b"n" * 16, 4)
    assert await member.commit(0) is E.UNKNOWN_TOPIC_OR_PARTITION
    assert await node.committed(7, member_id="a", generation_id=member.epoch) is E.NONE
    assert node.shown() == {"t": 7}
    for _ in range(3):
        await member.beat()
    assert await member.commit(0) is E.NONE
