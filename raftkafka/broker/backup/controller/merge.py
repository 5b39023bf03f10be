"""Uploads parts of trails again, so that they have few extents and keep no deleted records.

Layer 3, on the controller. Small extents are merged as they add up, and leave their shared object after a day, because
another partition's records in it may be deleted. A compacted log is copied again once it has shrunk.
"""

from __future__ import annotations

from collections.abc import Mapping
from itertools import takewhile
from operator import attrgetter
from typing import Final

from raftkafka.broker.backup.controller.upload import Uploads
from raftkafka.broker.backup.leader.upload import OWN_BYTES
from raftkafka.broker.turns import in_slices
from raftkafka.model.api.backup_steps import CutLog
from raftkafka.model.ids import TopicIdPartition
from raftkafka.model.slices import sliced
from raftkafka.storage.backup.points import Trails
from raftkafka.storage.backup.trail import Trail

AGE_S: Final = 86_400
GROWTH: Final = 3
"""An extent is merged with the later ones once they have this multiple of its size."""
EXTENT_BYTES: Final = 32 << 10
"""What an extent costs a restore besides its size."""

Merged = dict[TopicIdPartition, tuple[bytes, bytes]]
"""The rows to replace, and their replacement."""


def rewritten(trail: Trail, log: CutLog, now_s: int) -> range:
    """The extents to upload again. May pause."""

    def is_old(at: int) -> bool:
        return trail.extent(at).written_s + AGE_S <= now_s

    # Compaction may have removed a tombstone below its reach, so such extents are replaced only all together.
    exact = trail.count_until(log.reach - 1) + 1 if log.reach > trail.needed_from else 0
    if exact:
        size, shared = trail.size_from(0), trail.first_shared()
        has_shrunk = size + EXTENT_BYTES * exact > 2 * log.size_bytes + OWN_BYTES
        is_stale = (size > log.size_bytes and is_old(0)) or (shared < min(exact, trail.length) and is_old(shared))
        if has_shrunk or is_stale:
            return range(trail.length)
    last = exact
    while (first := trail.first_shared(last)) < trail.length:
        sizes = [each.size for each in takewhile(attrgetter("is_shared"), trail.extents(first))]
        last, left = first + len(sizes), sum(sizes)
        if is_old(first):
            return range(first, min(last + 1, trail.length))  # with the next extent, they get an object of their own
        if left >= OWN_BYTES:
            return range(first, last)
        for at, size in enumerate(sizes, first):
            if GROWTH * size <= (left := left - size):
                return range(at, last)
    return range(0)


async def merge(uploads: Uploads, trails: Trails, logs: Mapping[TopicIdPartition, CutLog | None], now_s: int) -> Merged:
    """A new copy of a compacted log fits only a cut that is taken after this call."""
    replaced: dict[TopicIdPartition, bytes] = {}

    def plan() -> None:
        for key, trail in sliced(trails.items()):
            if trail.is_whole and trail.rows and (log := logs.get(key)) and (span := rewritten(trail, log, now_s)):
                first, last = trail.extent(span[0]), trail.extent(span[-1])
                replaced[key], uploads.wanted[key] = trail.between(span.start, span.stop), last.epoch
                if len(span) < trail.length:
                    uploads.continued.add(key)
                uploads.set(key, Trail(start=max(first.start, trail.needed_from), end=last.end))

    await in_slices(plan)
    while uploads.wanted:
        await uploads.step()
    return {key: (replaced[key], each.rows) for key, each in uploads.trails.items() if each.is_whole}
