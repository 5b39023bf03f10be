"""A group that has offsets in a topic reads an added partition from its start, whatever its coordinator has missed."""

from __future__ import annotations

import asyncio
from dataclasses import replace

import pytest

from raftkafka.coordinators.groups import offset_writer
from raftkafka.coordinators.rules.groups.records import CommittedOffset, OffsetRecord, decode, encode
from raftkafka.metadata.commands import AddPartitions, NoteTime
from raftkafka.model.api.committed_offsets import (
    OffsetCommit,
    OffsetCommitPartition,
    OffsetCommitTopic,
    OffsetDelete,
    OffsetDeleteTopic,
    OffsetFetch,
    OffsetFetchGroup,
    OffsetFetchTopic,
)
from raftkafka.model.api.offsets import ListOffsetsPartitionResponse, ListOffsetsResponse
from raftkafka.model.errors import ErrorCode
from raftkafka.record.build import encode_records
from tests.unit.coordinators.groups.consumers import FOO, Coordinator
from tests.unit.coordinators.groups.group_broker import CONTEXT, DAY_MS, commit_unverified

E = ErrorCode


class Node(Coordinator):
    """Broker 2 leads `foo`, whose logs begin at `earliest`."""

    earliest = 0

    def answer(self, _, request):
        rows = [
            ListOffsetsPartitionResponse(topic_id=FOO, partition=each.partition, offset=self.earliest)
            for each in request.partitions
        ]
        return ListOffsetsResponse(partitions=tuple(rows))

    def grow(self, count: int, *, time_ms: int = 2_000) -> None:
        first = len(self.world.store.image.topics[FOO].partitions)
        command = AddPartitions(topic_id=FOO, first=first, partitions=((2,),) * (count - first))
        self.world.commit(NoteTime(time_ms=time_ms), command)

    async def read(self, partition: int, offset: int = 5) -> None:
        assert await self.committed(offset, topic="foo", partition=partition) is E.NONE

    async def fetched(self, *partitions: int, require_stable: bool = False):
        topics = (OffsetFetchTopic(name="foo", partitions=partitions),) if partitions else None
        request = OffsetFetch(groups=(OffsetFetchGroup(group_id="g", topics=topics),), require_stable=require_stable)
        return (await self.offsets.fetch_if_current(lambda: asyncio.sleep(0, True), CONTEXT, request)).groups[0]

    async def positions(self, *partitions: int, **options) -> dict[int, int]:
        group = await self.fetched(*partitions, **options)
        assert group.error_code is E.NONE
        return {each.partition: each.committed_offset for topic in group.topics for each in topic.partitions}

    async def remove(self, *partitions: int) -> None:
        request = OffsetDelete(group_id="g", topics=(OffsetDeleteTopic(name="foo", partitions=partitions),))
        assert (await self.ask(self.offsets.delete, request)).error_code is E.NONE

    def stored(self) -> dict[int, int]:
        """What a coordinator of an earlier release finds."""
        last = {each.partition: each.value for each in self.logged() if isinstance(each, OffsetRecord)}
        return {partition: value.offset for partition, value in last.items() if value is not None}

    async def reloaded(self) -> dict[int, int]:
        await self.reopen()
        await asyncio.sleep(0.1)
        return await self.positions()


@pytest.fixture
async def node(world) -> Node:
    made = await Node.of(world)
    world.peers.answer = made.answer
    return made


@pytest.fixture
def without_starts(monkeypatch):
    """The coordinator does not get to write the starts."""
    monkeypatch.setattr(offset_writer.OffsetWriter, "_correct", lambda *_: None)
    return monkeypatch


async def test_added_partitions_start_at_once_and_older_ones_stay_without_an_offset(world, node):
    await node.read(0)
    node.grow(6)
    assert await node.positions(0, 1, 4, 5, 6) == {0: 5, 1: -1, 4: 0, 5: 0, 6: -1}
    await world.until(lambda: node.stored() == {0: 5, 4: 0, 5: 0})
    await node.read(4, 7)
    assert await node.reloaded() == {0: 5, 4: 7, 5: 0}


async def test_a_group_that_begins_after_the_growth_gets_no_start_even_if_its_clock_is_behind(node):
    await node.committed(1, topic="t")
    node.grow(6)
    await node.read(1)
    await node.reopen()
    assert await node.positions(1, 4, 5) == {1: 5, 4: -1, 5: -1}


async def test_a_new_coordinator_finds_the_growths_that_it_has_missed_even_if_its_clock_was_ahead(world, node):
    world.clock.now_ms = lambda: 9_000
    await node.read(0)
    node.hand_over()
    node.grow(5)
    node.grow(6)
    node.take_over()
    await node.loaded()
    assert await node.positions() == {0: 5, 4: 0, 5: 0}
    await world.until(lambda: node.stored() == {0: 5, 4: 0, 5: 0})


async def test_a_commit_does_not_hide_starts_that_are_not_stored_yet(node, without_starts):
    await node.read(0)
    node.grow(6)
    await node.read(0, 6)
    await node.read(5, 1)
    assert await node.reloaded() == {0: 6, 4: 0, 5: 1}


async def test_starts_that_the_log_refuses_are_written_later(world, node):
    await node.read(0)
    world.lease = False
    node.grow(5)
    await asyncio.sleep(0.1)
    assert node.stored() == {0: 5}
    world.lease = True
    await world.until(lambda: node.stored() == {0: 5, 4: 0})


async def test_the_offsets_do_not_learn_the_size_if_only_the_starts_are_refused(node, monkeypatch):
    await node.read(0)
    log = node.world.groups.shard_of("g").log
    append = log.append

    def refuse_starts(records, settle, **options):
        return settle(E.MESSAGE_TOO_LARGE) if records[0].value.is_start else append(records, settle, **options)

    monkeypatch.setattr(log, "append", refuse_starts)
    node.grow(5)
    await asyncio.sleep(0.1)
    assert (node.stored(), await node.positions()) == ({0: 5}, {0: 5, 4: 0})


@pytest.mark.parametrize(("commits", "expected"), [(True, 9), (False, 0)])
async def test_a_start_waits_for_a_transaction_in_its_partition(world, node, without_starts, commits, expected):
    await node.read(0)
    node.grow(5)
    rows = (OffsetCommitPartition(partition=4, committed_offset=9),)
    request = OffsetCommit(group_id="g", topics=(OffsetCommitTopic(name="foo", partitions=rows),))
    node.partition.log.producers.allow(7, 0)
    await commit_unverified(world, request, (7, 0))
    without_starts.undo()
    await world.groups.expire_offsets()
    await asyncio.sleep(0.1)
    (row,) = (await node.fetched(4, require_stable=True)).topics[0].partitions
    assert row.error_code is E.UNSTABLE_OFFSET_COMMIT
    world.groups.shard_of("g").transaction_ended(7, commits=commits)
    assert await node.positions(4) == {4: expected}


@pytest.mark.parametrize("is_stored", [True, False])
async def test_a_deleted_start_stays_deleted(world, node, without_starts, is_stored):
    if is_stored:
        without_starts.undo()
    await node.read(0)
    node.grow(6)
    await asyncio.sleep(0.1)
    await node.remove(4)
    without_starts.undo()
    assert await node.reloaded() == {0: 5, 5: 0}
    await node.remove(0)
    assert await node.reloaded() == {5: 0}


async def test_a_group_whose_offsets_were_deleted_gets_no_start(node):
    await node.read(0)
    await node.remove(0)
    node.grow(6)
    assert await node.reloaded() == {}


async def test_a_start_expires_with_the_offsets_of_its_group(world, node):
    await node.read(0)
    world.clock.now_ms = lambda: 6 * DAY_MS
    node.grow(5, time_ms=6 * DAY_MS)
    await world.until(lambda: 4 in node.stored())
    await asyncio.sleep(0.1)
    world.clock.now_ms = lambda: 8 * DAY_MS
    await world.groups.expire_offsets()
    await world.until(lambda: node.state() == "Dead")


@pytest.mark.parametrize(("committed_ms", "expected"), [(1_999, {0: 5, 4: 0}), (2_000, {0: 5})])
async def test_the_commit_time_decides_for_an_offset_of_an_earlier_release(node, committed_ms, expected):
    node.grow(5, time_ms=2_000)
    value = CommittedOffset(offset=5, commit_timestamp_ms=committed_ms)
    record = OffsetRecord(group_id="g", topic="foo", partition=0, value=value)
    batch = memoryview(encode_records([(*encode(record), 1, ())]))
    node.partition.append(batch, epoch=node.partition.leader_epoch, needs_isr=True, now_ms=1)
    assert await node.reloaded() == expected


async def test_a_start_follows_the_log_and_a_committed_zero_does_not(world, node):
    await node.read(0)
    node.grow(6)
    await node.read(5, 0)
    node.earliest = 40
    assert await node.reloaded() == {0: 5, 4: 40, 5: 0}
    lags = world.groups.statistics(lambda _, __, offset: 50 - (node.earliest if offset is None else offset))
    assert [each.lag for each in lags.offsets] == [45, 10, 50]


async def test_a_consumer_waits_while_the_start_is_unknown_and_a_tool_does_not(world, node):
    await node.read(0)
    node.grow(5)
    world.peers.answer = None
    assert (await node.fetched(0, 4)).error_code is E.COORDINATOR_LOAD_IN_PROGRESS
    assert await node.positions(0) == {0: 5}
    assert await node.positions() == {0: 5, 4: 0}


def test_the_known_partitions_count_only_in_the_log_that_they_were_written_to():
    plain = CommittedOffset(offset=0, commit_timestamp_ms=1)
    value = replace(plain, topic_id=FOO, known_partitions=70_000, is_start=True)
    row = encode(OffsetRecord(group_id="g", topic="foo", partition=0, value=value), b"a" * 16)
    assert (decode(*row, b"a" * 16).value, decode(*row, b"b" * 16).value) == (value, plain)


async def test_a_negative_commit_replaces_a_start_for_good(node):
    await node.read(0)
    node.grow(5)
    await node.read(3, -1)
    assert (await node.positions(3, 4), (await node.reloaded())[3]) == ({3: -1, 4: 0}, -1)


async def test_a_start_and_a_rewritten_offset_keep_the_retention_of_the_client(node):
    assert await node.committed(5, topic="foo", retention_time_ms=30 * DAY_MS) is E.NONE
    node.grow(5)
    assert (await node.reloaded())[4] == 0
    values = [value for _, value in node.world.groups.shard_of("g").parts.groups.get("g").offsets]
    assert {each.expire_timestamp_ms - each.commit_timestamp_ms for each in values} == {30 * DAY_MS}
    assert {each.known_partitions for each in values if not each.is_start} == {5}
