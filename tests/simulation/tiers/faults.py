"""The faults of the store, of disks that fill up, and a copy of the cluster that wants its objects."""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from functools import partial
from random import Random
from typing import Final

from tests.simulation.tiers.store import Bucket, Weather

OF_THE_STORE: Final = (
    "store_down",
    "store_cut",
    "store_slow",
    "store_errors",
    "lost_responses",
    "late_writes",
    "missing_objects",
    "damaged_objects",
)
DISK_TIGHT: Final = "disk_tight"
RIVAL: Final = "rival"
NAMES: Final = (*OF_THE_STORE, DISK_TIGHT, RIVAL)

Undo = Callable[[], object]


class StoreFaults:
    """Injects the faults of `names`, except the rival. Each ends by itself, or at `heal`."""

    def __init__(self, bucket: Bucket, random: Random, names: tuple[str, ...]) -> None:
        self.names = tuple(each for each in names if each != RIVAL)
        self._bucket = bucket
        self._random = random
        self._undo: list[Undo] = []
        self._table: dict[str, Callable[[], Undo]] = {
            "store_down": partial(self._weather, "errors", 1.0),
            "store_cut": self._cut,
            "store_slow": partial(self._weather, "latency_s", 0.1, 0.3, 2.0),
            "store_errors": partial(self._weather, "errors", 0.05, 0.3),
            "lost_responses": partial(self._weather, "lost_responses", 0.05, 0.3),
            "late_writes": partial(self._weather, "late_writes", 0.1, 0.5),
            "missing_objects": partial(self._spoil, bucket.hidden),
            "damaged_objects": partial(self._spoil, bucket.damaged),
            DISK_TIGHT: self._tighten,
        }

    async def run(self) -> None:
        random, world = self._random, self._bucket.world
        pause_s, repair_s = random.choice([0.5, 1.0, 2.0]), random.choice([0.3, 1.0, 2.0])
        while self.names:
            await asyncio.sleep(random.expovariate(1 / pause_s))
            name = random.choice(self.names)
            world.note_fault(name)
            world.tell(f"{name} begins")
            self._undo.append(undo := self._table[name]())
            world.loop.call_later(random.expovariate(1 / repair_s), self._end, undo)

    def heal(self) -> None:
        for undo in list(self._undo):
            self._end(undo)

    def _end(self, undo: Undo) -> None:
        if undo in self._undo:
            self._undo.remove(undo)
            undo()

    def _weather(self, name: str, *values: float) -> Undo:
        setattr(self._bucket.weather, name, self._random.choice(values))
        return partial(setattr, self._bucket.weather, name, getattr(Weather(), name))

    def _cut(self) -> Undo:
        self._bucket.cut_off.append(host := self._random.choice(list(self._bucket.world.nodes.values())).host)
        return partial(self._bucket.cut_off.remove, host)

    def _spoil(self, spoiled: set[str]) -> Undo:
        share = self._random.choice([0.05, 0.3])
        spoiled.update(names := [each for each in self._bucket.objects if self._random.random() < share])
        return partial(spoiled.difference_update, names)

    def _tighten(self) -> Undo:
        """The disk is inside twice its reserve, and fills up unless uploaded segments go."""
        node = self._random.choice(list(self._bucket.world.nodes.values()))
        node.disk_suspect = True
        node.disk.capacity_bytes = int(node.disk.used_bytes * 1.07) + 1
        return partial(setattr, node.disk, "capacity_bytes", 1 << 40)
