"""The members and the lag of groups, as one caller may see them.

Invariant: a figure that is not known is None, and so is each sum that would include it.
"""

from __future__ import annotations

import asyncio
from collections import defaultdict
from collections.abc import Iterable, Sequence
from contextlib import suppress
from dataclasses import replace
from functools import partial
from typing import Final, NamedTuple

from raftkafka.broker.turns import in_slices
from raftkafka.client.admin.group_descriptions import GroupDescription
from raftkafka.client.admin.group_lag import GroupReport, Offsets, PartitionReport, Position, report, with_ends
from raftkafka.client.admin.group_survey import Located, Surveyed
from raftkafka.client.types import TopicPartition
from raftkafka.console.own_admin import OwnAdmin
from raftkafka.console.own_broker import OwnBroker
from raftkafka.model.api.offsets import LATEST
from raftkafka.model.errors import RaftKafkaError
from raftkafka.model.ids import NO_NODE
from raftkafka.model.rights import AclOperation, AclResourceType
from raftkafka.model.slices import sliced

LEADER_WAIT_S: Final = 3.0


class Figures(NamedTuple):
    """`partitions` is None if the coordinator did not tell the offsets."""

    located: Located
    members: int | None
    partitions: tuple[PartitionReport, ...] | None


async def located_groups(broker: OwnBroker, admin: OwnAdmin) -> tuple[list[Located], bool]:
    """The groups that the caller may describe, and whether those are all.

    A user who may describe the cluster gets a longer list from the brokers.
    """
    listed, is_complete = await admin.group_survey.locate()
    offers = partial(broker.view.offers, AclOperation.DESCRIBE, AclResourceType.GROUP)
    return await in_slices(lambda: [each for each in sliced(listed) if offers(each.group.group_id)]), is_complete


async def figures_of(
    broker: OwnBroker, admin: OwnAdmin, groups: Sequence[Located], topic: str | None = None
) -> tuple[list[Figures], bool]:
    """The figures in the order of `groups`, and whether the coordinators have told them all.

    With a `topic`, they are those in that topic, and only of the groups that are known to read it.
    """
    surveyed = await admin.group_survey.survey(groups)
    is_complete = all(each.offsets is not None and (each.members is not None or each.is_hidden) for each in surveyed)
    if topic is not None:
        surveyed = await in_slices(lambda: [it for each in sliced(surveyed) if (it := _within(topic, each))])
    held = await in_slices(
        lambda: [Position(it.members or (), it.offsets or Offsets({}, {})) for it in sliced(surveyed)]
    )
    reports = await with_ends(held, partial(_log_ends, broker, admin))

    def figures(each: Surveyed, rows: tuple[PartitionReport, ...]) -> Figures:
        if topic is not None:
            rows = tuple([row for row in sliced(rows) if row.partition.topic == topic])
        members = None if each.members is None else len(each.members)
        return Figures(each.located, members, None if each.offsets is None else _visible(broker, rows))

    return await in_slices(
        lambda: [figures(*each) for each in sliced(zip(surveyed, reports, strict=True))]
    ), is_complete


async def report_of(broker: OwnBroker, admin: OwnAdmin, group: GroupDescription) -> GroupReport:
    """Without the topics that the caller may not see.

    A coordinator does not read the assignments of a classic group's members, so it cannot leave such topics out.
    """

    def shown(partitions: tuple[TopicPartition, ...]) -> tuple[TopicPartition, ...]:
        return tuple([each for each in sliced(partitions) if _shows(broker, each)])

    def visible() -> GroupDescription:
        members = [
            replace(
                each,
                partitions=shown(each.partitions),
                target=shown(each.target),
                revoking=shown(each.revoking),
                unreported=shown(each.unreported),
            )
            for each in sliced(group.members)
        ]
        return replace(group, members=tuple(members))

    (found,) = await report(admin, [await in_slices(visible)], partial(_log_ends, broker, admin))
    return replace(found, partitions=await in_slices(_visible, broker, found.partitions))


def lag_of(partitions: Iterable[PartitionReport] | None) -> int | None:
    """None without any commit, or if the lag of a partition is unknown. May pause.

    Clients commit nothing in a partition that has never had a record, and it adds no lag.
    """
    lags = [each.lag for each in sliced(partitions or ()) if each.lag is not None or each.log_end_offset != 0]
    known = [each for each in lags if each is not None]
    return sum(known) if known and len(known) == len(lags) else None


def _within(topic: str, group: Surveyed) -> Surveyed | None:
    """The group's members and offsets in the topic, or None if it has neither."""
    members = group.members and tuple(
        [
            each
            for each in sliced(group.members)
            if topic in each.topics or any(place.topic == topic for place in sliced(each.partitions))
        ]
    )
    offsets = group.offsets and Offsets(
        {place: each for place, each in sliced(group.offsets.committed.items()) if place.topic == topic},
        {place: each for place, each in sliced(group.offsets.shared.items()) if place.topic == topic},
    )
    return group._replace(members=members, offsets=offsets) if members or any(offsets or ()) else None


def _shows(broker: OwnBroker, partition: TopicPartition) -> bool:
    return broker.view.offers(AclOperation.DESCRIBE, AclResourceType.TOPIC, partition.topic)


def _visible(broker: OwnBroker, rows: Iterable[PartitionReport]) -> tuple[PartitionReport, ...]:
    """The coordinator may learn of a withdrawn right later than this node."""
    return tuple([each for each in sliced(rows) if _shows(broker, each.partition)])


async def _log_ends(
    broker: OwnBroker, admin: OwnAdmin, partitions: Sequence[TopicPartition]
) -> dict[TopicPartition, int]:
    """Without those whose leader is missing or does not respond, so that one leader does not hide the others."""
    names = await in_slices(lambda: sorted({each.topic for each in sliced(partitions) if _shows(broker, each)}))
    topics = {each.name: each.partitions for each in await broker.known(names)} if names else {}
    by_leader: dict[int, dict[TopicPartition, int]] = defaultdict(dict)
    ends: dict[TopicPartition, int] = {}

    def assign() -> None:
        for each in sliced(partitions):
            if each.partition < len(known := topics.get(each.topic, ())) and known[each.partition].leader_id != NO_NODE:
                by_leader[known[each.partition].leader_id][each] = LATEST

    async def ask(targets: dict[TopicPartition, int]) -> None:
        with suppress(RaftKafkaError, TimeoutError):
            found = await asyncio.wait_for(admin.list_offsets(targets), LEADER_WAIT_S)
            ends.update({each: answer.offset for each, answer in found.items()})

    await in_slices(assign)
    await asyncio.gather(*map(ask, by_leader.values()))
    return ends
