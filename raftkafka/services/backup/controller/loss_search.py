"""Compares what restore points need with a listing of the store.

Runs on the controller. It reads the restore points, their ledgers, and the manifests, pages and indexes of tiered
partitions, but no batches. Neighbouring restore points share most of these, so each is examined once. It changes nothing.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from itertools import chain
from typing import NamedTuple

from raftkafka.broker.jobs import runner
from raftkafka.broker.turns import in_slices
from raftkafka.model.encoding.fields import INT64_MAX
from raftkafka.model.ids import TopicIdPartition
from raftkafka.model.slices import sliced
from raftkafka.ports.object_store import BadObjectError, ObjectStore
from raftkafka.services.object_store.objects import Objects, key_of
from raftkafka.storage.backup import names
from raftkafka.storage.backup.points import NO_TRAIL, Trails
from raftkafka.storage.backup.trail import ROW, Trail, overlap
from raftkafka.storage.tier import formats
from raftkafka.storage.tier.formats import Entry
from raftkafka.storage.tier.names import directory_of

Lacking = dict[TopicIdPartition, str]
"""The partitions that cannot be restored in full, each with the name of one lost object."""


class Listing:
    """The names of the objects in some directories. It keeps their hashes, which take a fraction of the memory."""

    def __init__(self) -> None:
        self._hashes: set[int] = set()

    async def add(self, store: ObjectStore, directory: str) -> None:
        """Raises StoreError."""
        async for page in store.list(directory):
            self._hashes.update(map(hash, page))
            await runner.pause(0)

    def __contains__(self, name: str) -> bool:
        return hash(name) in self._hashes


class _Gap(NamedTuple):
    """A lost object of a remote log, and the offsets that need it."""

    name: str
    start: int
    end: int


class LossSearch:
    """One pass over the trails of restore points, from the newest to the oldest. The methods raise StoreError."""

    def __init__(self, objects: Objects, prefix: str, listing: Listing) -> None:
        self._objects = objects
        self._prefix = prefix
        self._listing = listing
        self._examined: Trails = {}
        self._lost_rows: dict[TopicIdPartition, dict[bytes, str]] = {}
        """The packed extents whose objects are lost, with the names of these."""
        self._gaps: dict[str, Sequence[_Gap]] = {}
        """The result for each manifest, page and index, with all that it refers to."""
        self._manifests: dict[str, str] = {}
        """The manifest that was examined last in each directory."""

    def in_extents(self, trails: Trails) -> Lacking:
        """The losses among the backup's own objects. May pause."""
        lacking = {}
        for key, trail in sliced(trails.items()):
            self._examine_new_extents(key, trail)
            for row, name in sliced(self._lost_rows.get(key, {}).items()):
                if row in trail.rows:
                    lacking[key] = name
                    break
        self._examined = trails
        return lacking

    def _examine_new_extents(self, key: TopicIdPartition, trail: Trail) -> None:
        # An older trail begins no later than a newer one, so the newer one begins with what they share.
        first_shared, after_shared = overlap(trail.rows, self._examined.get(key, NO_TRAIL).rows)
        for at in sliced(chain(range(first_shared), range(after_shared, trail.length))):
            extent = trail.extent(at)
            name = names.name_of(self._prefix, extent.object_id)
            if extent.size and name not in self._listing:
                self._lost_rows.setdefault(key, {})[ROW.pack(*extent)] = name

    async def in_remote_logs(self, trails: Trails) -> Lacking:
        """The losses in tiered storage."""
        lacking = {}
        for key, trail in await in_slices(_with_remote_records, trails):
            gaps = await self._gaps_of_manifest(directory_of(self._prefix, key), trail.head.manifest)
            end = min(trail.end, trail.head.end)
            # Retention has rightly deleted the objects below the trail's start.
            name = next((gap.name for gap in gaps if gap.start < end and trail.start < gap.end), None)
            if name is not None:
                lacking[key] = name
            await runner.pause(0)
        return lacking

    async def _gaps_of_manifest(self, directory: str, name: str) -> Sequence[_Gap]:
        # A manifest repeats the gaps of all its pages, and no older restore point returns to it.
        previous = self._manifests.get(directory, name)
        if previous != name:
            self._gaps.pop(f"{directory}/{previous}", None)
        self._manifests[directory] = name
        return await self._gaps_of(directory, name, start=0, end=INT64_MAX, entry=None)

    async def _gaps_of(self, directory: str, name: str, *, start: int, end: int, entry: Entry | None) -> Sequence[_Gap]:
        """`entry` is the row that refers to the object. A manifest has none."""
        full_name = f"{directory}/{name}"
        if full_name not in self._listing:
            return [_Gap(name=full_name, start=start, end=end)]
        if full_name not in self._gaps:
            try:
                if entry is None or entry.is_page:
                    gaps = await self._gaps_below_listing(directory, full_name)
                else:
                    gaps = await self._gaps_below_index(directory, entry)
            except BadObjectError:
                gaps = [_Gap(name=full_name, start=start, end=end)]
            self._gaps[full_name] = tuple(gaps)
        # After a repair, an entry may end before its index does.
        return [gap for gap in self._gaps[full_name] if gap.start < end]

    async def _gaps_below_listing(self, directory: str, full_name: str) -> Iterable[_Gap]:
        # This avoids the node's cache, which proves nothing about the store and is there for the consumers.
        manifest = await self._objects.get(full_name, formats.decode_manifest)
        gaps: list[_Gap] = []
        for entry in manifest.entries:
            gaps += await self._gaps_of(directory, entry.name, start=entry.start, end=entry.end, entry=entry)
        return gaps

    async def _gaps_below_index(self, directory: str, segment: Entry) -> Iterable[_Gap]:
        index = await self._objects.get(f"{directory}/{segment.name}", formats.decode_index)
        gaps: dict[str, _Gap] = {}
        for block in index.blocks:
            name = key_of(directory, segment, block).name
            if name not in self._listing:
                start = gaps[name].start if name in gaps else block.start
                gaps[name] = _Gap(name=name, start=start, end=block.end)
        return gaps.values()


def _with_remote_records(trails: Trails) -> list[tuple[TopicIdPartition, Trail]]:
    """The trails that have records in a remote log. May pause."""
    return [
        (key, trail)
        for key, trail in sliced(trails.items())
        if trail.head.manifest and trail.start < min(trail.end, trail.head.end)
    ]
