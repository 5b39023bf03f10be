"""The life of a topic that is being restored: it is created closed, gets its groups' offsets, and is opened.

Pure. Such a topic is stored like a link's mirror, with RESTORE_MARK as the link's name. The backup knows this
only through the functions here.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from dataclasses import replace

from raftkafka.metadata.commands import Command, CreateMirroredTopic, SetMirror
from raftkafka.metadata.decide import closed_topics
from raftkafka.metadata.decide.mirror_replicas import fewest_replicas
from raftkafka.metadata.decide.replaced_topics import is_held
from raftkafka.metadata.image import Image, Topic
from raftkafka.metadata.placement import RandomSource, Shares
from raftkafka.model.api.links import MirrorState
from raftkafka.model.backup import RESTORE_MARK
from raftkafka.model.ids import Offset, ProducerId, TopicId
from raftkafka.model.slices import sliced

NextOffsets = Mapping[TopicId, tuple[Offset, ...]]
"""For each partition of some restored topics, the least offset that a new record may get."""


def is_restoring(topic: Topic) -> bool:
    """Whether a restore is filling the topic. Clients can then neither read nor write it."""
    return topic.mirror is not None and topic.mirror.is_restoring


def all_of(image: Image) -> list[Topic]:
    """The topics that the running restore has created or holds. May pause."""
    return closed_topics.topics_of(image, RESTORE_MARK)


def saved_id_of(topic: Topic) -> TopicId:
    """The id that a topic which is being restored has in the backup."""
    assert topic.mirror is not None
    return topic.mirror.source_topic_id


def is_copy_of(topic: Topic, saved: Topic) -> bool:
    """Whether the running restore has created `topic` to get the records of the backup's topic `saved`."""
    return is_restoring(topic) and not is_held(topic) and closed_topics.is_of(topic, saved.topic_id)


def create(
    image: Image,
    saved: Topic,
    *,
    name: str,
    configs: Mapping[str, str],
    replicas_min: int,
    new_topic_id: Callable[[], TopicId],
    random: RandomSource,
    shares: Shares,
) -> CreateMirroredTopic:
    """The command that creates a closed, empty topic for the backup's topic `saved`. May pause, and raises ApiError."""
    return closed_topics.create_mirror(
        image,
        RESTORE_MARK,
        name,
        source_topic_id=saved.topic_id,
        partitions=len(saved.partitions),
        replication_factors=(fewest_replicas(saved), replicas_min),
        configs=configs,
        new_topic_id=new_topic_id,
        random=random,
        shares=shares,
    )


def awaits_group_offsets(topic: Topic) -> bool:
    """Whether the restore has yet to store the groups' offsets in this topic. Consumers cannot fetch theirs until then."""
    return topic.mirror is not None and topic.mirror.is_restoring and topic.mirror.epoch == 0


def next_offsets_of(topic: Topic) -> tuple[Offset, ...]:
    """The offsets at which the logs of a closed topic will end. There are none until its groups' offsets are published."""
    assert topic.mirror is not None
    return topic.mirror.end_offsets


def publish_group_offsets(image: Image, next_offsets: NextOffsets) -> list[Command]:
    """The commands that let consumers fetch their offsets in these topics, by raising the epoch above 0. May pause.

    They also store the next offsets. Groups may be at these from then on, so a later controller must not choose others.
    """
    commands: list[Command] = []
    for topic_id, ends in sliced(next_offsets.items()):
        topic = image.topics.get(topic_id)
        if topic is not None and topic.mirror is not None and is_restoring(topic) and not next_offsets_of(topic):
            mirror = replace(topic.mirror, epoch=topic.mirror.epoch + 1, end_offsets=ends)
            commands.append(SetMirror(topic_id=topic_id, mirror=mirror))
    return commands


def open_to_clients(topic: Topic, *, end_offsets: tuple[Offset, ...], producer_ids_below: ProducerId) -> SetMirror:
    """The command that makes a filled topic an ordinary one. It is refused if a partition's leader changes first.

    The topic remembers that its records below `end_offsets` have another cluster's producer ids.
    """
    assert topic.mirror is not None
    mirror = replace(
        topic.mirror,
        link="",
        state=MirrorState.PROMOTED,
        epoch=topic.mirror.epoch + 1,
        end_offsets=end_offsets,
        foreign_ids_below=producer_ids_below,
    )
    leader_epochs = tuple([each.leader_epoch for each in topic.partitions])
    return SetMirror(topic_id=topic.topic_id, mirror=mirror, leader_epochs=leader_epochs)
