"""A group coordinator's part in a restore: it stores the *positions* that the controller has read from the backup.

A position is a consumer group's committed offset in a partition, or a share group's state of it.

Invariant: only positions in topics that are still being restored are written. No consumer can have read those or
committed there, so nothing is overwritten, even in a group that has members.
"""

from __future__ import annotations

import asyncio
from typing import Final

from raftkafka.broker.turns import in_slices
from raftkafka.coordinators.groups.shard import GroupShard
from raftkafka.coordinators.rules.groups.consumer.values import FIRST_EPOCH
from raftkafka.coordinators.rules.groups.records import COPIED_EPOCH, CommittedOffset, OffsetRecord, expiry_of
from raftkafka.coordinators.rules.groups.share.membership import ShareMembership
from raftkafka.handlers.requests.services import Services
from raftkafka.metadata.decide.restoring_topics import is_restoring
from raftkafka.metadata.image import Topic
from raftkafka.model.api.backup_steps import GroupPositions, Position, RestoreGroups, RestoreGroupsResponse
from raftkafka.model.encoding.kafka_types import fitted
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.slices import sliced, unpaused

COMMIT_TIMEOUT_S: Final = 10.0

_Outcome = ErrorCode | asyncio.Future[ErrorCode]
"""A group's error code, or its future while the write is being replicated."""


async def store_positions(services: Services, request: RestoreGroups) -> RestoreGroupsResponse:
    """Write the positions of all groups of the request, and wait until each write is committed or has failed."""
    outcomes = await in_slices(lambda: [_begin_write(services, group) for group in sliced(request.groups)])
    error_codes = []
    for outcome in outcomes:
        if isinstance(outcome, ErrorCode):
            error_codes.append(outcome)
        else:
            error_codes.append(await outcome)
    return RestoreGroupsResponse(error_codes=tuple(error_codes))


def _begin_write(services: Services, restored: GroupPositions) -> _Outcome:
    if fitted(restored.group_id) != restored.group_id:
        return ErrorCode.INVALID_COMMIT_OFFSET_SIZE  # The id is too long for a record of the coordinator.
    try:
        shard = services.groups.shard_of(restored.group_id)
        if restored.is_share_group:
            return _reset_share_states(services, shard, restored)
        return _commit_offsets(services, shard, restored)
    except ApiError as error:
        return error.code


def _restoring_topic(services: Services, position: Position) -> Topic:
    """The position's topic. Raises ApiError unless it is being restored and has the partition."""
    topic = services.store.image.topics.get(position.topic_id)
    if topic is None or not is_restoring(topic) or topic.partition(position.partition) is None:
        raise ApiError(ErrorCode.UNKNOWN_TOPIC_ID)
    return topic


def _commit_offsets(services: Services, shard: GroupShard, restored: GroupPositions) -> _Outcome:
    """Commit a consumer group's offsets. It does not pause, so no topic can open between its check and the write."""
    now_ms = services.clock.now_ms()
    records = []
    for position in restored.positions:
        topic = _restoring_topic(services, position)
        committed = CommittedOffset(
            offset=position.offset,
            leader_epoch=COPIED_EPOCH,
            metadata=position.metadata,
            commit_timestamp_ms=now_ms,
            expire_timestamp_ms=expiry_of(position.retention_ms, now_ms=now_ms),
            topic_id=topic.topic_id,
        )
        records.append(
            OffsetRecord(group_id=restored.group_id, topic=topic.name, partition=position.partition, value=committed)
        )

    group = shard.parts.group(restored.group_id)
    if isinstance(group.membership, ShareMembership):
        raise ApiError(ErrorCode.GROUP_ID_NOT_FOUND)  # Here, a share group has this name.
    outcome, settle = shard.log.awaited(lambda code: code, timeout_s=COMMIT_TIMEOUT_S)
    with unpaused():
        shard.offsets.commit(group, records, shard.log.encoded(records), None, settle)
    return outcome


def _reset_share_states(services: Services, shard: GroupShard, restored: GroupPositions) -> _Outcome:
    """Set a share group's state of each partition. The group is created if it does not exist."""
    topics = [_restoring_topic(services, position) for position in restored.positions]
    group, membership = shard.shares.changeable(restored.group_id, creates=True)
    if membership.generation == FIRST_EPOCH:
        membership.raise_epoch("it is restored", shard.parts.now())
    for topic, position in zip(topics, restored.positions, strict=True):
        membership.states.know(topic.topic_id, len(topic.partitions))
        membership.states.reset(topic.topic_id, position.partition, position.snapshot)
    shard.parts.changed(group)
    return shard.share_states.committed(restored.group_id)
