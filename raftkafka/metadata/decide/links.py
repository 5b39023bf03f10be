"""Decisions about links and their topics. Pure. The functions return commands, or raise ApiError.

What links share with restores is in `closed_topics`, and can be imported from here too.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping
from dataclasses import replace
from typing import Final

from raftkafka.metadata.commands import (
    AlterGroupConfigs,
    AlterTopicConfigs,
    Command,
    DeleteTopic,
    RemoveLink,
    SetLink,
    SetMirror,
    SkipProducerIds,
)
from raftkafka.metadata.decide import mirror_replicas
from raftkafka.metadata.decide.available_brokers import brokers_for
from raftkafka.metadata.decide.closed_topics import create_mirror as create_mirror  # noqa: PLC0414 - exported
from raftkafka.metadata.decide.closed_topics import is_of as is_of  # noqa: PLC0414 - exported
from raftkafka.metadata.decide.closed_topics import moved as moved  # noqa: PLC0414 - exported
from raftkafka.metadata.decide.closed_topics import topics_of as topics_of  # noqa: PLC0414 - exported
from raftkafka.metadata.decide.new_partitions import decide_create_partitions
from raftkafka.metadata.decide.topics import why_not_new
from raftkafka.metadata.group_configs import GROUP_CONFIGS, why_not_for_group, why_too_large
from raftkafka.metadata.image import Image, Topic
from raftkafka.metadata.links import LINKS_MAX, Link, Mirror, follows, range_above
from raftkafka.metadata.placement import EQUAL_SHARES, RandomSource, Shares
from raftkafka.model.api.links import DeleteLink, LinkSettings, MirrorState
from raftkafka.model.api.partitions import CreatePartitions, NewPartitions
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.ids import TimestampMs, TopicId
from raftkafka.model.slices import sliced
from raftkafka.model.topics import why_illegal
from raftkafka.settings.values import GroupSettings

PATTERNS_MAX: Final = 100


def no_link(name: str) -> ApiError:
    return ApiError(ErrorCode.RESOURCE_NOT_FOUND, f"there is no link {name!r}")


def has_mirror(image: Image, link: str, name: str) -> bool:
    topic = image.topic_by_name(name)
    return bool(link) and topic is not None and topic.mirror is not None and topic.mirror.link == link


def is_copying(topic: Topic) -> bool:
    return topic.mirror is not None and topic.mirror.state is MirrorState.COPYING


# Links


def check_settings(settings: LinkSettings) -> None:
    if settings.throttled_rate < 0:
        raise ApiError(ErrorCode.INVALID_REQUEST, "the throttled rate must not be negative")
    if (
        max(map(len, (settings.topics, settings.excluded_topics, settings.groups, settings.excluded_groups)))
        > PATTERNS_MAX
    ):
        text = f"a link has at most {PATTERNS_MAX} patterns of each kind; separate names with commas"
        raise ApiError(ErrorCode.INVALID_REQUEST, text)


def create_link(image: Image, link: Link) -> list[Command]:
    """Nothing if this very link exists."""
    if why_illegal(link.name) is not None:
        text = f"the name of a link has 1 to 249 letters, digits, '.', '_' and '-', unlike {link.name[:300]!r}"
        raise ApiError(ErrorCode.INVALID_REQUEST, text)
    if (known := image.links.get(link.name)) is not None:
        if (known.settings, known.sealed_access, known.state) != (link.settings, link.sealed_access, link.state):
            raise ApiError(ErrorCode.DUPLICATE_RESOURCE, f"link {link.name!r} exists already; alter or delete it")
        return []
    if len(image.links) >= LINKS_MAX:
        raise ApiError(ErrorCode.POLICY_VIOLATION, f"a cluster has at most {LINKS_MAX} links")
    return [SkipProducerIds(below=range_above(0)), SetLink(link=link)]


def alter_link(image: Image, link: Link, *, retries: bool) -> list[Command]:
    """`link` has the epoch of the one that it replaces. With `retries`, its stopped topics go on."""
    commands: list[Command] = (
        [] if image.links.get(link.name) == link else [SetLink(link=replace(link, epoch=link.epoch + 1))]
    )
    stopped = topics_of(image, link.name, MirrorState.STOPPED) if retries else []
    return commands + [moved(each, MirrorState.COPYING) for each in sliced(stopped)]


def delete_link(image: Image, request: DeleteLink, *, delete_topic_enable: bool) -> list[Command]:
    if request.name not in image.links:
        raise no_link(request.name)
    mirrored = [each for each in topics_of(image, request.name) if each.is_mirrored]
    if mirrored and not request.deletes_topics:
        text = f"link {request.name!r} still mirrors topics, such as {mirrored[0].name!r}; promote them, or delete them with it"
        raise ApiError(ErrorCode.POLICY_VIOLATION, text)
    if mirrored and not delete_topic_enable:
        raise ApiError(ErrorCode.TOPIC_DELETION_DISABLED, "Topic deletion is disabled (delete.topic.enable=false).")
    return [*[DeleteTopic(topic_id=each.topic_id) for each in mirrored], RemoveLink(name=request.name)]


# Topics


def why_not_created(image: Image, name: str, default_replication_factor: int) -> ApiError | None:
    """Why a topic of this name could not be created now, if there is none."""
    try:
        if name not in image.topic_ids:
            brokers_for(mirror_replicas.with_all_brokers(image), default_replication_factor)
            return why_not_new(image, name)
    except ApiError as error:
        return error
    return None


def take_over(
    image: Image, topic: Topic, link: str, source_topic_id: TopicId, configs: Mapping[str, str], *, is_empty: bool
) -> Iterator[Command]:
    """The mirror state comes first, because it suspends retention."""
    epoch = 0 if topic.mirror is None else topic.mirror.epoch + 1
    mirror = Mirror(link=link, source_topic_id=source_topic_id, epoch=epoch)
    if is_empty:
        mirror = replace(mirror, created_ms=TimestampMs(image.time_ms))
    else:
        mirror = replace(mirror, misses_tombstones=topic.mirror is not None and topic.mirror.misses_tombstones)
    yield SetMirror(topic_id=topic.topic_id, mirror=mirror)
    yield from reconfigure(topic, configs)


def grow(
    image: Image,
    topic: Topic,
    source_topic_id: TopicId,
    count: int,
    *,
    random: RandomSource,
    shares: Shares = EQUAL_SHARES,
) -> Iterator[Command]:
    """Add the partitions that the source has, and note the id that it has got by an upgrade."""
    mirror = topic.mirror
    if mirror is None or not is_copying(topic) or not is_of(topic, source_topic_id):
        return
    if mirror.source_topic_id != source_topic_id:
        yield SetMirror(
            topic_id=topic.topic_id, mirror=replace(mirror, source_topic_id=source_topic_id, epoch=mirror.epoch + 1)
        )
    if count > len(topic.partitions):
        request = CreatePartitions(topics=(NewPartitions(name=topic.name, count=count),))
        whole = mirror_replicas.with_all_brokers(image)
        decision = decide_create_partitions(whole, request, random=random, is_for_link=True, shares=shares)
        if not decision.commands:
            response = decision.respond(image)
            raise ApiError(response.topics[0].error_code, response.topics[0].error_message or "")
        yield from decision.commands


def reconfigure(topic: Topic, configs: Mapping[str, str]) -> Iterator[AlterTopicConfigs]:
    changes: dict[str, str | None] = {name: None for name in topic.configs if follows(name) and name not in configs}
    changes |= {name: value for name, value in configs.items() if topic.configs.get(name) != value}
    if changes:
        yield AlterTopicConfigs(topic_id=topic.topic_id, configs=changes)


def configure_group(
    image: Image, group: str, configs: Mapping[str, str], settings: GroupSettings, refused: Callable[[str], None]
) -> Iterator[Command]:
    """Set what differs. `refused` receives the reason if this cluster does not take it."""
    before = image.group_configs.get(group, {})
    changes = {name: value for name, value in configs.items() if before.get(name) != value}
    unknown = next((f"Unknown group config name: {each}" for each in changes if each not in GROUP_CONFIGS), None)
    if not changes:
        return
    if why := unknown or why_too_large(group, changes) or why_not_for_group({**before, **changes}, settings):
        refused(why)
    else:
        yield AlterGroupConfigs(group_id=group, configs=changes)
