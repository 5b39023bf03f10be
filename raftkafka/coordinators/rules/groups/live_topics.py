"""Decides whether an offset belongs to the topic that has its name now.

Pure. An offset is *live* while the topic in which it was committed exists, and *dead* from then on. Invariant:
the metadata here is at least as new as that of every earlier coordinator of the log when it wrote its last offset
(`coordinators/groups/coordinator.py`). An id that it lacks is therefore that of a deleted topic, and never of a newer one.

A commit is refused if it carries the id of a deleted topic, or if its member still holds that topic's partition.

An offset without an id belongs to the topic that has its name when a coordinator takes over. That coordinator writes it
again with the id. The commit time cannot decide instead: adopted offsets are older than their topics. So such an offset
passes to a new topic if the recreation was missed before any coordinator of release 0.6.0 or later had loaded it.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from typing import Final

from raftkafka.coordinators.rules.groups.added_partitions import Growth
from raftkafka.model.ids import NO_TOPIC_ID, TopicId
from raftkafka.model.slices import sliced_sparsely

DELETED_TOPIC_ID: Final = TopicId(b"\xff" * 16)
"""In memory, the id of an offset that the tombstone of its topic has cancelled."""


class LiveTopics:
    """An offset without an id comes from an earlier release or from Kafka. It belongs to the topic that had its name when
    the coordinator took over.

    `current` returns the ids of the topics by their names, and `at_takeover` has those of that moment. `growth_of` returns
    None unless the topic has gained partitions.
    """

    def __init__(
        self,
        current: Callable[[], Mapping[str, TopicId]],
        at_takeover: Mapping[str, TopicId],
        growth_of: Callable[[str], Growth | None] = lambda _: None,
    ) -> None:
        self.growth_of = growth_of
        self._current = current
        self._at_takeover = at_takeover
        self._kept: dict[str, TopicId] = {}

    def ids(self, topic: str) -> tuple[TopicId, ...]:
        """The ids that the live offsets of this name may have. The first is the topic's own."""
        topic_id = self._current().get(topic)
        if topic_id is None:
            return ()
        return (topic_id, NO_TOPIC_ID) if self._at_takeover.get(topic) == topic_id else (topic_id,)

    def keep_only(self, names: Sequence[str]) -> None:
        """Release the ids of the takeover, except those of these topics, which have offsets without an id. May pause."""
        for name in sliced_sparsely(names):
            if NO_TOPIC_ID in (ids := self.ids(name)):
                self._kept[name] = ids[0]
        self._at_takeover = self._kept

    def forget(self, deleted: set[str]) -> None:
        for name in self._kept.keys() & deleted:
            del self._kept[name]


class _WithoutMetadata(LiveTopics):
    def ids(self, topic: str) -> tuple[TopicId, ...]:
        return (NO_TOPIC_ID,)


WITHOUT_METADATA: Final[LiveTopics] = _WithoutMetadata(dict, {})
"""For groups outside a cluster, where only the offsets without an id can be told to be live."""
