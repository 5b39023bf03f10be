"""Groups: list, describe, lag over time, reset, delete."""

from __future__ import annotations

import asyncio
from collections.abc import Mapping
from typing import Annotated, Final

from raftkafka.broker.turns import in_slices
from raftkafka.client.admin import offset_resets
from raftkafka.client.admin.group_descriptions import SHARE, GroupDescription
from raftkafka.client.admin.group_holdups import holdups
from raftkafka.client.admin.group_lag import GroupReport, groups_of
from raftkafka.client.types import TopicPartition
from raftkafka.console.api.errors import bad_request
from raftkafka.console.api.routes import INT32_MAX, Call, NoQuery, Routes
from raftkafka.console.api.schema import INT64_MAX, Natural, Range, Says, Size
from raftkafka.console.api.topic_changes import NAME, Confirm, check_confirmed
from raftkafka.console.context import Context, or_none
from raftkafka.console.lag import LagSample, group_names, reports_of, total_lag
from raftkafka.console.offsets import Extent, extents
from raftkafka.console.own_broker import partition_of
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.frozen import frozen
from raftkafka.model.slices import sliced

GROUPS_MAX: Final = 500
"""Per response. Only the first groups by name include their lag."""
WITH_LAG_MAX: Final = 100
_LAG_S: Final = 5.0


@frozen
class GroupsQuery:
    search: Annotated[str, Size(0, 249), Says("a case-insensitive substring of the id")] = ""
    offset: Natural = 0
    limit: Annotated[int, Range(1, GROUPS_MAX)] = GROUPS_MAX


@frozen
class GroupSummary:
    id: str
    state: str
    type: Annotated[str, Says("classic, consumer or share")]
    protocol_type: str
    coordinator: int | None
    members: int
    total_lag: Annotated[int | None, Says("null where it is not known, and beyond the first hundred groups")]


@frozen
class Groups:
    total: int
    groups: tuple[GroupSummary, ...]
    complete: Annotated[bool, Says("false while a partition of `__consumer_offsets` has no leader")]


@frozen
class Place:
    topic: str
    partition: int


@frozen
class Member:
    member_id: str
    client_id: str
    host: str
    software: str
    instance_id: str | None
    partitions: tuple[Place, ...]
    protocol: Annotated[str, Says("classic, consumer or share")]
    epoch: Annotated[int | None, Says("null in a classic group")]
    target: Annotated[tuple[Place, ...], Says("what it will own when a group of type consumer is stable")]


@frozen
class GroupHoldup:
    """Partitions that a member has not released yet."""

    member_id: str
    partitions: tuple[Place, ...]
    cause: Annotated[str, Says("revoking, unreported, away or untold, as in `rk why group`")]
    waiting_member_id: str | None
    removal_time_ms: int | None


@frozen
class GroupOffset:
    topic: str
    partition: int
    committed: Annotated[int | None, Says("in a share group, the start offset")]
    earliest: int | None
    latest: int | None
    lag: int | None
    member_id: str | None


@frozen
class Group:
    id: str
    state: str
    type: Annotated[str, Says("classic, consumer or share")]
    group_epoch: Annotated[int | None, Says("null in a classic group")]
    assignment_epoch: Annotated[int | None, Says("null in a classic group")]
    holdups: tuple[GroupHoldup, ...]
    protocol: str
    coordinator: int | None
    members: tuple[Member, ...]
    offsets: tuple[GroupOffset, ...]
    total_lag: int


@frozen
class LagQuery:
    since_ms: Natural = 0


@frozen
class Lag:
    """Sampled every five seconds until two minutes after the last request."""

    samples: tuple[LagSample, ...]


@frozen
class ResetTo:
    """The target of a reset; set one of the fields."""

    earliest: bool | None = None
    latest: bool | None = None
    offset: Annotated[int | None, Range()] = None
    timestamp_ms: Annotated[int | None, Range()] = None
    shift: Annotated[
        int | None,
        Range(-INT64_MAX, INT64_MAX),
        Says("the number of records to move forward; a negative number moves back"),
    ] = None


@frozen
class Reset:
    topic: NAME
    partitions: Annotated[
        tuple[Annotated[int, Range(0, INT32_MAX)], ...] | None, Size(1, 10_000), Says("null: all")
    ] = None
    to: ResetTo
    dry_run: Annotated[bool, Says("preview the result without applying it")] = False


@frozen
class ResetOffset:
    topic: str
    partition: int
    before: int | None
    after: int


@frozen
class ResetOffsets:
    offsets: tuple[ResetOffset, ...]


ROUTES: Final = Routes()


@ROUTES.add("GET", "/groups", "Groups by id")
async def list_groups(call: Call[GroupsQuery, None]) -> Groups:
    context, query = call.context, call.query
    admin = await context.admin()
    wanted = query.search.lower()
    gaps: list[Exception] = []
    found = [each for each in await group_names(context.broker, admin, gaps.append) if wanted in each.lower()]
    page = found[query.offset : query.offset + query.limit]
    described = await admin.describe_groups(page, omit_forbidden=True)
    reports = await or_none(asyncio.wait_for(reports_of(context.broker, admin, page[:WITH_LAG_MAX]), _LAG_S))
    lags = await in_slices(lambda: {each.group.group_id: total_lag(each) for each in reports or ()})
    return Groups(
        total=len(found),
        groups=tuple([_summary(each, lags) for each in described if each.state != "Dead"]),
        complete=not gaps,
    )


@ROUTES.add("GET", "/groups/{group}", "One group with its members, committed offsets and lag")
async def get_group(call: Call[NoQuery, None]) -> Group:
    context = call.context
    admin = await context.admin()
    await known_group(context, call.path["group"])
    reports = await reports_of(context.broker, admin, [call.path["group"]])
    if not reports:
        raise _unknown(call.path["group"])
    (found,) = reports
    topics = {each.partition.topic for each in found.partitions}
    bounds = await extents(context, await context.broker.known(sorted(topics)))
    context.lag.look()
    return Group(
        id=found.group.group_id,
        state=found.group.state,
        protocol=found.group.assignor,
        coordinator=_node(found.group.coordinator),
        type=found.group.group_type,
        group_epoch=found.group.group_epoch,
        assignment_epoch=found.group.assignment_epoch,
        holdups=await in_slices(_holdups, found.group),
        members=await in_slices(_members, found.group),
        offsets=await in_slices(_offsets, found, bounds),
        total_lag=await in_slices(total_lag, found),
    )


@ROUTES.add("GET", "/groups/{group}/lag", "A group's lag over time")
async def get_group_lag(call: Call[LagQuery, None]) -> Lag:
    await call.context.broker.admit_to_group(call.path["group"])
    call.context.lag.look()
    return Lag(samples=tuple(call.context.lag.of(call.path["group"], call.query.since_ms)))


@ROUTES.add("POST", "/groups/{group}/reset", "Reset the offsets of an empty group")
async def reset_group(call: Call[NoQuery, Reset]) -> ResetOffsets:
    context, wanted = call.context, call.body
    name = call.path["group"]
    await context.broker.admit_to_group(name)
    topic = await context.broker.topic(wanted.topic)
    numbers = range(len(topic.partitions)) if wanted.partitions is None else wanted.partitions
    partitions = [
        TopicPartition(topic.name, partition_of(topic, number).partition) for number in dict.fromkeys(numbers)
    ]
    admin = await context.admin()
    group = await known_group(context, name)  # a typo must not create a group
    if group.group_type == SHARE:
        shared = await admin.list_share_group_offsets(name, partitions)
        before = {place: each.start_offset for place, each in shared.items()}
        after = await admin.reset_share_group_offsets(name, partitions, _reset(wanted.to), dry_run=wanted.dry_run)
    else:
        committed = await admin.list_consumer_group_offsets(name, partitions)
        before = {place: each.offset for place, each in committed.items()}
        after = await admin.reset_consumer_group_offsets(name, partitions, _reset(wanted.to), dry_run=wanted.dry_run)
    return ResetOffsets(
        offsets=tuple(
            ResetOffset(topic=each.topic, partition=each.partition, before=before.get(each), after=offset)
            for each, offset in sorted(after.items())
        )
    )


@ROUTES.add("DELETE", "/groups/{group}", "Delete a group and its committed offsets")
async def delete_group(call: Call[NoQuery, Confirm]) -> None:
    check_confirmed(call.path["group"], call.body)
    await known_group(call.context, call.path["group"])
    admin = await call.context.admin()
    await admin.delete_groups([call.path["group"]])


async def known_group(context: Context, name: str) -> GroupDescription:
    """Raises ApiError: GROUP_ID_NOT_FOUND. Avoids a coordinator lookup that would create the offsets topic."""
    await context.broker.admit_to_group(name)
    if not context.broker.view.has_groups:
        raise _unknown(name)
    return (await groups_of(await context.admin(), [name]))[0]


def _unknown(name: str) -> ApiError:
    return ApiError(ErrorCode.GROUP_ID_NOT_FOUND, f"there is no group {name!r}")


def _reset(to: ResetTo) -> offset_resets.OffsetReset:
    chosen: list[offset_resets.OffsetReset] = []
    if to.earliest:
        chosen.append(offset_resets.ToEarliest())
    if to.latest:
        chosen.append(offset_resets.ToLatest())
    if to.offset is not None:
        chosen.append(offset_resets.ToOffset(offset=to.offset))
    if to.timestamp_ms is not None:
        chosen.append(offset_resets.ToTimestamp(timestamp_ms=to.timestamp_ms))
    if to.shift is not None:
        chosen.append(offset_resets.ShiftBy(count=to.shift))
    if len(chosen) != 1:
        raise bad_request("body.to: give one of earliest, latest, offset, timestamp_ms and shift")
    return chosen[0]


def _summary(group: GroupDescription, lags: Mapping[str, int]) -> GroupSummary:
    return GroupSummary(
        id=group.group_id,
        state=group.state,
        type=group.group_type,
        protocol_type=group.protocol_type,
        coordinator=_node(group.coordinator),
        members=len(group.members),
        total_lag=lags.get(group.group_id),
    )


def _members(group: GroupDescription) -> tuple[Member, ...]:
    return tuple(
        Member(
            member_id=each.member_id,
            client_id=each.client_id,
            host=each.host,
            software=each.software,
            instance_id=each.group_instance_id,
            partitions=_places(each.partitions),
            protocol=each.protocol,
            epoch=each.epoch,
            target=_places(each.target),
        )
        for each in sliced(group.members)
    )


def _holdups(group: GroupDescription) -> tuple[GroupHoldup, ...]:
    return tuple(
        GroupHoldup(
            member_id=each.holder.member_id,
            partitions=_places(each.partitions),
            cause=each.cause,
            waiting_member_id=None if each.waiting is None else each.waiting.member_id,
            removal_time_ms=each.holder.removal_time_ms,
        )
        for each in sliced(holdups(group))
    )


def _places(partitions: tuple[TopicPartition, ...]) -> tuple[Place, ...]:
    return tuple([Place(topic=each.topic, partition=each.partition) for each in sliced(partitions)])


def _offsets(found: GroupReport, bounds: Mapping[TopicPartition, Extent]) -> tuple[GroupOffset, ...]:
    return tuple(
        GroupOffset(
            topic=each.partition.topic,
            partition=each.partition.partition,
            committed=each.current_offset,
            earliest=bounds[each.partition].earliest if each.partition in bounds else None,
            latest=each.log_end_offset,
            lag=each.lag,
            member_id=None if each.member is None else each.member.member_id,
        )
        for each in sliced(found.partitions)
    )


def _node(node_id: int) -> int | None:
    return None if node_id < 0 else node_id
