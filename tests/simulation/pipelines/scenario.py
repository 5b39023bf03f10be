"""Producers like librdkafka's write under the faults that pass. One of their topics has a single replica."""

from __future__ import annotations

import asyncio
from collections.abc import Iterator
from functools import partial
from itertools import count, islice
from random import Random
from typing import Final

from raftkafka.client import Admin, QuotaAlteration, QuotaEntityPart, QuotaOperation
from raftkafka.settings.values import FlushPolicy
from tests.simulation import health, kafka_protocol, ordinary
from tests.simulation.moves import Moves, Reassignments
from tests.simulation.pipelines.producer import IN_FLIGHT_MAX, PipeliningProducer
from tests.simulation.run import Feature, Run, Scenario, configure, until_none
from tests.simulation.storm import Storm
from tests.simulation.workload import create_topic

REPLICATED, SINGLE = "orders", "single"
PARTITIONS: Final = {REPLICATED: 2, SINGLE: 3}
LASTING: Final = ("failing_sync", "bit_flip", "new_disk", "lost_log", "clock_jump")
"""These faults destroy records, make their timestamps invalid or let their producer expire."""
QUOTA: Final = QuotaAlteration(
    entity=(QuotaEntityPart(entity_type="client-id", entity_name=kafka_protocol.CLIENT_ID),),
    operations=(QuotaOperation(key="producer_byte_rate", value=8_000),),
)
PRODUCER_LIFE_S: Final = 3.0
"""A new producer begins so often, because the first batches of a producer have rules of their own."""


class Pipelines(Feature):
    def __init__(self, run: Run) -> None:
        super().__init__(run)
        configure(self.world.nodes.values(), "log", flush_policy=FlushPolicy.GROUP)
        self.producers: list[PipeliningProducer] = []

    async def set_up(self) -> None:
        await self.run.client(self._set_up(self.new_random()))

    async def _set_up(self, random: Random) -> None:
        await create_topic(self.world, random, REPLICATED, num_partitions=PARTITIONS[REPLICATED])
        alone = {"replication_factor": 1, "configs": {"min.insync.replicas": "1"}}
        await create_topic(self.world, random, SINGLE, num_partitions=PARTITIONS[SINGLE], **alone)
        if random.random() < 0.3:
            async with Admin(self.world.bootstrap, random=random) as admin:
                await admin.alter_client_quotas([QUOTA])

    async def start(self) -> None:
        self._writing = self.run.client(self._write(self.new_random()))

    async def _write(self, random: Random) -> None:
        partitions = [(name, each) for name, size in PARTITIONS.items() for each in range(size)]
        for producer_id in count(1):
            name, numbers = b"pipe%d" % producer_id, count()
            producer = PipeliningProducer(self.world, random, producer_id, partitions)
            self.producers.append(producer)
            self.world.history.idempotent.add(name)
            self.run.background(producer.run())
            until = self.world.loop.now + random.uniform(0, 2 * PRODUCER_LIFE_S)
            in_step = random.random() < 0.3  # then its partitions have the same sequence numbers
            while self.world.loop.now < until:
                queues = producer.queues if in_step else [random.choice(producer.queues)]
                for _ in range(random.randint(1, 2 * IN_FLIGHT_MAX) - max(len(each.batches) for each in queues)):
                    size, padding = random.randint(1, 3), b"." * random.choice([0, 50, 500])
                    for queue in queues:
                        queue.add([b"%s-%06d%s" % (name, each, padding) for each in islice(numbers, size)])
                await asyncio.sleep(random.expovariate(10 / len(queues)))

    async def calm(self) -> None:
        self._writing.cancel()

    async def stop(self) -> None:
        def waiting() -> list[object]:
            return [each.partition for one in self.producers for each in one.queues if each.batches and not one.fatal]

        await until_none(self.world, waiting, "records are not acknowledged", timeout_s=30)

    async def finish(self) -> None:
        await health.come_to_rest(self.world, self.world.nodes.values())

    async def inspect(self) -> None:
        await health.read_replicas(self.world)
        for producer in self.producers:
            self.actions.update(producer.errors)

    def violations(self) -> Iterator[str]:
        history = self.world.history
        stored = {(each.partition, record.value) for each in history.replicas for record in each.records}
        for producer in self.producers:
            name = f"producer {producer.producer_id}"
            if history.healed and (lost := [each for each in producer.delivered if each not in stored]):
                yield f"I1: {name} takes {lost[0][1][:20]!r} for written, which {lost[0][0]} lacks"
            if producer.fatal:
                yield f"I21: {name} ends with {producer.fatal}"
            elif producer.epoch:
                yield f"I21: {name} was made to raise its epoch"


class MovingPipelines(Reassignments):
    def choose(self) -> Moves:
        return Moves(self.world, self.new_random(), topic=REPLICATED, partitions=PARTITIONS[REPLICATED], growing=[])


SCENARIO = Scenario(
    shape=ordinary.make_world,
    features=(Pipelines, partial(Storm, without=LASTING), MovingPipelines),
    faults_s=8.0,
    salt=0x919E,
)
