"""Computes the target of a consumer group, and notices when its topics have changed.

Pure; may pause. Both work on the group as it is at the call, and on the topics as they find them.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from hashlib import blake2b

from raftkafka.coordinators.rules.groups.consumer import assignors
from raftkafka.coordinators.rules.groups.consumer.assignors import Candidate
from raftkafka.coordinators.rules.groups.consumer.membership import ConsumerMembership
from raftkafka.coordinators.rules.groups.consumer.partitions import Partitions, Topics
from raftkafka.coordinators.rules.groups.consumer.roster import Member
from raftkafka.model.frozen import frozen
from raftkafka.model.ids import TopicId
from raftkafka.model.slices import sliced, sliced_sort, sliced_sparsely


@frozen
class Problem:
    """What an assignor needs for the target of `epoch`. `counts` has the partitions of each subscribed topic."""

    epoch: int
    assignor: str
    members: list[Member]
    candidates: list[Candidate]
    counts: Mapping[TopicId, int]

    @property
    def size(self) -> int:
        return len(self.members) + sum(self.counts.values())

    def changed_targets(self) -> list[tuple[Member, Partitions]]:
        targets = assignors.assign(self.assignor, self.candidates, self.counts)
        rows = zip(self.members, self.candidates, targets, strict=True)
        return [(member, new) for member, old, new in sliced(rows) if new is not old.target and new != old.target]


def problem_of(group: ConsumerMembership, topics: Topics, configured: tuple[str, ...]) -> Problem:
    epoch, assignor, matches = group.generation, group.members.assignor(configured), dict(group.matches)
    members = list(group.members)
    known = [(each.member_id, each.profile, each.target) for each in members]
    counts: dict[TopicId, int] = {}
    subscribed: dict[tuple[frozenset[str], str], tuple[TopicId, ...]] = {}
    candidates = []
    for member_id, profile, target in sliced_sparsely(known):
        key = profile.topics, profile.regex
        if key not in subscribed:
            names = profile.topics | matches[profile.regex].topics if profile.regex in matches else profile.topics
            found = partition_counts(names, topics)
            # A topic may have grown during a pause. Any one of its sizes will do, because the hash tells.
            counts |= found
            subscribed[key] = tuple(found)
        candidates.append(Candidate(member_id, profile.instance_id, subscribed[key], target))
    return Problem(epoch=epoch, assignor=assignor, members=members, candidates=candidates, counts=counts)


def partition_counts(names: Iterable[str], topics: Topics) -> dict[TopicId, int]:
    """Of the topics that exist, in the order of their names."""
    return dict([shape for name in sliced_sparsely(sliced_sort(list(names))) if (shape := topics.shape(name))])


def hash_of(counts: Mapping[TopicId, int]) -> int:
    """A signed 64-bit number that does not depend on the order."""
    mixed = 0
    for topic in sliced_sparsely(list(counts)):
        mixed ^= int.from_bytes(blake2b(topic + counts[topic].to_bytes(4), digest_size=8).digest(), signed=True)
    return mixed


def subscribed_counts(group: ConsumerMembership, topics: Topics) -> dict[TopicId, int]:
    subscriptions = group.subscriptions
    subscriptions.read()
    return partition_counts(subscriptions.topics or (), topics)


def current_hash(group: ConsumerMembership, topics: Topics) -> int:
    return hash_of(subscribed_counts(group, topics))
