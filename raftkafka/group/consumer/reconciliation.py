"""Moves one member a step towards its target.

Layer 1, pure; may pause. Invariants: a partition is granted only while no other member holds it (G1), and a partition that stays in
the target is never revoked (G6).

A member lists the partitions that it has *applied*, and librdkafka may list none long after it has received some. The
absence of a partition therefore counts as a release only after the member has listed it once.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from dataclasses import replace
from typing import NamedTuple

from raftkafka.group.consumer.partitions import (
    NOTHING,
    Partitions,
    by_topic,
    granted,
    minus,
    only,
    overlap,
    union,
    without,
)
from raftkafka.group.consumer.values import Holding, MemberState
from raftkafka.model.ids import PartitionIndex, TopicId


class Goal(NamedTuple):
    """`target` belongs to `epoch`. `holders` counts the members that hold each partition of a topic."""

    epoch: int
    target: Partitions
    holders: Callable[[TopicId], Mapping[PartitionIndex, int]]
    exists: Callable[[TopicId], bool]
    is_subscribed: Callable[[TopicId], bool]


def after_report(holding: Holding, owned: Partitions) -> Holding:
    if not overlap(holding.unreported, owned):
        return holding
    return replace(holding, unreported=minus(holding.unreported, owned))


def next_holding(holding: Holding, goal: Goal, owned: Partitions | None) -> tuple[Holding, bool]:
    """The new holding, and whether the member owes a report or a release. `owned` is None if it has sent no list."""
    if holding.revoking and (owned is None or overlap(holding.revoking, owned)):
        return holding, True
    released = holding.revoking
    target = {topic: indexes for topic, indexes in by_topic(goal.target) if goal.is_subscribed(topic)}
    kept, unreported = holding.assigned, holding.unreported
    if taken := minus(kept, target):
        unconfirmed = [each for each, indexes in by_topic(taken) if not indexes.isdisjoint(unreported.get(each, ()))]
        # A client may never learn the name of a topic that is deleted or unsubscribed, and then cannot report it.
        if any(map(goal.is_subscribed, unconfirmed)):
            return replace(holding, revoking=NOTHING), True
        kept, unreported = without(kept, taken), minus(unreported, taken)
        never_read = {each: holding.unreported[each] for each in unconfirmed if not goal.exists(each)}
        revoking = minus(taken, never_read)
        if revoking and (owned is None or overlap(revoking, owned) or len(never_read) < len(unconfirmed)):
            unrevoked = Holding(
                epoch=holding.epoch,
                previous_epoch=holding.epoch,
                state=MemberState.UNREVOKED,
                assigned=kept,
                revoking=only(holding.assigned, revoking),
                unreported=unreported,
            )
            return unrevoked, True
    missing = minus(target, kept)
    free = {}
    for topic, indexes in by_topic(missing):
        holders, own = goal.holders(topic), released.get(topic, ())
        if not holders and not own:
            free[topic] = indexes
        elif found := frozenset([each for each in indexes if holders.get(each, 0) == (each in own)]):
            free[topic] = found
    advanced = Holding(
        epoch=goal.epoch,
        previous_epoch=holding.epoch,
        state=MemberState.STABLE if free == missing else MemberState.UNRELEASED,
        assigned=granted(free, goal.epoch, besides=kept) if free else kept,
        revoking=NOTHING,
        unreported=union(unreported, free) if free else unreported,
    )
    return advanced, False
