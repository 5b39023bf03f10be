"""Chooses the *next offset* of each restored partition: the one that its first new record gets.

Runs on the controller. Invariant (O11): it is above every offset that a topic of this name has had, so a consumer that
has kept its position gets every new record. The restore points show most of these offsets. The records after the last one
are unknown, so a margin stands for them.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from contextlib import suppress
from typing import Final, NamedTuple

from raftkafka.broker.turns import in_slices
from raftkafka.metadata.decide import restores, restoring_topics
from raftkafka.metadata.decide.restoring_topics import NextOffsets
from raftkafka.metadata.image import Image, Topic
from raftkafka.model.backup import UNUSED_OFFSETS_MIN, Restore
from raftkafka.model.ids import Offset, TopicId, TopicIdPartition
from raftkafka.model.slices import sliced
from raftkafka.ports.object_store import BadObjectError, StoreError
from raftkafka.services.backup.reader import BackupReader
from raftkafka.storage.backup.names import PointId
from raftkafka.storage.backup.points import NO_TRAIL, Point
from raftkafka.storage.backup.trail import Trail

OFFSETS_PER_MS: Final = 10
"""The margin grows by so much with the age of the last restore point. A second restore thus passes the offsets of the first,
even if no backup has saved these.
"""
AGE_MAX_MS: Final = 365 * 86_400_000
"""A wrong clock must not make the margin huge, because a log needs a segment for every 2^31 offsets."""


class _Sighting(NamedTuple):
    """The ends of a topic's partitions at one time."""

    time_ms: int
    ends: Sequence[int]


class _History:
    """What restore points show of the topics with some names."""

    def __init__(self, names: Collection[str]) -> None:
        self.names = names
        self._by_name: dict[str, dict[TopicId, _Sighting]] = {}

    def add(self, point: Point) -> None:
        """May pause."""
        for topic in sliced(point.image.topics.values()):
            # A topic that was being restored has had no consumers. The backup may also show the running restore's own.
            if topic.name in self.names and not restoring_topics.is_restoring(topic):
                self.add_topic(topic.name, topic, point)

    def add_topic(self, name: str, topic: Topic, point: Point) -> None:
        """Keep the last sighting of each topic. Its ends tell which one that is, because a clock may jump. May pause."""
        seen = _Sighting(time_ms=point.id.time_ms, ends=[each.end for each in _trails_of(topic, point)])
        lives = self._by_name.setdefault(name, {})
        lives[topic.topic_id] = max(seen, lives.get(topic.topic_id, seen), key=lambda it: (sum(it.ends), it.time_ms))

    def has(self, name: str) -> bool:
        return name in self._by_name

    def above(self, name: str, index: int, now_ms: int) -> Offset:
        """An offset that no partition of this name and index has reached by now."""
        bounds = []
        for seen in self._by_name[name].values():
            end = seen.ends[index] if index < len(seen.ends) else 0
            age_ms = min(max(now_ms - seen.time_ms, 0), AGE_MAX_MS)
            bounds.append(end + UNUSED_OFFSETS_MIN + age_ms * OFFSETS_PER_MS)
        return Offset(max(bounds))


async def choose(
    reader: BackupReader, image: Image, restore: Restore, prefix: str, point: Point, *, now_ms: int
) -> NextOffsets:
    """The next offsets of all topics of the running restore. Those that `image` has already stay. Raises StoreError."""
    topics = await in_slices(restoring_topics.all_of, image)
    history = _History({each.name for each in topics if not restoring_topics.next_offsets_of(each)})
    backups: Mapping[str, Sequence[PointId]] = await reader.list_points() if history.names else {}
    for owner, ids in backups.items():
        # The backup of a third cluster must not hold up the restore, for example if a later release has written it.
        with suppress(BadObjectError if owner in (prefix, image.claim.prefix) else StoreError):
            await _read_backup(reader, owner, ids, history)

    # Only its own backup tells a cluster which names it has had.
    may_be_new = image.claim.prefix in backups and not restores.reuses_name(restore)

    def of_topic(topic: Topic) -> tuple[Offset, ...]:
        saved = point.image.topics[restoring_topics.saved_id_of(topic)]
        if may_be_new and topic.name != saved.name and not history.has(topic.name):
            return tuple([each.saved_end for each in _trails_of(saved, point)])
        history.add_topic(topic.name, saved, point)
        return tuple([history.above(topic.name, each.index, now_ms) for each in sliced(saved.partitions)])

    return await in_slices(
        lambda: {each.topic_id: restoring_topics.next_offsets_of(each) or of_topic(each) for each in sliced(topics)}
    )


async def _read_backup(reader: BackupReader, prefix: str, listed: Sequence[PointId], history: _History) -> None:
    """Add the newest restore point, and the last one of each deleted topic. Damaged ones are left to the margin."""
    backup = await reader.catalog(prefix, listed)
    newest = backup.newest_readable
    numbers = {each.number for each in newest.departed.values() if each.name in history.names}
    for point_id in backup.ids:
        if point_id == newest.id or point_id.number in numbers:
            with suppress(BadObjectError):
                await in_slices(history.add, await reader.point(prefix, point_id))


def _trails_of(topic: Topic, point: Point) -> list[Trail]:
    """May pause."""
    keys = [TopicIdPartition(topic.topic_id, each.index) for each in sliced(topic.partitions)]
    return [point.trails.get(key, NO_TRAIL) for key in sliced(keys)]
