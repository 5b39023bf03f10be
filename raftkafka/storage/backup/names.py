"""The names of a backup's objects in the store. Pure.

    points/PREFIX/NUMBER-TIME-RANDOM.point     a complete restore point; a partial one ends with .partial
    PREFIX/backup/GENERATION-RANDOM.ledger     a part of a ledger: the lists of extents that later restore points refer to
    PREFIX/backup/GENERATION-RANDOM.data       batches, of one partition or of many

PREFIX identifies the cluster. An object's *generation* is the number of the restore point that was next when the upload
began. No name is used twice (O1). The restore points of all clusters lie in one directory, so that a restore finds them
without knowing a prefix.
"""

from __future__ import annotations

import re
from typing import Final, NamedTuple

POINTS: Final = "points"
BACKUP: Final = "backup"
DATA: Final = ".data"
LEDGER: Final = ".ledger"

_POINT: Final = re.compile(rf"{POINTS}/([^/]+)/([0-9]{{10}})-([0-9]{{1,15}})-([0-9a-f]{{16}})\.(point|partial)")
_OBJECT: Final = re.compile(rf"[^/]+/{BACKUP}/([0-9]{{10}})-([0-9a-f]{{16}})\.[a-z]+")

ObjectId = tuple[int, int]
"""The generation and the random token of an object with batches, or of a ledger's part."""


class PointId(NamedTuple):
    """Identifies a restore point within a cluster's backup. Ids sort from the oldest to the newest."""

    number: int
    """Rises with each restore point."""
    time_ms: int
    """When the ends of the logs were noted, by the controller's clock."""
    token: int
    """A random number, because two controllers may use the same `number`."""
    is_complete: bool
    """False if the restore point may lack records, or have parts of transactions."""

    def name(self, prefix: str) -> str:
        ending = "point" if self.is_complete else "partial"
        return f"{POINTS}/{prefix}/{self.number:010d}-{self.time_ms}-{self.token:016x}.{ending}"


def parse_point(name: str) -> tuple[str, PointId] | None:
    """The prefix and the id in the name of a restore point. None for any other name."""
    found = _POINT.fullmatch(name)
    if found is None:
        return None
    prefix, number, time_ms, token, ending = found.groups()
    point_id = PointId(number=int(number), time_ms=int(time_ms), token=int(token, 16), is_complete=ending == "point")
    return prefix, point_id


def name_of(prefix: str, object_id: ObjectId, ending: str = DATA) -> str:
    """The name of an object with batches, or of a ledger's part if `ending` is LEDGER."""
    generation, token = object_id
    return f"{prefix}/{BACKUP}/{generation:010d}-{token:016x}{ending}"


def parse_object(name: str) -> ObjectId | None:
    """The id in a name from `name_of`. None for any other name."""
    found = _OBJECT.fullmatch(name)
    if found is None:
        return None
    generation, token = found.groups()
    return int(generation), int(token, 16)
