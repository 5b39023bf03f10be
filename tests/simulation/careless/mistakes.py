"""The operator's mistakes. Each method makes one, and `remedies.py` has what the operator does about it."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable
from typing import Final

from raftkafka.client import TopicPartition
from tests.simulation.careless import second_cluster
from tests.simulation.careless.last_copy import LastCopy
from tests.simulation.careless.remedies import Remedies
from tests.simulation.careless.site import ARCHIVE, DAY_MS, ORDERS, Site
from tests.simulation.run import Run, configure
from tests.simulation.storm import form
from tests.simulation.tiers.feature import GRACE_S
from tests.simulation.world import World

MISTYPED: Final = "mistyped_retention"
FOREIGN: Final = "foreign_store"
REHEARSAL: Final = "rehearsal"
SUCCESSOR: Final = "successor"
LATE: Final = "late_restore"
"""It is made at the end of a run, besides those of NAMES."""
NAMES: Final = (
    MISTYPED,
    "empty_store",
    FOREIGN,
    "emptied_store",
    "partly_emptied_store",
    "older_store",
    "unshared_store",
    "unnoticed",
    REHEARSAL,
    SUCCESSOR,
    "clock_jump",
)


class Mistakes:
    """`worlds` has a further cluster for each of the mistakes that need one."""

    def __init__(self, run: Run, site: Site, last_copy: LastCopy, worlds: dict[str, World]) -> None:
        self._run, self._site, self._last_copy, self._worlds = run, site, last_copy, worlds
        self._random = site.new_random()
        self.remedies = Remedies(site, last_copy)
        self.older: dict[str, bytes] = {}
        """An earlier copy of the store."""
        self.writer: asyncio.Task[None] | None = None

    def start_writer(self) -> None:
        site = self._site
        self.writer = self._run.client(site.produce(site.world, [ARCHIVE] * 3 + [ORDERS], site.records))

    async def make(self, name: str) -> None:
        """Make one mistake, follow some advice, and perhaps go back to the right store."""
        site, random, remedies = self._site, self._random, self.remedies
        self._run.world.note_fault(name)
        site.world.tell(f"== the mistake {name}")
        mistake: Callable[[], Awaitable[None]] = getattr(self, f"_{name}")
        await mistake()
        if not name.endswith("_store"):
            return
        for _ in range(random.choice([1, 2, 2, 3])):
            if not await remedies.follow():
                break
        else:
            await asyncio.sleep(random.uniform(0.5, 2 * GRACE_S))
        if remedies.strays() and random.random() < 0.6:
            await remedies.connect_right_store()
            await remedies.follow()

    # Stores

    async def _empty_store(self) -> None:
        await self._site.restart(self._site.nodes, self._site.new_store())

    async def _foreign_store(self) -> None:
        site, other = self._site, self._worlds[FOREIGN]
        site.equip(other, store := site.new_store())
        await form(other)
        await self._run.client(site.create(other, "theirs", **{"remote.storage.enable": "true"}))
        writer = self._run.client(site.produce(other, ["theirs"], []))
        await asyncio.sleep(1.5)
        writer.cancel()
        other.kill(1)
        await asyncio.sleep(0.05)
        site.foreign |= store.objects.keys()
        await site.restart(site.nodes, store)

    async def _unshared_store(self) -> None:
        """The node leads partitions again after its restart, as it would within minutes."""
        site = self._site
        node = self._random.choice(site.nodes)
        await site.restart([node], site.new_store())
        await asyncio.sleep(0.5)
        await site.make_leader(node, TopicPartition(self._random.choice([ARCHIVE, ORDERS]), 0))

    async def _unnoticed(self) -> None:
        """The operator never looks at the problems of an unshared store."""
        await self._unshared_store()
        await asyncio.sleep(self._random.uniform(2.0, 5.0))

    async def _emptied_store(self) -> None:
        await self._replace_objects({})

    async def _partly_emptied_store(self) -> None:
        objects, random = self._site.home.objects, self._random
        part = random.choice([None, None, "/topics/", ".manifest", ".index", "/backup/", "points/"])
        share = random.choice([0.1, 0.4]) if part is None else random.choice([0.5, 1.0])
        lost = [name for name in objects if (part or "") in name and random.random() < share]
        await self._replace_objects({name: content for name, content in objects.items() if name not in lost})

    async def _older_store(self) -> None:
        """The older copy gets another URL, or overwrites the store."""
        site = self._site
        await asyncio.sleep(1.5)  # Meanwhile the disks give up records that the copy lacks.
        if self._random.random() < 0.6:
            await site.restart(site.nodes, site.new_store(self.older))
        else:
            await self._replace_objects(dict(self.older))

    async def _replace_objects(self, objects: dict[str, bytes]) -> None:
        """Sometimes the bucket's versions still have what is deleted."""
        home = self._site.home
        async with self._last_copy.by_hand():
            if self._random.random() < 0.3:
                self.remedies.spare = dict(home.objects)
            home.objects = objects

    # Second clusters

    async def _copy_disks(self, copy: World) -> None:
        """The original stays stopped."""
        site = self._site
        await site.halt(site.nodes, in_order=True)
        await second_cluster.prepare(site.world, copy, site.new_random())
        self._last_copy.copy_starts(site.world, copy)
        site.equip(copy, site.home)
        site.rehearsing |= {node.host for node in copy.nodes.values()}

    async def _rehearsal(self) -> None:
        """The copy gets records of its own. Its message says that a rehearsal needs no change."""
        site, copy = self._site, self._worlds[REHEARSAL]
        await self._copy_disks(copy)
        if self._random.random() < 0.5:
            site.did("rehearsals beside the original")
            site.boot()
        else:
            site.did("rehearsals while the original is stopped")
        await second_cluster.start(copy)
        writer = self._run.client(site.produce(copy, [ARCHIVE], []))
        await asyncio.sleep(self._random.uniform(1.5, 2 * GRACE_S))
        writer.cancel()
        for node_id in copy.nodes:
            copy.kill(node_id)
        await site.resume()

    async def _successor(self) -> None:
        """The original goes on for a while, and is then lost with its disks. The copy takes its place."""
        site, copy, remedies = self._site, self._worlds[SUCCESSOR], self.remedies
        await self._copy_disks(copy)
        copied = len(site.records)
        if self._random.random() < 0.7:
            await site.resume()
            await asyncio.sleep(self._random.uniform(0.5, 3.0))
        assert self.writer is not None
        self.writer.cancel()
        async with self._last_copy.by_hand():
            await site.halt(site.nodes, in_order=False)
            site.orphans.update(site.records[copied:])
            site.world = copy
            await second_cluster.start(copy)
        site.rehearsing.clear()
        token = copy.newest_image.claim.token
        await remedies.follow()
        has_taken_over = await copy.until(lambda: copy.newest_image.claim.token != token, timeout_s=3.0)
        site.actions["copies that take over"] += has_taken_over
        # From now on the copy has records of its own, which `adopt` is documented to replace.
        remedies.modes = ("keep",)
        if not has_taken_over and site.nodes[0].settings.object_store.takeover:
            await site.restart(site.nodes, takeover="")
        self.start_writer()
        await asyncio.sleep(self._random.uniform(1.0, 2 * GRACE_S))

    # Clocks and settings

    async def _clock_jump(self) -> None:
        site, random = self._site, self._random
        nodes = random.choice([site.nodes, site.nodes, [random.choice(site.nodes)]])
        jump_ms = random.choice([-DAY_MS, -600_000, -5_000, 5_000, DAY_MS, 10 * DAY_MS])
        site.did("clocks set forward" if jump_ms > 0 else "clocks set back", f"by {jump_ms} ms on {len(nodes)}")
        for node in nodes:
            node.clock.jumped_ms = jump_ms
        await asyncio.sleep(random.uniform(1.0, 3.0))
        if random.random() < 0.7:
            for node in nodes:
                node.clock.jumped_ms = 0
            await asyncio.sleep(random.uniform(0.5, 2.0))

    async def _mistyped_retention(self) -> None:
        """The operator corrects it when a message says so, and in any case within the delete delay."""
        site, world = self._site, self._site.world
        await asyncio.sleep(GRACE_S)
        epoch = world.newest_image.controller_epoch
        await site.halt(site.nodes, in_order=self._random.random() < 0.5)
        configure(site.nodes, "object_store", backup_retention_ms=1_000)
        site.boot()
        await world.until(lambda: world.newest_image.controller_epoch > epoch, timeout_s=10)

        def is_told() -> bool:
            return any("backup.retention.ms" in text and "raise it" in text for _, text in site.messages())

        if await world.until(is_told, timeout_s=GRACE_S - 0.2):
            site.did("remedy: the retention raised")
        await site.halt(site.nodes, in_order=False)
        configure(site.nodes, "object_store", backup_retention_ms=site.retention_ms)
        await site.resume()
