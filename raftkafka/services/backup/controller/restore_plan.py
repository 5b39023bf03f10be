"""Plans a restore: finds the restore point for a request, and says what a restore of it would bring back.

Runs on the controller. Planning changes nothing. The plan's notes tell the operator where the result will differ from
the saved cluster, or from what the request may have meant. A restore never cuts by the timestamps of records:
`point_choice` takes a restore point by its time, and `consistent_cut` fixed that point's ends when it was saved.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace
from typing import Final, NamedTuple

from raftkafka.broker.controller.context import ControllerContext
from raftkafka.broker.turns import in_slices
from raftkafka.metadata.decide.restored_access import later_images
from raftkafka.metadata.decide.restores import access_notes, restorable, wanted_access, without_skipped
from raftkafka.metadata.image import Image, Topic
from raftkafka.model.api.backup import RestoreBackup
from raftkafka.model.backup import RestoreReport
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.ids import TopicIdPartition
from raftkafka.model.listing import some
from raftkafka.model.rights import AclResourceType
from raftkafka.model.slices import sliced
from raftkafka.ports.object_store import BadObjectError
from raftkafka.security.acls import Rights
from raftkafka.services.backup.controller import completeness, earlier_records, neighbours, point_choice, restore_notes
from raftkafka.services.backup.controller.point_choice import NAMES_MAX, time_of
from raftkafka.services.backup.reader import BackupReader, Catalog
from raftkafka.storage.backup.names import PointId
from raftkafka.storage.backup.points import NO_TRAIL, Point

PARTIAL_LEAD_MS: Final = 3_000
"""If a partial restore point has more records and is newer by more than this, the operator must choose."""


class RestorePlan(NamedTuple):
    """What a request for a restore resolves to."""

    prefix: str
    """Identifies the chosen backup within its store."""
    point: Point
    report: RestoreReport


async def plan_restore(
    context: ControllerContext, reader: BackupReader, request: RestoreBackup, *, now_ms: int
) -> RestorePlan:
    """Raises StoreError, or ApiError with one line for the operator."""
    image_before = context.store.image  # The listing has every restore point that this image knows of.
    backups = await point_choice.find_backups(reader, request.source.cluster)
    point_choice.refuse_future(backups, request.at_ms, now_ms=now_ms)
    if request.at_ms < 0:
        backups = [await in_slices(_without_replaced_in, each, image_before, request) for each in backups]
    backup, on_backup = await _choose_backup(context, reader, backups, request)
    point, notes = await _find_point(context, reader, backup, request)
    notes += on_backup
    if not request.allows_partial:
        notes += await _compare_with_partial(context, reader, backup, point, request)
    notes += await _compare_across_clocks(reader, backup, point, request)
    notes += _compare_with_own_backup(image_before, backup, point.id, request.at_ms)
    if request.topic and request.is_plan:
        notes += await earlier_records.notes(reader, backup, point, request)

    store = reader.store.describe("")
    saved = await in_slices(_without_replaced, point, image_before, request)
    await in_slices(point_choice.refuse_without_topics, backup, point.id, saved, request.source, store=store)
    report = await in_slices(_report, context, backup, point, request, notes)
    return RestorePlan(prefix=backup.prefix, point=point, report=report)


def _without_replaced(point: Point, image: Image, request: RestoreBackup) -> Image:
    """The restore point's metadata without the very topics that the restore would replace, unless it has records of them.

    The cluster soon saves an empty topic that a client has created. The operator never means that one. May pause.
    """
    saved = point.image
    if request.new_name not in ("", request.topic):
        return saved
    with_records = {key.topic_id for key, trail in sliced(point.trails.items()) if trail.saved_end > 0}
    topics = {
        topic_id: topic
        for topic_id, topic in sliced(saved.topics.items())
        if topic_id not in image.topics or topic_id in with_records
    }
    topic_ids = {topic.name: topic_id for topic_id, topic in sliced(topics.items())}
    return replace(saved, topics=topics, topic_ids=topic_ids)


def _without_replaced_in(backup: Catalog, image: Image, request: RestoreBackup) -> Catalog:
    """May pause."""
    newest = backup.newest_readable
    return backup._replace(newest_readable=newest._replace(image=_without_replaced(newest, image, request)))


async def _choose_backup(
    context: ControllerContext, reader: BackupReader, backups: Sequence[Catalog], request: RestoreBackup
) -> tuple[Catalog, list[str]]:
    """The backup for the request, and the notes on that choice."""
    own_prefix, at_ms = context.store.image.claim.prefix, request.at_ms
    if not request.topic:
        return await in_slices(point_choice.backup_for_cluster, backups, own_prefix=own_prefix, at_ms=at_ms), []

    if len(backups) > 1:
        backups = [each for each in backups if not await _is_own_without_topic(context, reader, each, request)]
    fitting = await in_slices(
        point_choice.backups_for_topic, backups, request.topic, own_prefix=own_prefix, at_ms=at_ms
    )
    own = next((each for each in fitting if each.prefix == own_prefix), None)
    others = [each for each in fitting if each is not own]
    if own is not None and others and await neighbours.are_all(reader, others, context.store.image):
        named = some([each.newest_readable.image.cluster_id for each in others], NAMES_MAX)
        return own, [
            f"other running clusters have saved a topic of this name too: {named}; --cluster chooses the backup"
        ]
    return point_choice.only(fitting, own_prefix), []


async def _is_own_without_topic(
    context: ControllerContext, reader: BackupReader, backup: Catalog, request: RestoreBackup
) -> bool:
    """Whether this is the cluster's own backup, and lists the topic as deleted only because its restore was cancelled."""
    if backup.prefix != context.store.image.claim.prefix:
        return False
    if all(each.name != request.topic for each in backup.newest_readable.departed.values()):
        return False
    try:
        await _find_point(context, reader, backup, replace(request, at_ms=-1, allows_partial=True))
    except ApiError:
        return True
    except BadObjectError:
        return False  # The damaged restore point may have the topic.
    return False


async def _find_point(
    context: ControllerContext, reader: BackupReader, backup: Catalog, request: RestoreBackup
) -> tuple[Point, list[str]]:
    """The restore point for the request, and the notes on that choice."""
    point = await completeness.point_at(reader, backup.prefix, backup.ids, request)
    if request.topic:
        return await _point_with_topic(context, reader, backup, point, request)
    return point, []


async def _compare_with_partial(
    context: ControllerContext, reader: BackupReader, backup: Catalog, complete: Point, request: RestoreBackup
) -> list[str]:
    """The note on what `--partial` would get instead. Raises ApiError if that is much more.

    `complete` is complete for the request. One partition without a leader makes the later restore points partial for a
    restore of everything, while the other topics are saved as ever.
    """
    if all(each.is_complete for each in backup.ids if each.number > complete.id.number):
        return []
    try:
        partial, _ = await _find_point(context, reader, backup, replace(request, allows_partial=True))
    except ApiError, BadObjectError:
        hint = _hint_at_partial_point(backup, complete.id, request.at_ms)
        return [] if hint is None else [hint]
    if partial.id.is_complete or partial.id == complete.id:
        return []

    ahead = await in_slices(_topics_with_more, partial, complete, request.topic)
    if not ahead:
        return [f"a partial point from {time_of(partial.id)} is newer; --partial accepts it"]
    text = f"a partial point from {time_of(partial.id)} has newer records of {some(ahead, NAMES_MAX)}; --partial accepts it"
    if partial.id.time_ms - complete.id.time_ms > PARTIAL_LEAD_MS:
        text += f", and --at {time_of(complete.id)} takes the last complete point without them"
        raise ApiError(ErrorCode.RESOURCE_NOT_FOUND, text)
    return [text]


async def _compare_across_clocks(
    reader: BackupReader, backup: Catalog, chosen: Point, request: RestoreBackup
) -> list[str]:
    """The note on later restore points that may be from before `--at`, although their times do not select them."""
    if request.at_ms < 0 or not point_choice.is_next_time_doubtful(backup.ids, chosen.id):
        return []
    text = "a clock has jumped, so later points may have earlier records"
    advice = "rk backup list --all shows their times"
    try:
        later = await reader.point(backup.prefix, backup.newest_readable.id)
    except BadObjectError:
        return [f"{text}; {advice}"]
    ahead = await in_slices(_topics_with_more, later, chosen, request.topic)
    if not ahead:
        return []
    return [f"{text} of {some(ahead, NAMES_MAX)}; {advice}"]


def _compare_with_own_backup(image: Image, backup: Catalog, chosen: PointId, at_ms: int) -> list[str]:
    """The note on a store that lacks the newest restore point of this cluster, as an outdated copy does."""
    saved = image.backup.saved
    last = backup.ids[-1]
    if backup.prefix != image.claim.prefix or not saved.point or saved.number <= last.number:
        return []
    if at_ms >= 0 and chosen != last:
        return []  # The lost restore points are later than one that is too late already.
    return [f"this cluster has saved points after {time_of(last)} that the store lacks; it may be an outdated copy"]


def _topics_with_more(newer: Point, older: Point, name: str) -> list[str]:
    """The topics of which `newer` has records that `older` lacks: all of them, or only that of this `name`. May pause."""

    def has_more(key: TopicIdPartition) -> bool:
        return newer.trails[key].saved_end > older.trails.get(key, NO_TRAIL).saved_end

    return [
        topic.name
        for topic in sliced(restorable(newer.image, name))
        if any(has_more(TopicIdPartition(topic.topic_id, each.index)) for each in sliced(topic.partitions))
    ]


def size_of(point: Point, topics: Sequence[Topic]) -> int:
    """About how many bytes the restore point has of these topics. May pause."""
    keys = (TopicIdPartition(topic.topic_id, partition.index) for topic in topics for partition in topic.partitions)
    return sum([point.trails[key].size_from(0) for key in sliced(keys)])


def _hint_at_partial_point(backup: Catalog, chosen: PointId, at_ms: int) -> str | None:
    newest = point_choice.choose_point(backup.ids, at_ms, allows_partial=True)
    if newest == chosen:
        return None
    return f"a partial point from {time_of(newest)} is newer; --partial accepts it"


async def _point_with_topic(
    context: ControllerContext, reader: BackupReader, backup: Catalog, chosen: Point, request: RestoreBackup
) -> tuple[Point, list[str]]:
    """`chosen` if it has the request's topic, or else the last restore point before its deletion. Also the notes on that."""
    before_deletions = await _points_before_deletions(reader, backup, chosen, request)
    image = context.store.image
    point = chosen
    # More than one may be tried: the topic of a cancelled restore is among the deleted ones, and no restore point has it.
    while not await in_slices(restorable, await in_slices(_without_replaced, point, image, request), request.topic):
        if not before_deletions:
            if await in_slices(restorable, chosen.image, request.topic):
                text = f"topic {request.topic!r} exists, and the backup has no records of it at {time_of(chosen.id)}"
                raise ApiError(ErrorCode.TOPIC_ALREADY_EXISTS, text)
            text = f"the backup has no topic {request.topic!r} at {time_of(chosen.id)}"
            hint = _hint_at_partial_point(backup, chosen.id, request.at_ms)
            if hint is not None:
                text += f", but {hint}"
            raise ApiError(ErrorCode.RESOURCE_NOT_FOUND, text)
        point = await reader.point(backup.prefix, before_deletions.pop())

    notes = []
    if point is not chosen:
        notes.append("the topic was deleted, and this is the last point that has it")
    if backup.prefix != image.claim.prefix and image.backup.saved.point:
        notes.append("the topic comes from another cluster's backup; --cluster chooses the backup")
    earlier = await _newest_with_topic(reader, backup, before_deletions, request.topic)
    if earlier is not None:
        notes.append(f"an earlier topic of this name was deleted after {time_of(earlier)}; --at selects it")
    return point, notes


async def _newest_with_topic(
    reader: BackupReader, backup: Catalog, ids: Sequence[PointId], name: str
) -> PointId | None:
    """The last of these restore points from which the topic can be restored. That of a cancelled restore cannot."""
    for point_id in reversed(ids):
        try:
            point = await reader.point(backup.prefix, point_id)
        except BadObjectError:
            continue
        if await in_slices(restorable, point.image, name):
            return point_id
    return None


async def _points_before_deletions(
    reader: BackupReader, backup: Catalog, chosen: Point, request: RestoreBackup
) -> list[PointId]:
    """For each topic of the requested name that was deleted before `chosen`, its last usable restore point. Oldest first."""
    usable = point_choice.usable_points(backup.ids, allows_partial=request.allows_partial)
    found = set()
    for deleted in chosen.departed.values():
        if deleted.name == request.topic:
            newest_first = [each for each in reversed(backup.ids) if each.number <= deleted.number]
            partial = await completeness.newest_complete_partial(reader, backup.prefix, newest_first, request)
            earlier = [each for each in usable if each.number <= deleted.number]
            if partial is not None:
                found.add(partial.id)
            elif earlier:
                found.add(earlier[-1])
    return sorted(found)


def _report(
    context: ControllerContext, backup: Catalog, point: Point, request: RestoreBackup, notes: Sequence[str]
) -> RestoreReport:
    """May pause."""
    all_notes = [*notes, *access_notes(request)]
    saved = without_skipped(point.image, all_notes)
    topics = restorable(saved, request.topic)
    is_complete = completeness.is_complete_for(point, request.topic)
    if not is_complete:
        all_notes.append("the point is partial: transactions may be torn, and groups may be ahead of their output")
    all_notes += restore_notes.on_topics(context, point, topics)
    all_notes += restore_notes.on_schedules(saved, topics, request)
    all_notes += restore_notes.on_request(context.store.image, request)

    users = 0
    acls = 0
    if not request.topic:
        image, newest = context.store.image, backup.newest_readable.image
        later = later_images(image, backup.prefix, newest)
        wanted = wanted_access(saved, later, all_notes)
        authorizer = context.live.file.authorizer
        if authorizer.enabled and authorizer.allow_without_acls:
            _refuse_unguarded(topics, saved, wanted, image)
        users = len({each.user for each in sliced(wanted.credentials)})
        acls = len(wanted.acls)
        all_notes += restore_notes.on_cluster(image, point._replace(image=wanted), newest)
        all_notes += restore_notes.on_access(image, saved, wanted, later)

    return RestoreReport(
        cluster_id=saved.cluster_id,
        time_ms=point.id.time_ms,
        is_complete=is_complete,
        topics=len(topics),
        partitions=sum([len(each.partitions) for each in topics]),
        size_bytes=size_of(point, topics),
        users=users,
        acls=acls,
        notes=tuple(all_notes),
    )


def _refuse_unguarded(topics: Sequence[Topic], saved: Image, wanted: Image, image: Image) -> None:
    """A topic that returns without its revoked ACLs would be open to all users. May pause."""
    before, *after = [Rights(each.acls) for each in (saved, wanted, image)]
    names = [
        each.name
        for each in sliced(topics)
        if before.has_acl_for(AclResourceType.TOPIC, each.name)
        and not any(rights.has_acl_for(AclResourceType.TOPIC, each.name) for rights in after)
    ]
    if names:
        raise ApiError(
            ErrorCode.POLICY_VIOLATION,
            f"all ACLs of {some(names, NAMES_MAX)} were deleted after this point, so allow.everyone.if.no.acl.found would "
            "open the records to all users; add an ACL first, or give --include-revoked",
        )
