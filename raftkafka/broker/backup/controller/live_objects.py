"""Tells the sweep what the points still need.

Layer 3, on the controller. Invariant (O9): each point continues the one before. So an object that is older than the oldest
point, and that this point does not need, is needed by no other.
"""

from __future__ import annotations

from collections.abc import Container, Sequence

from raftkafka.metadata.image import Image
from raftkafka.model.ids import TopicIdPartition
from raftkafka.model.slices import sliced
from raftkafka.model.tiers import NO_HEAD, Head
from raftkafka.storage.backup import names
from raftkafka.storage.backup.points import Point


class Keeping:
    """Implements `tiering.sweep.Kept`, as of one point. Without points, it keeps only what is newer than point `number`."""

    def __init__(self, prefix: str, number: int, ends: tuple[Point, Point] | None, coming: Sequence[Image]) -> None:
        """`ends` are the oldest point and the newest. The next one may have the topics of the `coming` images. May pause."""
        self._topics: list[Container[object]] = [each.topics for each in coming]
        self.directories = [f"{names.POINTS}/{prefix}", f"{prefix}/{names.BACKUP}"]
        self._number, self._floor, self._ends = number, number + 1, ends
        self._points: set[names.PointId] = set()
        self._objects: set[names.ObjectId] = set()
        if ends is not None:
            oldest, newest = ends
            self._topics += [newest.image.topics, newest.departed]
            self._floor, self._points, self._objects = oldest.floor, set(newest.kept), set(oldest.ledger.parts)
            for trail in sliced(oldest.trails.values()):
                self._objects.update((each.generation, each.token) for each in trail.extents())

    def garbage(self, candidates: Sequence[str]) -> list[str]:
        return [each for each in sliced(candidates) if self._is_garbage(each)]

    def _is_garbage(self, name: str) -> bool:
        if (point := names.parse_point(name)) is not None:
            return point[1].number <= self._number and point[1] not in self._points
        found = names.parse_object(name)
        return found is not None and found[0] < self._floor and found not in self._objects

    def heads(self, key: TopicIdPartition) -> list[Head]:
        if self._ends is not None and key in self._ends[0].trails:
            return [self._ends[0].trails[key].head]
        return [NO_HEAD] if any(key.topic_id in each for each in self._topics) else []
