"""Deletes the objects that nothing refers to. It is the only code that deletes any.

Layer 3, on the controller. A sweep lists the objects, and stores the names of the garbage among them. Such a list is carried
out once it is older than the grace period. Invariants: an object is deleted only if it was garbage then and is garbage still
(O9), and only directly after the cluster has renewed its claim (O10). A partition whose manifest cannot be read keeps all.
"""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Sequence
from random import Random
from typing import Final, Protocol

from raftkafka.broker.metadata_store import MetadataStore
from raftkafka.broker.object_store.objects import Objects
from raftkafka.broker.object_store.ownership import Owner
from raftkafka.broker.turns import in_slices
from raftkafka.model.ids import TopicIdPartition
from raftkafka.model.slices import sliced
from raftkafka.model.tiers import Head
from raftkafka.ports.clock import Clock
from raftkafka.ports.object_store import BadObjectError
from raftkafka.storage.tier import formats, names

SWEEPS: Final = 4
"""The sweeps in one grace period."""
NAMES_MAX: Final = 5_000
"""Of one list."""
LISTS_KEPT: Final = 20
"""The names of so many lists are remembered, and are not listed again while they wait."""


class Kept(Protocol):
    """What a backup needs. Implemented by `backup.keeping.Keeping`."""

    directories: list[str]

    def garbage(self, candidates: Sequence[str]) -> list[str]:
        """Those of the backup's own objects that no point needs. May pause."""
        ...

    def heads(self, key: TopicIdPartition) -> list[Head]:
        """The oldest head of this partition that a point may have, if any."""
        ...


class GarbageCollector:
    """`deleted` counts objects since the start. `ask_backup` raises while the backup's needs are unknown."""

    def __init__(
        self, *, objects: Objects, owner: Owner, store: MetadataStore, clock: Clock, random: Random, grace_ms: int
    ) -> None:
        self._objects = objects
        self._owner = owner
        self._store = store
        self._clock = clock
        self._random = random
        self._grace_ms = grace_ms
        self._swept_ms: int | None = None
        self._listed: list[tuple[int, set[str]]] = []
        self._reached: dict[tuple[TopicIdPartition, Head], set[str] | None] = {}
        self.ask_backup: Callable[[], Awaitable[Kept]] | None = None
        self._kept: Kept | None = None
        self._unreadable: BadObjectError | None = None
        self.deleted = 0

    async def run(self, is_active: Callable[[], bool]) -> None:
        """Do what is due. Raises as `Owner.renew`."""
        store, prefix, now_ms = self._objects.store, self._objects.prefix(), self._clock.now_ms()
        self._unreadable = None
        try:
            for name in [each async for page in store.list(f"{prefix}/{names.GARBAGE}") for each in page]:
                listed_ms = name.rpartition("/")[2].partition("-")[0]
                if listed_ms.isdecimal() and now_ms - int(listed_ms) >= self._grace_ms:
                    await self._carry_out(name)
            if self._swept_ms is None or abs(now_ms - self._swept_ms) >= self._grace_ms // SWEEPS:
                await self._sweep(prefix, is_active)
                self._swept_ms = now_ms
        finally:
            self._reached, self._kept = {}, None
        if self._unreadable is not None:
            raise self._unreadable

    async def _sweep(self, prefix: str, is_active: Callable[[], bool]) -> None:
        garbage, now_ms = list[str](), self._clock.now_ms()
        self._listed = [each for each in self._listed if 0 <= now_ms - each[0] < self._grace_ms * 3 // 2]
        kept = await self._backup()
        for directory in [f"{prefix}/{names.TOPICS}", *(kept.directories if kept else ())]:
            async for page in self._objects.store.list(directory):
                if not is_active():
                    return
                garbage += await self._garbage([it for it in page if all(it not in its for _, its in self._listed)])
                if len(garbage) >= NAMES_MAX:
                    await self._store_list(prefix, garbage)
                    garbage = []
        if garbage:
            await self._store_list(prefix, garbage)

    async def _store_list(self, prefix: str, garbage: list[str]) -> None:
        # An older image takes a new topic for a deleted one, so the time is taken from an image that is current.
        await self._owner.renew()
        if garbage := await self._garbage(garbage):
            name = f"{prefix}/{names.GARBAGE}/{names.new_stem(self._clock.now_ms(), self._random.getrandbits)}"
            await self._objects.put(name, formats.seal(name, garbage))
            self._listed = [*self._listed[1 - LISTS_KEPT :], (self._clock.now_ms(), set(garbage))]

    async def _carry_out(self, name: str) -> None:
        try:
            listed: list[str] = await self._objects.get(name, formats.unseal)
        except BadObjectError:
            listed = []  # the next sweep finds its objects again
        garbage = await self._garbage(listed)
        await self._owner.renew()
        # Manifests go first, so that none is left whose chunks are missing.
        await self._objects.store.delete([each for each in garbage if each.endswith(names.MANIFEST)])
        await self._objects.store.delete([each for each in garbage if not each.endswith(names.MANIFEST)])
        await self._objects.store.delete([name])
        self.deleted += len(garbage)

    async def _garbage(self, candidates: Sequence[str]) -> list[str]:
        kept = await self._backup()
        garbage = await in_slices(kept.garbage, candidates) if kept else []
        for key, rows in (await in_slices(_by_partition, candidates)).items():
            state, left = self._store.image.partition(key), rows
            if state is None and key.topic_id in self._store.image.topics:
                continue
            for head in (kept.heads(key) if kept else []) + ([] if state is None else [state.head]):
                reached = await self._stems(key, head)
                # An object of a later generation may be on its way into a head.
                older = [] if reached is None else [row for row in left if row[1].generation <= head.generation]
                left = [row for row in older if row[1].stem not in (reached or ())]
            garbage += [name for name, _ in left]
        return garbage

    async def _backup(self) -> Kept | None:
        if self._kept is None and self.ask_backup is not None:
            self._kept = await self.ask_backup()
        return self._kept

    async def _stems(self, key: TopicIdPartition, head: Head) -> set[str] | None:
        """What the head reaches; None if that is unknown. The last two are kept, because a partition spans many pages."""
        if (key, head) not in self._reached:
            stems: set[str] | None = set()
            if head.manifest:
                entries = self._objects.walk(self._objects.directory(key), head.manifest, head.start)
                try:
                    stems = {names.stem_of(each.name) async for each in entries} | {names.stem_of(head.manifest)}
                except BadObjectError as error:
                    stems, self._unreadable = None, error
            self._reached = dict([*self._reached.items()][-1:]) | {(key, head): stems}
        return self._reached[key, head]


def _by_partition(candidates: Sequence[str]) -> dict[TopicIdPartition, list[tuple[str, names.Parsed]]]:
    found: dict[TopicIdPartition, list[tuple[str, names.Parsed]]] = {}
    for name in sliced(candidates):
        if (parsed := names.parse(name)) is not None:
            found.setdefault(parsed.key, []).append((name, parsed))
    return found
