"""Decisions of a restore. Layer 1, pure; the functions have marks, and raise ApiError.

Invariant: a restore overwrites nothing. It creates topics, and adds the rights and configs that the cluster lacks.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import replace
from typing import Any, Final

from raftkafka.metadata import commands
from raftkafka.metadata.commands import Command
from raftkafka.metadata.decide.links import moved, topics_of
from raftkafka.metadata.decide.tiered_configs import why_not_tiered
from raftkafka.metadata.image import ALL_BROKERS, Image, Topic
from raftkafka.metadata.links import follows, range_above
from raftkafka.metadata.topic_configs import TOPIC_CONFIGS
from raftkafka.model.api.backup import RestoreBackup
from raftkafka.model.api.backup_steps import FilledLog
from raftkafka.model.api.links import MirrorState
from raftkafka.model.backup import RESTORE_MARK, RestoreState
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.features import BACKUP, TIERING
from raftkafka.model.ids import TopicId, TopicIdPartition
from raftkafka.model.settings.dynamic import overlaid
from raftkafka.model.settings.keys import BY_NAME
from raftkafka.model.settings.values import Settings
from raftkafka.model.slices import sliced
from raftkafka.model.topics import INTERNAL_TOPICS, SCHEMAS_TOPIC, why_illegal

ID_CHARS_MAX: Final = 64
_KEEPING: Final = ("cleanup.policy", "retention.bytes", "retention.ms")
"""With another cluster's defaults for these, restored records could be deleted as soon as their topic opens."""


def restorable(saved: Image, name: str = "") -> list[Topic]:
    """The topics of a point's image, or only the one of this name."""
    named = [it for it in sliced(saved.topics.values()) if name in ("", it.name) and it.name not in INTERNAL_TOPICS]
    return [each for each in sliced(named) if not (each.mirror and each.mirror.is_restoring)]


def check(image: Image, request: RestoreBackup) -> None:
    """Raise why the cluster cannot begin this restore, whatever the backup has."""
    topic, name = request.topic, request.new_name or request.topic
    if image.feature_level < BACKUP:
        text = (
            f"a restore needs feature level {BACKUP}, and the cluster has {image.feature_level}; run rk cluster upgrade"
        )
        raise ApiError(ErrorCode.UNSUPPORTED_VERSION, text)
    if not 0 < len(request.restore_id) <= ID_CHARS_MAX or (name and not topic):
        raise ApiError(ErrorCode.INVALID_REQUEST, "a restore needs a short id, and a new name needs a topic")
    for each in (topic, name) if topic else ():
        is_reserved = each in INTERNAL_TOPICS or each == SCHEMAS_TOPIC != topic
        if why := f"the name {each!r} is reserved for an internal topic" if is_reserved else why_illegal(each):
            raise ApiError(ErrorCode.INVALID_TOPIC_EXCEPTION, why)
    if (running := image.backup.running) is not None:
        text = f"a restore of {running.topic or 'the cluster'} is running; see rk backup status"
        raise ApiError(ErrorCode.POLICY_VIOLATION, text)
    if name in image.topic_ids:
        text = f"topic {name!r} exists; delete it first, or restore it under another name with --as"
        raise ApiError(ErrorCode.TOPIC_ALREADY_EXISTS, text)
    if not topic and (found := restorable(image)):
        text = f"this cluster has topics, such as {found[0].name!r}; use nodes with empty directories, or --topic"
        raise ApiError(ErrorCode.TOPIC_ALREADY_EXISTS, text)


def _defaults(settings: Settings) -> dict[str, str]:
    return {each: str(BY_NAME[TOPIC_CONFIGS[each].broker_keys[0]].value_in(settings)) for each in _KEEPING}


def with_defaults(image: Image, settings: Settings) -> Image:
    """The image for a point. Its cluster-wide configs also have the values that topics inherit, under a topic's names."""
    shared = image.broker_configs.get(ALL_BROKERS, {})
    return replace(image, broker_configs={ALL_BROKERS: {**shared, **_defaults(overlaid(settings, shared))}})


def inherited(image: Image, settings: Settings, saved: Image, *, is_all: bool) -> dict[str, str]:
    """The defaults that the topics of a point had, and would not have here after the restore."""
    theirs = saved.broker_configs.get(ALL_BROKERS, {})
    ours = _defaults(overlaid(settings, {**(_shared(saved) if is_all else {}), **_shared(image)}))
    return {key: theirs[key] for key, value in ours.items() if theirs.get(key, value) != value}


def _shared(image: Image) -> dict[str, str]:
    return {key: it for key, it in image.broker_configs.get(ALL_BROKERS, {}).items() if key not in _KEEPING}


def configs_for(image: Image, settings: Settings, name: str, saved: Mapping[str, str]) -> dict[str, str]:
    """The topic's configs, without those of tiering if it cannot be tiered here."""
    configs = {key: value for key, value in saved.items() if follows(key)}
    if why_not_tiered(image, settings, name, configs) is None:
        return configs
    of_tiering = {key for key, each in TOPIC_CONFIGS.items() if each.since_level == TIERING}
    return {key: value for key, value in configs.items() if key not in of_tiering}


def positioned(image: Image, topic_ids: Iterable[TopicId]) -> list[Command]:
    """Let consumers fetch their offsets in these topics. That is refused while the epoch of the mark is 0."""
    topics = [it for it in map(image.topics.get, sliced(topic_ids)) if it and it.mirror and not it.mirror.epoch]
    return [moved(each, MirrorState.COPYING) for each in sliced(topics)]


def lacking(image: Image, saved: Image) -> Iterator[Command]:
    """The users, ACLs, quotas and configs that only `saved` has."""

    def new(theirs: Mapping[Any, Any], ours: Mapping[Any, Any]) -> dict[Any, Any]:
        return {key: value for key, value in sliced(theirs.items()) if key not in ours}

    for (user, mechanism), credential in new(saved.credentials, image.credentials).items():
        yield commands.SetScramCredential(user=user, mechanism=mechanism, credential=credential)
    yield from (commands.AddAcl(acl=each) for each in new(saved.acls, image.acls))
    for address, rate in new(saved.ip_rates, image.ip_rates).items():
        yield commands.SetIpRate(address=address, rate=rate)
    for entity, own in sliced(saved.client_quotas.items()):
        if quotas := new(own, image.client_quotas.get(entity, {})):
            yield commands.AlterClientQuotas(user=entity.user, client_id=entity.client_id, quotas=quotas)
    for group_id, configs in sliced(saved.group_configs.items()):
        if added := new(configs, image.group_configs.get(group_id, {})):
            yield commands.AlterGroupConfigs(group_id=group_id, configs=added)
    if added := new(_shared(saved), _shared(image)):
        yield commands.AlterBrokerConfigs(node_id=ALL_BROKERS, configs=added)


def opened(image: Image, saved: Image, filled: Mapping[TopicIdPartition, FilledLog]) -> Sequence[Command]:
    """Open all marked topics, or none if a leader has changed since it has reported. New producers get unused ids."""
    below, found = range_above(max(saved.next_producer_id, image.next_producer_id) - 1), list[Command]()
    for topic in sliced(topics_of(image, RESTORE_MARK)):
        logs = [filled.get(TopicIdPartition(topic.topic_id, each.index)) for each in sliced(topic.partitions)]
        epochs = tuple([each.leader_epoch for each in topic.partitions])
        if topic.mirror is None or tuple([each and each.leader_epoch for each in logs]) != epochs:
            return ()
        mirror = replace(
            topic.mirror,
            link="",
            state=MirrorState.PROMOTED,
            epoch=topic.mirror.epoch + 1,
            end_offsets=tuple([each.end for each in logs if each is not None]),
            foreign_ids_below=below,
        )
        found.append(commands.SetMirror(topic_id=topic.topic_id, mirror=mirror, leader_epochs=epochs))
    return [commands.SkipProducerIds(below=below), *found]


def cancelled(image: Image, restore_id: str) -> list[Command]:
    """Nothing if this restore is cancelled already."""
    restore = image.backup.restore
    if restore is None or restore.restore_id != restore_id or restore.state is RestoreState.DONE:
        raise ApiError(ErrorCode.RESOURCE_NOT_FOUND, "no such restore is running")
    deletions = [commands.DeleteTopic(topic_id=each.topic_id) for each in sliced(topics_of(image, RESTORE_MARK))]
    ended = replace(restore, state=RestoreState.CANCELLED, sealed_source=b"")
    return [*deletions, commands.SetRestore(restore=ended)] if image.backup.running else []
