"""Decides whether a restore from a backup may begin, and how it ends. Pure.

Invariant: a restore overwrites nothing. It creates topics, replaces only empty ones, and adds the users, ACLs, quotas and
configs that the cluster lacks. `saved` is always the image in a restore point, and `image` that of this cluster.
"""

from __future__ import annotations

from collections.abc import Container, Iterator, Mapping, Sequence
from dataclasses import replace
from typing import Any, Final

from raftkafka.metadata import commands
from raftkafka.metadata.commands import Command
from raftkafka.metadata.decide import replaced_topics, restoring_topics
from raftkafka.metadata.decide.restored_access import without_revoked
from raftkafka.metadata.decide.restored_configs import cluster_configs
from raftkafka.metadata.image import ALL_BROKERS, Image, Topic
from raftkafka.metadata.links import range_above
from raftkafka.metadata.topic_configs import why_invalid
from raftkafka.model.api.backup import RestoreBackup
from raftkafka.model.api.backup_steps import FilledLog
from raftkafka.model.backup import Restore, RestoreState
from raftkafka.model.encoding.kafka_types import fitted
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.ids import TopicId, TopicIdPartition
from raftkafka.model.schedules import PREFIX, TARGET_CONFIG
from raftkafka.model.slices import sliced
from raftkafka.model.topics import INTERNAL_TOPICS, SCHEMAS_TOPIC, why_illegal

ID_CHARS_MAX: Final = 64
SAVED_VALUE: Final = "saved"
"""As the value of a limit of retention in a request, it keeps each topic's own limit, even if that deletes records."""
_LIMITS: Final = ("retention.ms", "retention.bytes")
_CONFIG_NOTE: Final = "the request sets the config "
_NO_USERS_NOTE: Final = "the request leaves out the saved users"
_NO_ACLS_NOTE: Final = "the request leaves out the saved ACLs, also those that deny"
_WITH_REVOKED_NOTE: Final = "the request includes the users and ACLs that were revoked after this point"
_REUSED_NAME_NOTE: Final = "this cluster has just had a topic of the new name, so new records skip its offsets"
"""A restore's notes are its only record of these choices, so a later controller must find these very texts."""
_SCHEMAS_EXIST: Final = (
    f"topic {SCHEMAS_TOPIC!r} exists; to replace its schemas, stop the clients that register them and run "
    "rk schema delete-all, after which the records that were written with them cannot be decoded"
)


def restorable(saved: Image, name: str = "") -> list[Topic]:
    """The topics that a restore can bring back: all of them, or only the one with this `name`. May pause."""
    found = []
    for topic in sliced(saved.topics.values()):
        if name and topic.name != name:
            continue
        # A topic that was itself being restored may lack records.
        if topic.name not in INTERNAL_TOPICS and not restoring_topics.is_restoring(topic):
            found.append(topic)
    return found


def must_be_empty(image: Image, request: RestoreBackup) -> list[Topic]:
    """The topics of this cluster that rule out the restore unless they are empty. May pause."""
    return restorable(image, request.new_name or request.topic)


def occupants(image: Image, saved: Image, restore: Restore) -> list[Topic]:
    """The topics of this cluster that have a name which the restore needs, and are not its copies. May pause."""
    found = []
    for topic in sliced(restorable(saved, restore.topic)):
        existing = image.topic_by_name(restore.new_name or topic.name)
        if existing is not None and not restoring_topics.is_copy_of(existing, topic):
            found.append(existing)
    return found


def check(image: Image, request: RestoreBackup, empty: Container[TopicId] = ()) -> None:
    """Raise ApiError if the cluster cannot begin this restore, whatever the backup has. May pause.

    `empty` has the topics that the restore may replace or leave beside its own.
    """
    _check_names(request)
    _check_configs(request)

    running = image.backup.running
    if running is not None:
        text = f"a restore of {running.topic or 'the cluster'} is running; see rk backup status"
        raise ApiError(ErrorCode.POLICY_VIOLATION, text)

    in_the_way = [
        each.name
        for each in sliced(must_be_empty(image, request))
        if each.topic_id not in empty or not replaced_topics.may_hold(each)
    ]
    # The registry's topic cannot simply be deleted, so it has its own advice.
    others = [name for name in in_the_way if name != SCHEMAS_TOPIC]
    if others and request.topic:
        text = (
            f"topic {others[0]!r} exists; restore it under another name with --as; "
            "to replace it, stop its producers and run rk backup now before you delete it"
        )
        raise ApiError(ErrorCode.TOPIC_ALREADY_EXISTS, text)
    if others:
        text = (
            f"this cluster has topics, such as {others[0]!r}, and a restore of everything needs an empty cluster; "
            "give --topic for one topic, or see the runbook backup-and-restore, also for users and ACLs"
        )
        raise ApiError(ErrorCode.TOPIC_ALREADY_EXISTS, text)
    if in_the_way:
        raise ApiError(ErrorCode.TOPIC_ALREADY_EXISTS, _SCHEMAS_EXIST)


def _check_names(request: RestoreBackup) -> None:
    has_valid_id = 0 < len(request.restore_id) <= ID_CHARS_MAX
    if not has_valid_id or (request.new_name and not request.topic):
        raise ApiError(ErrorCode.INVALID_REQUEST, "a restore needs a short id, and a new name needs a topic")
    if not request.topic:
        return
    for name in (request.topic, request.new_name or request.topic):
        # The registry's topic can be restored, but no other topic may take its name.
        poses_as_schemas = name == SCHEMAS_TOPIC and request.topic != SCHEMAS_TOPIC
        if name in INTERNAL_TOPICS or poses_as_schemas:
            raise ApiError(ErrorCode.INVALID_TOPIC_EXCEPTION, f"the name {name!r} is reserved for an internal topic")
        if name != request.topic and name.startswith(PREFIX):
            raise ApiError(ErrorCode.INVALID_TOPIC_EXCEPTION, f"the name {name!r} is reserved for a schedule")
        why = why_illegal(name)
        if why:
            raise ApiError(ErrorCode.INVALID_TOPIC_EXCEPTION, why)


def _check_configs(request: RestoreBackup) -> None:
    for key, value in sliced(request.configs):
        if _keeps_saved(key, value):
            continue
        if (request.new_name or request.topic) == SCHEMAS_TOPIC:
            raise ApiError(ErrorCode.INVALID_CONFIG, f"topic {SCHEMAS_TOPIC!r} keeps its saved configs")
        why = f"a restore cannot set {key}" if key == TARGET_CONFIG else why_invalid(key, value)
        if why is not None:
            raise ApiError(ErrorCode.INVALID_CONFIG, why)
    if any(fitted(note) != note for note in config_notes(request)):
        raise ApiError(ErrorCode.INVALID_CONFIG, "the value of a config is too long")


def config_notes(request: RestoreBackup) -> list[str]:
    """One note for each config of the request."""
    return [f"{_CONFIG_NOTE}{key}={value}" for key, value in dict(request.configs).items()]


def requested_configs(restore: Restore) -> dict[str, str]:
    """The configs that the restore's request has set, from its notes."""
    configs = {}
    for note in restore.report.notes:
        if note.startswith(_CONFIG_NOTE):
            key, _, value = note.removeprefix(_CONFIG_NOTE).partition("=")
            configs[key] = value
    return configs


def overrides_of(restore: Restore) -> dict[str, str]:
    """The requested configs that replace the saved ones."""
    return {key: value for key, value in requested_configs(restore).items() if not _keeps_saved(key, value)}


def _keeps_saved(key: str, value: str) -> bool:
    return key in _LIMITS and value == SAVED_VALUE


def access_notes(request: RestoreBackup) -> list[str]:
    """The notes that record which access the request wants. One topic has no users or ACLs in any case."""
    choices = {
        _NO_USERS_NOTE: request.skips_users,
        _NO_ACLS_NOTE: request.skips_acls,
        _WITH_REVOKED_NOTE: request.includes_revoked,
    }
    return [note for note, applies in choices.items() if applies and not request.topic]


def wanted_access(saved: Image, later: Sequence[Image], notes: Container[str]) -> Image:
    """The saved metadata with the users and ACLs that a restore with these notes brings back. May pause."""
    if _WITH_REVOKED_NOTE not in notes:
        saved = without_revoked(saved, later)
    return without_skipped(saved, notes)


def without_skipped(saved: Image, notes: Container[str]) -> Image:
    """The saved metadata without the users or ACLs that a restore with these notes skips altogether."""
    if _NO_USERS_NOTE in notes:
        saved = replace(saved, credentials={})
    if _NO_ACLS_NOTE in notes:
        saved = replace(saved, acls={})
    return saved


def name_notes(image: Image, request: RestoreBackup) -> list[str]:
    """The note that records a recent use of the new name, which no restore point may show yet."""
    last = image.backup.restore
    was_restored = last is not None and last.new_name == request.new_name and last.state is RestoreState.DONE
    is_renamed = request.new_name not in ("", request.topic)
    return [_REUSED_NAME_NOTE] if is_renamed and (was_restored or request.new_name in image.topic_ids) else []


def reuses_name(restore: Restore) -> bool:
    """Whether the restore has the note of `name_notes`."""
    return _REUSED_NAME_NOTE in restore.report.notes


def repeats_with_consent(running: Restore, request: RestoreBackup) -> bool:
    """Whether the request is for the same topics as the running restore, and accepts gaps."""
    names = (request.topic, request.new_name or request.topic)
    return request.allows_partial and names == (running.topic, running.new_name)


def add_missing(image: Image, saved: Image) -> Iterator[Command]:
    """The commands that add the users, ACLs, quotas and configs which only `saved` has. May pause."""
    for (user, mechanism), credential in _missing(saved.credentials, image.credentials).items():
        yield commands.SetScramCredential(user=user, mechanism=mechanism, credential=credential)

    for acl in _missing(saved.acls, image.acls):
        yield commands.AddAcl(acl=acl)

    for address, rate in _missing(saved.ip_rates, image.ip_rates).items():
        yield commands.SetIpRate(address=address, rate=rate)

    for entity, saved_quotas in sliced(saved.client_quotas.items()):
        quotas = _missing(saved_quotas, image.client_quotas.get(entity, {}))
        if quotas:
            yield commands.AlterClientQuotas(user=entity.user, client_id=entity.client_id, quotas=quotas)

    for group_id, saved_configs in sliced(saved.group_configs.items()):
        group_configs = _missing(saved_configs, image.group_configs.get(group_id, {}))
        if group_configs:
            yield commands.AlterGroupConfigs(group_id=group_id, configs=group_configs)

    broker_configs = _missing(cluster_configs(saved), cluster_configs(image))
    if broker_configs:
        yield commands.AlterBrokerConfigs(node_id=ALL_BROKERS, configs=broker_configs)


def _missing(theirs: Mapping[Any, Any], ours: Mapping[Any, Any]) -> dict[Any, Any]:
    return {key: value for key, value in sliced(theirs.items()) if key not in ours}


def open_topics(image: Image, saved: Image, filled: Mapping[TopicIdPartition, FilledLog]) -> Sequence[Command]:
    """The commands that open all topics of the restore. `filled` has the leaders' last reports. May pause.

    There are no commands if a leader has changed since its report, because the new one may lack records.
    """
    # New producers must not get an id that the restored batches have.
    producer_ids_below = range_above(max(saved.next_producer_id, image.next_producer_id) - 1)
    opening: list[Command] = [commands.SkipProducerIds(below=producer_ids_below)]
    for topic in sliced(restoring_topics.all_of(image)):
        ends = []
        for partition in sliced(topic.partitions):
            log = filled.get(TopicIdPartition(topic.topic_id, partition.index))
            if log is None or log.leader_epoch != partition.leader_epoch:
                return ()
            ends.append(log.end)
        opening.append(
            restoring_topics.open_to_clients(topic, end_offsets=tuple(ends), producer_ids_below=producer_ids_below)
        )
    return opening


def cancel(image: Image, restore_id: str) -> list[Command]:
    """The commands that end this restore, delete its topics and release those that it holds. May pause, and raises ApiError."""
    restore = image.backup.restore
    if restore is None or restore.restore_id != restore_id or restore.state is RestoreState.DONE:
        raise ApiError(ErrorCode.RESOURCE_NOT_FOUND, "no such restore is running")
    if restore.state is RestoreState.CANCELLED:
        return []  # The client has repeated its request.
    undoing: list[Command] = []
    for topic in sliced(restoring_topics.all_of(image)):
        if replaced_topics.is_held(topic):
            undoing.append(replaced_topics.release(topic))
        else:
            undoing.append(commands.DeleteTopic(topic_id=topic.topic_id))
    ended = replace(restore, state=RestoreState.CANCELLED, sealed_source=b"")
    return [*undoing, commands.SetRestore(restore=ended)]
