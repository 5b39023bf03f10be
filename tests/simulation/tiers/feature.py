"""Gives a cluster a store that fails, and watches its tiered topics."""

from __future__ import annotations

import asyncio
from collections import Counter
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from typing import Any, Final
from unittest.mock import patch

from raftkafka.broker.partitions import head_rules
from raftkafka.metadata.applying.tiers import is_tiered
from raftkafka.services.object_store import cache, objects, service
from raftkafka.services.object_store import ownership as owner
from raftkafka.services.tiering import segment_upload as upload
from raftkafka.storage.append.truncation import LogTruncation
from raftkafka.storage.tier import blocks
from tests.simulation.run import Feature, Run, configure, until_none
from tests.simulation.tiers import faults
from tests.simulation.tiers.faults import RIVAL, StoreFaults
from tests.simulation.tiers.rival import Rival
from tests.simulation.tiers.store import Bucket, SimStore
from tests.simulation.tiers.watch import Watch
from tests.simulation.world import SimNode, World

GRACE_S: Final = 1.6
CATCH_UP_S: Final = 30.0


@contextmanager
def shrunk(actions: Counter[str], block_bytes: int, page_segments: int) -> Iterator[None]:
    """Makes blocks, parts, pages and pauses small."""
    continues, restart = head_rules._continues, LogTruncation.truncate_fully_and_start_at

    def counting_heads(*given: Any) -> bool:
        actions["leaders that start again after the head"] += not (result := continues(*given))
        return result

    def counting_restarts(log: LogTruncation, offset: Any, producers: Any = None, **named: Any) -> None:
        actions["logs that start with producers"] += producers is not None
        restart(log, offset, producers, **named)

    with ExitStack() as stack:
        for module, name, value in (
            (blocks, "BLOCK_BYTES", block_bytes),
            (blocks, "PART_BYTES", 1_400),
            (upload, "PAGE_SEGMENTS", page_segments),
            (cache, "SLOT_BYTES_MIN", 100),
            (cache, "HOLD_S", 0.5),
            (objects, "LISTS_BYTES", block_bytes * 40),
            (owner, "CHECK_S", 3.0),
            (service, "RETRY_S", 1.0),
            (head_rules, "_continues", counting_heads),
            (LogTruncation, "truncate_fully_and_start_at", counting_restarts),
        ):
            stack.enter_context(patch.object(module, name, value))
        yield


class Store(Feature):
    """`topics` are those that may be tiered. Blocks, parts, pages and pauses are so small that a run has many."""

    without: tuple[str, ...] = ()

    def __init__(self, run: Run, topics: tuple[str, ...], world: World | None = None) -> None:
        super().__init__(run)
        random, self.world = self.new_random(), world or self.world
        nodes = self.world.nodes.values()
        self.bucket = Bucket(self.world, self.new_random())
        self.watch = Watch(self.bucket, topics, self.actions, grace_s=GRACE_S)
        chances = dict.fromkeys(faults.NAMES, 0.35) | {RIVAL: 0.2}
        names = run.faults or tuple(each for each, chance in chances.items() if random.random() < chance)
        self.names = tuple(each for each in names if each in chances and each not in run.without + self.without)
        self._rival = Rival(self.watch, self.new_random())
        self._is_calm = False
        self._tasks: list[asyncio.Task[None]] = []
        for node in nodes:
            node.object_store = SimStore(self.bucket, node.host)
        configure(
            nodes,
            "object_store",
            url="file:///simulated",
            cache_bytes=random.choice([1_000, 4_000, 1 << 20]),
            delete_delay_ms=int(GRACE_S * 1000),
            task_interval_ms=random.choice([200, 500]),
            list_offsets_timeout_ms=1_000,
        )
        sizes = random.choice([300, 700]), random.choice([2, 4])
        run.observers += [self.watch.observing(), shrunk(self.actions, *sizes)]

    async def start(self) -> None:
        self.run.background(self._keep_looking())

    async def strike(self) -> None:
        self._faults = StoreFaults(self.bucket, self.new_random(), self.names)
        self._tasks.append(self.run.background(self._faults.run()))
        if RIVAL in self.names:
            self._tasks.append(self.run.background(self._rival.run(self.run.faults_s)))

    async def calm(self) -> None:
        for task in self._tasks:
            task.cancel()
        self._faults.heal()
        self._is_calm = True
        self._settling = self.run.background(self._settle())

    async def _settle(self) -> None:
        await asyncio.sleep(max(0.0, self.bucket.late_until - self.world.loop.now) + 0.001)
        await asyncio.sleep(2 * GRACE_S * self._rival.has_won)
        self._rival.give_up()

    async def recover(self) -> None:
        await self._settling

    async def until_uploaded(self) -> None:
        await until_none(self.world, self._not_uploaded, "uploads do not catch up", timeout_s=CATCH_UP_S)

    async def until_swept(self) -> None:
        """A list of garbage that was made while a clock was ahead waits for that time, but later lists name the same."""
        await until_none(self.world, lambda: self.watch.garbage()[:3], "garbage is left", timeout_s=CATCH_UP_S)

    def _not_uploaded(self) -> list[str]:
        return [
            f"{line.name} on {host} has {line.head}, and closed segments up to {closed}"
            for host, partition, line in self.watch.replicas()
            if partition.is_leader and is_tiered(self.watch.image.topics[partition.topic_partition.topic_id].configs)
            if (closed := max(partition.log.log_start_offset, partition.log._segments.active.base_offset))
            > line.head.end
        ]

    async def _keep_looking(self) -> None:
        while True:
            await asyncio.sleep(0.25)
            self.watch.look()
            for node in self.world.nodes.values():
                if node.is_up and node.node is not None and node.node._parts is not None:
                    self._look_at(node.host, node.node.parts.tiering)
                    self._restart_after_failed_sync(node)

    def _restart_after_failed_sync(self, node: SimNode) -> None:
        """A sync that fails during retention takes only its replica offline, until an operator restarts the node."""
        if self._is_calm and node.disk.failed_syncs and any(each.offline for each in node.partitions()):
            self.world.kill(node.node_id)

    def _look_at(self, host: str, its: Any) -> None:
        """O8: a cache exceeds its capacity only for a value that is alone."""
        held = its.objects.blocks
        sizes = [each.size for slots in (held._held, held._released) for each in slots.values()]
        if sum(sizes) != held.size_bytes or sum(sizes) - max(sizes, default=0) > held.capacity_bytes:
            self.watch.fail("O8", f"{host} counts {held.size_bytes} of {held.capacity_bytes} bytes, and holds {sizes}")
        self.actions["looks at a full cache"] += bool(held._queue)
        self.actions["looks after disk pressure"] += bool(its.pressure.freed_bytes)

    async def inspect(self) -> None:
        if self.run.history.healed:
            self.watch.look()
            for each in self.watch.replicas():
                self.watch.check_producers(*each)

    def violations(self) -> list[str]:
        """At most two of each invariant."""
        seen: Counter[str] = Counter()
        return [each for each in self.watch.found if seen.update([each[:3]]) or seen[each[:3]] <= 2]
