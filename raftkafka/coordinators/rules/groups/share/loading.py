"""Rebuilds a share group from the last value of each of its keys.

Pure; may pause. After compaction the records come in any order, so the group is built only at the end.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from itertools import count

from raftkafka.coordinators.rules.groups.effects import Now
from raftkafka.coordinators.rules.groups.share.membership import ShareMembership
from raftkafka.coordinators.rules.groups.share.records import (
    ChangePlace,
    Kind,
    Profile,
    StoredChange,
    StoredState,
    Subject,
    Value,
)
from raftkafka.coordinators.rules.groups.share.states import ShareStates
from raftkafka.model.ids import GenerationId, GroupId, TopicIdPartition
from raftkafka.model.slices import sliced

Key = tuple[Kind, Subject]


def restored(
    group_id: GroupId, values: Mapping[Key, Value | None], session_timeout_ms: int, now: Now
) -> tuple[ShareMembership | None, list[Key]]:
    """The group, and the keys that it does not use. A value is None if it is unreadable."""
    epoch = values.get((Kind.EPOCH, None))
    if not isinstance(epoch, int):
        return None, list(values)
    group = ShareMembership(group_id)
    unused: list[Key] = []
    replayed: set[Key] = set()
    group.generation, states = GenerationId(epoch), group.states
    for (kind, subject), value in sliced(values.items()):
        if isinstance(subject, str) and isinstance(value, Profile):
            group.heard(group.add(subject, value), session_timeout_ms, now.loop_s)
        elif isinstance(subject, bytes) and isinstance(value, int):
            states.first_counts[subject] = value
        elif isinstance(subject, TopicIdPartition) and isinstance(value, StoredState):
            if values.get((Kind.TOPIC, subject.topic_id)) is None:
                unused.append((kind, subject))
            else:
                states.by_topic.setdefault(subject.topic_id, {})[subject.partition] = value
                replayed.update(_replayed(states, subject, values))
        elif kind is not Kind.EPOCH:
            unused.append((kind, subject))
    return group, [each for each in sliced(unused) if each not in replayed]


def _replayed(states: ShareStates, place: TopicIdPartition, values: Mapping[Key, Value | None]) -> Iterator[Key]:
    """Apply the changes that follow the partition's whole state, and yield their keys."""
    for sequence in sliced(count()):
        change = values.get(key := (Kind.CHANGE, ChangePlace(*place, sequence)))
        if not isinstance(change, StoredChange) or not states.replay(place, change):
            return
        yield key
