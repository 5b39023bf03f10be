"""The changes that a round makes to *trails*, which list where a partition's batches are in the store. Pure."""

from __future__ import annotations

from collections.abc import Container
from typing import Final

from raftkafka.metadata.image import Image
from raftkafka.model.listing import some
from raftkafka.model.slices import sliced
from raftkafka.model.topics import TRANSACTIONS_TOPIC
from raftkafka.services.backup.controller.extent_merge import Merged
from raftkafka.services.backup.controller.leader_requests import partition_name
from raftkafka.storage.backup import names
from raftkafka.storage.backup.points import Trails
from raftkafka.storage.backup.trail import Trail

NAMED_MAX: Final = 20
"""The most partitions that a message names."""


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


def with_merged(trails: Trails, merged: Merged) -> Trails:
    """The trails with the extents of a finished merge. May pause."""
    result = dict(trails)
    for key, replacement in sliced(merged.items()):
        if key in result:
            # Nothing changes if the trail has lost some of the old extents meanwhile.
            rows = result[key].rows.replace(replacement.old_rows, replacement.new_rows)
            result[key] = result[key]._replace(rows=rows)
    return result


def unsaved_note(trails: Trails, image: Image) -> str:
    """The end of a sentence on a partial restore point, which names the partitions that may lack records. May pause."""
    never_saved = image.topic_ids.get(TRANSACTIONS_TOPIC)
    unsaved = [
        partition_name(image, key)
        for key, trail in sliced(trails.items())
        if not trail.is_whole and key.topic_id != never_saved
    ]
    if not unsaved:
        return ""
    return f"; the restore point is partial, and may lack records of {some(unsaved, NAMED_MAX)}"
