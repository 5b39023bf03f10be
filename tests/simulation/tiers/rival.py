"""A copy of the cluster's disks that starts later and wants the same objects (O10). It runs the shipped `Owner`."""

from __future__ import annotations

import asyncio
from contextlib import suppress
from dataclasses import replace
from math import inf
from random import Random
from types import SimpleNamespace
from typing import Any, Final

from raftkafka.broker.jobs.task_kinds import TaskKind
from raftkafka.model.ids import PartitionIndex, TopicId, TopicIdPartition
from raftkafka.ports.object_store import StoreError
from raftkafka.services.object_store.ownership import Owner
from raftkafka.storage.tier import names
from tests.simulation.tiers.store import SimStore
from tests.simulation.tiers.watch import Watch
from tests.support.simulated.loop import OWNER

HOST: Final = "rival"


class Rival:
    """It wins only if the cluster has not swapped a newer token meanwhile. It then writes a topic of its own."""

    def __init__(self, watch: Watch, random: Random) -> None:
        self._watch, self._bucket, self._random = watch, watch.bucket, random
        self._won_in: int | None = None
        """The cluster's controller epoch when the rival has won."""
        self._noticed_at = inf
        self._taken = b""
        self._own: list[str] = []
        self._written = self._bucket.on_write
        self._bucket.on_write, self._bucket.on_owner_read, watch.on_commit = self._write, self._read, self._commit

    @property
    def has_won(self) -> bool:
        return self._won_in is not None

    async def run(self, within_s: float) -> None:
        watch, random = self._watch, self._random
        await asyncio.sleep(random.uniform(0, within_s / 2))
        copy = SimpleNamespace(image=watch.image)
        self._claim = claim = copy.image.claim
        if not claim.previous:
            return

        async def submit(decide: Any) -> None:
            copy.image = replace(copy.image, claim=decide(copy.image).commands[0].claim)

        owner = Owner(SimStore(self._bucket, HOST), copy, submit, random)
        watch.world.note_fault("rival")
        await asyncio.sleep(random.choice([0, within_s / 3]))
        while True:
            with suppress(StoreError):
                await owner.renew()
            watch.actions["rival refused"] += not self.has_won
            await asyncio.sleep(0.5)

    def give_up(self) -> None:
        """The operator removes the copy, and restores the cluster's token. `run` has ended, and its writes have landed."""
        if self.has_won:
            for name in self._own:
                if self._bucket.objects.pop(name, None) is None:
                    self._watch.fail("O10", f"the cluster has deleted {name}, which belongs to the owner")
            self._bucket.objects[f"{self._claim.prefix}/{names.OWNER}"] = self._taken
            self._won_in = None

    def _write(self, host: str, name: str, content: bytes) -> None:
        self._written(host, name, content)
        watch = self._watch
        if not name.endswith(f"/{names.OWNER}"):
            return
        if host != HOST and self.has_won:
            watch.fail("O10", f"{host} replaces the token of the owner")
        if host == HOST and not self.has_won and content.decode() != self._claim.token:
            self._won_in, self._taken = watch.image.controller_epoch, self._bucket.objects[name]
            if self._taken.decode() != self._claim.token:
                watch.fail("O10", "a copy with an outdated claim takes the objects")
            watch.actions["rival wins"] += 1
            watch.world.tell("== the rival owns the objects")
            key = TopicIdPartition(TopicId(self._random.randbytes(16)), PartitionIndex(0))
            self._own = [
                f"{names.directory_of(self._claim.prefix, key)}/{names.new_stem(1, self._random.getrandbits)}.0"
            ]
            self._bucket.objects |= dict.fromkeys(self._own, b"")

    def _read(self, token: bytes) -> None:
        task = asyncio.current_task()
        is_controller = task is not None and task.get_name() == TaskKind.TIER_CLAIM and OWNER.get() is not None
        if self.has_won and is_controller and token != self._taken and token.decode() != self._claim.previous:
            self._noticed_at = min(self._noticed_at, self._watch.world.loop.now)

    def _commit(self, manifest: str) -> None:
        watch = self._watch
        if self.has_won and watch.written_at.get(manifest, 0) > self._noticed_at:
            watch.fail("O10", f"{manifest} is committed, although the controller has met another owner")
