"""Chooses the backup and the restore point that a request means, if a store has several.

Each cluster's backup lies under its own *prefix*, and `own_prefix` is that of this cluster. `at_ms` is the time that the
operator has asked for, or -1 for the newest restore point.

Runs on the controller. The functions raise ApiError with one line for the operator.
"""

from __future__ import annotations

from collections.abc import Sequence
from datetime import UTC, datetime
from typing import Final

from raftkafka.metadata.decide.restores import restorable
from raftkafka.metadata.image import Image
from raftkafka.model.api.backup import BackupSource
from raftkafka.model.backup import AT_NEWEST
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.listing import some
from raftkafka.model.slices import sliced
from raftkafka.services.backup.reader import BackupReader, Catalog
from raftkafka.storage.backup.names import PointId

NAMES_MAX: Final = 5
"""The most names that a message lists."""
CLOCK_SLACK_MS: Final = 5_000
"""The operator's clock may be so far ahead of the controller's."""


async def find_backups(reader: BackupReader, cluster: str) -> list[Catalog]:
    """The backups of the cluster with this id or prefix, or of all if it is empty. There is at least one.

    Also raises StoreError.
    """
    listed = await reader.list_points()
    if cluster in listed:
        listed = {cluster: listed[cluster]}  # It is a prefix, so no other backup needs to be read.
    backups = [await reader.catalog(prefix, ids) for prefix, ids in listed.items()]
    store = reader.store.describe("")
    if not backups:
        raise ApiError(ErrorCode.RESOURCE_NOT_FOUND, f"there is no backup at {store}")
    if not cluster:
        return backups
    matching = [each for each in backups if cluster in (each.prefix, each.newest_readable.image.cluster_id)]
    if not matching:
        raise ApiError(ErrorCode.RESOURCE_NOT_FOUND, f"there is no backup of cluster {cluster} at {store}")
    return matching


def backup_for_cluster(backups: Sequence[Catalog], *, own_prefix: str, at_ms: int) -> Catalog:
    """The backup for a restore of everything. May pause.

    This cluster is empty and may replace another one, so its own backup is not preferred.
    """
    with_topics = [each for each in backups if _may_have_any_topic(each, at_ms)]
    of_other_clusters = [each for each in backups if each.prefix != own_prefix]
    return only(with_topics or of_other_clusters or backups, own_prefix)


def backups_for_topic(backups: Sequence[Catalog], topic: str, *, own_prefix: str, at_ms: int) -> list[Catalog]:
    """The backups that a restore of one topic may mean. There is at least one. May pause.

    A client may have created the name in a cluster that replaces a lost one. So the cluster's own backup displaces only
    the one from which its topic was restored. `neighbours` may rule out the others.
    """
    with_topic = [each for each in backups if _may_have_topic(each, topic, at_ms)]
    if not with_topic:
        return [_own_or_only(backups, own_prefix)]
    for own in [each for each in with_topic if each.prefix == own_prefix]:
        with_topic = [each for each in with_topic if each is own or not _continues(own, each, topic)]
    return with_topic


def _continues(own: Catalog, other: Catalog, name: str) -> bool:
    """Whether the topic of this name in `own` began as a copy of the one in `other`."""
    topic = own.newest_readable.image.topic_by_name(name)
    if topic is None or topic.mirror is None:
        return False
    return other.newest_readable.image.topic_ids.get(name) == topic.mirror.source_topic_id


def backup_for_verification(
    backups: Sequence[Catalog], source: BackupSource, *, store: str, own_prefix: str, at_ms: int
) -> Catalog:
    """The backup to verify. May pause.

    An operator who names a store checks it for a restore, and gets the choice of that restore. Otherwise the cluster's own
    backup is preferred among those that have topics.
    """
    if not source.url and source.access is None:
        with_topics = [each for each in backups if _may_have_any_topic(each, at_ms)]
        return _own_or_only(with_topics or backups, own_prefix)
    backup = backup_for_cluster(backups, own_prefix=own_prefix, at_ms=-1 if at_ms == AT_NEWEST else at_ms)
    newest = backup.newest_readable
    if not newest.departed:  # Earlier restore points have the deleted topics.
        refuse_without_topics(backup, newest.id, newest.image, source, store=store)
    return backup


def refuse_without_topics(
    backup: Catalog, point_id: PointId, image: Image, source: BackupSource, *, store: str
) -> None:
    """A new cluster soon has a backup of its own, also in a store that lacks the one which is meant. May pause."""
    if source.cluster != backup.prefix and not restorable(image):
        text = (
            f"there is no backup with topics at {store}: that of {backup.prefix} has none at {time_of(point_id)}; check "
            "the object store and --at, or choose this backup with --cluster"
        )
        raise ApiError(ErrorCode.RESOURCE_NOT_FOUND, text)


def _may_have_topic(backup: Catalog, topic: str, at_ms: int) -> bool:
    """A deleted topic counts, because it is restored from its last restore point."""
    if _begins_after(backup, at_ms):
        return False
    deleted = [each.name for each in sliced(backup.newest_readable.departed.values())]
    return topic in deleted or bool(restorable(backup.newest_readable.image, topic))


def _may_have_any_topic(backup: Catalog, at_ms: int) -> bool:
    """Deleted topics count only if a time is given, at which they may have existed."""
    if _begins_after(backup, at_ms):
        return False
    if at_ms >= 0 and backup.newest_readable.departed:
        return True
    return bool(restorable(backup.newest_readable.image))


def _begins_after(backup: Catalog, at_ms: int) -> bool:
    return 0 <= at_ms < backup.ids[0].time_ms


def _own_or_only(backups: Sequence[Catalog], own_prefix: str) -> Catalog:
    own = [each for each in backups if each.prefix == own_prefix]
    return only(own or backups, own_prefix)


def only(backups: Sequence[Catalog], own_prefix: str) -> Catalog:
    """The one backup that is left. Among several, the operator must choose."""
    if len(backups) > 1:
        choices = some([_described(each, own_prefix) for each in backups], NAMES_MAX)
        raise ApiError(ErrorCode.INVALID_REQUEST, f"several clusters have backups; choose with --cluster: {choices}")
    return backups[0]


def _described(backup: Catalog, own_prefix: str) -> str:
    whose = "this cluster, " if backup.prefix == own_prefix else ""
    return f"{backup.prefix} ({whose}until {time_of(backup.ids[-1])})"


def refuse_future(backups: Sequence[Catalog], at_ms: int, *, now_ms: int) -> None:
    """A time in the future is usually a local one that was taken as UTC. It would select the newest restore point."""
    if at_ms <= now_ms + CLOCK_SLACK_MS:
        return
    # A restore point that was saved by a wrong clock can still be selected by its exact time.
    if not any(each.time_ms == at_ms for backup in backups for each in backup.ids):
        text = f"--at is in the future: it is now {_time_text(now_ms)}; give a local time with its zone, such as +09:00"
        raise ApiError(ErrorCode.RESOURCE_NOT_FOUND, text)


def usable_points(ids: Sequence[PointId], *, allows_partial: bool) -> list[PointId]:
    """The restore points that a request accepts. A partial one may lack records, or have parts of transactions."""
    return [each for each in ids if each.is_complete or allows_partial]


def choose_point(ids: Sequence[PointId], at_ms: int, *, allows_partial: bool = False) -> PointId:
    """The newest usable restore point up to `at_ms`. `ids` are oldest first."""
    usable = usable_points(ids, allows_partial=allows_partial)
    if not usable:
        raise ApiError(ErrorCode.RESOURCE_NOT_FOUND, "the backup has no complete point; --partial accepts another one")
    if at_ms < 0 or at_ms == AT_NEWEST:
        return usable[-1]
    early_enough = [each for each in usable if each.time_ms <= at_ms]
    if not early_enough:
        text = f"the backup has no point that early; its first one is at {time_of(usable[0])}"
        raise ApiError(ErrorCode.RESOURCE_NOT_FOUND, text)
    # A clock that was behind has given a later restore point an early time. That one has records from after `at_ms`.
    return max(early_enough, key=lambda each: (each.time_ms, each.number))


def is_next_time_doubtful(ids: Sequence[PointId], chosen: PointId) -> bool:
    """Whether a wrong clock may have dated the restore point after `chosen`, so that it could be early enough too."""
    times_ms = [each.time_ms for each in ids if each.number > chosen.number]
    if not times_ms:
        return False
    return times_ms[0] < chosen.time_ms or times_ms[0] > min(times_ms)


def time_of(point_id: PointId) -> str:
    """A restore point's time in UTC, in the form that `--at` accepts."""
    return _time_text(point_id.time_ms)


def _time_text(time_ms: int) -> str:
    moment = datetime.fromtimestamp(time_ms / 1000, UTC)
    return f"{moment:%Y-%m-%dT%H:%M:%S}.{time_ms % 1000:03d}Z"
