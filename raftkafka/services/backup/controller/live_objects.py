"""Tells the object store's garbage collection which objects a backup still needs.

Runs on the controller. Invariant (O9): each restore point continues the one before. So an object that is older than the
oldest restore point, and that this one does not need, is needed by no other. An object's age is its *generation*: the number
of the restore point that was next when it was uploaded. A restore point's *floor* is the lowest generation that later
ones may begin to refer to.
"""

from __future__ import annotations

from collections.abc import Container, Sequence

from raftkafka.metadata.image import Image
from raftkafka.model.ids import TopicIdPartition
from raftkafka.model.slices import sliced
from raftkafka.model.tiers import NO_HEAD, Head
from raftkafka.storage.backup import names
from raftkafka.storage.backup.points import Point


class LiveObjects:
    """What a backup needs, as of its newest restore point. It implements the garbage collection's protocol `Kept`."""

    def __init__(
        self, prefix: str, *, last_number: int, oldest: Point | None, newest: Point | None, coming: Sequence[Image]
    ) -> None:
        """May pause.

        Args:
            last_number: The number of the last restore point that was written. All that is newer stays.
            oldest: The oldest restore point that is kept, with its trails. Like `newest`, it is None if there is none.
            coming: Images whose topics the next restore point may have.
        """
        self.directories = [f"{names.POINTS}/{prefix}", f"{prefix}/{names.BACKUP}"]
        """The directories in which the backup's own objects lie."""
        self._last_number = last_number
        self._oldest = oldest
        self._topic_ids: list[Container[object]] = [image.topics for image in coming]
        """Together, these have every topic that a restore point has or may get."""
        self._points: set[names.PointId] = set()
        self._floor = last_number + 1
        """All objects from this generation on stay."""
        self._older_objects: set[names.ObjectId] = set()
        """The objects that stay even if they are below the floor."""

        if newest is not None:
            self._topic_ids += [newest.image.topics, newest.departed]
            self._points = set(newest.kept)
        if oldest is not None:
            self._floor = oldest.floor
            self._older_objects = set(oldest.ledger.parts)
            for trail in sliced(oldest.trails.values()):
                self._older_objects.update(extent.object_id for extent in trail.extents())

    def garbage(self, candidates: Sequence[str]) -> list[str]:
        """Those of these objects in `directories` that no restore point needs. May pause."""
        return [name for name in sliced(candidates) if self._is_garbage(name)]

    def _is_garbage(self, name: str) -> bool:
        point = names.parse_point(name)
        if point is not None:
            _, point_id = point
            return point_id.number <= self._last_number and point_id not in self._points
        object_id = names.parse_object(name)
        if object_id is None:
            return False  # The backup has not written this object.
        generation, _ = object_id
        return generation < self._floor and object_id not in self._older_objects

    def heads(self, key: TopicIdPartition) -> list[Head]:
        """The oldest *head*, or state of a tiered partition's remote log, that a restore point may refer to.

        The remote segments from that head on must stay. The list is empty if the backup needs none.
        """
        if self._oldest is not None and key in self._oldest.trails:
            return [self._oldest.trails[key].head]
        if any(key.topic_id in each for each in self._topic_ids):
            return [NO_HEAD]  # The partition is younger than the oldest restore point, so all of its remote log stays.
        return []
