"""Topics that are closed to clients' writes, because the cluster itself fills them from a source. Pure.

Such a topic has a *mirror state* (`Mirror`), whose `link` names what fills it: a link, or a restore.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from dataclasses import replace

from raftkafka.metadata.commands import CreateMirroredTopic, CreateTopic, SetMirror
from raftkafka.metadata.decide import mirror_replicas
from raftkafka.metadata.decide.topics import decide_create_topics
from raftkafka.metadata.image import Image, Topic
from raftkafka.metadata.links import Mirror
from raftkafka.metadata.placement import EQUAL_SHARES, RandomSource, Shares
from raftkafka.model.api.links import MirrorState
from raftkafka.model.api.topics import CreateTopics, NewTopic
from raftkafka.model.encoding.kafka_types import fitted
from raftkafka.model.errors import ApiError
from raftkafka.model.ids import NO_TOPIC_ID, TopicId
from raftkafka.model.slices import sliced


def topics_of(image: Image, link: str, *states: MirrorState) -> list[Topic]:
    """The topics that `link` fills or has filled, in these states or in any. It scans all topics. May pause."""
    return [
        each
        for each in sliced(image.topics.values())
        if each.mirror is not None and each.mirror.link == link and (not states or each.mirror.state in states)
    ]


def is_of(topic: Topic, source_topic_id: TopicId) -> bool:
    """Whether the topic is a copy of the one with this id, as far as the source has ids."""
    return topic.mirror is not None and topic.mirror.source_topic_id in (NO_TOPIC_ID, source_topic_id)


def create_mirror(
    image: Image,
    link: str,
    name: str,
    *,
    source_topic_id: TopicId,
    partitions: int,
    replication_factors: tuple[int, int],
    configs: Mapping[str, str],
    new_topic_id: Callable[[], TopicId],
    random: RandomSource,
    shares: Shares = EQUAL_SHARES,
) -> CreateMirroredTopic:
    """The command that creates a closed topic for `link` to fill. Raises ApiError.

    `replication_factors` are the source's and our default. The topic gets the larger one that our brokers allow.
    """
    factor = mirror_replicas.factor_for(image, *replication_factors)
    topic = NewTopic(name=name, num_partitions=partitions, replication_factor=factor, configs=tuple(configs.items()))
    decision = decide_create_topics(
        mirror_replicas.with_all_brokers(image),
        CreateTopics(topics=(topic,)),
        default_partitions=partitions,
        default_replication_factor=factor,
        new_topic_id=new_topic_id,
        random=random,
        shares=shares,
    )
    for command in decision.commands:
        assert isinstance(command, CreateTopic)
        return CreateMirroredTopic(topic=command, mirror=Mirror(link=link, source_topic_id=source_topic_id))
    response = decision.respond(image)
    refusal = response.topics[0]
    raise ApiError(refusal.error_code, refusal.error_message or "")


def moved(topic: Topic, state: MirrorState, reason: str = "") -> SetMirror:
    """The command that moves a closed topic to `state`. It is refused if the mirror state has changed since it was read."""
    assert topic.mirror is not None
    mirror = replace(topic.mirror, state=state, reason=fitted(reason), epoch=topic.mirror.epoch + 1)
    return SetMirror(topic_id=topic.topic_id, mirror=mirror)
