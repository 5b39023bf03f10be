"""Finds the members that keep a group of type `consumer` from becoming stable. Pure."""

from __future__ import annotations

from typing import Literal

from raftkafka.client.admin.group_descriptions import GroupDescription, MemberDescription
from raftkafka.client.types import TopicPartition
from raftkafka.model.api.consumer_groups import STATIC_LEAVE_EPOCH
from raftkafka.model.frozen import frozen
from raftkafka.model.slices import sliced

Cause = Literal["revoking", "unreported", "away", "untold"]


@frozen
class Holdup:
    """Partitions that `holder` has and must release, and the member whose target has them, if any.

    `cause` is `revoking` if the holder was told to release them, `unreported` if it has not yet reported owning them,
    `away` if it is a static member that has left, and `untold` if its next heartbeat will tell it.
    """

    holder: MemberDescription
    partitions: tuple[TopicPartition, ...]
    waiting: MemberDescription | None
    cause: Cause


def holdups(group: GroupDescription) -> list[Holdup]:
    """Sorted by holder, then by partition. A classic group has none. May pause."""
    if group.assignment_epoch is None:
        return []
    members = {member.member_id: member for member in sliced(group.members)}
    takers = {each: member.member_id for member in sliced(group.members) for each in sliced(member.target)}
    found: list[Holdup] = []
    for member_id in sliced(sorted(members)):
        holder = members[member_id]
        revoking, unreported = set(holder.revoking), set(holder.unreported)
        shares: dict[tuple[str, Cause], list[TopicPartition]] = {}
        # A revocation must be completed even if a newer target gives the partition back.
        for each in sliced(sorted(revoking | (set(holder.partitions) - set(holder.target)))):
            cause = _cause(holder, is_revoking=each in revoking, is_unreported=each in unreported)
            shares.setdefault((takers.get(each, member_id), cause), []).append(each)
        found += [
            Holdup(
                holder=holder,
                partitions=tuple(partitions),
                waiting=None if taker == member_id else members[taker],
                cause=cause,
            )
            for (taker, cause), partitions in shares.items()
        ]
    return found


def _cause(holder: MemberDescription, *, is_revoking: bool, is_unreported: bool) -> Cause:
    if holder.epoch == STATIC_LEAVE_EPOCH:
        return "away"
    if is_revoking:
        return "revoking"
    return "unreported" if is_unreported else "untold"
