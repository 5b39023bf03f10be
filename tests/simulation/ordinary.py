"""The scenario `cluster`: the shipped producers and consumers, a group, reassignments and all faults.

A run has three voters, and sometimes an observer. Two producers write with `acks=all`, and two consumers read, in
Kafka's protocol and in the native one. The topic has two partitions, three replicas and `min.insync.replicas=2`. Some
runs add a consumer group, or create, compact and delete other topics. After the faults, the cluster has 40 seconds to
recover.
"""

from __future__ import annotations

import asyncio
from functools import partial
from random import Random

from raftkafka.model.ids import TopicIdPartition
from raftkafka.settings.values import (
    ControllerSettings,
    FlushPolicy,
    GroupSettings,
    LogSettings,
    ReplicaSelector,
    ReplicaSettings,
)
from tests.simulation import health, observers, starvation
from tests.simulation.groups import ClassicGroup
from tests.simulation.moves import Moves, Reassignments
from tests.simulation.run import Feature, Run, Scenario, StuckError, until_none
from tests.simulation.storm import Storm
from tests.simulation.workload import CHURNED, PARTITIONS, TOPIC, Workload
from tests.simulation.world import World

GROUP_EVERY = 3
"""Only the multiples of this seed have a group."""
WATERMARK_S = 5.0
"""I17: followers learn the high watermark within this time, even if nothing is written."""


def make_world(seed: int, random: Random) -> World:
    session_ms = random.choice([1_500, 3_000, 9_000])
    return World(
        seed=seed,
        log=LogSettings(
            min_insync_replicas=2,
            segment_bytes=random.choice([8 << 10, 64 << 10, 1 << 20]),
            index_interval_bytes=random.choice([200, 4096]),
            cleaner_backoff_ms=1_000,
            flush_policy=random.choices(list(FlushPolicy), [8, 2, 2])[0],
        ),
        replica=ReplicaSettings(
            lag_time_max_ms=random.choice([1_000, 3_000, 10_000]),
            fetch_wait_max_ms=random.choice([100, 500]),
            fetch_max_bytes=random.choice([4 << 10, 1 << 20]),
            high_watermark_checkpoint_interval_ms=random.choice([500, 5_000]),
        ),
        controller=ControllerSettings(
            broker_session_timeout_ms=session_ms,
            broker_heartbeat_interval_ms=session_ms // 4,
            snapshot_min_entries=random.choice([20, 200, 20_000]),
            leader_imbalance_check_interval_s=random.choice([1, 5, 300]),
        ),
        groups=GroupSettings(
            min_session_timeout_ms=500,
            initial_rebalance_delay_ms=300,
            offsets_topic_num_partitions=1,
            offsets_topic_segment_bytes=4 << 10,
            offsets_commit_timeout_ms=2_000,
        ),
        observers=random.choice([0, 0, 1]),
        replica_selector=random.choice([ReplicaSelector.LEADER, ReplicaSelector.RACK_AWARE]),
    )


class Records(Feature):
    """The clients of `Workload`."""

    def __init__(self, run: Run) -> None:
        super().__init__(run)
        self.workload = Workload(
            self.world, self.new_random(), burst_per_s=self.random.choices([20, 100, 400], [12, 5, 3])[0]
        )

    async def boot(self) -> None:
        self.world.network.piece_chance = self.random.choice([0.0, 0.05, 0.5])

    async def set_up(self) -> None:
        run = self.run
        await run.client(self.workload.create_topic())
        if "starve" in run.feature(Storm).faults.names:
            await starvation.trial(self.world, self.workload, Random(run.seed ^ 0x510))
        if Random(run.seed ^ 0xC0DE).random() < 0.4:
            await run.client(self.workload.create_compacted_topic())

    async def start(self) -> None:
        churn, replacing = self.random.random() < 0.5, self.random.random() < 0.6
        self.workload.start(churn=churn, replace_voters=replacing and len(self.world.nodes) > 3)

    async def stop(self) -> None:
        # Check before anything is written: a new record would propagate the watermark.
        uninformed = partial(_uninformed, self.world, _committed(self.world))
        await until_none(self.world, uninformed, "replicas do not learn what is committed", timeout_s=WATERMARK_S)
        if not await self.run.client(self.workload.prove_progress(timeout_s=15)):
            raise StuckError("records are not acknowledged")
        self.world.tell("healed; the producers end")
        await self.run.client(self.workload.stop())

    async def finish(self) -> None:
        world = self.world
        await health.come_to_rest(world, world.nodes.values())
        ends = {partition: end for partition, end in health.high_watermarks(world).items() if partition[0] == TOPIC}
        if len(ends) != PARTITIONS or not await self.run.client(self.workload.read_everything(ends, timeout_s=15)):
            raise StuckError(f"the last reader did not get to the end of {ends}")
        # Let the nodes drop the connections that clients have closed, and their pending responses.
        await asyncio.sleep(2)
        observers.look_at_loads(world, idle=True)

    async def inspect(self) -> None:
        if self.run.history.stranded:
            self.world.tell("a partition is stranded on a damaged disk")
        else:
            await health.read_replicas(self.world)


class MovingRecords(Reassignments):
    def choose(self) -> Moves:
        growing = CHURNED if self.run.feature(Records).workload.churning else []
        return Moves(self.world, self.new_random(), topic=TOPIC, partitions=PARTITIONS, growing=growing)


def _committed(world: World) -> dict[TopicIdPartition, int]:
    """The high watermark of every leader."""
    return {
        partition.topic_partition: partition.high_watermark
        for node in world.nodes.values()
        for partition in node.partitions()
        if partition.is_leader
    }


def _uninformed(world: World, committed: dict[TopicIdPartition, int]) -> list[str]:
    """Replicas whose high watermark has not reached `committed`."""
    return [
        f"{partition} on {node.host}: {partition.high_watermark} of {committed[partition.topic_partition]}"
        for node in world.nodes.values()
        for partition in node.partitions()
        if partition.high_watermark < committed.get(partition.topic_partition, 0)
    ]


SCENARIO = Scenario(
    shape=make_world,
    features=(
        partial(ClassicGroup, every=GROUP_EVERY, topic=TOPIC, partitions=PARTITIONS),
        Records,
        Storm,
        MovingRecords,
    ),
    faults_s=30.0,
    salt=0x5EED,
)
