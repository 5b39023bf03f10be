"""The disks of a standby with three replicas follow the deletions of its source."""

from __future__ import annotations

import asyncio
from dataclasses import replace
from random import Random

import pytest

from raftkafka.client import Admin, NewTopic, Producer, TopicPartition
from raftkafka.model.api.links import LinkSettings
from raftkafka.services.links.leader.broker_copies import DISK_FULL
from tests.simulation.world import World

RECORD_BYTES = 20_000


class Standby:
    def __init__(self, segment_bytes: int) -> None:
        self.source = World(seed=1, nodes=1, prefix="source")
        self.target = World(seed=2, nodes=3, prefix="target", beside=self.source)
        for node in (*self.source.nodes.values(), *self.target.nodes.values()):
            log = replace(node.settings.log, segment_bytes=segment_bytes, retention_check_interval_ms=1_000)
            node.settings = replace(node.settings, log=log)

    def run(self, scenario) -> None:
        async def as_client() -> None:
            async with (
                Admin(self.source.bootstrap, random=Random(1)) as self.there,
                Admin(self.target.bootstrap, random=Random(2)) as self.here,
            ):
                await self.there.create_topics([NewTopic(name="t", num_partitions=1, replication_factor=1)])
                await self.write(b"expired", 60)
                await self.here.create_link("standby", LinkSettings(bootstrap_servers=self.source.bootstrap))
                await self.until(lambda: self.ends() == [60] * 3)
                await scenario()

        async def everything() -> None:
            for world in (self.source, self.target):
                for node_id in world.nodes:
                    world.boot(node_id)
                await self.until(world.ready)
            await self.source.as_client(as_client())

        assert self.source.run(everything()).unexpected + self.target.history.unexpected == []

    async def until(self, condition) -> None:
        assert await self.source.until(condition, timeout_s=90)

    async def write(self, word: bytes, count: int) -> None:
        clock = self.source.client_clock
        async with Producer(self.source.bootstrap, random=Random(count), clock=clock, busy_poll_us=0) as producer:
            for _ in range(count):
                await producer.send_and_wait("t", word.ljust(RECORD_BYTES), partition=0)
                await asyncio.sleep(0.1)

    def replicas(self):
        return [each for node in self.target.nodes.values() for each in node.partitions() if each.topic == "t"]

    def ends(self) -> list[int]:
        return [each.high_watermark for each in self.replicas()]

    def holds(self, word: bytes) -> bool:
        files = [each for node in self.target.nodes.values() for each in node.disk.files()]
        return any(word in inode.content for path, inode in files if path.endswith(".log") and "/t-0/" in path)

    async def problem(self) -> str | None:
        return (await self.here.describe_links())[0].topics[0].problem


@pytest.mark.parametrize("full", ["the leader", "a follower", "both followers", "all"])
def test_full_disks_free_what_the_source_deletes(full: str) -> None:
    standby = Standby(segment_bytes=200_000)

    async def scenario() -> None:
        leader = standby.replicas()[0].leader_id
        first, second = (each for each in standby.target.nodes if each != leader)
        ids = {"the leader": [leader], "a follower": [first], "both followers": [first, second]}
        for node_id in ids.get(full, standby.target.nodes):
            disk = standby.target.nodes[node_id].disk
            disk.capacity_bytes = disk.used_bytes + 10_000
        await standby.write(b"kept", 5)
        await asyncio.sleep(20)
        assert min(standby.ends()) == 60
        problem = await standby.problem()
        if full in ("the leader", "a follower"):
            assert problem is None
        else:
            assert "in-sync replicas" in problem or DISK_FULL in problem
        await standby.there.delete_records({TopicPartition("t", 0): 58})
        await standby.until(lambda: standby.ends() == [65] * 3)
        assert [each.log.log_start_offset for each in standby.replicas()] == [58] * 3
        await asyncio.sleep(3)
        assert await standby.problem() is None

    standby.run(scenario)


@pytest.mark.parametrize("kept", [0, 70])
def test_deleted_records_leave_the_active_segment_of_every_replica(kept: int) -> None:
    standby = Standby(segment_bytes=1 << 30)

    async def scenario() -> None:
        await standby.write(b"kept", kept)
        assert standby.holds(b"expired")
        await standby.there.delete_records({TopicPartition("t", 0): 60})
        await standby.until(lambda: not standby.holds(b"expired"))
        assert standby.holds(b"kept") == bool(kept)
        await standby.write(b"later", 1)
        await standby.until(lambda: standby.ends() == [61 + kept] * 3)

    standby.run(scenario)
