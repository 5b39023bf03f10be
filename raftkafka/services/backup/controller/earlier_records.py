"""The note of a topic's plan on records that were deleted before its restore point, and that an earlier one still has.

Runs on the controller. A restore point has only what the logs had at its moment. The note names the newest earlier one
that has more, and the plan of that one names the next. Together, they have every record that any usable one has.
"""

from __future__ import annotations

import asyncio
from collections.abc import Mapping, Sequence
from typing import Final

from raftkafka.broker.turns import in_slices
from raftkafka.metadata.decide.restores import restorable
from raftkafka.model.api.backup import RestoreBackup
from raftkafka.model.ids import Offset, TopicIdPartition
from raftkafka.model.listing import some
from raftkafka.model.slices import sliced
from raftkafka.ports.object_store import StoreError
from raftkafka.services.backup.controller.point_choice import NAMES_MAX, time_of, usable_points
from raftkafka.services.backup.reader import BackupReader, Catalog
from raftkafka.storage.backup.names import PointId
from raftkafka.storage.backup.points import NO_TRAIL, Point

SEARCH_S: Final = 3.0
"""The operator waits for the plan, so a longer search ends with a note that names no restore point."""
_DELETED: Final = "records were deleted before this point, and are not restored"

_Starts = Mapping[TopicIdPartition, Offset]


async def notes(reader: BackupReader, backup: Catalog, chosen: Point, request: RestoreBackup) -> list[str]:
    """At most one note. Trouble with an earlier restore point does not keep the chosen one from being restored."""
    starts = await in_slices(_raised_starts, chosen, request.topic)
    if not starts:
        return []
    usable = usable_points(backup.ids, allows_partial=request.allows_partial)
    earlier = [each for each in usable if each.number < chosen.id.number]
    try:
        async with asyncio.timeout(SEARCH_S):
            count = await _count_with_lower_start(reader, backup.prefix, earlier, starts)
            for point_id in reversed(earlier[:count]):
                point = await reader.point(backup.prefix, point_id)
                if next(iter(starts)).topic_id not in point.image.topics:
                    break
                found = await in_slices(_records_below, point, starts, request.topic)
                if found:
                    return [f"{_DELETED}; --at {time_of(point_id)} has {some(found, NAMES_MAX)}"]
    except StoreError, TimeoutError:
        return [f"{_DELETED}; earlier points may have them, and rk backup list --all shows their times"]
    return []


def _raised_starts(point: Point, name: str) -> _Starts:
    """The first offsets of the topic's partitions, if they are not 0. May pause."""
    keys = [
        TopicIdPartition(topic.topic_id, each.index)
        for topic in restorable(point.image, name)
        for each in sliced(topic.partitions)
    ]
    return {key: start for key in sliced(keys) if (start := point.trails.get(key, NO_TRAIL).start) > 0}


async def _count_with_lower_start(reader: BackupReader, prefix: str, ids: Sequence[PointId], starts: _Starts) -> int:
    """How many of these restore points are from before the last deletion. Starts only rise, so few must be read."""
    low, high = 0, len(ids)
    while low < high:
        middle = (low + high) // 2
        point = await reader.point(prefix, ids[middle])
        if await in_slices(_has_lower_start, point, starts):
            low = middle + 1
        else:
            high = middle
    return low


def _has_lower_start(point: Point, starts: _Starts) -> bool:
    """May pause."""
    return any(point.trails.get(key, NO_TRAIL).start < start for key, start in sliced(starts.items()))


def _records_below(point: Point, starts: _Starts, name: str) -> list[str]:
    """A text for each partition of which the restore point has offsets below its entry in `starts`. May pause."""
    found = []
    for key, start in sliced(starts.items()):
        trail = point.trails.get(key, NO_TRAIL)
        end = min(trail.saved_end, start)
        if trail.start < end:
            found.append(f"offsets {trail.start} to {end - 1} of {name}-{key.partition}")
    return found
