"""Reads the *positions* of groups from a backup, and sends them to their coordinators in this cluster.

A position is a consumer group's committed offset in a partition, or a share group's state of it. The backup has them as the
saved log of `__consumer_offsets`. That log is replayed and not copied, because this cluster may have live groups or another
number of its partitions, and the restored topics have new ids.

Runs on the controller. `new_ids` has the id here of each topic that is being restored, by its id in the backup.
A group that has read all restored records moves to the offset of the first new one, so that it has no lag.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import aclosing
from typing import Final, NamedTuple

from raftkafka.broker.controller.context import ControllerContext
from raftkafka.broker.jobs import runner
from raftkafka.broker.turns import in_slices
from raftkafka.coordinators.common.log import feed_batches
from raftkafka.coordinators.groups.offset_parts import ROW_BYTES
from raftkafka.coordinators.groups.share_states import FROM_START
from raftkafka.coordinators.rules.groups.effects import GroupLimits, Now
from raftkafka.coordinators.rules.groups.group import Group
from raftkafka.coordinators.rules.groups.live_topics import LiveTopics
from raftkafka.coordinators.rules.groups.loading import LoadedGroups
from raftkafka.coordinators.rules.groups.partition_of import partition_of
from raftkafka.coordinators.rules.groups.share.membership import ShareMembership
from raftkafka.coordinators.rules.shares import snapshot
from raftkafka.metadata.decide.restoring_topics import NextOffsets
from raftkafka.metadata.image import Topic
from raftkafka.model.api.backup_steps import GroupPositions, Position, RestoreGroups
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.ids import NO_NODE, NO_TOPIC_ID, NodeId, TimestampMs, TopicId, TopicIdPartition
from raftkafka.model.slices import sliced
from raftkafka.model.topics import OFFSETS_TOPIC
from raftkafka.ports.object_store import BadObjectError, StoreError
from raftkafka.services.backup.controller.leader_requests import ask
from raftkafka.services.backup.controller.restore_gaps import REMEDY
from raftkafka.services.backup.downloads import downloaded
from raftkafka.services.backup.reader import BackupReader
from raftkafka.storage.backup.points import Point
from raftkafka.storage.backup.trail import Trail

PART_BYTES: Final = 64 << 10
"""A group's positions are split into parts of about this size, because a coordinator writes each part as one batch."""
PARTS_MAX: Final = 100
"""The most parts in one request."""
_UTF8_BYTES_MAX: Final = 4
_LASTING_REFUSALS: Final = (ErrorCode.GROUP_ID_NOT_FOUND, ErrorCode.INVALID_COMMIT_OFFSET_SIZE)
"""A group of another kind has the name, or the group is too large. No retry changes that."""


class SavedPositions(NamedTuple):
    """What a restore point has of the groups."""

    parts: list[GroupPositions]
    gaps: list[str]
    """Why each skipped piece of `__consumer_offsets` could not be read."""


async def read_positions(
    reader: BackupReader,
    prefix: str,
    point: Point,
    new_ids: Mapping[TopicId, TopicId],
    ends: NextOffsets,
    *,
    skips_damage: bool,
) -> SavedPositions:
    """The positions that groups had in the topics of `new_ids` at the restore point. Raises StoreError."""
    found = SavedPositions(parts=[], gaps=[])
    offsets_topic = point.image.topic_by_name(OFFSETS_TOPIC)
    if offsets_topic is None:
        return found
    for partition in offsets_topic.partitions:
        key = TopicIdPartition(offsets_topic.topic_id, partition.index)
        groups, gaps = await _replay(reader, prefix, point, key)
        if gaps and not skips_damage:
            raise BadObjectError(f"{gaps[0]}; it has offsets of groups; {REMEDY}")
        is_whole = point.trails[key].is_whole and not gaps
        found.parts.extend(await in_slices(_positions_of_groups, groups, point, new_ids, ends, is_whole=is_whole))
        found.gaps.extend(gaps)
    return found


async def _replay(
    reader: BackupReader, prefix: str, point: Point, key: TopicIdPartition
) -> tuple[LoadedGroups, list[str]]:
    """Load one saved partition of `__consumer_offsets`, as its coordinator would. Also return what is damaged."""
    live = LiveTopics(lambda: point.image.topic_ids, point.image.topic_ids)
    groups = LoadedGroups(GroupLimits(), None, lambda _: 0, live=live, offsets_topic_id=key.topic_id)
    gaps = []
    wanted = [(None, piece) async for piece in reader.pieces(prefix, key, point.trails[key], 0)]
    async with aclosing(downloaded(reader, wanted)) as arriving:
        async for _, _, content in arriving:
            if isinstance(content, BadObjectError):
                gaps.append(str(content))
            elif isinstance(content, StoreError):
                raise content
            else:
                await in_slices(feed_batches, bytes(content), groups)
    return groups, gaps


def _positions_of_groups(
    groups: LoadedGroups, point: Point, new_ids: Mapping[TopicId, TopicId], ends: NextOffsets, *, is_whole: bool
) -> list[GroupPositions]:
    """The positions of these groups, in parts. `is_whole` says that the backup has all of their log. May pause."""
    if is_whole:
        # These transactions were committed, but their markers may lie beyond the saved log.
        for producer_id in sliced(point.committing):
            groups.end_transaction(producer_id, commits=True)

    found = []
    for group in sliced(groups.groups(Now(loop_s=0.0, wall_ms=TimestampMs(0)))):
        is_share_group = isinstance(group.membership, ShareMembership)
        found += [
            GroupPositions(group_id=group.group_id, is_share_group=is_share_group, positions=tuple(part))
            for part in _in_parts(group.group_id, _positions_of(group, point, new_ids, ends))
        ]
    return found


def _in_parts(group_id: str, positions: Iterable[Position]) -> list[list[Position]]:
    """May pause."""
    parts: list[list[Position]] = []
    free_bytes = 0
    for position in sliced(positions):
        size = ROW_BYTES + _UTF8_BYTES_MAX * len(group_id + position.metadata) + len(position.snapshot)
        if size > free_bytes:
            parts.append([])
            free_bytes = PART_BYTES
        parts[-1].append(position)
        free_bytes -= size
    return parts


def _positions_of(
    group: Group, point: Point, new_ids: Mapping[TopicId, TopicId], ends: NextOffsets
) -> Iterator[Position]:
    yield from _committed_offsets(group, point, new_ids, ends)
    if isinstance(group.membership, ShareMembership):
        yield from _share_states(group.membership, point, new_ids, ends)


def _committed_offsets(
    group: Group, point: Point, new_ids: Mapping[TopicId, TopicId], ends: NextOffsets
) -> Iterator[Position]:
    for (topic_name, index), committed in group.offsets:
        saved_id = point.image.topic_ids.get(topic_name, NO_TOPIC_ID)
        trail = point.trails.get(TopicIdPartition(saved_id, index))
        if saved_id not in new_ids or trail is None:
            continue
        offset = trail.start if committed.is_start else committed.offset
        if offset >= trail.saved_end:  # The group may even have read records that the backup lacks.
            offset = ends[new_ids[saved_id]][index]
        retention_ms = max(0, committed.expire_timestamp_ms - max(0, committed.commit_timestamp_ms))
        yield Position(
            topic_id=new_ids[saved_id],
            partition=index,
            offset=offset,
            metadata=committed.metadata,
            retention_ms=retention_ms,
        )


def _share_states(
    membership: ShareMembership, point: Point, new_ids: Mapping[TopicId, TopicId], ends: NextOffsets
) -> Iterator[Position]:
    states = membership.states
    for saved_id in [each for each in states.first_counts if each in new_ids]:
        for partition in point.image.topics[saved_id].partitions:
            state = states.get(saved_id, partition.index)
            stored = b""
            if state is not None:
                stored = state.snapshot
            elif states.is_added(saved_id, partition.index):
                stored = FROM_START  # The topic got this partition after the group had begun to read it.
            if stored:
                trail = point.trails[TopicIdPartition(saved_id, partition.index)]
                restored = _restored_state(stored, trail, ends[new_ids[saved_id]][partition.index])
                yield Position(topic_id=new_ids[saved_id], partition=partition.index, snapshot=restored)


def _restored_state(stored: bytes, trail: Trail, next_offset: int) -> bytes:
    """The state without its leader epoch, which means nothing here, and without records that the backup lacks. May pause."""
    summary = snapshot.summary(stored)
    end = min(summary.next_offset, trail.saved_end)
    spans = [each for each in sliced(snapshot.spans_of(stored)) if each.first < end]
    if spans:
        spans[-1].last = min(spans[-1].last, end - 1)
    return snapshot.encode(next_offset if end == trail.saved_end else end, sliced(spans), -1, summary.losses)


async def send_positions(context: ControllerContext, parts: Sequence[GroupPositions]) -> set[str]:
    """Have the coordinators store the positions, and return the groups that cannot be restored.

    Raises ApiError if the caller should try again.
    """
    if parts and OFFSETS_TOPIC not in context.store.image.topic_ids:
        await context.create_offsets_topic()
    by_coordinator = await in_slices(_by_coordinator, parts, context.store.image.topic_by_name(OFFSETS_TOPIC))
    if NO_NODE in by_coordinator:
        text = f"{OFFSETS_TOPIC} lacks a leader, or the brokers for offsets.topic.replication.factor; start all nodes"
        raise ApiError(ErrorCode.COORDINATOR_NOT_AVAILABLE, text)

    refused: set[str] = set()
    for node_id, own_parts in by_coordinator.items():
        for first in range(0, len(own_parts), PARTS_MAX):
            refused |= await _send(context, node_id, own_parts[first : first + PARTS_MAX])
            runner.progressed()
    return refused


def _by_coordinator(parts: Sequence[GroupPositions], offsets_topic: Topic | None) -> dict[NodeId, list[GroupPositions]]:
    """NO_NODE has the groups without a coordinator. May pause."""
    found: dict[NodeId, list[GroupPositions]] = {}
    for part in sliced(parts):
        coordinator = NO_NODE
        if offsets_topic is not None:
            index = partition_of(part.group_id, len(offsets_topic.partitions))
            coordinator = offsets_topic.partitions[index].leader
        found.setdefault(coordinator, []).append(part)
    return found


async def _send(context: ControllerContext, node_id: NodeId, parts: Sequence[GroupPositions]) -> set[str]:
    request = RestoreGroups(broker_id=context.live.file.node_id, groups=tuple(parts))
    response = await ask(context, node_id, request, purpose="positions")
    refused: set[str] = set()
    for part, code in zip(parts, response.error_codes, strict=True):
        if code in _LASTING_REFUSALS:
            refused.add(part.group_id)
        elif code is not ErrorCode.NONE:
            raise ApiError(code, f"the coordinator of group {part.group_id!r} answers {code.name}")
    return refused
