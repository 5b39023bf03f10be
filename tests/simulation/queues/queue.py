"""A topic that names its share groups, its clients, and the check of what its replicas delete."""

from __future__ import annotations

import asyncio
from collections.abc import Iterator
from contextlib import suppress
from itertools import count
from random import Random
from typing import Final

from raftkafka.broker.partitions.partition import Partition
from raftkafka.client import Producer, ShareConsumer
from raftkafka.model.errors import RaftKafkaError
from raftkafka.model.queues import GROUPS_CONFIG
from tests.simulation.world import World

TOPIC: Final = "jobs"
PARTITIONS: Final = 2
GROUPS: Final = ("quick", "slow")
CONFIGS: Final = {GROUPS_CONFIG: ",".join(GROUPS), "segment.bytes": "1024"}
JOB: Final = bytes(200)


class Queue:
    """`accepted` has the partitions and offsets that each group's workers have accepted, confirmed or not."""

    def __init__(self, world: World, random: Random) -> None:
        self.world, self._random = world, random
        self.written = 0
        self.accepted: dict[str, set[tuple[int, int]]] = {each: set() for each in GROUPS}
        self.violations: list[str] = []
        self._checked_below = dict.fromkeys(range(PARTITIONS), 0)

    def replicas(self) -> list[Partition]:
        nodes = self.world.nodes.values()
        return [each for node in nodes for each in node.partitions() if each.topic == TOPIC and each.offline is None]

    @property
    def deleted(self) -> int:
        return sum(self._checked_below.values())

    def check(self) -> None:
        """Judge the offsets that some replica has deleted since the last call."""
        for replica in self.replicas():
            index, start = replica.topic_partition.partition, replica.log.log_start_offset
            for offset in range(self._checked_below[index], start):
                self.violations += [
                    f"S10: node {replica.node_id} has deleted {replica}@{offset} before group {group} finished it"
                    for group in GROUPS
                    if (index, offset) not in self.accepted[group]
                ]
            self._checked_below[index] = max(self._checked_below[index], start)

    async def watch(self) -> None:
        while True:
            self.check()
            await asyncio.sleep(0.05)

    def unfinished(self) -> Iterator[str]:
        for replica in self.replicas():
            index, offsets = replica.topic_partition.partition, range(replica.log.log_end_offset)
            for group in GROUPS:
                if any((index, each) not in self.accepted[group] for each in offsets):
                    yield f"{group} in {replica}"

    async def write(self, *, jobs: int | None = None) -> None:
        """Without a number of `jobs`, until it is cancelled."""
        world = self.world
        async with Producer(world.bootstrap, random=self._new_random(), clock=world.client_clock, busy_poll_us=0) as it:
            for number in count() if jobs is None else range(jobs):
                with suppress(RaftKafkaError):
                    await it.send_and_wait(TOPIC, JOB, partition=number % PARTITIONS)
                    self.written += 1
                await asyncio.sleep(0.05)

    async def work(self, group: str, *, job_s: float = 0.0) -> None:
        """Until it is cancelled. It accepts the records of a poll in any order, so the start offset lags behind."""
        while True:
            with suppress(RaftKafkaError):
                async with self._member(group) as member:
                    member.subscribe([TOPIC])
                    while True:
                        await self._accept_some(member, group, job_s)
            await asyncio.sleep(0.2)

    async def _accept_some(self, member: ShareConsumer, group: str, job_s: float) -> None:
        records = await member.poll(500, max_records=5)
        self._random.shuffle(records)
        for record in records:
            await asyncio.sleep(job_s)
            self.accepted[group].add((record.partition, record.offset))
            member.acknowledge(record)
            await member.commit()

    def _member(self, group: str) -> ShareConsumer:
        return ShareConsumer(self.world.bootstrap, group_id=group, random=self._new_random(), busy_poll_us=0)

    def _new_random(self) -> Random:
        return Random(self._random.getrandbits(64))
