"""Reads the backups in a store: their restore points, and the batches that these refer to.

A store may have the backups of several clusters, each under its own *prefix*. A restore point has a *trail* for each
partition, which says where its batches are. It stores the trails as a difference to a *ledger*, which is a full copy of
earlier ones.

Runs on the controller and on the leaders that restore. Invariant: the reader writes and deletes nothing (O10).
Each read counts as progress of the job that makes it.
"""

from __future__ import annotations

from asyncio.tasks import sleep
from collections.abc import AsyncGenerator, Callable, Sequence
from functools import partial
from typing import Final, NamedTuple

from raftkafka.broker.jobs import runner
from raftkafka.broker.turns import in_slices
from raftkafka.metadata.command_codec import UnknownCommandError
from raftkafka.model.api.backup_steps import Piece
from raftkafka.model.ids import Offset, TopicIdPartition
from raftkafka.ports.object_store import BadObjectError, Content, ObjectStore, StoreError
from raftkafka.services.object_store.cache import loaded
from raftkafka.services.object_store.objects import Objects, key_of
from raftkafka.settings.values import LogSettings
from raftkafka.storage.backup import names, points
from raftkafka.storage.backup.names import ObjectId, PointId
from raftkafka.storage.backup.points import Ledger, Point
from raftkafka.storage.backup.trail import Extent, Trail
from raftkafka.storage.tier import formats
from raftkafka.storage.tier.names import directory_of

DAMAGED_POINTS_MAX: Final = 20
"""If so many of its newest restore points are damaged, a backup counts as unreadable."""


class LostListingError(BadObjectError):
    """A manifest, a page or an index is missing or damaged. It has listed a partition's batches up to the offset `end`."""

    def __init__(self, message: str, end: Offset) -> None:
        super().__init__(message)
        self.end = end


class Catalog(NamedTuple):
    """An overview of one cluster's backup."""

    prefix: str
    ids: Sequence[PointId]
    """The restore points that the backup keeps, oldest first. The last ones may be damaged."""
    newest_readable: Point
    """Damaged restore points may be newer. This one lacks its trails."""


class BackupReader:
    """Read access to the backups in one store. The methods raise StoreError, and BadObjectError for a damaged object."""

    def __init__(self, store: ObjectStore, settings: Callable[[], LogSettings], *, is_own: bool) -> None:
        self.store = store
        self.is_own = is_own
        """Whether the store is the node's own, which stays open when the reader closes."""
        self._settings = settings
        # The reader caches no records, and each call names its prefix.
        self._objects = Objects(store, cache_bytes=1, prefix=lambda: "", settings=settings)
        self._ledger = Ledger()
        """The ledger that was read last. Many restore points in a row have the same."""

    async def aclose(self) -> None:
        await self._objects.lists.stop()
        if not self.is_own:
            self.store.close()

    async def list_points(self, prefix: str = "") -> dict[str, list[PointId]]:
        """The restore points under one prefix or under all, by prefix and oldest first.

        Some are no longer kept, and only wait for their deletion. `catalog` leaves these out.
        """
        found: dict[str, list[PointId]] = {}
        async for page in self.store.list(f"{names.POINTS}/{prefix}".rstrip("/")):
            await sleep(0)
            runner.progressed()
            for name in page:
                parsed = names.parse_point(name)
                if parsed is not None:
                    owner, point_id = parsed
                    found.setdefault(owner, []).append(point_id)
        return {owner: sorted(ids) for owner, ids in sorted(found.items())}

    async def catalog(self, prefix: str, listed: Sequence[PointId]) -> Catalog:
        """Read the newest of the `listed` restore points that is not damaged. There must be at least one."""
        oldest_tried = max(0, len(listed) - DAMAGED_POINTS_MAX)
        at = len(listed) - 1
        while True:
            try:
                newest, _ = await self._point_without_trails(prefix, listed[at])
            except BadObjectError:
                if at == oldest_tried:
                    raise
                at -= 1
            else:
                damaged = listed[at + 1 :]
                return Catalog(prefix=prefix, ids=[*newest.kept, *damaged], newest_readable=newest)

    async def point(self, prefix: str, point_id: PointId) -> Point:
        """Read a restore point with its ledger and its trails."""
        point, encoded_trails = await self._point_without_trails(prefix, point_id)
        ledger = self._ledger
        if ledger.parts != point.ledger.parts:
            ledger = await self._read_ledger(prefix, point.ledger.parts)
            self._ledger = ledger
        trails = await in_slices(points.decode_trails, encoded_trails, ledger.trails)
        return point._replace(ledger=ledger, trails=trails)

    async def _point_without_trails(self, prefix: str, point_id: PointId) -> tuple[Point, bytes]:
        name = point_id.name(prefix)
        try:
            decoded = await self._objects.get(name, points.decode)
        except UnknownCommandError:
            raise StoreError(f"{self.store.describe(name)} is from a later release; upgrade this cluster") from None
        runner.progressed()
        return decoded

    async def _read_ledger(self, prefix: str, parts: Sequence[ObjectId]) -> Ledger:
        if not parts:
            return Ledger(parts=parts)
        contents = []
        for part in parts:
            contents.append(await self._objects.get(names.name_of(prefix, part, names.LEDGER), formats.unseal))
            runner.progressed()
        trails = await in_slices(points.decode_trails, b"".join(contents), {})
        return Ledger(parts=parts, trails=trails)

    async def pieces(self, prefix: str, key: TopicIdPartition, trail: Trail, offset: int) -> AsyncGenerator[Piece]:
        """The byte ranges that have a partition's batches from `offset` on: first in its remote log, then in its extents.

        A piece may also have batches before that offset, or beyond the trail's end. Raises LostListingError.
        """
        offset = max(offset, trail.start)
        head = trail.head  # The state of the partition's remote log, if it is tiered.
        if head.manifest and offset < min(head.end, trail.end):
            directory = directory_of(prefix, key)
            listed_end = head.end  # Where the manifest, page or index ends that is read next.
            try:
                async for entry in self._objects.walk(directory, head.manifest, offset):
                    if entry.start >= trail.end:
                        return
                    listed_end = entry.end
                    if entry.is_page:
                        continue  # A page only lists remote segments, which the walk visits too.
                    index = await loaded(partial(self._objects.index, directory, entry))
                    runner.progressed()
                    for block in formats.after(index.blocks, offset):
                        # After a repair, the entry ends before its index does, and a new segment has the other blocks.
                        if block.start >= min(entry.end, trail.end):
                            break
                        yield _piece_of_block(directory, entry, block)
            except BadObjectError as error:
                raise LostListingError(str(error), listed_end) from None
        for extent in trail.extents(trail.count_until(offset)):
            if extent.size:
                yield piece_of(prefix, extent)

    async def get(self, name: str, span: range) -> Content:
        """Download a range of an object's bytes, within the node's rate limit. The caller checks them."""
        await self._objects.downloaded.admit(len(span), self._settings().remote_fetch_bytes_per_s)
        content = await self.store.get(name, span)
        runner.progressed()
        return content


def _piece_of_block(directory: str, segment: formats.Entry, block: formats.Block) -> Piece:
    name, _ = key_of(directory, segment, block)
    return Piece(name=name, position=block.position, size=block.size, crc=block.crc, start=block.start, end=block.end)


def piece_of(prefix: str, extent: Extent) -> Piece:
    """The byte range that has an extent's batches."""
    return Piece(
        name=names.name_of(prefix, extent.object_id),
        position=extent.position,
        size=extent.size,
        crc=extent.crc,
        start=extent.start,
        end=extent.end,
    )
