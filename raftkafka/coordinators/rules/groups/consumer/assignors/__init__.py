"""The coordinator's assignors, `uniform` and `range`. Pure; they may pause.

Invariant: every partition of a subscribed topic is in the target of exactly one subscriber. The result depends neither
on the order of the members and topics nor on hash values.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Final

from raftkafka.coordinators.rules.groups.consumer.assignors.pools import Candidate
from raftkafka.coordinators.rules.groups.consumer.assignors.ranges import assign_ranges
from raftkafka.coordinators.rules.groups.consumer.assignors.uniform import assign_uniformly
from raftkafka.coordinators.rules.groups.consumer.partitions import Partitions
from raftkafka.model.ids import TopicId
from raftkafka.model.slices import sliced_sort, sliced_sparsely

__all__ = ["Candidate", "assign"]

_ASSIGNORS: Final = {"uniform": assign_uniformly, "range": assign_ranges}


def assign(name: str, members: Sequence[Candidate], counts: Mapping[TopicId, int]) -> list[Partitions]:
    """The new targets, in the order of `members`. `counts` has the number of partitions of each subscribed topic.

    A target that does not change is the same object as before.
    """
    ranked = sliced_sort([(*_rank(members[at]), at) for at in sliced_sparsely(range(len(members)))])
    found = _ASSIGNORS[name]([members[at] for _, _, at in sliced_sparsely(ranked)], counts)
    targets = found.copy()
    for place in sliced_sparsely(range(len(ranked))):
        targets[ranked[place][2]] = found[place]
    return targets


def _rank(member: Candidate) -> tuple[bool, bytes]:
    """Kafka's order: static members first, by instance id. Java compares strings by their UTF-16 code units."""
    name = member.member_id if member.instance_id is None else member.instance_id
    return member.instance_id is None, name.encode("utf-16-be", "surrogatepass")
