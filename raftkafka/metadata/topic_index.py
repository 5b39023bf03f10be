"""What decisions need to know about all topics. Pure.

Each image inherits it from its predecessor, so that a small request scans nothing.
"""

from __future__ import annotations

from collections.abc import Mapping, Sized
from typing import Final, Protocol

from raftkafka.model.frozen import frozen
from raftkafka.model.ids import TopicId
from raftkafka.model.slices import sliced
from raftkafka.model.topics import collision_key


class _Topic(Protocol):
    @property
    def name(self) -> str: ...

    @property
    def partitions(self) -> Sized: ...


@frozen
class TopicIndex:
    """A summary of all topics. `names` has the names of `topics` by their `collision_key`."""

    topics: Mapping[TopicId, _Topic]
    partition_count: int
    names: dict[str, tuple[str, ...]]

    def after(self, topics: Mapping[TopicId, _Topic], changed: Mapping[TopicId, object]) -> TopicIndex:
        """The index of `topics`, in which only the keys of `changed` are new, gone or have grown. May pause."""
        count, names = self.partition_count, self.names.copy() if changed else self.names
        for topic_id in sliced(changed):
            old, new = self.topics.get(topic_id), topics.get(topic_id)
            if old is not None:
                count -= len(old.partitions)
                key = collision_key(old.name)
                others = list(names.pop(key))
                others.remove(old.name)
                if others:
                    names[key] = tuple(others)
            if new is not None:
                count += len(new.partitions)
                key = collision_key(new.name)
                names[key] = (*names.get(key, ()), new.name)
        return TopicIndex(topics=topics, partition_count=count, names=names)


NO_TOPICS: Final = TopicIndex(topics={}, partition_count=0, names={})
