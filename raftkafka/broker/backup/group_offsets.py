"""Reads the positions of groups from a point, and stores them at their coordinators.

Layer 3. Invariant: only positions in topics that are still being restored are written. No consumer can have read those or
committed there, so nothing is overwritten, even in a group that has members.
"""

from __future__ import annotations

import asyncio
from collections.abc import Iterator, Mapping, Sequence
from contextlib import aclosing
from typing import Final

from raftkafka.broker.backup.controller.leader_requests import ask
from raftkafka.broker.backup.downloads import downloaded
from raftkafka.broker.backup.reader import Reader
from raftkafka.broker.controller.context import ControllerContext
from raftkafka.broker.coordinators.log import feed_batches
from raftkafka.broker.coordinators.timers import awaited
from raftkafka.broker.groups.offset_parts import ROW_BYTES
from raftkafka.broker.groups.shard import GroupShard
from raftkafka.broker.groups.share_states import FROM_START
from raftkafka.broker.requests.services import Services
from raftkafka.broker.turns import in_slices
from raftkafka.group.consumer.values import FIRST_EPOCH
from raftkafka.group.effects import GroupLimits, Now
from raftkafka.group.group import Group
from raftkafka.group.loading import LoadedGroups
from raftkafka.group.partition_of import partition_of
from raftkafka.group.records import COPIED_EPOCH, CommittedOffset, OffsetRecord
from raftkafka.group.share.membership import ShareMembership
from raftkafka.metadata.image import Topic
from raftkafka.model.api.backup_steps import GroupPositions, Position, RestoreGroups, RestoreGroupsResponse
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.ids import NO_NODE, NO_TOPIC_ID, NodeId, TimestampMs, TopicId, TopicIdPartition
from raftkafka.model.kafka_types import fitted
from raftkafka.model.slices import sliced, unpaused
from raftkafka.model.topics import OFFSETS_TOPIC
from raftkafka.ports.object_store import StoreError
from raftkafka.share import snapshot
from raftkafka.storage.backup.points import Point

PART_BYTES: Final = 64 << 10
"""Of one group's positions in one row, and so in one batch."""
PARTS_MAX: Final = 100
TIMEOUT_S: Final = 10.0


async def read_positions(
    reader: Reader, prefix: str, point: Point, new_ids: Mapping[TopicId, TopicId]
) -> list[GroupPositions]:
    """Those in the topics of `new_ids`. Raises StoreError."""
    if (topic := point.image.topic_by_name(OFFSETS_TOPIC)) is None:
        return []
    found: list[GroupPositions] = []
    for key in [TopicIdPartition(topic.topic_id, each.index) for each in topic.partitions]:
        loaded = LoadedGroups(GroupLimits(), None, lambda _: 0)
        wanted = [(None, each) async for each in reader.pieces(prefix, key, point.trails[key], 0)]
        async with aclosing(downloaded(reader, wanted)) as arriving:
            async for _, _, content in arriving:
                if isinstance(content, StoreError):
                    raise content
                await in_slices(feed_batches, bytes(content), loaded)
        found += await in_slices(_of_groups, loaded, point, new_ids, is_whole=point.trails[key].is_whole)
    return found


def _of_groups(
    loaded: LoadedGroups, point: Point, new_ids: Mapping[TopicId, TopicId], *, is_whole: bool
) -> list[GroupPositions]:
    for producer_id in sliced(point.committing if is_whole else ()):
        loaded.end_transaction(producer_id, commits=True)
    found = []
    for group in sliced(loaded.groups(Now(loop_s=0.0, wall_ms=TimestampMs(0)))):
        parts, room = list[list[Position]](), 0
        is_share = isinstance(group.membership, ShareMembership)
        for each in sliced(_of_group(group, point, new_ids)):
            size = ROW_BYTES + 4 * len(group.group_id + each.metadata) + len(each.snapshot)
            if (room := room - size) < 0:
                parts.append([])
                room = PART_BYTES - size
            parts[-1].append(each)
        found += [GroupPositions(group_id=group.group_id, is_share_group=is_share, positions=tuple(it)) for it in parts]
    return found


def _of_group(group: Group, point: Point, new_ids: Mapping[TopicId, TopicId]) -> Iterator[Position]:
    for (name, index), committed in group.offsets:
        topic_id = point.image.topic_ids.get(name, NO_TOPIC_ID)
        if topic_id in new_ids and (trail := point.trails.get(TopicIdPartition(topic_id, index))) is not None:
            offset = committed.offset if trail.is_whole else min(committed.offset, trail.saved_end)
            yield Position(topic_id=new_ids[topic_id], partition=index, offset=offset, metadata=committed.metadata)
    if not isinstance(group.membership, ShareMembership):
        return
    states = group.membership.states
    for topic_id in [each for each in states.first_counts if each in new_ids]:
        for index in [each.index for each in point.image.topics[topic_id].partitions]:
            state = states.get(topic_id, index)
            stored = FROM_START * states.is_added(topic_id, index) if state is None else state.snapshot
            if stored:
                # The leader epochs of the source mean nothing here.
                own = snapshot.summary(stored)
                stored = snapshot.encode(own.next_offset, sliced(snapshot.spans_of(stored)), -1, own.losses)
                yield Position(topic_id=new_ids[topic_id], partition=index, snapshot=stored)


async def send_positions(site: ControllerContext, groups: Sequence[GroupPositions]) -> set[str]:
    """The groups that cannot be restored. Raises ApiError if it should be repeated."""
    if groups and OFFSETS_TOPIC not in site.store.image.topic_ids:
        await site.create_offsets_topic()
    topic, refused = site.store.image.topic_by_name(OFFSETS_TOPIC), set[str]()
    by_node: dict[NodeId, list[GroupPositions]] = {}

    def sort() -> None:
        for each in sliced(groups):
            leader = topic.partitions[partition_of(each.group_id, len(topic.partitions))].leader if topic else NO_NODE
            by_node.setdefault(leader, []).append(each)

    await in_slices(sort)
    if NO_NODE in by_node:
        text = f"{OFFSETS_TOPIC} lacks a leader, or the brokers for offsets.topic.replication.factor; start all nodes"
        raise ApiError(ErrorCode.COORDINATOR_NOT_AVAILABLE, text)
    for node_id, own in by_node.items():
        for at in range(0, len(own), PARTS_MAX):
            request = RestoreGroups(broker_id=site.live.file.node_id, groups=tuple(own[at : at + PARTS_MAX]))
            response = await ask(site, node_id, request, RestoreGroupsResponse, "positions")
            for each, code in zip(request.groups, response.error_codes, strict=True):
                if code in (ErrorCode.GROUP_ID_NOT_FOUND, ErrorCode.INVALID_COMMIT_OFFSET_SIZE):
                    refused.add(each.group_id)
                elif code is not ErrorCode.NONE:
                    raise ApiError(code, f"the coordinator of group {each.group_id!r} answers {code.name}")
    return refused


async def store_positions(services: Services, request: RestoreGroups) -> RestoreGroupsResponse:
    def begin(group: GroupPositions) -> ErrorCode | asyncio.Future[ErrorCode]:
        if fitted(group.group_id) != group.group_id:
            return ErrorCode.INVALID_COMMIT_OFFSET_SIZE
        store = _reset if group.is_share_group else _commit
        try:
            return store(services, services.groups.shard_of(group.group_id), group)
        except ApiError as error:
            return error.code

    outcomes = await in_slices(lambda: [begin(each) for each in sliced(request.groups)])
    return RestoreGroupsResponse(error_codes=tuple([it if isinstance(it, ErrorCode) else await it for it in outcomes]))


def _marked(services: Services, position: Position) -> Topic:
    topic = services.store.image.topics.get(position.topic_id)
    if not (topic and topic.mirror and topic.mirror.is_restoring and topic.partition(position.partition)):
        raise ApiError(ErrorCode.UNKNOWN_TOPIC_ID)
    return topic


def _commit(services: Services, shard: GroupShard, restored: GroupPositions) -> asyncio.Future[ErrorCode]:
    """It does not pause."""
    records, now_ms = [], services.clock.now_ms()
    for it in restored.positions:
        value = CommittedOffset(
            offset=it.offset, leader_epoch=COPIED_EPOCH, metadata=it.metadata, commit_timestamp_ms=now_ms
        )
        name = _marked(services, it).name
        records.append(OffsetRecord(group_id=restored.group_id, topic=name, partition=it.partition, value=value))
    if isinstance((group := shard.parts.group(restored.group_id)).membership, ShareMembership):
        raise ApiError(ErrorCode.GROUP_ID_NOT_FOUND)
    answer, settle = awaited(lambda code: code, timeout_s=TIMEOUT_S)
    with unpaused():
        shard.offsets.commit(group, records, shard.log.encoded(records), None, settle)
    return answer


def _reset(services: Services, shard: GroupShard, restored: GroupPositions) -> ErrorCode | asyncio.Future[ErrorCode]:
    topics = [_marked(services, each) for each in restored.positions]
    group, membership = shard.shares.changeable(restored.group_id, creates=True)
    if membership.generation == FIRST_EPOCH:
        membership.raise_epoch("it is restored", shard.parts.now())
    for topic, each in zip(topics, restored.positions, strict=True):
        membership.states.know(topic.topic_id, len(topic.partitions))
        membership.states.reset(topic.topic_id, each.partition, each.snapshot)
    shard.parts.changed(group)
    return shard.share_states.committed(restored.group_id)
