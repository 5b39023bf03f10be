"""Computes a group's lag from its committed offsets and the log end offsets."""

from __future__ import annotations

from asyncio.tasks import sleep
from collections.abc import Awaitable, Callable, Iterable, Mapping, Sequence
from functools import partial
from typing import Final, NamedTuple

from raftkafka.client.admin.admin import Admin
from raftkafka.client.admin.every_broker import OnOffline
from raftkafka.client.admin.group_descriptions import SHARE, GroupDescription, MemberDescription
from raftkafka.client.admin.leaderless import check_deleted
from raftkafka.client.admin.share_groups import ShareOffset
from raftkafka.client.types import OffsetAndMetadata, TopicPartition
from raftkafka.model.api.offsets import LATEST
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.frozen import frozen

_ROWS_PER_TURN: Final = 1_000

Ends = Callable[[list[TopicPartition]], Awaitable[Mapping[TopicPartition, int]]]
"""Finds the end offsets of partitions, and omits those that it cannot find."""


class Offsets(NamedTuple):
    """A consumer group has `committed` offsets, and a share group has `shared` ones."""

    committed: Mapping[TopicPartition, OffsetAndMetadata]
    shared: Mapping[TopicPartition, ShareOffset]


class Position(NamedTuple):
    """What a coordinator knows of a group's progress."""

    members: Sequence[MemberDescription]
    offsets: Offsets


@frozen
class PartitionReport:
    """`current_offset` is None without a commit, or after a negative one. `log_end_offset` is None without a leader or if
    the topic is deleted.
    """

    partition: TopicPartition
    current_offset: int | None
    log_end_offset: int | None
    member: MemberDescription | None
    leader_epoch: int | None = None
    """The leader epoch that was committed with the offset."""

    @property
    def lag(self) -> int | None:
        if self.current_offset is None or self.log_end_offset is None:
            return None
        return max(0, self.log_end_offset - self.current_offset)


@frozen
class SharePartitionReport(PartitionReport):
    """`current_offset` is the start offset. `member` is None, because several may have the partition."""

    unfinished: int | None

    @property
    def lag(self) -> int | None:
        """Records above the start offset may be finished, so this can be less than the distance to the end."""
        return self.unfinished


@frozen
class GroupReport:
    group: GroupDescription
    partitions: tuple[PartitionReport, ...]


async def groups_of(
    admin: Admin, names: Sequence[str], *, history: bool = False, on_offline: OnOffline | None = None
) -> list[GroupDescription]:
    """The groups named, or all that the user may describe.

    Raises:
        ApiError: GROUP_ID_NOT_FOUND for one that was named and does not exist.
    """
    wanted = list(names) or [group.group_id for group in await admin.list_groups(on_offline=on_offline)]
    groups = await admin.describe_groups(wanted, include_history=history, omit_forbidden=not names)
    for group in groups:
        if names and group.state == "Dead":
            raise ApiError(ErrorCode.GROUP_ID_NOT_FOUND, f"there is no group {group.group_id!r}")
    return groups


async def report(admin: Admin, groups: Iterable[GroupDescription], ends_of: Ends | None = None) -> list[GroupReport]:
    """Add committed offsets or start offsets, and log end offsets, to each group. `ends_of` replaces `log_ends`."""
    described, positions = list(groups), []
    for group in described:
        if group.group_type == SHARE:
            offsets = Offsets({}, await admin.list_share_group_offsets(group.group_id))
        else:
            offsets = Offsets(await admin.list_consumer_group_offsets(group.group_id, include_negative=True), {})
        positions.append(Position(group.members, offsets))
    found = await with_ends(positions, ends_of or partial(log_ends, admin))
    return [GroupReport(group=group, partitions=rows) for group, rows in zip(described, found, strict=True)]


async def with_ends(positions: Iterable[Position], ends_of: Ends) -> list[tuple[PartitionReport, ...]]:
    """For each group, the partitions in which it has an offset or a member."""
    held = []
    wanted: dict[TopicPartition, None] = {}
    count = _ROWS_PER_TURN
    for members, (committed, shared) in positions:
        if count >= _ROWS_PER_TURN:
            count = 0
            await sleep(0)  # with thousands of partitions, each step here takes milliseconds
        owners = {partition: member for member in members for partition in member.partitions}
        partitions = sorted(shared) or sorted({**committed, **owners})  # these runs are mostly in order already
        wanted |= dict.fromkeys(partitions)
        held.append((committed, shared, owners, partitions))
        count += 1 + len(partitions)
    await sleep(0)
    ends = await ends_of(list(wanted))
    reports = []
    count = 0
    for committed, shared, owners, partitions in held:
        rows: list[PartitionReport] = []
        for each in partitions:
            rows.append(
                _shared_report(each, shared[each], ends.get(each))
                if shared
                else PartitionReport(
                    partition=each,
                    current_offset=place.offset if (place := committed.get(each)) and place.offset >= 0 else None,
                    log_end_offset=ends.get(each),
                    member=owners.get(each),
                    leader_epoch=place.leader_epoch if place and place.leader_epoch >= 0 else None,
                )
            )
            count += 1
            if not count % _ROWS_PER_TURN:
                await sleep(0)
        reports.append(tuple(rows))
    return reports


async def check_whole(admin: Admin, reports: Iterable[GroupReport]) -> None:
    """Raises ApiError if a lag is unknown because its partition has no leader."""
    await check_deleted(
        admin, [it.partition for each in reports for it in each.partitions if it.log_end_offset is None]
    )


def _shared_report(partition: TopicPartition, offset: ShareOffset, end: int | None) -> SharePartitionReport:
    return SharePartitionReport(
        partition=partition,
        current_offset=offset.start_offset,
        log_end_offset=end,
        member=None,
        leader_epoch=offset.leader_epoch,
        unfinished=offset.lag,
    )


async def log_ends(admin: Admin, partitions: Iterable[TopicPartition]) -> dict[TopicPartition, int]:
    """Return the end offsets of the partitions that exist and have a leader."""
    wanted = list(partitions)
    if not wanted:
        return {}
    await sleep(0)  # as in `report`
    known = {topic.name: topic for topic in await admin.known_topics({each.topic for each in wanted})}
    await sleep(0)
    led = {
        TopicPartition(name, each.partition)
        for name, topic in known.items()
        for each in topic.partitions
        if each.leader_id >= 0
    }
    await sleep(0)
    targets = {each: LATEST for each in wanted if each in led}
    await sleep(0)
    found = await admin.list_offsets(targets)
    return {each: int(answer.offset) for each, answer in found.items()}
