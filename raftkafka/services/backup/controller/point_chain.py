"""The chain of a cluster's restore points: finds its end in the store, and appends new restore points.

A restore point has the metadata, and for each partition a *trail*, which lists where its batches are in the store. It stores
the trails as a difference to a *ledger*, which is a full copy of earlier ones. It is *complete* if its cut was consistent and
all its uploads have finished.

Runs for one term of a controller. Invariants: a restore point is written after all that it refers to, and only by the
owner of the cluster's prefix in the store (O10). Each continues the one before, so what it drops is never needed by a later
one (O9). Only `load` lists the restore points (O12).
"""

from __future__ import annotations

import logging
from collections.abc import Mapping, Sequence
from typing import Final

from raftkafka.broker.controller.context import ControllerContext
from raftkafka.broker.jobs import runner
from raftkafka.broker.turns import in_slices
from raftkafka.handlers.requests.services import Services
from raftkafka.metadata.commands import NoteSaved
from raftkafka.metadata.decide.restored_configs import with_defaults
from raftkafka.model.backup import Saved
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.ids import TopicId
from raftkafka.ports.object_store import BadObjectError
from raftkafka.services.backup.controller.consistent_cut import Cut
from raftkafka.services.backup.controller.expiry import Expiry
from raftkafka.services.backup.controller.leader_requests import confirm_leadership
from raftkafka.services.backup.reader import BackupReader
from raftkafka.services.object_store.service import StoreService
from raftkafka.storage.backup import kept_points, names, points
from raftkafka.storage.backup.names import PointId
from raftkafka.storage.backup.points import Departed, Ledger, Point, Trails
from raftkafka.storage.tier import formats
from raftkafka.storage.tier.blocks import PART_BYTES

_log = logging.getLogger("raftkafka.backup")

LEDGER_SHARE: Final = 4
"""A new ledger is written once the differences since the last one add up to this multiple of its size."""
LEDGER_MIN_BYTES: Final = 1 << 20
"""They must also add up to this size."""


class PointChain:
    """The restore points of this cluster's own backup. The methods raise StoreError or ApiError."""

    def __init__(
        self, context: ControllerContext, services: Services, object_store: StoreService, reader: BackupReader
    ) -> None:
        self._context = context
        self._services = services
        self._objects = object_store.objects
        self._owner = object_store.owner
        self._reader = reader
        self.expiry = Expiry(context)
        self.is_loaded = False
        self.newest: Point | None = None
        """None until the chain is loaded, or if it has no restore point."""
        self.last_number = 0
        """The highest number that a restore point has had."""
        self.ledger = Ledger()
        """The ledger to which the next restore point refers."""
        self._ledger_bytes = 0
        self._bytes_since_ledger = 0

    @property
    def next_number(self) -> int:
        return self.last_number + 1

    async def load(self) -> Trails:
        """Find the newest restore point, and return the trails to continue. Without them, all is uploaded again."""
        await self._owner.confirm()
        saved = self._context.store.image.backup.saved
        prefix = self._objects.prefix()
        by_prefix = await self._reader.list_points(prefix)
        listed = by_prefix.get(prefix, [])
        self.last_number = max([saved.number, *[each.number for each in listed]])

        trails: Trails = {}
        valid = [each for each in listed if _is_valid(each, prefix, saved)]
        if valid:
            try:
                trails = await self._load_newest(prefix, valid, saved)
            except BadObjectError as error:
                _log.error("the backup uploads everything again, because %s", error)
        self.is_loaded = True
        return trails

    async def _load_newest(self, prefix: str, valid: Sequence[PointId], saved: Saved) -> Trails:
        catalog = await self._reader.catalog(prefix, valid)
        readable = catalog.newest_readable
        # If the last restore points cannot be read, they stay all the same, and those that they have dropped may be gone.
        existing = sorted(set(catalog.ids) & set(valid))
        one_for_each_number = {each.number: each for each in existing}
        self.newest = readable._replace(kept=list(one_for_each_number.values()))
        self.expiry.take_over(readable.kept, in_use=self._being_restored())

        # A cluster from copied disks has the same prefix, but other records in the same leader epochs.
        is_ours = readable.image.cluster_id == self._context.store.image.cluster_id
        # An older restore point may refer to objects that a later one has dropped.
        is_last = readable.id == valid[-1] and readable.id.number >= saved.number
        if not (is_ours and is_last):
            return {}
        point = await self._reader.point(prefix, readable.id)
        self.ledger = point.ledger
        return point.trails

    async def append(self, cut: Cut, trails: Trails, *, is_complete: bool, merge_generation: int | None) -> None:
        """Write the restore point of `cut`, and commit it to the metadata. The objects of `trails` are in the store.

        `merge_generation` is that of a running merge, whose objects a later restore point will refer to.
        """
        await confirm_leadership(self._services)
        # In a store that an older copy has replaced, a new restore point would hide the copy's own.
        await self._owner.confirm(reads_store=True)
        prefix = self._objects.prefix()
        number = self.next_number
        if self._bytes_since_ledger > max(LEDGER_MIN_BYTES, LEDGER_SHARE * self._ledger_bytes):
            await self._write_ledger(prefix, trails, generation=number)

        token = self._context.random.getrandbits(64)
        point_id = PointId(number=number, time_ms=cut.time_ms, token=token, is_complete=is_complete)
        departed: Mapping[TopicId, Departed] = {}
        if self.newest is not None:
            departed = await in_slices(kept_points.departed_after, self.newest, cut.image)
        point = Point(
            floor=number + 1 if merge_generation is None else merge_generation,
            kept=self._kept_with(point_id, departed),
            departed=departed,
            committing=cut.committing,
            ledger=self.ledger,
            trails=trails,
            image=cut.image,
        )
        name = point_id.name(prefix)
        await self._write_point(name, point)

        complete_ms = next((each.time_ms for each in reversed(point.kept) if each.is_complete), 0)
        await self._commit(Saved(number=number, point=name, time_ms=cut.time_ms, complete_ms=complete_ms))

    async def drop_all(self) -> None:
        """Keep no restore point any more. The garbage collection then deletes the backup's objects."""
        await self._commit(Saved(number=self.last_number))
        self.newest = None

    def drop_ledger(self) -> None:
        """The ledger may be damaged, so later restore points do not refer to it."""
        self.ledger = Ledger()

    def _kept_with(self, new: PointId, departed: Mapping[TopicId, Departed]) -> list[PointId]:
        """The restore points that stay once `new` is written."""
        earlier = () if self.newest is None else self.newest.kept
        all_points = [*earlier, new]
        in_use = self._being_restored()
        kept = kept_points.thinned(
            all_points,
            departed,
            retention_ms=self.expiry.retention_ms(),
            interval_ms=self._context.live.file.object_store.backup_interval_ms,
            in_use=in_use,
            ages_ms=self.expiry.ages_ms(all_points),
        )
        self.expiry.report_overdue(kept, in_use=in_use)
        return kept

    def _being_restored(self) -> PointId | None:
        running = self._context.store.image.backup.running
        if running is None:
            return None
        parsed = names.parse_point(running.point)
        if parsed is None:
            return None
        _, point_id = parsed
        return point_id

    async def _write_point(self, name: str, point: Point) -> None:
        stored = point._replace(image=with_defaults(point.image, self._context.live.file))
        difference = await in_slices(points.encode_trails, point.trails, point.ledger.trails)
        content = await in_slices(points.encode, name, stored, difference)
        await self._objects.put(name, content)
        runner.progressed()
        # The restore point exists now, so the next one continues it even if the commit fails.
        self.newest = point
        self.last_number = point.id.number
        self._bytes_since_ledger += len(difference)

    async def _write_ledger(self, prefix: str, trails: Trails, *, generation: int) -> None:
        content = await in_slices(points.encode_trails, trails, {})
        parts = []
        for position in range(0, len(content), PART_BYTES):
            part = (generation, self._context.random.getrandbits(64))
            name = names.name_of(prefix, part, names.LEDGER)
            await self._objects.put(name, formats.seal(name, content[position : position + PART_BYTES]))
            runner.progressed()
            parts.append(part)
        self.ledger = Ledger(parts=parts, trails=trails)
        self._ledger_bytes = len(content)
        self._bytes_since_ledger = 0

    async def _commit(self, saved: Saved) -> None:
        await self._context.commit(lambda _: [NoteSaved(saved=saved)])
        if self._context.store.image.backup.saved != saved:
            raise ApiError(ErrorCode.NOT_CONTROLLER, "another controller has committed a point")


def _is_valid(point_id: PointId, prefix: str, saved: Saved) -> bool:
    """Whether a restore point in the store may belong to the chain. `saved` is the last one that was committed."""
    if point_id.number > saved.number:
        return True  # Its controller was deposed between writing and committing it.
    if not saved.point:
        return False  # The backup was switched off, and has expired.
    if point_id.number == saved.number:
        return point_id.name(prefix) == saved.point  # A deposed controller may have used the same number.
    return True
