"""Decides which points a backup keeps. Layer 2, pure. Invariant: the newest complete point stays, however old it is."""

from __future__ import annotations

from bisect import bisect_left
from collections.abc import Mapping, Sequence
from typing import Final

from raftkafka.metadata.applying.tiers import is_tiered
from raftkafka.metadata.image import Image
from raftkafka.model.ids import TopicId
from raftkafka.model.slices import sliced
from raftkafka.storage.backup.names import PointId
from raftkafka.storage.backup.points import Departed, Point

SPACING: Final = 60
"""The distance between two points stays below about this fraction of their age."""
DEPARTED_MAX: Final = 1_000
"""So many deleted topics keep their last point. Tiered ones are all remembered, because the sweep needs them."""


def departed_after(before: Point, image: Image) -> dict[TopicId, Departed]:
    """The deleted topics that a point up to `before` has. May pause."""
    found = {key: each for key, each in before.departed.items() if each.number >= before.kept[0].number}
    for topic in sliced(before.image.topics.values()):
        if topic.topic_id not in image.topics:
            found[topic.topic_id] = Departed(topic.name, before.id.number, is_tiered(topic.configs))
    oldest = set(list(found)[:-DEPARTED_MAX])
    return {key: each for key, each in found.items() if each.is_tiered or key not in oldest}


def thinned(
    points: Sequence[PointId], departed: Mapping[TopicId, Departed], *, retention_ms: int, in_use: PointId | None
) -> list[PointId]:
    """The last of `points` is new. Each span of time keeps its oldest point, so the choice is stable as the spans grow."""
    complete = [each for each in points if each.is_complete]
    gone = list(departed.values())[-DEPARTED_MAX:]
    last_ones = {complete[at - 1] for each in gone if (at := bisect_left(complete, (each.number + 1,)))}
    kept, taken = [], set[tuple[bool, int, int]]()
    expired = max([each.number for each in points if points[-1].time_ms - each.time_ms > retention_ms], default=0)
    for each in points:
        age_ms = points[-1].time_ms - each.time_ms
        # A point from a clock that was ahead expires with the next one, because it would keep all later garbage.
        is_expired = age_ms > retention_ms or (age_ms < 0 and each.number < expired)
        shift = max(age_ms // SPACING, 1).bit_length() - 1
        span = each.is_complete, shift, each.time_ms >> shift
        is_needed = each in (points[-1], *complete[-1:], in_use)
        if is_needed or (not is_expired and (span not in taken or each in last_ones)):
            kept.append(each)
            taken.add(span)
    return kept
