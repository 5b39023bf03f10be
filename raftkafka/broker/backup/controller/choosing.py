"""Finds the backup and the point that a request means, and says what a restore of it would do.

Layer 3. The functions raise StoreError, or ApiError with one line for the operator.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import suppress
from datetime import UTC, datetime
from typing import Final

from raftkafka.broker.backup.reader import Catalog, Reader
from raftkafka.broker.controller.context import ControllerContext
from raftkafka.broker.turns import in_slices
from raftkafka.metadata.decide import restores
from raftkafka.metadata.decide.mirror_replicas import broker_count, fewest_replicas
from raftkafka.metadata.decide.tiered_configs import why_not_tiered
from raftkafka.metadata.image import ALL_BROKERS, Image, Topic
from raftkafka.model.api.backup import ListBackupsResponse, ListedBackup, ListedPoint, RestoreBackup
from raftkafka.model.backup import RestoreReport
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.ids import TopicIdPartition
from raftkafka.model.slices import sliced
from raftkafka.ports.object_store import BadObjectError
from raftkafka.storage.backup.names import PointId
from raftkafka.storage.backup.points import Point

NAMES_MAX: Final = 5


def time_of(point_id: PointId) -> str:
    return f"{datetime.fromtimestamp(point_id.time_ms / 1000, UTC):%Y-%m-%dT%H:%M:%S}.{point_id.time_ms % 1000:03d}Z"


def some(names: Sequence[str]) -> str:
    return ", ".join(names[:NAMES_MAX]) + (f" and {len(names) - NAMES_MAX} more" if len(names) > NAMES_MAX else "")


def _missing(text: str) -> ApiError:
    return ApiError(ErrorCode.RESOURCE_NOT_FOUND, text)


async def catalogs(reader: Reader, cluster: str) -> list[Catalog]:
    """The backups of this cluster, or of all. There is at least one."""
    listed = await reader.listed()
    found = [await reader.catalog(*each) for each in listed.items() if cluster not in listed or each[0] == cluster]
    if chosen := [each for each in found if cluster in ("", each.prefix, each.newest.image.cluster_id)]:
        return chosen
    raise _missing(f"there is no backup {f'of cluster {cluster} ' if found else ''}at {reader.store.describe('')}")


async def listed(reader: Reader, cluster: str) -> ListBackupsResponse:
    backups = []
    for prefix, ids, newest in await catalogs(reader, cluster):
        topics, size = await in_slices(restores.restorable, newest.image), -1
        with suppress(BadObjectError):
            size = await in_slices(size_of, await reader.point(prefix, newest.id), topics)
        points = tuple([ListedPoint(time_ms=each.time_ms, is_complete=each.is_complete) for each in ids])
        cluster_id, count = newest.image.cluster_id, len(topics)
        backups.append(ListedBackup(prefix=prefix, cluster_id=cluster_id, topics=count, size_bytes=size, points=points))
    return ListBackupsResponse(backups=tuple(backups))


def choose(found: Sequence[Catalog], image: Image, topic: str | None, at_ms: int) -> Catalog:
    """The backup that may have `topic` at that time. It is empty for a whole restore, and None for a verification.

    A cluster prefers its own backup, except for a whole restore: it is empty then, and may replace another cluster.
    """

    def may_have(catalog: Catalog) -> bool:
        gone = [each.name for each in sliced(catalog.newest.departed.values())]
        has_had = topic in gone if topic else bool(gone) and at_ms >= 0
        is_too_young = 0 <= at_ms < catalog.ids[0].time_ms
        return not is_too_young and (has_had or bool(restores.restorable(catalog.newest.image, topic or "")))

    own = image.claim.prefix
    found = list(filter(may_have, found)) or [it for it in found if (it.prefix == own) == (topic != "")] or found
    found = [each for each in found if each.prefix == own and topic != ""] or found
    if len(found) > 1:
        known = some([f"{each.prefix} (until {time_of(each.ids[-1])})" for each in found])
        raise ApiError(ErrorCode.INVALID_REQUEST, f"several clusters have backups; choose with --cluster: {known}")
    return found[0]


def choose_point(ids: Sequence[PointId], at_ms: int, *, allows_partial: bool = False) -> PointId:
    usable = [each for each in ids if each.is_complete or allows_partial]
    if not usable:
        raise _missing("the backup has no complete point; --partial accepts another one")
    if not (early := [each for each in usable if at_ms < 0 or each.time_ms <= at_ms]):
        raise _missing(f"the backup has no point that early; its first one is at {time_of(usable[0])}")
    return early[-1]


async def plan(site: ControllerContext, reader: Reader, request: RestoreBackup) -> tuple[str, Point, RestoreReport]:
    """The prefix, the point and the plan. A topic that was deleted before that time comes from its last point."""
    found, name = await catalogs(reader, request.source.cluster), request.topic
    prefix, ids, _ = await in_slices(choose, found, site.store.image, name, request.at_ms)
    chosen = choose_point(ids, request.at_ms, allows_partial=request.allows_partial)
    point, notes = await reader.point(prefix, chosen), []
    usable = [each for each in ids if each.is_complete or request.allows_partial]
    gone = [each.number for each in point.departed.values() if each.name == name]
    last_ones = sorted({it for number in gone for it in [each for each in usable if each.number <= number][-1:]})
    newest = choose_point(ids, request.at_ms, allows_partial=True)
    hint = [f"a partial point from {time_of(newest)} is newer; --partial accepts it"] * (newest != chosen)
    # A topic of a cancelled restore is among the deleted ones, and no point has it.
    while name and not await in_slices(restores.restorable, point.image, name):
        if not last_ones:
            raise _missing(", but ".join([f"the backup has no topic {name!r} at {time_of(chosen)}", *hint]))
        point = await reader.point(prefix, last_ones.pop())
        notes = ["the topic was deleted, and this is the last point that has it"]
    if name and prefix != site.store.image.claim.prefix and site.store.image.backup.saved.point:
        notes.append("the topic comes from another cluster's backup; --cluster chooses the backup")
    if last_ones:
        notes.append(f"an earlier topic of this name was deleted after {time_of(last_ones[-1])}; --at selects it")
    if chosen == point.id:
        notes += hint
    return prefix, point, await in_slices(_report, site, point, request, notes)


def size_of(point: Point, topics: Sequence[Topic]) -> int:
    """May pause."""
    keys = (TopicIdPartition(topic.topic_id, each.index) for topic in topics for each in topic.partitions)
    return sum([point.trails[key].size_from(0) for key in sliced(keys)])


def _report(site: ControllerContext, point: Point, request: RestoreBackup, notes: Sequence[str]) -> RestoreReport:
    topics, saved = restores.restorable(point.image, request.topic), point.image
    return RestoreReport(
        cluster_id=saved.cluster_id,
        time_ms=point.id.time_ms,
        is_complete=point.id.is_complete,
        topics=len(topics),
        partitions=sum([len(each.partitions) for each in topics]),
        size_bytes=size_of(point, topics),
        users=0 if request.topic else len({each.user for each in sliced(saved.credentials)}),
        acls=0 if request.topic else len(saved.acls),
        notes=(*notes, *_differences(site, point, topics, is_all=not request.topic)),
    )


def _differences(site: ControllerContext, point: Point, topics: Sequence[Topic], *, is_all: bool) -> Iterator[str]:
    image, saved, brokers = site.store.image, point.image, broker_count(site.store.image)
    behind = {key.topic_id for key, trail in sliced(point.trails.items()) if not trail.is_whole}
    # The image's time is recent in a cluster that is new or has a backup.
    age_ms, defaults = image.time_ms - point.id.time_ms, saved.broker_configs.get(ALL_BROKERS, {})

    def those(test: Callable[[Topic], object]) -> list[str]:
        return [each.name for each in sliced(topics) if test(each)]

    def has_expired(configs: Mapping[str, str]) -> bool:
        return "delete" in configs.get("cleanup.policy", "") and 0 <= int(configs.get("retention.ms", -1)) < age_ms

    untiered = those(lambda it: why_not_tiered(image, site.live.file, it.name, it.configs))
    users = {it.user for it in sliced(image.credentials) if is_all and it in saved.credentials}
    if not point.id.is_complete:
        yield "the point is partial: transactions may be torn, and groups may be ahead of their output"
    for text, names in {
        "topics that lack their newest records": those(lambda it: it.topic_id in behind),
        f"topics that get only {brokers} of their replicas": those(lambda it: fewest_replicas(it) > brokers),
        "topics that cannot be tiered here, and need room on the disks": untiered,
        "topics that retention will empty": those(lambda it: has_expired({**defaults, **it.configs})),
        "mirrors that become ordinary topics": those(lambda it: it.is_mirrored),
        "links that are not restored": list(saved.links) * is_all,
        "users who exist here, and keep their passwords": sorted(users),
    }.items():
        if names:
            yield f"{text}: {some(names)}"
