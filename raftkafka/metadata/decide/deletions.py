"""The commands that delete topics together with their delayed records.

Pure. Invariant (D9): a record that waits for a topic never reaches a later topic of that name. The schedules go first,
and the metadata decides alone, so this holds whichever brokers are down.
"""

from __future__ import annotations

from collections.abc import Collection
from hashlib import blake2b

from raftkafka.metadata import reassignment
from raftkafka.metadata.commands import Command, CreateTopic, DeleteTopic
from raftkafka.metadata.decide.schedules import schedules_by_target
from raftkafka.metadata.image import Image, Topic
from raftkafka.model.ids import TopicId
from raftkafka.model.slices import sliced


def deletion_of(image: Image, topics: Collection[Topic]) -> tuple[Command, ...]:
    """Delete these topics, and replace their other schedules with empty ones. May pause.

    A schedule must come back: its writers may be unable to create it, or would create an ordinary topic of its name.
    """
    by_target = schedules_by_target(image) if topics else {}
    named = {each.topic_id for each in sliced(topics)}
    schedules = {each.topic_id: each for topic in sliced(topics) for each in by_target.get(topic.name, ())}
    kept = [each for each in schedules.values() if each.topic_id not in named]
    gone = [*schedules, *[each.topic_id for each in sliced(topics) if each.topic_id not in schedules]]
    return *[DeleteTopic(topic_id=each) for each in sliced(gone)], *map(_emptied, sliced(kept))


def _emptied(schedule: Topic) -> CreateTopic:
    return CreateTopic(
        name=schedule.name,
        # An id that follows from the old one is as unique as that, and needs no source of randomness.
        topic_id=TopicId(blake2b(schedule.topic_id, digest_size=len(schedule.topic_id)).digest()),
        partitions=tuple([tuple(reassignment.target(each)) for each in sliced(schedule.partitions)]),
        configs=dict(schedule.configs),
    )
