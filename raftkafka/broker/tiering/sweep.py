"""Deletes the objects that nothing refers to. It is the only code that deletes any.

Layer 3, on the controller. A sweep lists the objects, and stores the names of the garbage among them. Such a list is carried
out once it is older than the grace period. Invariants: an object is deleted only if it was garbage then and is garbage still
(O9), and only directly after the cluster has renewed its claim (O10). A partition whose manifest cannot be read keeps all.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Callable, Sequence
from random import Random
from typing import Final

from raftkafka.broker.membership.metadata_store import MetadataStore
from raftkafka.broker.tiering.objects import Objects
from raftkafka.broker.tiering.owner import Owner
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


class Sweep:
    """`deleted` counts objects since the start."""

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
        self._listed: deque[tuple[int, set[str]]] = deque(maxlen=LISTS_KEPT)
        self._reached: tuple[TopicIdPartition, Head, set[str] | None] | None = None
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
            self._reached = None
        if self._unreadable is not None:
            raise self._unreadable

    async def _sweep(self, prefix: str, is_active: Callable[[], bool]) -> None:
        garbage, now_ms = list[str](), self._clock.now_ms()
        waiting = [listed for at_ms, listed in self._listed if 0 <= now_ms - at_ms < self._grace_ms * 3 // 2]
        async for page in self._objects.store.list(f"{prefix}/{names.TOPICS}"):
            if not is_active():
                return
            garbage += await self._garbage([name for name in page if not any(name in each for each in waiting)])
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
            self._listed.append((self._clock.now_ms(), set(garbage)))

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
        garbage = []
        for key, rows in (await in_slices(_by_partition, candidates)).items():
            state = self._store.image.partition(key)
            if state is None:
                garbage += [name for name, _ in rows if key.topic_id not in self._store.image.topics]
            elif (reached := await self._stems(key, head := state.head)) is not None:
                # An object of a later generation may be on its way into a head.
                garbage += [
                    name for name, each in rows if each.generation <= head.generation and each.stem not in reached
                ]
        return garbage

    async def _stems(self, key: TopicIdPartition, head: Head) -> set[str] | None:
        """What the head reaches; None if that is unknown. The last result is kept, because a partition spans many pages."""
        if self._reached is None or self._reached[:2] != (key, head):
            stems: set[str] | None = set()
            if head.manifest:
                entries = self._objects.walk(self._objects.directory(key), head.manifest, head.start)
                try:
                    stems = {names.stem_of(each.name) async for each in entries} | {names.stem_of(head.manifest)}
                except BadObjectError as error:
                    stems, self._unreadable = None, error
            self._reached = key, head, stems
        return self._reached[2]


def _by_partition(candidates: Sequence[str]) -> dict[TopicIdPartition, list[tuple[str, names.Parsed]]]:
    found: dict[TopicIdPartition, list[tuple[str, names.Parsed]]] = {}
    for name in sliced(candidates):
        if (parsed := names.parse(name)) is not None:
            found.setdefault(parsed.key, []).append((name, parsed))
    return found
