"""Kafka's RoundRobinAssignor: assigns all partitions in turn, skipping members not subscribed to the topic. Pure."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from itertools import cycle
from typing import Final

from raftkafka.client.consumer.group.assignors import values


class RoundRobinAssignor(values.Memoryless):
    __slots__ = ()

    name: Final = "roundrobin"
    cooperative: Final = False

    def assign(self, partitions: Mapping[str, int], members: Sequence[values.Member]) -> values.Spread:
        spread: values.Spread = {member.member_id: [] for member in members}
        ordered = values.in_order(members)
        turn = cycle(ordered)
        for topic, wanting in values.subscribers(partitions, ordered).items():
            wants = {member.member_id for member in wanting}
            for partition in values.partitions_of(topic, partitions[topic]):
                # Every topic here has at least one subscriber.
                taker = next(member for member in turn if member.member_id in wants)
                spread[taker.member_id].append(partition)
        return spread
