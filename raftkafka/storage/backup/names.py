"""The names of a backup's objects. Layer 2, pure.

    points/PREFIX/NUMBER-TIME-RANDOM.point     a complete point; the others end with .partial
    PREFIX/backup/GENERATION-RANDOM.ledger     a part of the trails that later points refer to
    PREFIX/backup/GENERATION-RANDOM.data       batches, of one partition or of many

A generation is the number of the next point. No name is used twice (O1). The points of all clusters lie under one name, so
that a restore finds them without knowing a prefix.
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
"""The generation and the random part."""


class PointId(NamedTuple):
    """`time_ms` is when the logs were cut, by the controller's clock."""

    number: int
    time_ms: int
    token: int
    is_complete: bool

    def name(self, prefix: str) -> str:
        ending = "point" if self.is_complete else "partial"
        return f"{POINTS}/{prefix}/{self.number:010d}-{self.time_ms}-{self.token:016x}.{ending}"


def parse_point(name: str) -> tuple[str, PointId] | None:
    """The prefix and the point; None for another name."""
    found = _POINT.fullmatch(name)
    return found and (found[1], PointId(int(found[2]), int(found[3]), int(found[4], 16), found[5] == "point"))


def name_of(prefix: str, object_id: ObjectId, ending: str = DATA) -> str:
    return f"{prefix}/{BACKUP}/{object_id[0]:010d}-{object_id[1]:016x}{ending}"


def parse_object(name: str) -> ObjectId | None:
    found = _OBJECT.fullmatch(name)
    return found and (int(found[1]), int(found[2], 16))
