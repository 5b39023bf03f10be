"""The coordinator's assignors. Layer 1, pure; they may pause."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import NamedTuple

from raftkafka.group.consumer.partitions import Partitions
from raftkafka.model.ids import MemberId, PartitionIndex, TopicId
from raftkafka.model.slices import sliced


class Candidate(NamedTuple):
    """`topics` are the subscribed ones that exist. Members with one subscription share one tuple.

    `target` is the previous one. It may have partitions that no longer exist, that the member no longer subscribes to,
    or that are also in another member's target.
    """

    member_id: MemberId
    instance_id: str | None
    topics: tuple[TopicId, ...]
    target: Partitions


def assign(name: str, members: Sequence[Candidate], counts: Mapping[TopicId, int]) -> list[Partitions]:
    """The new targets, in the order of `members`. `counts` has the number of partitions of each subscribed topic."""
    targets: list[dict[TopicId, frozenset[PartitionIndex]]] = [{} for _ in members]
    order = sorted(range(len(members)), key=lambda at: members[at].instance_id or members[at].member_id)
    for topic, total in sliced(counts.items()):
        takers = [at for at in order if topic in members[at].topics]
        for place, at in enumerate(takers[:total]):
            targets[at][topic] = frozenset(map(PartitionIndex, range(place, total, len(takers))))
    return list(targets)
