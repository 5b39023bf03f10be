"""Downloads all that a backup's restore points need, and finds out which of them a missing or damaged object spoils.

A restore point has a *trail* for each partition. The trail lists *extents*, which are runs of batches in the backup's own
objects, each packed as a *row*. The older records of a tiered partition are in its remote log, which is checked too.

Runs on the controller. Neighbouring restore points share most of their objects. So the check goes from the newest to the
oldest, and reads only what the one before did not have. It changes nothing in the store.
"""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import aclosing
from dataclasses import dataclass, field
from itertools import chain
from typing import NamedTuple

from raftkafka.broker.jobs import runner
from raftkafka.broker.turns import in_slices
from raftkafka.model.api.backup_steps import Piece
from raftkafka.model.ids import Offset, TopicIdPartition
from raftkafka.model.slices import sliced
from raftkafka.ports.object_store import BadObjectError, StoreError
from raftkafka.services.backup.downloads import downloaded
from raftkafka.services.backup.reader import BackupReader, piece_of
from raftkafka.storage.backup.names import PointId
from raftkafka.storage.backup.points import NO_TRAIL, Trails
from raftkafka.storage.backup.trail import ROW, Trail, overlap


@dataclass(slots=True, kw_only=True)
class Findings:
    """What a check has found so far."""

    damage: dict[PointId, set[str]] = field(default_factory=dict)
    """For each checked restore point, newest first, one sentence on each damaged object that it needs."""
    replaceable_objects: set[str] = field(default_factory=set)
    """The names of the damaged objects with extents, which a new upload can replace."""
    checked_bytes: int = 0

    def has_damage(self) -> bool:
        return any(self.damage.values())


class _Row(NamedTuple):
    """One extent of one partition."""

    key: TopicIdPartition
    packed: bytes


class _RemoteRange(NamedTuple):
    """The part of a remote log that a restore point needs."""

    key: TopicIdPartition
    manifest: str
    start: Offset
    end: Offset


class DamageCheck:
    """One pass over the restore points of the backup under `prefix`. It writes its results into `findings` as it goes."""

    def __init__(self, reader: BackupReader, prefix: str, findings: Findings) -> None:
        self._reader = reader
        self._prefix = prefix
        self._findings = findings
        self._damaged_rows: dict[_Row, str] = {}
        self._remote_damage: dict[_RemoteRange, set[str]] = {}
        """The results for the remote logs of the restore point that was checked last."""
        self._blocks: dict[tuple[str, int], str | None] = {}
        """The blocks of remote logs that were met, by object and position: their damage, or None."""

    async def run(self, ids: Sequence[PointId], *, until_sound: bool) -> None:
        """Check these restore points, which are oldest first. Raises StoreError if the store fails.

        With `until_sound`, the check ends at the first complete restore point without damage.
        """
        checked: Trails = {}
        for point_id in reversed(ids):
            runner.progressed()
            try:
                point = await self._reader.point(self._prefix, point_id)
            except BadObjectError as error:
                self._findings.damage[point_id] = {str(error)}
                continue
            await self._check_extents(point.trails, checked)
            checked = point.trails
            damage = await self._damage_in_remote_logs(point.trails)
            damage |= await in_slices(self._damage_in_extents, point.trails)
            self._findings.damage[point_id] = damage
            if until_sound and point_id.is_complete and not damage:
                return

    # Extents

    async def _check_extents(self, trails: Trails, checked: Trails) -> None:
        wanted = await in_slices(self._unchecked_extents, trails, checked)
        for row, piece, damage in await self._find_damaged(wanted):
            self._damaged_rows[row] = damage
            self._findings.replaceable_objects.add(piece.name)

    def _unchecked_extents(self, trails: Trails, checked: Trails) -> list[tuple[_Row, Piece]]:
        """The extents of `trails` that the newer trails in `checked` do not have. May pause."""
        wanted = []
        for key, trail in sliced(trails.items()):
            # An older trail begins no later than a newer one, so the newer one begins with what they share.
            first_shared, after_shared = overlap(trail.rows, checked.get(key, NO_TRAIL).rows)
            for at in sliced(chain(range(first_shared), range(after_shared, trail.length))):
                extent = trail.extent(at)
                if extent.size:
                    wanted.append((_Row(key=key, packed=ROW.pack(*extent)), piece_of(self._prefix, extent)))
        return wanted

    def _damage_in_extents(self, trails: Trails) -> set[str]:
        """The known damage that concerns these trails. May pause."""
        return {
            damage
            for row, damage in sliced(self._damaged_rows.items())
            if row.packed in trails.get(row.key, NO_TRAIL).rows
        }

    # Remote logs

    async def _damage_in_remote_logs(self, trails: Trails) -> set[str]:
        results: dict[_RemoteRange, set[str]] = {}
        for key, trail in trails.items():
            head = trail.head  # The state of the partition's remote log.
            if not head.manifest:
                continue
            needed = _RemoteRange(key=key, manifest=head.manifest, start=trail.start, end=min(trail.end, head.end))
            if needed in self._remote_damage:
                results[needed] = self._remote_damage[needed]
            else:
                results[needed] = await self._check_remote_log(key, trail)
        self._remote_damage = results
        return {damage for each in results.values() for damage in each}

    async def _check_remote_log(self, key: TopicIdPartition, trail: Trail) -> set[str]:
        found: set[str] = set()
        wanted = []
        without_extents = trail._replace(rows=b"")
        try:
            async for piece in self._reader.pieces(self._prefix, key, without_extents, 0):
                block = (piece.name, piece.position)
                if block not in self._blocks:
                    self._blocks[block] = None
                    wanted.append((block, piece))
                known_damage = self._blocks[block]
                if known_damage is not None:
                    found.add(known_damage)
        except BadObjectError as error:
            found.add(str(error))  # A manifest or an index is damaged.
        for block, _, damage in await self._find_damaged(wanted):
            self._blocks[block] = damage
            found.add(damage)
        return found

    async def _find_damaged[T](self, wanted: Sequence[tuple[T, Piece]]) -> list[tuple[T, Piece, str]]:
        """Download these labelled byte ranges, and return the damaged ones, each with a sentence on its object."""
        damaged = []
        async with aclosing(downloaded(self._reader, wanted)) as arriving:
            async for label, piece, content in arriving:
                if isinstance(content, BadObjectError):
                    damaged.append((label, piece, str(content)))
                elif isinstance(content, StoreError):
                    raise content
                self._findings.checked_bytes += piece.size
        return damaged
