"""A share group that begins late, and so works through records that only the store has."""

from __future__ import annotations

import asyncio
from contextlib import suppress
from typing import Final

from raftkafka.client import ConfigResource, ShareConsumer
from raftkafka.model.api.configs import AlterableConfig, ResourceType
from raftkafka.model.errors import RaftKafkaError
from tests.simulation.links.sites import admin_of, insist
from tests.simulation.run import Feature, Run, until_none
from tests.simulation.tiers.archive import Archive
from tests.simulation.tiers.clients import TOPIC
from tests.simulation.tiers.feature import CATCH_UP_S
from tests.simulation.tiers.lines import within

GROUP: Final = "latecomers"


class LateQueue(Feature):
    """O7: the group skips no record. Only the multiples of the seed `every` have it."""

    def __init__(self, run: Run, *, every: int) -> None:
        super().__init__(run)
        self._is_on = run.seed % every == 0
        self._delivered: set[tuple[str, int]] = set()

    async def strike(self) -> None:
        self._archive = self.run.feature(Archive)
        self._is_on &= self._archive.keeps_its_history
        if self._is_on:
            self._working = self.run.client(self._work())

    async def _work(self) -> None:
        await asyncio.sleep(self.random.uniform(0.3, 0.7) * self.run.faults_s)
        earliest = AlterableConfig(name="share.auto.offset.reset", value="earliest")
        async with admin_of(self.world, self.new_random()) as admin:
            await insist(lambda: admin.alter_configs({ConfigResource(ResourceType.GROUP, GROUP): [earliest]}))
        await self.world.until(self._is_configured, timeout_s=2 * CATCH_UP_S)
        timeouts = {"request_timeout_ms": 1_500, "connect_timeout_ms": 500, "metadata_max_age_ms": 2_000}
        self._consumer = consumer = ShareConsumer(
            self.world.bootstrap, group_id=GROUP, busy_poll_us=0, random=self.new_random(), **timeouts
        )
        await consumer.start()
        consumer.subscribe([TOPIC])
        while self._is_on:
            with suppress(RaftKafkaError):
                for record in await consumer.poll(200):
                    self._delivered.add((f"{TOPIC}-{record.partition}", record.offset))
                    consumer.acknowledge(record)
            await asyncio.sleep(0.05)
        await consumer.stop()

    def _is_configured(self) -> bool:
        running = [each.node for each in self.world.nodes.values() if each.is_up and each.node and each.node._parts]
        return all(GROUP in each.image.group_configs for each in running)

    async def finish(self) -> None:
        if self._is_on:
            await until_none(self.world, self._skipped, "O7: the share group does not get", timeout_s=CATCH_UP_S)
            self.actions["records of the late share group"] = len(self._delivered)
            self._is_on = False
            await self._working

    def _skipped(self) -> list[tuple[str, int]]:
        watch = self._archive.watch
        return [
            (line.name, each.end - 1)
            for key, line in watch.lines.items()
            for each in within(line.batches, watch.deletable(key), line.end)
            if not each.header.is_control and (line.name, each.end - 1) not in self._delivered
        ][:3]
