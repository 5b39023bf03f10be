"""Groups: list, describe, lag over time, reset, delete."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Annotated, Final

from raftkafka.broker.turns import in_slices
from raftkafka.client.admin.group_descriptions import SHARE, GroupDescription
from raftkafka.client.admin.group_holdups import holdups
from raftkafka.client.admin.group_lag import GroupReport, groups_of
from raftkafka.client.admin.group_leftovers import acl_text, leftovers_of
from raftkafka.client.types import TopicPartition
from raftkafka.console.api.group_list import Groups, GroupsQuery, group_list
from raftkafka.console.api.group_resets import Reset, ResetOffsets, reset
from raftkafka.console.api.routes import Call, NoQuery, Routes
from raftkafka.console.api.schema import Natural, Says
from raftkafka.console.api.topic_changes import Confirm, check_confirmed
from raftkafka.console.context import Context
from raftkafka.console.group_figures import lag_of, report_of
from raftkafka.console.lag import LagSample
from raftkafka.console.offsets import Extent, extents
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.frozen import frozen
from raftkafka.model.redrives import redriven_group
from raftkafka.model.slices import sliced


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
    total_lag: Annotated[int | None, Says("null without a commit, or if the lag of a partition is unknown")]
    progress_of: Annotated[str | None, Says("the share group whose redrives keep their progress in this one")]


@frozen
class LagQuery:
    since_ms: Natural = 0


@frozen
class Lag:
    """Sampled every five seconds, from the first request until two minutes after the last request."""

    samples: tuple[LagSample, ...]


@frozen
class GroupLeftovers:
    """What stays when the group is deleted. Each is null if the caller may not see it."""

    configs: Annotated[tuple[str, ...] | None, Says("as KEY=VALUE")]
    acls: Annotated[tuple[str, ...] | None, Says("those that name exactly this group, such as `ALLOW User:ann READ`")]


ROUTES: Final = Routes()


@ROUTES.add("GET", "/groups", "A page of the groups, or of those that read a topic")
async def list_groups(call: Call[GroupsQuery, None]) -> Groups:
    return await group_list(call.context, call.query)


@ROUTES.add("GET", "/groups/{group}", "One group with its members, committed offsets and lag")
async def get_group(call: Call[NoQuery, None]) -> Group:
    context = call.context
    found = await report_of(context.broker, await context.admin(), await known_group(context, call.path["group"]))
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
        total_lag=await in_slices(lag_of, found.partitions),
        progress_of=redriven_group(found.group.group_id) if found.group.group_type == SHARE else None,
    )


@ROUTES.add("GET", "/groups/{group}/lag", "A group's lag over time")
async def get_group_lag(call: Call[LagQuery, None]) -> Lag:
    """The node samples the first 50 groups, and the last 200 whose lag was requested."""
    await call.context.broker.admit_to_group(call.path["group"])
    return Lag(samples=tuple(await call.context.lag.of(call.path["group"], call.query.since_ms)))


@ROUTES.add("POST", "/groups/{group}/reset", "Reset the offsets of an empty group")
async def reset_group(call: Call[NoQuery, Reset]) -> ResetOffsets:
    group = await known_group(call.context, call.path["group"])  # a typo must not create a group
    return await reset(call.context, group, call.body)


@ROUTES.add("GET", "/groups/{group}/leftovers", "The configs and ACLs that stay when a group is deleted")
async def get_group_leftovers(call: Call[NoQuery, None]) -> GroupLeftovers:
    await call.context.broker.admit_to_group(call.path["group"])
    configs, acls = await leftovers_of(await call.context.admin(), call.path["group"])
    return GroupLeftovers(
        configs=None if configs is None else tuple([f"{key}={value}" for key, value in configs.items()]),
        acls=None if acls is None else await in_slices(lambda: tuple([acl_text(each) for each in sliced(acls)])),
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
        raise ApiError(ErrorCode.GROUP_ID_NOT_FOUND, f"there is no group {name!r}")
    return (await groups_of(await context.admin(), [name]))[0]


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
