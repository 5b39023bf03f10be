"""The algorithm of the sticky assignors: balance first, then move as few partitions as possible. Pure.

With equal subscriptions, partition counts differ by at most one, and no balanced assignment moves fewer partitions.
Otherwise single partitions move, as in Kafka's AbstractStickyAssignor, until none could go to a subscriber that has at
least two fewer. Among equally balanced assignments, rack-local reads are preferred.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence

from raftkafka.client.consumer.group.assignors.racks import Nearness, bring_near, racks_matter
from raftkafka.client.consumer.group.assignors.values import Member, Spread, partitions_of, racks_of, subscribers
from raftkafka.client.types import TopicPartition


def spread_sticky(partitions: Mapping[str, int], members: Sequence[Member]) -> Spread:
    """Each member's `owned` and `generation` give its previous assignment."""
    if not members:
        return {}
    kept = rightful(partitions, members)
    wanting = {
        topic: [member.member_id for member in wants] for topic, wants in subscribers(partitions, members).items()
    }
    taken = {partition for mine in kept.values() for partition in mine}
    free = [each for topic in wanting for each in partitions_of(topic, partitions[topic]) if each not in taken]
    are_alike = all(len(each) == len(members) for each in wanting.values())
    spread = _spread_alike(kept, free) if are_alike else _spread_apart(kept, free, wanting)
    racks = racks_of(partitions)
    if racks_matter(members, racks):
        nearness, topics = Nearness(members, racks), {member.member_id: frozenset(member.topics) for member in members}
        while bring_near(spread, topics, nearness) and not are_alike:
            spread = _spread_apart(spread, [], wanting)  # terminates: every move improves the balance
    return spread


def _spread_alike(kept: Spread, free: list[TopicPartition]) -> Spread:
    """Equal subscriptions: fill all members to the lower quota, then as many as needed to the higher one."""
    low, higher = divmod(sum(map(len, kept.values())) + len(free), len(kept))
    spread: Spread = {}
    for member_id in sorted(kept):
        mine = kept[member_id]
        room = low
        if len(mine) > low and higher:
            room, higher = low + 1, higher - 1
        spread[member_id] = mine[:room]
        free += mine[room:]
    free.sort(reverse=True)
    hungry = [member_id for member_id, mine in spread.items() if len(mine) < low]
    while hungry:
        for member_id in hungry:
            spread[member_id].append(free.pop())
        hungry = [member_id for member_id in hungry if len(spread[member_id]) < low]
    for member_id in [member_id for member_id, mine in spread.items() if len(mine) == low][: len(free)]:
        spread[member_id].append(free.pop())
    return spread


def _spread_apart(kept: Spread, free: list[TopicPartition], wanting: Mapping[str, Sequence[str]]) -> Spread:
    """Different subscriptions: place the most constrained partitions first, then move single ones to improve balance."""
    spread = {member_id: list(mine) for member_id, mine in kept.items()}

    def least_loaded(topic: str) -> str:
        return min(wanting[topic], key=lambda member_id: (len(spread[member_id]), member_id))

    for partition in sorted(free, key=lambda each: (len(wanting[each.topic]), each)):
        spread[least_loaded(partition.topic)].append(partition)
    owner = {partition: member_id for member_id, mine in spread.items() for partition in mine}
    movable = sorted(
        (each for each in owner if len(wanting[each.topic]) > 1), key=lambda each: (len(wanting[each.topic]), each)
    )
    moved = True
    while moved:  # terminates: every move reduces the sum of squares
        moved = False
        for partition in movable:
            giver, taker = owner[partition], least_loaded(partition.topic)
            if len(spread[giver]) > len(spread[taker]) + 1:
                spread[giver].remove(partition)
                spread[taker].append(partition)
                owner[partition] = taker
                moved = True
    return spread


def rightful(partitions: Mapping[str, int], members: Sequence[Member]) -> dict[str, list[TopicPartition]]:
    """The claimed partitions that each member may keep, sorted. Partitions that no longer exist are omitted.

    If several members claim a partition, the latest generation wins: the others missed a rebalance. If two claims have
    the same generation, both are dropped, as in Kafka's AbstractStickyAssignor.
    """
    owners: dict[TopicPartition, tuple[int, Member | None]] = {}
    for member in members:
        for partition in dict.fromkeys(member.owned):
            rival = owners.get(partition)
            if rival is None or member.generation > rival[0]:
                owners[partition] = (member.generation, member)
            elif member.generation == rival[0]:
                owners[partition] = (member.generation, None)
    kept: dict[str, list[TopicPartition]] = {member.member_id: [] for member in members}
    for partition in sorted(owners):
        owner = owners[partition][1]
        if (
            owner is not None
            and partition.topic in owner.topics
            and 0 <= partition.partition < partitions.get(partition.topic, 0)
        ):
            kept[owner.member_id].append(partition)
    return kept
