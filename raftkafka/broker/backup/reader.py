"""Reads the backups in a store: their points, and the batches that these refer to.

Layer 3. Invariant: it writes and deletes nothing (O10). The methods raise StoreError.
"""

from __future__ import annotations

from asyncio.tasks import sleep
from collections.abc import AsyncGenerator, Callable, Sequence
from functools import partial
from typing import Final, NamedTuple

from raftkafka.broker.jobs import runner
from raftkafka.broker.object_store.cache import loaded
from raftkafka.broker.object_store.objects import Objects, key_of
from raftkafka.broker.turns import in_slices
from raftkafka.metadata.command_codec import UnknownCommandError
from raftkafka.model.api.backup_steps import Piece
from raftkafka.model.ids import TopicIdPartition
from raftkafka.model.settings.values import LogSettings
from raftkafka.ports.object_store import BadObjectError, Content, ObjectStore, StoreError
from raftkafka.storage.backup import names, points
from raftkafka.storage.backup.names import PointId
from raftkafka.storage.backup.points import Ledger, Point
from raftkafka.storage.backup.trail import Extent, Trail
from raftkafka.storage.tier import formats
from raftkafka.storage.tier.names import directory_of

ATTEMPTS: Final = 20
"""So many of the newest points may be damaged before a backup counts as unreadable."""


class Catalog(NamedTuple):
    """The points of one cluster, oldest first. `newest` is the newest readable one, without its trails."""

    prefix: str
    ids: Sequence[PointId]
    newest: Point


class Reader:
    """If the store `is_own`, it is the node's, and stays open."""

    def __init__(self, store: ObjectStore, settings: Callable[[], LogSettings], *, is_own: bool) -> None:
        self.store, self.is_own = store, is_own
        self._settings = settings
        self._objects = Objects(store, cache_bytes=1, prefix=str, settings=settings)
        self._ledger = Ledger()

    async def aclose(self) -> None:
        await self._objects.lists.stop()
        if not self.is_own:
            self.store.close()

    async def listed(self, prefix: str = "") -> dict[str, list[PointId]]:
        """The points of one cluster or of all, oldest first. Some are no longer kept, and wait for their deletion."""
        found: dict[str, list[PointId]] = {}
        async for page in self.store.list(f"{names.POINTS}/{prefix}".rstrip("/")):
            await sleep(0)
            runner.progressed()
            for owner, point_id in filter(None, map(names.parse_point, page)):
                found.setdefault(owner, []).append(point_id)
        return {owner: sorted(ids) for owner, ids in sorted(found.items())}

    async def catalog(self, prefix: str, listed: Sequence[PointId]) -> Catalog:
        """`listed` is not empty. The catalog includes the damaged ones among its last points."""
        for at in reversed(range(len(listed))):
            try:
                newest, _ = await self._head(prefix, listed[at])
                return Catalog(prefix, [*newest.kept, *listed[at + 1 :]], newest)
            except BadObjectError:
                if not at or at <= len(listed) - ATTEMPTS:
                    raise
        raise ValueError(prefix)

    async def _head(self, prefix: str, point_id: PointId) -> tuple[Point, bytes]:
        try:
            return await self._objects.get(name := point_id.name(prefix), points.decode)
        except UnknownCommandError:
            raise StoreError(f"{self.store.describe(name)} is from a later release; upgrade this cluster") from None

    async def point(self, prefix: str, point_id: PointId) -> Point:
        point, trails = await self._head(prefix, point_id)
        runner.progressed()
        if (ledger := self._ledger).parts != (parts := point.ledger.parts):
            found = [await self._objects.get(names.name_of(prefix, it, names.LEDGER), formats.unseal) for it in parts]
            base = await in_slices(points.decode_trails, b"".join(found), {}) if parts else {}
            ledger = self._ledger = Ledger(parts, base)
        return point._replace(ledger=ledger, trails=await in_slices(points.decode_trails, trails, ledger.trails))

    async def pieces(
        self, prefix: str, key: TopicIdPartition, trail: Trail, offset: int
    ) -> AsyncGenerator[Piece, None]:
        """What a restore reads from `offset` on. A piece may also have batches before that offset, or beyond the trail."""
        offset = max(offset, trail.start)
        if trail.head.manifest and offset < min(trail.head.end, trail.end):
            directory = directory_of(prefix, key)
            async for chunk in self._objects.walk(directory, trail.head.manifest, offset):
                if chunk.start >= trail.end:
                    return
                if not chunk.is_page:
                    index = await loaded(partial(self._objects.index, directory, chunk))
                    for it in formats.after(index.blocks, offset):
                        name, where = key_of(directory, chunk, it)[0], {"start": it.start, "end": it.end}
                        yield Piece(name=name, position=it.position, size=it.size, crc=it.crc, **where)
        for extent in trail.extents(trail.count_until(offset)):
            if extent.size:
                yield piece_of(prefix, extent)

    async def get(self, name: str, span: range) -> Content:
        """Within the node's rate. The caller checks the bytes."""
        await self._objects.downloaded.admit(len(span), self._settings().remote_fetch_bytes_per_s)
        content = await self.store.get(name, span)
        runner.progressed()
        return content


def piece_of(prefix: str, it: Extent) -> Piece:
    name = names.name_of(prefix, (it.generation, it.token))
    return Piece(name=name, position=it.position, size=it.size, crc=it.crc, start=it.start, end=it.end)
