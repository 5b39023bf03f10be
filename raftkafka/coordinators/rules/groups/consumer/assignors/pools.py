"""The input of the assignors: members, and their topics grouped by subscribers. Pure.

Groups have few different subscriptions, so working on pools avoids a cost of members times topics.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from itertools import chain
from typing import NamedTuple

from raftkafka.coordinators.rules.groups.consumer.partitions import Partitions
from raftkafka.model.ids import MemberId, TopicId
from raftkafka.model.slices import sliced, sliced_sort, sliced_sparsely


class Candidate(NamedTuple):
    """A member to assign. `topics` are the subscribed ones that exist. Members with one subscription share one tuple.

    `target` is the previous one. It may have partitions that no longer exist, that the member no longer subscribes to,
    or that are also in another member's target.
    """

    member_id: MemberId
    instance_id: str | None
    topics: tuple[TopicId, ...]
    target: Partitions


class Pool(NamedTuple):
    """Topics that have the same subscribers, sorted. A member is its position in the list of members.

    `audiences` has the members of each subscription that includes the topics, by the first of those members.
    """

    topics: list[TopicId]
    audiences: Mapping[int, Sequence[int]]

    def subscribers(self) -> list[int]:
        return list(chain.from_iterable(self.audiences.values()))


def pools_of(members: Sequence[Candidate]) -> tuple[list[Pool], list[int]]:
    """The pools, in the order of their first topics, and each member's key in `Pool.audiences`. May pause."""
    first_with: dict[int, int] = {}
    audiences: dict[int, list[int]] = {}
    audience_of: list[int] = []
    for at in sliced_sparsely(range(len(members))):
        # By identity: hashing a subscription for each member would cost members times topics.
        first = first_with.setdefault(id(members[at].topics), at)
        audiences.setdefault(first, []).append(at)
        audience_of.append(first)
    wanted_by: dict[TopicId, list[int]] = {}
    for first in sliced(audiences):
        for topic in sliced_sparsely(members[first].topics):
            wanted_by.setdefault(topic, []).append(first)
    pools: dict[tuple[int, ...], Pool] = {}
    for (topic,) in sliced(sliced_sort([(topic,) for topic in wanted_by])):
        firsts = tuple(wanted_by.pop(topic))
        if firsts not in pools:
            pools[firsts] = Pool([], {first: audiences[first] for first in firsts})
        pools[firsts].topics.append(topic)
    return list(pools.values()), audience_of
