"""Plans a restore: finds the restore point for a request, and says what a restore of it would bring back.

Layer 3, on the controller. Planning changes nothing. The plan's notes tell the operator where the result will differ from
the saved cluster, or from what the request may have meant. A restore never cuts by the timestamps of records:
`point_choice` takes a restore point by its time, and `consistent_cut` fixed that point's ends when it was saved.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from typing import NamedTuple

from raftkafka.broker.backup.controller import point_choice
from raftkafka.broker.backup.controller.point_choice import NAMES_MAX, time_of
from raftkafka.broker.backup.reader import BackupReader, Catalog
from raftkafka.broker.controller.context import ControllerContext
from raftkafka.broker.turns import in_slices
from raftkafka.metadata.decide.mirror_replicas import broker_count, fewest_replicas
from raftkafka.metadata.decide.restores import restorable
from raftkafka.metadata.decide.tiered_configs import why_not_tiered
from raftkafka.metadata.image import ALL_BROKERS, Image, Topic
from raftkafka.model.api.backup import RestoreBackup
from raftkafka.model.backup import RestoreReport
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.ids import TopicIdPartition
from raftkafka.model.listing import some
from raftkafka.model.slices import sliced
from raftkafka.storage.backup.names import PointId
from raftkafka.storage.backup.points import Point


class RestorePlan(NamedTuple):
    """What a request for a restore resolves to."""

    prefix: str
    """Identifies the chosen backup within its store."""
    point: Point
    report: RestoreReport


async def plan_restore(context: ControllerContext, reader: BackupReader, request: RestoreBackup) -> RestorePlan:
    """Raises StoreError, or ApiError with one line for the operator."""
    backups = await point_choice.find_backups(reader, request.source.cluster)
    backup = await in_slices(_choose_backup, backups, context.store.image, request)
    point_id = point_choice.choose_point(backup.ids, request.at_ms, allows_partial=request.allows_partial)
    point = await reader.point(backup.prefix, point_id)

    notes: list[str] = []
    if request.topic:
        point, notes = await _point_with_topic(context, reader, backup, point, request)
    hint = _hint_at_partial_point(backup, point_id, request.at_ms)
    if hint is not None and point.id == point_id:
        notes.append(hint)
    report = await in_slices(_report, context, point, request, notes)
    return RestorePlan(prefix=backup.prefix, point=point, report=report)


def size_of(point: Point, topics: Sequence[Topic]) -> int:
    """About how many bytes the restore point has of these topics. May pause."""
    keys = (TopicIdPartition(topic.topic_id, partition.index) for topic in topics for partition in topic.partitions)
    return sum([point.trails[key].size_from(0) for key in sliced(keys)])


def _choose_backup(backups: Sequence[Catalog], image: Image, request: RestoreBackup) -> Catalog:
    own_prefix = image.claim.prefix
    if request.topic:
        return point_choice.backup_for_topic(backups, request.topic, own_prefix=own_prefix, at_ms=request.at_ms)
    return point_choice.backup_for_cluster(backups, own_prefix=own_prefix, at_ms=request.at_ms)


def _hint_at_partial_point(backup: Catalog, chosen: PointId, at_ms: int) -> str | None:
    newest = point_choice.choose_point(backup.ids, at_ms, allows_partial=True)
    if newest == chosen:
        return None
    return f"a partial point from {time_of(newest)} is newer; --partial accepts it"


async def _point_with_topic(
    context: ControllerContext, reader: BackupReader, backup: Catalog, chosen: Point, request: RestoreBackup
) -> tuple[Point, list[str]]:
    """`chosen` if it has the request's topic, or else the last restore point before its deletion. Also the notes on that."""
    before_deletions = _points_before_deletions(backup, chosen, request)
    point = chosen
    # More than one may be tried: the topic of a cancelled restore is among the deleted ones, and no restore point has it.
    while not await in_slices(restorable, point.image, request.topic):
        if not before_deletions:
            text = f"the backup has no topic {request.topic!r} at {time_of(chosen.id)}"
            hint = _hint_at_partial_point(backup, chosen.id, request.at_ms)
            if hint is not None:
                text += f", but {hint}"
            raise ApiError(ErrorCode.RESOURCE_NOT_FOUND, text)
        point = await reader.point(backup.prefix, before_deletions.pop())

    notes = []
    if point is not chosen:
        notes.append("the topic was deleted, and this is the last point that has it")
    image = context.store.image
    if backup.prefix != image.claim.prefix and image.backup.saved.point:
        notes.append("the topic comes from another cluster's backup; --cluster chooses the backup")
    if before_deletions:
        deleted_after = time_of(before_deletions[-1])
        notes.append(f"an earlier topic of this name was deleted after {deleted_after}; --at selects it")
    return point, notes


def _points_before_deletions(backup: Catalog, chosen: Point, request: RestoreBackup) -> list[PointId]:
    """For each topic of the requested name that was deleted before `chosen`, its last usable restore point. Oldest first."""
    usable = point_choice.usable_points(backup.ids, allows_partial=request.allows_partial)
    found = set()
    for deleted in chosen.departed.values():
        if deleted.name == request.topic:
            earlier = [each for each in usable if each.number <= deleted.number]
            if earlier:
                found.add(earlier[-1])
    return sorted(found)


def _report(context: ControllerContext, point: Point, request: RestoreBackup, notes: Sequence[str]) -> RestoreReport:
    """May pause."""
    saved = point.image
    topics = restorable(saved, request.topic)
    all_notes = list(notes)
    if not point.id.is_complete:
        all_notes.append("the point is partial: transactions may be torn, and groups may be ahead of their output")
    all_notes += _notes_on_topics(context, point, topics)

    users = 0
    acls = 0
    if not request.topic:
        users = len({each.user for each in sliced(saved.credentials)})
        acls = len(saved.acls)
        all_notes += _notes_on_cluster(context.store.image, saved)

    return RestoreReport(
        cluster_id=saved.cluster_id,
        time_ms=point.id.time_ms,
        is_complete=point.id.is_complete,
        topics=len(topics),
        partitions=sum([len(each.partitions) for each in topics]),
        size_bytes=size_of(point, topics),
        users=users,
        acls=acls,
        notes=tuple(all_notes),
    )


def _notes_on_topics(context: ControllerContext, point: Point, topics: Sequence[Topic]) -> list[str]:
    """How the restored topics will differ from the saved ones. May pause."""
    image = context.store.image
    brokers = broker_count(image)
    incomplete = {key.topic_id for key, trail in sliced(point.trails.items()) if not trail.is_whole}
    saved_defaults = point.image.broker_configs.get(ALL_BROKERS, {})
    # The image's time is recent in a cluster that is new or has a backup.
    age_ms = image.time_ms - point.id.time_ms

    def cannot_be_tiered(topic: Topic) -> bool:
        return why_not_tiered(image, context.live.file, topic.name, topic.configs) is not None

    def has_expired(topic: Topic) -> bool:
        configs = {**saved_defaults, **topic.configs}
        return "delete" in configs.get("cleanup.policy", "") and 0 <= int(configs.get("retention.ms", -1)) < age_ms

    def names_of(applies: Callable[[Topic], bool]) -> list[str]:
        return [topic.name for topic in sliced(topics) if applies(topic)]

    return _notes(
        {
            "topics that lack their newest records": names_of(lambda topic: topic.topic_id in incomplete),
            f"topics that get only {brokers} of their replicas": names_of(lambda it: fewest_replicas(it) > brokers),
            "topics that cannot be tiered here, and need room on the disks": names_of(cannot_be_tiered),
            "topics that retention will empty": names_of(has_expired),
            "mirrors that become ordinary topics": names_of(lambda topic: topic.is_mirrored),
        }
    )


def _notes_on_cluster(image: Image, saved: Image) -> list[str]:
    """What a restore of everything leaves out. May pause."""
    existing_users = {each.user for each in sliced(image.credentials) if each in saved.credentials}
    return _notes(
        {
            "links that are not restored": list(saved.links),
            "users who exist here, and keep their passwords": sorted(existing_users),
        }
    )


def _notes(names_by_text: Mapping[str, Sequence[str]]) -> list[str]:
    """One note for each text that applies to any name."""
    return [f"{text}: {some(names, NAMES_MAX)}" for text, names in names_by_text.items() if names]
