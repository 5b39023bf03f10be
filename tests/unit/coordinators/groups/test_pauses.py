"""Large requests and jobs of the group coordinator pause, and what happens in a pause does not break them."""

from __future__ import annotations

import asyncio
from unittest.mock import Mock

import pytest

from raftkafka.broker.turns import in_slices
from raftkafka.coordinators.rules.groups import records
from raftkafka.coordinators.rules.groups.effects import GroupState
from raftkafka.metadata.commands import CreateTopic, DeleteTopic
from raftkafka.model.api.committed_offsets import (
    OffsetCommit,
    OffsetCommitPartition,
    OffsetCommitTopic,
    OffsetDelete,
    OffsetDeleteTopic,
    OffsetFetch,
    OffsetFetchGroup,
)
from raftkafka.model.api.group_members import SyncGroup
from raftkafka.model.api.groups import DeleteGroups
from raftkafka.model.errors import ErrorCode
from tests.unit.broker.pausing import STEP_MAX, largest_step, pause_often
from tests.unit.coordinators.groups.group_broker import CONTEXT, Broker, in_the_log, recreate

E = ErrorCode
GROUPS = [f"g{each}" for each in range(120)]
WIDTH = 600
"""More partitions than one batch of tombstones holds."""


@pytest.fixture
async def broker(world) -> Broker:
    made = Broker(world)
    await made.start(2)
    world.set_isr(made.partition.topic_partition, 1)
    world.commit(CreateTopic(name="wide", topic_id=b"w" * 16, partitions=((2,),) * WIDTH, configs={}))
    return made


async def answered(handler, request):
    outcome = await in_slices(handler, CONTEXT, request)
    return await outcome if hasattr(outcome, "__await__") else outcome


def commit_wide(broker: Broker, offset: int):
    rows = tuple(OffsetCommitPartition(partition=each, committed_offset=offset) for each in range(WIDTH))
    request = OffsetCommit(group_id="g", topics=(OffsetCommitTopic(name="wide", partitions=rows),))
    return asyncio.ensure_future(answered(broker.commits, request))


def codes(answer) -> set[ErrorCode]:
    return {each.error_code for topic in answer.topics for each in topic.partitions}


async def test_a_deleted_topic_leaves_many_groups_in_slices(world, broker):
    await asyncio.gather(*[broker.committed(5, group=each) for each in GROUPS])
    pause_often()
    log = broker.partition.log
    before = log.log_end_offset
    recreate(world, "t")
    assert await largest_step(lambda: log.log_end_offset - before, len(GROUPS)) < STEP_MAX
    assert in_the_log(broker) == {}


@pytest.mark.parametrize("moves", [False, True])
async def test_a_new_topic_of_the_same_name_has_only_its_own_offsets(world, broker, moves):
    await asyncio.gather(*[broker.committed(5, group=each) for each in GROUPS])
    pause_often()
    recreate(world, "t")
    assert await broker.committed(1, group=GROUPS[-1]) is E.NONE
    assert 5 in in_the_log(broker).values(), "the removal is not finished"
    if moves:
        await broker.reopen()
    await world.until(lambda: 5 not in in_the_log(broker).values())
    assert in_the_log(broker) == {(GROUPS[-1], "t"): 1}
    assert [broker.shown(each) for each in GROUPS[-2:]] == [{}, {"t": 1}]


async def test_offsets_of_a_deleted_topic_are_hidden_even_if_their_tombstones_are_refused(world, broker):
    await broker.committed(5, group="old")
    world.lease = False
    recreate(world, "t")
    await asyncio.sleep(1)
    world.lease = True
    assert await broker.committed(1, group="new") is E.NONE
    assert (broker.shown("old"), broker.shown("new")) == ({}, {"t": 1})


async def test_a_topic_that_is_recreated_during_loading_loses_its_offsets(world, broker):
    await broker.committed(5)
    broker.hand_over()
    broker.take_over()
    recreate(world, "t")
    await broker.loaded()
    await world.until(lambda: broker.shown() == {})


async def test_a_topic_without_offsets_costs_no_record(world, broker):
    await broker.committed(5)
    recreate(world, "u")
    await asyncio.sleep(1)
    assert len(broker.logged()) == 1


async def test_a_commit_is_refused_if_its_topic_is_deleted_in_a_pause(world, broker):
    pause_often()
    answer = commit_wide(broker, 5)
    for _ in range(5):
        await asyncio.sleep(0)
    world.commit(DeleteTopic(topic_id=b"w" * 16))
    assert codes(await answer) == {E.UNKNOWN_TOPIC_OR_PARTITION}
    assert broker.partition.log.log_end_offset == 0


async def test_a_small_commit_overtakes_a_large_one_that_readers_see_whole(broker):
    await commit_wide(broker, 5)
    pause_often()
    large = commit_wide(broker, 6)
    await asyncio.sleep(0)
    assert await broker.committed(1, group="small") is E.NONE
    assert not large.done()
    request, seen = OffsetFetch(groups=(OffsetFetchGroup(group_id="g"),)), []
    while not seen or seen[-1] != {6}:
        answer = await answered(broker.offsets.fetch, request)
        seen.append({each.committed_offset for each in answer.groups[0].topics[0].partitions})
    assert all(len(each) == 1 for each in seen)
    assert codes(await large) == {E.NONE}


async def test_offsets_are_not_deleted_if_a_member_subscribes_in_a_pause(broker):
    await commit_wide(broker, 5)
    pause_often()
    request = OffsetDelete(group_id="g", topics=(OffsetDeleteTopic(name="wide", partitions=tuple(range(WIDTH))),))
    deletion = asyncio.ensure_future(answered(broker.offsets.delete, request))
    for _ in range(40):
        await asyncio.sleep(0)
    broker.join(group_instance_id="late", metadata=b"\x00\x00\x00\x00\x00\x01\x00\x04wide\xff\xff\xff\xff")
    assert codes(await deletion) == {E.GROUP_SUBSCRIBED_TO_TOPIC}
    assert broker.partition.log.log_end_offset == WIDTH


async def test_a_group_stays_whole_if_the_coordinator_moves_during_its_deletion(world, broker):
    await commit_wide(broker, 5)
    pause_often()
    deletion = asyncio.ensure_future(broker.groups.delete(CONTEXT, DeleteGroups(groups_names=("g",))))
    for _ in range(20):
        await asyncio.sleep(0)
    assert broker.state() == "Dead"
    await broker.reopen()
    assert (await deletion).results[0].error_code is E.NOT_COORDINATOR
    assert len(broker.fetch().topics[0].partitions) == WIDTH


async def test_sessions_that_expire_together_are_served_in_slices(world, broker):
    await asyncio.gather(*[broker.formed(each) for each in GROUPS])
    await broker.reopen()
    pause_often()
    (shard,) = world.groups
    empty = lambda: sum(each.membership.state is GroupState.EMPTY for each in shard)  # noqa: E731
    assert await largest_step(empty, len(GROUPS)) < STEP_MAX


async def test_a_group_that_cannot_fit_in_a_batch_is_refused_without_being_encoded(broker, monkeypatch):
    monkeypatch.setattr(records, "_encode_group", encode := Mock(return_value=b""))
    metadata = bytes(broker.partition.log.config.message_max_bytes + 1)
    joined = await broker.join(group_instance_id="large", metadata=metadata)
    request = SyncGroup(group_id="g", generation_id=joined.generation_id, member_id=joined.member_id, assignments=())
    assert (await broker.members.sync(CONTEXT, request)).error_code is E.UNKNOWN_SERVER_ERROR
    encode.assert_not_called()
