"""ListOffsets and OffsetForLeaderEpoch: lookups by time, end and epoch, with the same checks as a fetch."""

from __future__ import annotations

import asyncio
import contextvars
from dataclasses import replace
from types import SimpleNamespace

import pytest

from raftkafka.broker.partitions.roles import set_head
from raftkafka.handlers.apis.offsets import OffsetsHandler
from raftkafka.metadata.links import Mirror
from raftkafka.model.api.links import MirrorState
from raftkafka.model.api.offsets import (
    EARLIEST,
    LATEST,
    MAX_TIMESTAMP,
    ListOffsets,
    ListOffsetsPartition,
    OffsetForLeaderEpoch,
    OffsetForLeaderEpochPartition,
)
from raftkafka.model.context import RequestContext
from raftkafka.model.errors import CorruptionError, ErrorCode
from raftkafka.model.ids import NO_NODE, NodeId, PartitionIndex, TopicId, TopicIdPartition
from raftkafka.model.slices import PAUSE
from raftkafka.model.tiers import Head
from raftkafka.record.build import encode_records, encode_values
from raftkafka.record.header import GZIP
from raftkafka.storage.read import lookup
from raftkafka.storage.replica.epochs import EpochHistory


@pytest.fixture
async def shared(world):
    """Three records with timestamps 1000, 2000 and 3000; the first two are committed."""
    world.start_brokers(1, 2)
    world.run()
    partition = await world.leading("shared", 1, 2)
    for time in (1_000, 2_000, 3_000):
        world.send(partition, acks=1, records=memoryview(encode_values([b"x"], timestamp_ms=time)))
    await world.until(lambda: partition.log.flushed_offset == 3)
    world.ask(partition, 2, follower=2, last_fetched_epoch=0)
    assert partition.high_watermark == 2
    return partition


def listed(world, partition, timestamp: int, *, replica: int = NO_NODE, node: int = NO_NODE, epoch: int = -1):
    key = getattr(partition, "topic_partition", partition)
    answer = OffsetsHandler(replicas=world.replicas, store=world.store).list_offsets(
        RequestContext(listener="PLAINTEXT", client_address="test", node_id=NodeId(node)),
        ListOffsets(
            replica_id=NodeId(replica),
            partitions=(
                ListOffsetsPartition(
                    topic_id=key.topic_id, partition=key.partition, timestamp=timestamp, current_leader_epoch=epoch
                ),
            ),
        ),
    )
    return answer.partitions[0]


@pytest.mark.parametrize(
    ("timestamp", "offset", "found_ms"),
    [(EARLIEST, 0, -1), (LATEST, 2, -1), (MAX_TIMESTAMP, 1, 2_000), (0, 0, 1_000), (1_500, 1, 2_000), (2_500, -1, -1)],
)
async def test_a_consumer_sees_what_is_committed(world, shared, timestamp, offset, found_ms):
    answer = listed(world, shared, timestamp)
    assert (answer.error_code, answer.offset, answer.timestamp) == (ErrorCode.NONE, offset, found_ms)


async def test_a_replica_sees_the_log_end_but_only_an_authenticated_one(world, shared):
    assert listed(world, shared, LATEST, replica=2, node=2).offset == 3
    assert listed(world, shared, LATEST, replica=2, node=NO_NODE).offset == 2
    assert listed(world, shared, LATEST, replica=2, node=3).offset == 2


async def test_refusals(world, shared):
    assert listed(world, shared, -9).error_code is ErrorCode.INVALID_REQUEST
    assert listed(world, shared, LATEST, epoch=5).error_code is ErrorCode.UNKNOWN_LEADER_EPOCH
    unknown = TopicIdPartition(TopicId(b"x" * 16), PartitionIndex(0))
    assert listed(world, unknown, LATEST).error_code is ErrorCode.UNKNOWN_TOPIC_ID
    world.set_leader(shared.topic_partition, 2)
    assert listed(world, shared, LATEST).error_code is ErrorCode.NOT_LEADER_OR_FOLLOWER


async def test_a_new_leader_does_not_name_an_end_that_may_go_back(world, shared):
    world.set_leader(shared.topic_partition, 2)
    world.set_leader(shared.topic_partition, 1)
    assert listed(world, shared, LATEST).error_code is ErrorCode.OFFSET_NOT_AVAILABLE
    assert listed(world, shared, EARLIEST).error_code is ErrorCode.NONE


async def test_a_new_leader_finds_committed_records_by_time_but_denies_no_others(world, shared):
    world.set_leader(shared.topic_partition, 2)
    world.set_leader(shared.topic_partition, 1)
    assert listed(world, shared, 1_500).offset == 1
    for timestamp in (2_500, 9_000, MAX_TIMESTAMP):
        assert listed(world, shared, timestamp).error_code is ErrorCode.OFFSET_NOT_AVAILABLE
    shared.leader.set_hidden(True)
    assert listed(world, shared, 1_500).error_code is ErrorCode.OFFSET_NOT_AVAILABLE


async def test_a_search_begins_again_if_its_record_is_deleted_while_the_store_is_searched(world, shared):
    async def find(partition, timestamp_ms, *, end, floor_ms):
        set_head(partition, Head(start=1, end=1))
        return 1_000, 0, 0

    shared.head, shared.remote = Head(manifest="m", end=1, max_timestamp=1_000), SimpleNamespace(find=find)
    shared.appender.log_start_offset = shared.appender.tier_end = 1
    row = ListOffsetsPartition(topic_id=shared.topic_partition.topic_id, partition=0, timestamp=0)
    handler = OffsetsHandler(replicas=world.replicas, store=world.store)
    context = RequestContext(listener="PLAINTEXT", client_address="test")
    (answer,) = (await handler.list_offsets(context, ListOffsets(partitions=(row,)))).partitions
    assert (answer.error_code, answer.offset) == (ErrorCode.NONE, 1)


async def test_damage_found_by_a_search_takes_the_replica_offline(world, shared, monkeypatch):
    def damaged(*args, **kwargs):
        raise CorruptionError("bad bytes")

    monkeypatch.setattr(shared.log.reads, "offset_for_timestamp", damaged)
    assert listed(world, shared, 5).error_code is ErrorCode.KAFKA_STORAGE_ERROR
    assert shared.offline is not None


async def test_the_end_of_an_epoch(world, shared):
    world.set_leader(shared.topic_partition, 2)
    world.set_leader(shared.topic_partition, 1)
    handler = OffsetsHandler(replicas=world.replicas, store=world.store)

    def end(epoch: int, current: int = -1):
        key = shared.topic_partition
        row = OffsetForLeaderEpochPartition(
            topic_id=key.topic_id, partition=key.partition, leader_epoch=epoch, current_leader_epoch=current
        )
        context = RequestContext(listener="PLAINTEXT", client_address="test")
        (answer,) = handler.offset_for_leader_epoch(context, OffsetForLeaderEpoch(partitions=(row,))).partitions
        return answer

    assert [(end(each).leader_epoch, end(each).end_offset) for each in (0, 1, 2)] == [(0, 3), (0, 3), (2, 3)]
    assert end(0, current=1).error_code is ErrorCode.FENCED_LEADER_EPOCH


@pytest.mark.parametrize(("copied_ends", "expected"), [(None, (-1, -1)), ((), (-1, -1)), ((2,), (0, 2))])
async def test_an_epoch_of_the_original_of_a_restored_topic_ends_with_the_copy(world, shared, copied_ends, expected):
    topic_id, index = shared.topic_partition
    mirror = None if copied_ends is None else Mirror(link="", state=MirrorState.PROMOTED, end_offsets=copied_ends)
    image = replace(world.store.image, topics={topic_id: replace(world.store.image.topics[topic_id], mirror=mirror)})
    handler = OffsetsHandler(replicas=world.replicas, store=SimpleNamespace(image=image))
    row = OffsetForLeaderEpochPartition(topic_id=topic_id, partition=index, leader_epoch=7)
    context = RequestContext(listener="PLAINTEXT", client_address="test", kafka_version=4)
    (answer,) = handler.offset_for_leader_epoch(context, OffsetForLeaderEpoch(partitions=(row,))).partitions
    assert (answer.leader_epoch, answer.end_offset) == expected


async def test_the_end_of_an_epoch_that_only_the_store_has_is_not_guessed(world, shared):
    for node_id in (2, 1):
        world.set_leader(shared.topic_partition, node_id)
    downloaded = []
    set_head(shared, Head(generation=1, manifest="m", end=3, last_epoch=1))
    shared.log.cleanup.advance_log_start(3)
    shared.remote = SimpleNamespace(epochs=lambda _: downloaded[0] if downloaded else None)

    async def end(epoch: int):
        topic_id, index = shared.topic_partition
        row = OffsetForLeaderEpochPartition(topic_id=topic_id, partition=index, leader_epoch=epoch)
        handler = OffsetsHandler(replicas=world.replicas, store=world.store)
        context = RequestContext(listener="PLAINTEXT", client_address="test")
        response = handler.offset_for_leader_epoch(context, OffsetForLeaderEpoch(partitions=(row,)))
        (answer,) = (await response if epoch == 0 and not downloaded else response).partitions
        return answer.error_code or answer.end_offset

    assert [await end(each) for each in range(3)] == [ErrorCode.KAFKA_STORAGE_ERROR, 3, 3]
    asyncio.get_running_loop().call_soon(downloaded.append, EpochHistory([(0, 0), (1, 2)]))
    assert [await end(each) for each in (0, 0, 1, 2)] == [2, 2, 3, 3]


async def test_batches_that_decompress_to_megabytes_are_searched_in_a_thread(world, monkeypatch):
    world.start_brokers(1)
    world.run()
    partition = await world.leading("heavy", 1)
    for times in ((1_000, 2_000), (3_000, 4_000)):
        records = [(None, bytes(lookup.LIGHT_BYTES), time, ()) for time in times]
        partition.append(memoryview(encode_records(records, compression=GZIP)), -1, False, 1_000)
    await world.until(lambda: partition.high_watermark == 4)
    handed_over = []

    async def in_thread(executor, work):
        handed_over.append(work)
        return work()

    monkeypatch.setattr(asyncio.get_running_loop(), "run_in_executor", in_thread)
    topic_id, index = partition.topic_partition
    times = (LATEST, 1_500, EARLIEST, 2_500, MAX_TIMESTAMP, 5_000)
    answer = await OffsetsHandler(replicas=world.replicas, store=world.store).list_offsets(
        RequestContext(listener="PLAINTEXT", client_address="test"),
        ListOffsets(
            partitions=tuple(ListOffsetsPartition(topic_id=topic_id, partition=index, timestamp=at) for at in times)
        ),
    )
    found = [(each.offset, each.timestamp) for each in answer.partitions]
    assert found == [(4, -1), (1, 2_000), (0, -1), (2, 3_000), (3, 4_000), (-1, -1)]
    assert len(handed_over) == 3


@pytest.mark.parametrize("timestamp", [1_000, MAX_TIMESTAMP])
async def test_each_search_has_a_yield_point_before_its_checks(world, shared, timestamp):
    context = contextvars.copy_context()
    context.run(PAUSE.set, lambda: world.replicas.remove(shared.topic_partition))
    assert context.run(listed, world, shared, timestamp).error_code is ErrorCode.NOT_LEADER_OR_FOLLOWER
    world.replicas.add(shared)
