"""The rounds of a backup: each takes a cut, has the new batches uploaded, and writes a point.

Layer 3, for one term of a controller. Invariants: a point is written after all that it refers to, and only by the owner of
the prefix (O10). Each point continues the one before, so what it drops is never needed by a later one (O9). No round lists
the store (O12).
"""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Collection
from functools import partial
from typing import Final

from raftkafka.broker.backup.controller.cut import Cut, take_cut
from raftkafka.broker.backup.controller.leader_requests import confirm_office
from raftkafka.broker.backup.controller.live_objects import Keeping
from raftkafka.broker.backup.controller.merge import Merged, merge
from raftkafka.broker.backup.controller.upload import Uploads
from raftkafka.broker.backup.reader import Reader
from raftkafka.broker.controller.context import ControllerContext
from raftkafka.broker.jobs import background, runner
from raftkafka.broker.jobs.problems import ProblemKey, node_problems
from raftkafka.broker.jobs.task_kinds import TaskKind
from raftkafka.broker.object_store.service import StoreService
from raftkafka.broker.requests.services import Services
from raftkafka.broker.turns import in_slices
from raftkafka.metadata.commands import NoteSaved
from raftkafka.metadata.decide import restores
from raftkafka.metadata.image import Image
from raftkafka.model.backup import Saved
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.features import BACKUP
from raftkafka.model.kafka_types import fitted
from raftkafka.model.slices import sliced
from raftkafka.ports.object_store import BadObjectError, StoreError
from raftkafka.ports.peer import MERGES, SAVES
from raftkafka.storage.backup import names, points, thinning
from raftkafka.storage.backup.names import PointId
from raftkafka.storage.backup.points import NO_TRAIL, Ledger, Point, Trails
from raftkafka.storage.tier import formats
from raftkafka.storage.tier.blocks import PART_BYTES

_log = logging.getLogger("raftkafka.backup")

PROBLEM: Final = ProblemKey(TaskKind.BACKUP_ROUNDS)
HOLDS_S: Final = (0.25, 0.5, 1.0, 2.0)
"""The longest hold of each attempt at a cut. A pause as long follows a failed one."""
RETRY_S: Final = 1.0
PROGRESS_S: Final = 60.0
"""A long round writes a partial point this often, so that the next controller continues its uploads."""
MERGE_EVERY: Final = 6
LEDGER_SHARE: Final = 4
"""A ledger is written once the points since the last one have this multiple of its size."""
LEDGER_MIN_BYTES: Final = 1 << 20


class Rounds:
    """`newest` is None until it is loaded, or if there is no point."""

    def __init__(self, site: ControllerContext, services: Services, object_store: StoreService, reader: Reader) -> None:
        self._site, self._services, self._object_store, self._reader = site, services, object_store, reader
        self._clock = services.clock
        self._settings = site.live.file.object_store
        self._now = asyncio.get_running_loop().time
        self._tasks = background.Tasks()
        self._trails: Trails = {}
        self._ledger, self._ledger_bytes, self._since_ledger = Ledger(), 0, 0
        self._number = 0
        self._merging: int | None = None
        """The generation of a merge that runs, or whose result is in `_merged`."""
        self._merged: Merged | None = None
        self._damaged: set[str] = set()
        self._is_loaded = False
        self._cut_image = Image.empty()
        self.newest: Point | None = None
        self._problems = node_problems()
        self._pause_s = 0.0
        self._next_round_at = 0.0
        self._uploading = 0

    def why_behind(self) -> str | None:
        """Why the newest point is not complete and recent, if so."""
        if self._uploading:
            return f"{self._uploading} partitions are still being uploaded"
        problem = self._problems.get(PROBLEM)
        return None if problem is None else fitted(problem.causes[0])

    async def run(self) -> None:
        try:
            await runner.repeat(self._run_round, every_s=self._time_to_next_round_s)
        finally:
            await self._tasks.stop()
            self._merging = self._merged = None

    async def _run_round(self) -> None:
        began, pause_s = self._now(), self._settings.backup_interval_ms / 1000
        try:
            problem = await self._attempt()
        except (StoreError, ApiError) as error:
            pause_s = min(pause_s, RETRY_S)
            self._note(runner.cause_of(error), grace_s=0.0 if isinstance(error, StoreError) else runner.GRACE_S)
        else:
            if problem is not None and self.why_behind() is None:
                pause_s = min(pause_s, RETRY_S)  # a failover is usually over by then
            self._note(problem)
        finally:
            self._uploading = 0
        self._pause_s, self._next_round_at = pause_s, began + pause_s

    def _time_to_next_round_s(self) -> float:
        return max(self._next_round_at - self._now(), self._pause_s / 10)

    async def kept(self) -> Keeping:
        """Raises StoreError, or ApiError until the newest point is loaded."""
        image, prefix, newest = self._site.store.image, self._object_store.objects.prefix(), self.newest
        if not self._is_loaded and (self._settings.backup_enable or image.backup.saved.point):
            raise ApiError(ErrorCode.NOT_CONTROLLER, "the backup is not loaded")
        coming = [image, self._cut_image] if self._settings.backup_enable else []
        ends = newest and (await self._reader.point(prefix, newest.kept[0]), newest)
        return await in_slices(Keeping, prefix, newest.id.number if newest else image.backup.saved.number, ends, coming)

    def forget(self, damaged: Collection[str]) -> None:
        """The next point does without these objects."""
        self._damaged.update(damaged)

    def _note(self, problem: str | None, *, grace_s: float = runner.GRACE_S) -> None:
        if problem is None:
            runner.succeeded()
        else:
            runner.failed(problem, grace_s=grace_s)

    async def _attempt(self) -> str | None:
        image, is_enabled = self._site.store.image, self._settings.backup_enable
        if is_enabled and image.feature_level < BACKUP:
            await self._site.store.wait_for(lambda it: it.feature_level >= BACKUP, timeout_s=RETRY_S)
            if self._site.store.image.feature_level < BACKUP:
                return f"it needs feature level {BACKUP}; run rk cluster upgrade"
        if not self._is_loaded and (is_enabled or image.backup.saved.point):
            await self._object_store.owner.confirm()
            await self._load(self._site.store.image.backup.saved)
        if is_enabled:
            return await self._round()
        saved = image.backup.saved
        if saved.point and self._clock.now_ms() - saved.time_ms > self._settings.backup_retention_ms:
            await self._commit(Saved(number=self._number))
            self.newest, self._trails = None, {}
        return None

    async def _load(self, saved: Saved) -> None:
        """A point that is newer than the committed one is valid too: its controller was deposed after writing it."""
        prefix = self._object_store.objects.prefix()
        listed = (await self._reader.listed(prefix)).get(prefix, [])
        self._number = max([saved.number, *[each.number for each in listed]])
        ids = [each for each in listed if each.number != saved.number or each.name(prefix) == saved.point]
        if ids := [each for each in ids if saved.point or each.number > saved.number]:
            try:
                _, known, newest = await self._reader.catalog(prefix, ids)
                # If the last points cannot be read, they stay all the same, and those that they have dropped may be gone.
                self.newest = newest._replace(kept=[*{it.number: it for it in sorted({*known} & {*ids})}.values()])
                # Copied disks have the prefix, but other records in the same leader epochs.
                is_ours = newest.image.cluster_id == self._site.store.image.cluster_id
                if is_ours and newest.id == ids[-1] and newest.id.number >= saved.number:
                    point = await self._reader.point(prefix, newest.id)
                    self._trails, self._ledger = point.trails, point.ledger
            except BadObjectError as error:
                _log.error("the backup uploads everything again, because %s", error)
        self._is_loaded = True

    async def _round(self) -> str | None:
        """Why its point is not complete, if so."""
        began_ms = self._clock.now_ms()
        await in_slices(self._replace_rows)
        for hold_s in HOLDS_S:
            cut = await take_cut(self._site, self._services, hold_s)
            if cut.problem is None or hold_s == HOLDS_S[-1]:
                break
            await runner.pause(hold_s)
        self._cut_image = cut.image
        uploads = Uploads(self._site, self._clock, generation=self._number + 1, purpose=SAVES)
        await in_slices(self._aim, cut, uploads)
        written_at = self._now()
        try:
            while uploads.wanted:
                await uploads.step()
                if uploads.wanted and self._now() > written_at + PROGRESS_S:
                    self._uploading = len(uploads.wanted)
                    await self._write(cut, dict(uploads.trails), is_complete=False)
                    self._note(cut.problem or uploads.problem)
                    written_at, uploads.generation = self._now(), self._number + 1
        finally:
            self._trails = uploads.trails
        self._trails = await in_slices(_dated, uploads.trails, began_ms)
        problem = cut.problem or uploads.problem
        await self._write(cut, self._trails, is_complete=problem is None)
        if self._merging is None and not self._number % MERGE_EVERY:
            self._merging = self._number + 1
            self._tasks.start(TaskKind.BACKUP_MERGES, partial(self._merge, cut))
        return problem

    def _aim(self, cut: Cut, uploads: Uploads) -> None:
        for key, log in sliced(cut.logs.items()):
            trail, state = self._trails.get(key, NO_TRAIL), cut.image.partition(key)
            if log is None or state is None:
                uploads.trails[key] = trail._replace(is_whole=False)
            else:
                uploads.wanted[key], start = log.last_epoch, min(max(log.start, state.head.start), log.end)
                uploads.set(key, trail._replace(start=start, end=log.end, head=state.head))

    async def _merge(self, cut: Cut) -> None:
        merged: Merged = {}
        uploads = Uploads(self._site, self._clock, generation=self._merging or 0, purpose=MERGES, are_rewrites=True)
        try:
            merged = await merge(uploads, self._trails, cut.logs, self._clock.now_ms() // 1000)
        finally:
            self._merged = merged

    def _replace_rows(self) -> None:
        trails, bad = dict(self._trails), set(map(names.parse_object, self._damaged))
        self._damaged = set()
        if (merged := self._merged) is not None:
            self._merging = self._merged = None
            for key, (old, new) in sliced(merged.items()):
                if key in trails:
                    trails[key] = trails[key]._replace(rows=trails[key].rows.replace(old, new))
        for key, trail in sliced(trails.items() if bad else ()):
            first = next((each for each in trail.extents() if (each.generation, each.token) in bad), None)
            trails[key] = trail if first is None else trail.until(first.start)
        if not bad.isdisjoint(self._ledger.parts):
            self._ledger = Ledger()
        self._trails = trails

    async def _write(self, cut: Cut, trails: Trails, *, is_complete: bool) -> None:
        site, objects, before = self._site, self._object_store.objects, self.newest
        await confirm_office(self._services)
        await self._object_store.owner.confirm()
        prefix, number = objects.prefix(), self._number + 1
        if self._since_ledger > max(LEDGER_MIN_BYTES, LEDGER_SHARE * self._ledger_bytes):
            await self._write_ledger(prefix, number, trails)
        point_id = PointId(number, cut.time_ms, site.random.getrandbits(64), is_complete)
        departed = {} if before is None else await in_slices(thinning.departed_after, before, cut.image)
        running = site.store.image.backup.running
        restored = None if running is None else names.parse_point(running.point)
        kept = thinning.thinned(
            [*(before.kept if before else ()), point_id],
            departed,
            retention_ms=self._settings.backup_retention_ms,
            in_use=None if restored is None else restored[1],
        )
        point = Point(self._merging or number + 1, kept, departed, cut.committing, self._ledger, trails, cut.image)
        stored = point._replace(image=restores.with_defaults(cut.image, site.live.file))
        packed = await in_slices(points.encode_trails, trails, self._ledger.trails)
        await objects.put(name := point_id.name(prefix), await in_slices(points.encode, name, stored, packed))
        self._number, self.newest, self._since_ledger = number, point, self._since_ledger + len(packed)
        complete_ms = next((each.time_ms for each in reversed(kept) if each.is_complete), 0)
        await self._commit(Saved(number=number, point=name, time_ms=cut.time_ms, complete_ms=complete_ms))

    async def _write_ledger(self, prefix: str, generation: int, trails: Trails) -> None:
        content, parts = await in_slices(points.encode_trails, trails, {}), []
        for at in range(0, len(content), PART_BYTES):
            parts.append((generation, self._site.random.getrandbits(64)))
            name = names.name_of(prefix, parts[-1], names.LEDGER)
            await self._object_store.objects.put(name, formats.seal(name, content[at : at + PART_BYTES]))
        self._ledger, self._ledger_bytes, self._since_ledger = Ledger(parts, trails), len(content), 0

    async def _commit(self, saved: Saved) -> None:
        await self._site.commit(lambda _: [NoteSaved(saved=saved)])
        if self._site.store.image.backup.saved != saved:
            raise ApiError(ErrorCode.NOT_CONTROLLER, "another controller has committed a point")


def _dated(trails: Trails, time_ms: int) -> Trails:
    return {key: each._replace(since_ms=time_ms) if each.is_whole else each for key, each in sliced(trails.items())}
