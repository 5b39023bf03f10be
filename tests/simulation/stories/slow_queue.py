"""A share group in a cluster with the default timeouts, whose disks become slow."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator, Coroutine
from contextlib import asynccontextmanager
from random import Random
from typing import Any, Final, NamedTuple

from raftkafka.client import (
    Admin,
    AlterableConfig,
    ConfigResource,
    Consumer,
    NewTopic,
    Producer,
    RejectRecord,
    ResourceType,
    ShareConsumer,
    ShareRecord,
    TopicPartition,
)
from raftkafka.coordinators.rules.shares import snapshot
from raftkafka.metadata.image import PartitionState
from raftkafka.model.topics import OFFSETS_TOPIC
from raftkafka.settings.values import ControllerSettings, GroupSettings, LogSettings, ReplicaSettings
from tests.simulation.world import World

GROUP: Final = "g"
TOPIC: Final = "jobs"
LETTERS: Final = "dlq.g"
INVALID: Final = b"invalid"
"""The workers reject the jobs whose values begin with this."""


class Handled(NamedTuple):
    value: bytes
    delivery_count: int
    worker: int
    at: float


class SlowQueue:
    def __init__(self, nodes: int, *, seed: int = 1) -> None:
        self.world = World(
            seed=seed,
            nodes=nodes,
            log=LogSettings(min_insync_replicas=min(2, nodes)),
            replica=ReplicaSettings(),
            controller=ControllerSettings(),
            groups=GroupSettings(offsets_topic_num_partitions=1),
        )
        self.world.look_interval_s = 5.0
        self.handled: list[Handled] = []
        self._random = Random(seed)

    def states(self, topic: str) -> list[PartitionState]:
        image = self.world.newest_image
        return list(image.topics[image.topic_ids[topic]].partitions)

    @property
    def coordinator(self) -> int:
        return self.states(OFFSETS_TOPIC)[0].leader

    async def create(self, admin: Admin, values: list[bytes], *, partitions: int = 1, lock_s: int = 30) -> None:
        """Of three nodes, each of the coordinator, the first partition and the dead letters has its own."""
        configs = {
            "share.auto.offset.reset": "earliest",
            "share.record.lock.duration.ms": f"{lock_s}000",
            "errors.deadletterqueue.topic.name": LETTERS,
            "errors.deadletterqueue.copy.record.enable": "true",
        }
        changes = [AlterableConfig(name=name, value=value) for name, value in configs.items()]
        await admin.list_consumer_group_offsets(GROUP)  # creates the coordinator's topic
        nodes = list(self.world.nodes)

        def replicas(step: int) -> tuple[int, ...]:
            return tuple([nodes[(self.coordinator + step + each) % len(nodes)] for each in range(len(nodes))])

        takes_letters = (("errors.deadletterqueue.group.enable", "true"),)
        await admin.create_topics(
            [
                NewTopic(name=TOPIC, assignments=tuple([(each, replicas(each)) for each in range(partitions)])),
                NewTopic(name=LETTERS, assignments=((0, replicas(1)),), configs=takes_letters),
                NewTopic(name="other", assignments=((0, replicas(0)),)),
            ]
        )
        await admin.alter_configs({ConfigResource(ResourceType.GROUP, GROUP): changes})
        await self.put(values)

    async def put(self, values: list[bytes]) -> None:
        partitions = len(self.states(TOPIC))
        async with self._producer() as producer:
            for at, value in enumerate(values):
                await producer.send_and_wait(TOPIC, value, partition=at % partitions)

    def slow_down(self, sync_s: float) -> None:
        for node in self.world.nodes.values():
            node.disk.sync_s = (0.95 * sync_s, 1.05 * sync_s)

    async def keep_disks_busy(self) -> None:
        """A write then waits for the sync that is running, and for its own."""
        async with self._producer(delivery_timeout_ms=3_600_000) as producer:
            while True:
                await producer.send("other", b"x", partition=0)
                await asyncio.sleep(1)

    @asynccontextmanager
    async def running(self, *programs: Coroutine[Any, Any, None]) -> AsyncIterator[None]:
        async with asyncio.TaskGroup() as group:
            tasks = [group.create_task(each) for each in programs]
            try:
                yield
            finally:
                self.slow_down(0.001)
            for task in tasks:
                task.cancel()

    def _producer(self, **options: int) -> Producer:
        world = self.world
        return Producer(world.bootstrap, random=self._random, clock=world.client_clock, busy_poll_us=0, **options)

    @asynccontextmanager
    async def member(self, **options: int) -> AsyncIterator[ShareConsumer]:
        async with ShareConsumer(
            self.world.bootstrap, group_id=GROUP, random=self._random, busy_poll_us=0, **options
        ) as consumer:
            consumer.subscribe([TOPIC])
            yield consumer

    async def work(self, worker: int = 0) -> None:
        """Until it is cancelled."""

        async def handle(record: ShareRecord) -> None:
            value = record.value or b""
            self.handled.append(Handled(value, record.delivery_count, worker, self.world.loop.now))
            if value.startswith(INVALID):
                raise RejectRecord("the job is invalid")

        async with self.member() as consumer:
            await consumer.run(handle)

    def finished(self) -> int:
        """The sum of the start offsets that the coordinator has. It is 0 while the coordinator loads."""
        if (shard := self.world.nodes[self.coordinator].node.parts.groups.serving(GROUP)) is None:
            return 0
        states = [each.snapshot for topic in shard.share_states.stored(GROUP, None) for each in topic.partitions]
        return sum([snapshot.summary(each).start_offset for each in states if each])

    async def letters(self) -> list[bytes | None]:
        place, found = TopicPartition(LETTERS, 0), []
        async with Consumer(self.world.bootstrap, random=self._random, busy_poll_us=0) as consumer:
            end = (await consumer.end_offsets([place]))[place]
            consumer.assign([place])
            consumer.seek_to_beginning()
            while len(found) < end:
                found += [value for each in await consumer.poll_values(1_000) for value in each.values]
        return found
