"""The changes that a round makes to *trails*, which list where a partition's batches are in the store. Layer 3, pure."""

from __future__ import annotations

from collections.abc import Container

from raftkafka.model.slices import sliced
from raftkafka.storage.backup import names
from raftkafka.storage.backup.points import Trails
from raftkafka.storage.backup.trail import Trail


def before_damage(trail: Trail, damaged: Container[names.ObjectId | None]) -> Trail:
    """The trail up to its first extent in a damaged object. May pause."""
    for extent in trail.extents():
        if extent.object_id in damaged:
            return trail.until(extent.start)
    return trail


def dated(trails: Trails, time_ms: int) -> Trails:
    """Note in each whole trail that it has all tombstones from before `time_ms`. May pause."""
    result = {}
    for key, trail in sliced(trails.items()):
        result[key] = trail._replace(since_ms=time_ms) if trail.is_whole else trail
    return result
