"""Decisions about the promotion of mirrored topics. Pure. The functions return commands, or raise ApiError."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import replace

from raftkafka.metadata.commands import Command, SetLink, SetMirror, SkipProducerIds
from raftkafka.metadata.decide.links import moved, no_link, topics_of
from raftkafka.metadata.image import Image, Topic
from raftkafka.metadata.links import NO_RANGE, range_above
from raftkafka.model.api.links import LinkState, MirrorState
from raftkafka.model.api.mirrors import LedMirror
from raftkafka.model.ids import TopicId
from raftkafka.model.slices import sliced


def unseal(sealed: Sequence[Topic], image: Image) -> list[Command]:
    return [moved(each, MirrorState.COPYING) for each in sliced(sealed) if _is_unchanged(each, image)]


def promote(
    image: Image, name: str, sealed: Sequence[Topic], led: Mapping[tuple[TopicId, int], LedMirror], *, ends_link: bool
) -> list[Command]:
    """Open all `sealed` topics at the ends that their leaders have reported, or none if a leader has changed."""
    commands: list[Command] = []
    below = range_above(max([row.final.highest_producer_id for row in led.values() if row.final], default=0))
    for topic in sliced(sealed):
        rows = [led[topic.topic_id, each.index] for each in topic.partitions]
        epochs = tuple([each.leader_epoch for each in rows])
        if not _is_unchanged(topic, image) or epochs != tuple(
            [p.leader_epoch for p in image.topics[topic.topic_id].partitions]
        ):
            return []
        assert topic.mirror is not None
        opened = moved(topic, MirrorState.PROMOTED, topic.mirror.reason).mirror
        opened = replace(opened, end_offsets=tuple([each.high_watermark for each in rows]), foreign_ids_below=below)
        commands.append(SetMirror(topic_id=topic.topic_id, mirror=opened, leader_epochs=epochs))
    if (link := image.links.get(name)) is None:
        raise no_link(name)
    if ends_link:
        if sum(each.is_mirrored for each in topics_of(image, name)) != len(sealed):
            return []
        commands.append(SetLink(link=replace(link, state=LinkState.PROMOTED, sealed_access=b"", epoch=link.epoch + 1)))
    # Without a range above the source's, our ids stay where they are. The leaders forget the source's producers (L9).
    return commands if below == NO_RANGE else [SkipProducerIds(below=below), *commands]


def promote_and_pause(
    image: Image, name: str, sealed: Sequence[Topic], led: Mapping[tuple[TopicId, int], LedMirror]
) -> list[Command]:
    """As `promote`, for a link whose other topics cannot open yet. It follows its source no more."""
    commands = promote(image, name, sealed, led, ends_link=False) if sealed else []
    if (link := image.links.get(name)) is not None and link.state is LinkState.ACTIVE:
        commands.append(SetLink(link=replace(link, state=LinkState.PAUSED, epoch=link.epoch + 1)))
    return commands


def _is_unchanged(topic: Topic, image: Image) -> bool:
    current = image.topics.get(topic.topic_id)
    return current is not None and current.mirror == topic.mirror
