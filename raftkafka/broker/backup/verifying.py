"""Reads all that the points of a backup need, and finds out which of them a damaged object spoils.

Layer 3, on the controller. It goes from the newest point to the oldest, and reads only what the one before did not have.
"""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import aclosing
from itertools import chain
from typing import Final, TypeVar

from raftkafka.broker.backup.downloads import downloaded
from raftkafka.broker.backup.reader import Reader, piece_of
from raftkafka.broker.turns import in_slices
from raftkafka.model.api.backup import DamagedObject, VerifyBackupResponse
from raftkafka.model.api.backup_steps import Piece
from raftkafka.model.ids import Offset, TopicIdPartition
from raftkafka.model.slices import sliced
from raftkafka.ports.object_store import BadObjectError, StoreError
from raftkafka.storage.backup.names import PointId
from raftkafka.storage.backup.points import NO_TRAIL, Trails
from raftkafka.storage.backup.trail import ROW, Trail, overlap

LISTED_MAX: Final = 100

_T = TypeVar("_T")


class Verification:
    def __init__(self, reader: Reader, prefix: str, ids: Sequence[PointId]) -> None:
        self._reader, self._prefix, self._ids = reader, prefix, ids
        self._size = 0
        self._needs: dict[PointId, set[str]] = {}
        """The problems of each point that was checked. A problem names its object."""
        self._bad_rows: dict[TopicIdPartition, dict[bytes, str]] = {}
        self._tiers: dict[tuple[TopicIdPartition, str, Offset, Offset], set[str]] = {}
        self._blocks: dict[tuple[str, int], str | None] = {}
        self.damaged: set[str] = set()
        """The names of the damaged objects that a new upload can replace."""

    def response(self) -> VerifyBackupResponse:
        """Has marks."""
        needs = list(self._needs.items())

        def newest_without(problems: set[str]) -> int:
            return next((it.time_ms for it, own in sliced(needs) if it.is_complete and own.isdisjoint(problems)), -1)

        found = dict.fromkeys([each for _, own in sliced(needs) for each in sorted(own)])
        damaged = [
            DamagedObject(problem=it, points=sum([it in own for _, own in needs]), spared_ms=newest_without({it}))
            for it in list(found)[:LISTED_MAX]
        ]
        return VerifyBackupResponse(
            is_done=len(needs) == len(self._ids),
            points=len(self._ids),
            checked_points=len(needs),
            checked_bytes=self._size,
            sound_ms=newest_without(set(found)),
            damaged_objects=len(found),
            damaged=tuple(damaged),
        )

    async def run(self) -> None:
        """Raises StoreError if the store fails."""
        checked: Trails = {}
        for point_id in reversed(self._ids):
            try:
                point = await self._reader.point(self._prefix, point_id)
            except BadObjectError as error:
                self._needs[point_id] = {str(error)}
                self.damaged.update(await self._reader.ledger_names(self._prefix, point_id))
                continue
            wanted = await in_slices(self._unchecked, point.trails, checked)
            for (key, row), piece, problem in await self._read(wanted):
                self._bad_rows.setdefault(key, {})[row] = problem
                self.damaged.add(piece.name)
            problems, checked = await self._of_tiers(point.trails), point.trails
            self._needs[point_id] = problems | await in_slices(self._of_rows, checked)

    def _unchecked(self, trails: Trails, checked: Trails) -> list[tuple[tuple[TopicIdPartition, bytes], Piece]]:
        wanted = []
        for key, trail in sliced(trails.items()):
            # An older trail begins no later than a newer one.
            first, last = overlap(trail.rows, checked.get(key, NO_TRAIL).rows)
            extents = map(trail.extent, sliced(chain(range(first), range(last, trail.length))))
            wanted += [((key, ROW.pack(*each)), piece_of(self._prefix, each)) for each in extents if each.size]
        return wanted

    def _of_rows(self, trails: Trails) -> set[str]:
        bad = [(trails.get(key, NO_TRAIL).rows, *each) for key, rows in self._bad_rows.items() for each in rows.items()]
        return {problem for rows, row, problem in sliced(bad) if row in rows}

    async def _read(self, wanted: Sequence[tuple[_T, Piece]]) -> list[tuple[_T, Piece, str]]:
        """The damaged ones."""
        found = []
        async with aclosing(downloaded(self._reader, wanted)) as arriving:
            async for owner, piece, content in arriving:
                if isinstance(content, BadObjectError):
                    found.append((owner, piece, str(content)))
                elif isinstance(content, StoreError):
                    raise content
                self._size += piece.size
        return found

    async def _of_tiers(self, trails: Trails) -> set[str]:
        tiers = {}
        for key, trail in [each for each in trails.items() if each[1].head.manifest]:
            tier = key, trail.head.manifest, trail.start, min(trail.end, trail.head.end)
            tiers[tier] = (
                self._tiers[tier] if tier in self._tiers else await self._of_tier(key, trail._replace(rows=b""))
            )
        self._tiers = tiers
        return set[str]().union(*tiers.values())

    async def _of_tier(self, key: TopicIdPartition, trail: Trail) -> set[str]:
        problems, wanted = set[str | None](), []
        try:
            async for piece in self._reader.pieces(self._prefix, key, trail, 0):
                if (block := (piece.name, piece.position)) not in self._blocks:
                    wanted.append((block, piece))
                problems.add(self._blocks.setdefault(block, None))
        except BadObjectError as error:
            problems.add(str(error))
        for block, _, problem in await self._read(wanted):
            problems.add(problem)
            self._blocks[block] = problem
        return set(filter(None, problems))
