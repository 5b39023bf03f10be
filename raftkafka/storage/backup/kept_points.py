"""Decides which restore points a backup keeps: all recent ones, and ever fewer of the older ones.

Pure. Invariants: the newest complete restore point stays, however old it is. A clock alone drops none: an
age is measured by a monotonic clock, or else the count of rounds must confirm it. This module deletes nothing:
`services/object_store/garbage_collection.py` deletes the objects that only dropped restore points needed.
"""

from __future__ import annotations

from bisect import bisect_right
from collections.abc import Mapping, Sequence
from typing import Final, NamedTuple

from raftkafka.metadata.applying.tiers import is_tiered
from raftkafka.metadata.image import Image
from raftkafka.model.ids import TopicId
from raftkafka.model.slices import sliced
from raftkafka.storage.backup.names import PointId
from raftkafka.storage.backup.points import Departed, Point

SPACING: Final = 60
"""The distance between two restore points stays below about their age divided by this number."""
DEPARTED_MAX: Final = 1_000
"""So many deleted topics keep their last restore point. Tiered ones are all remembered, for the garbage collection."""


class _Span(NamedTuple):
    """A span of time that keeps one complete restore point, or one partial one. It lasts `2 ** width_bits` ms."""

    is_complete: bool
    width_bits: int
    position: int


def departed_after(before: Point, image: Image) -> dict[TopicId, Departed]:
    """The deleted topics to note in the restore point that follows `before` and has `image`. May pause."""
    oldest_number = before.kept[0].number
    departed = {topic_id: each for topic_id, each in before.departed.items() if each.number >= oldest_number}
    for topic in sliced(before.image.topics.values()):
        if topic.topic_id not in image.topics:
            departed[topic.topic_id] = Departed(
                name=topic.name, number=before.id.number, is_tiered=is_tiered(topic.configs)
            )
    beyond_limit = set(list(departed)[:-DEPARTED_MAX])
    return {topic_id: each for topic_id, each in departed.items() if each.is_tiered or topic_id not in beyond_limit}


def thinned(
    points: Sequence[PointId],
    departed: Mapping[TopicId, Departed],
    *,
    retention_ms: int,
    interval_ms: int,
    in_use: PointId | None,
    ages_ms: Mapping[PointId, int] | None = None,
) -> list[PointId]:
    """Those of `points` that stay. They are oldest first, and the last one is new. A restore is reading `in_use`.

    Each span of time keeps its oldest restore point, so the choice is stable as the spans grow with age. `ages_ms` is as for
    `expired`.
    """
    newest = points[-1]
    needed = indispensable(points, in_use)
    last_of_deleted_topics = _last_points_of(departed, [each for each in points if each.is_complete])
    last_of_deleted_topics |= _last_points_of(departed, points)  # A partial one may be complete for the topic.
    past_retention = expired(points, retention_ms=retention_ms, interval_ms=interval_ms, ages_ms=ages_ms)

    kept = []
    last_kept: dict[_Span, PointId] = {}
    for point in points:
        span = _span_of(point, age_ms=newest.time_ms - point.time_ms)
        is_redundant = span in last_kept and _are_close(last_kept[span], point, newest)
        is_wanted = not is_redundant or point in last_of_deleted_topics
        if point in needed or (is_wanted and point not in past_retention):
            kept.append(point)
            last_kept[span] = point
    return kept


def indispensable(points: Sequence[PointId], in_use: PointId | None) -> set[PointId | None]:
    """The restore points that stay however old they are."""
    complete = [each for each in points if each.is_complete]
    return {points[-1], *complete[-1:], in_use}


def _are_close(older: PointId, newer: PointId, newest: PointId) -> bool:
    """Whether the distance of two restore points is a small part of their age, both counted in rounds."""
    return (newer.number - older.number) * SPACING <= newest.number - older.number


def _last_points_of(departed: Mapping[TopicId, Departed], points: Sequence[PointId]) -> set[PointId]:
    """For each deleted topic, the last of these restore points before its deletion."""
    found = set()
    for topic in list(departed.values())[-DEPARTED_MAX:]:
        count = bisect_right(points, topic.number, key=lambda point: point.number)
        if count:
            found.add(points[count - 1])
    return found


def confirmed_ages_ms(points: Sequence[PointId], *, interval_ms: int) -> dict[PointId, int]:
    """How much older than the newest each restore point is, as far as both the times and the rounds since show it."""
    newest = points[-1]
    return {
        each: max(0, min(newest.time_ms - each.time_ms, (newest.number - each.number) * interval_ms)) for each in points
    }


def expired(
    points: Sequence[PointId], *, retention_ms: int, interval_ms: int, ages_ms: Mapping[PointId, int] | None = None
) -> set[PointId]:
    """The restore points that are past the retention. `ages_ms` has their least ages, if the caller has measured these."""
    if ages_ms is None:
        ages_ms = confirmed_ages_ms(points, interval_ms=interval_ms)
    now_ms = points[-1].time_ms
    too_old = {each for each in points if ages_ms[each] > retention_ms}
    # A restore point from a clock that was ahead expires with a later one, because it would keep all later garbage.
    last_number = max([each.number for each in too_old], default=0)
    from_the_future = {each for each in points if each.time_ms > now_ms and each.number < last_number}
    return too_old | from_the_future


def _span_of(point: PointId, *, age_ms: int) -> _Span:
    width_bits = max(age_ms // SPACING, 1).bit_length() - 1
    return _Span(is_complete=point.is_complete, width_bits=width_bits, position=point.time_ms >> width_bits)
