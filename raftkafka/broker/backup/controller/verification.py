"""Reads all that the points of a backup need, and finds out which of them a damaged object spoils.

Layer 3, on the controller. It goes from the newest point to the oldest, and reads only what the one before did not have.
"""

from __future__ import annotations

import asyncio
from collections.abc import Sequence
from contextlib import aclosing
from functools import partial
from itertools import chain
from typing import Final, TypeVar

from raftkafka.broker.backup.controller import choosing
from raftkafka.broker.backup.controller.rounds import Rounds
from raftkafka.broker.backup.downloads import downloaded
from raftkafka.broker.backup.reader import Reader, piece_of
from raftkafka.broker.backup.sources import Sources
from raftkafka.broker.controller.context import ControllerContext
from raftkafka.broker.jobs import background
from raftkafka.broker.jobs.task_kinds import TaskKind
from raftkafka.broker.turns import in_slices
from raftkafka.model.api.backup import DamagedObject, VerifyBackup, VerifyBackupResponse
from raftkafka.model.api.backup_steps import Piece
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.ids import Offset, TopicIdPartition
from raftkafka.model.slices import sliced
from raftkafka.ports.object_store import BadObjectError, StoreError
from raftkafka.storage.backup.names import PointId, name_of
from raftkafka.storage.backup.points import NO_TRAIL, Trails
from raftkafka.storage.backup.trail import ROW, Trail, overlap

LISTED_MAX: Final = 100
VERIFICATIONS_MAX: Final = 4
"""A further one ends the oldest."""
WAIT_S: Final = 1.0

_T = TypeVar("_T")


class Verifications:
    """The running ones. A client repeats its request until it has the result."""

    def __init__(self, site: ControllerContext, sources: Sources) -> None:
        self._site, self._sources = site, sources
        self._known: dict[str, tuple[_Verification, asyncio.Task[None]]] = {}

    def cancel(self) -> list[asyncio.Task[None]]:
        return [task for _, task in self._known.values() if task.cancel()]

    async def progress(self, request: VerifyBackup, rounds: Rounds | None) -> VerifyBackupResponse:
        """Raises ApiError or StoreError."""
        if request.verify_id not in self._known:
            if len(self._known) >= VERIFICATIONS_MAX:
                self._known.pop(next(iter(self._known)))[1].cancel()
            new = _Verification()
            run = partial(new.run, self._site, self._sources, rounds, request)
            self._known[request.verify_id] = (
                new,
                background.start(TaskKind.BACKUP_VERIFICATION, run, on_failure=new.fail),
            )
        verification, task = self._known[request.verify_id]
        await asyncio.wait([task], timeout=WAIT_S)
        if is_done := task.done():
            self._known.pop(request.verify_id, None)
        if task.cancelled():
            raise ApiError(ErrorCode.REQUEST_TIMED_OUT, "the verification was interrupted")
        if verification.failure is not None:
            raise verification.failure
        return await in_slices(verification.response, is_done=is_done)


class _Verification:
    _reader: Reader
    _prefix: str
    _cluster_id = ""

    def __init__(self) -> None:
        self.failure: Exception | None = None
        self._points = 0
        self._size = 0
        self._needs: dict[PointId, set[str]] = {}
        """The problems of each point that was checked. A problem names its object."""
        self._bad_rows: dict[TopicIdPartition, dict[bytes, str]] = {}
        self._tiers: dict[tuple[TopicIdPartition, str, Offset, Offset], set[str]] = {}
        self._blocks: dict[tuple[str, int], str | None] = {}
        self._damaged: set[str] = set()
        """The names of the damaged objects that a new upload can replace. Any damage also replaces the ledger."""

    def fail(self, text: str) -> None:
        self.failure = ApiError(ErrorCode.UNKNOWN_SERVER_ERROR, text)

    def response(self, *, is_done: bool) -> VerifyBackupResponse:
        """May pause."""
        needs = list(self._needs.items())

        def newest_without(problems: set[str]) -> int:
            return next((it.time_ms for it, own in sliced(needs) if it.is_complete and own.isdisjoint(problems)), -1)

        found = dict.fromkeys([each for _, own in sliced(needs) for each in sorted(own)])
        damaged = [
            DamagedObject(problem=it, points=sum([it in own for _, own in needs]), spared_ms=newest_without({it}))
            for it in list(found)[:LISTED_MAX]
        ]
        return VerifyBackupResponse(
            is_done=is_done,
            points=len(needs) if is_done else max(self._points, len(needs)),
            checked_points=len(needs),
            checked_bytes=self._size,
            sound_ms=newest_without(set(found)),
            damaged_objects=len(found),
            damaged=tuple(damaged),
            cluster_id=self._cluster_id,
        )

    async def run(
        self, site: ControllerContext, sources: Sources, rounds: Rounds | None, request: VerifyBackup
    ) -> None:
        try:
            async with sources.opened(request.source) as self._reader:
                found = await choosing.catalogs(self._reader, request.source.cluster)
                prefix, ids, newest = await in_slices(choosing.choose, found, site.store.image, None, request.at_ms)
                self._prefix, self._cluster_id = prefix, newest.image.cluster_id
                last = ids[-1] if request.at_ms < 0 else choosing.choose_point(ids, request.at_ms)
                self._points = len(ids) if request.at_ms < 0 else 1
                await self._check([each for each in ids if each <= last], until_sound=request.at_ms >= 0)
                if not any(self._needs.values()):
                    return
                # The objects of a point that was dropped meanwhile are rightly missing.
                kept = {*(await choosing.catalogs(self._reader, self._prefix))[0].ids}
                self._needs = {each: own for each, own in self._needs.items() if each in kept or not own}
                if rounds and rounds.newest and self._prefix == site.store.image.claim.prefix and self._reader.is_own:
                    rounds.forget([*self._damaged, *[name_of(self._prefix, it) for it in rounds.newest.ledger.parts]])
        except (ApiError, StoreError) as error:
            self.failure = error

    async def _check(self, ids: Sequence[PointId], *, until_sound: bool) -> None:
        checked: Trails = {}
        for point_id in reversed(ids):
            try:
                point = await self._reader.point(self._prefix, point_id)
            except BadObjectError as error:
                self._needs[point_id] = {str(error)}
                continue
            wanted = await in_slices(self._unchecked, point.trails, checked)
            for (key, row), piece, problem in await self._read(wanted):
                self._bad_rows.setdefault(key, {})[row] = problem
                self._damaged.add(piece.name)
            problems, checked = await self._of_tiers(point.trails), point.trails
            self._needs[point_id] = problems | await in_slices(self._of_rows, checked)
            if until_sound and point_id.is_complete and not self._needs[point_id]:
                return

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
