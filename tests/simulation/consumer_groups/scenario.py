"""One seed: a group with members of both protocols, changing topics, a coordinator that moves, and all faults.

`python -m tests.simulation --scenario groups` runs many seeds.
"""

from __future__ import annotations

import asyncio
import time
from collections import Counter
from dataclasses import replace
from random import Random
from typing import Final

from raftkafka.model.errors import ErrorCode
from raftkafka.model.ids import GroupId
from raftkafka.model.settings.values import (
    ConsumerGroupSettings,
    ControllerSettings,
    GroupSettings,
    LogSettings,
    ReplicaSettings,
    TransactionSettings,
)
from raftkafka.model.topics import OFFSETS_TOPIC, TRANSACTIONS_TOPIC
from tests.simulation import run
from tests.simulation.consumer_groups import checks, log
from tests.simulation.consumer_groups.deployment import Deployment
from tests.simulation.consumer_groups.group import Group
from tests.simulation.consumer_groups.history import GroupHistory
from tests.simulation.consumer_groups.reloading import Reloader
from tests.simulation.consumer_groups.tool import Tool
from tests.simulation.consumer_groups.topics import Topics
from tests.simulation.faults import Faults
from tests.simulation.moves import Moves
from tests.simulation.world import World

FAULTS_S: Final = 6.0


def make_world(seed: int, *, readable: bool = False) -> World:
    random = Random(seed ^ 0x848)
    consumer = ConsumerGroupSettings(
        session_timeout_ms=random.choice([1_500, 2_000, 3_000]),
        heartbeat_interval_ms=random.choice([None, None, 250]),
        assignment_interval_ms=random.choice([None, None, 700]),
        assignors=random.choice([("uniform", "range"), ("range", "uniform")]),
    )
    session_ms = random.choice([1_500, 3_000])
    world = World(
        seed=seed,
        readable=readable,
        log=LogSettings(min_insync_replicas=2, index_interval_bytes=200, cleaner_backoff_ms=1_000),
        replica=ReplicaSettings(lag_time_max_ms=random.choice([1_000, 3_000])),
        controller=ControllerSettings(
            broker_session_timeout_ms=session_ms,
            broker_heartbeat_interval_ms=session_ms // 3,
            # An idle Raft would otherwise take a quarter of the run's processor time.
            raft_heartbeat_ms=200,
            election_timeout_min_ms=650,
            election_timeout_max_ms=900,
        ),
        groups=GroupSettings(
            min_session_timeout_ms=500,
            initial_rebalance_delay_ms=100,
            offsets_topic_num_partitions=1,
            offsets_topic_segment_bytes=random.choice([4, 16, 1_024]) << 10,
            offsets_commit_timeout_ms=random.choice([500, 2_000]),
            consumer=consumer,
        ),
    )
    world.look_interval_s = 1.0  # this scenario does not check the replicas
    for node in world.nodes.values():
        transactions = TransactionSettings(abort_interval_ms=500, topic_num_partitions=1)
        node.settings = replace(node.settings, transactions=transactions)
    return world


class Scenario:
    def __init__(self, world: World) -> None:
        self.world = world
        self.random = random = Random(world.random.getrandbits(64))
        self.actions: Counter[str] = Counter()
        self.topics = Topics(world, self._random(), self.actions)
        self.group = Group(
            group_id=GroupId("app"),
            world=world,
            topics=self.topics,
            history=GroupHistory(deleted_at=self.topics.deleted_at),
            actions=self.actions,
            session_s=world.nodes[1].settings.groups.consumer.session_timeout_ms / 1000,
            rebalance_s=random.choice([1.5, 2.0, 3.0]),
            loss_chance=random.choice([0.0, 0.04, 0.08, 0.15]),
            mischief=random.choice([0.5, 1.5, 3.0]),
            has_transactions=random.random() < 0.25,
        )
        self.not_healed = ""

    def _random(self) -> Random:
        return Random(self.random.getrandbits(64))

    async def run(self, *, faults_s: float, faults: tuple[str, ...] | None, without: tuple[str, ...]) -> None:
        world, random = self.world, self.random
        storm = Faults(world, self._random(), names=faults, without=without)
        # Groups change only while they have a coordinator, so most runs leave it more time than other scenarios do.
        storm.mean_pause_s = random.choice([0.6, 1.5, 1.5, 3.0])
        storm.mean_repair_s = random.choice([0.3, 0.3, 1.0, 2.0])
        world.network.delay_s = random.choice([0.0001, 0.0005, 0.005])
        for node_id in world.nodes:
            world.boot(node_id)
        if not await world.until(world.ready, timeout_s=run.FORM_S):
            self.not_healed = "the cluster did not form"
            return
        await world.as_client(self.topics.create())
        deployment = Deployment(self.group, self._random())
        deployment.start()
        tool, reloader = Tool(deployment, self._random()), Reloader(self.group, self._random())
        watching = [world.as_client(self.topics.change()), world.as_client(tool.watch())]
        reloading = world.loop.create_task(reloader.run())
        moves = Moves(world, self._random(), topic=OFFSETS_TOPIC, partitions=1, growing=[])
        await asyncio.sleep(0.5)
        if random.random() < 0.5:
            moves.mean_pause_s = 1.0
            moves.start()
        world.tell(f"faults from here on: {', '.join(storm.names)}, every {storm.mean_pause_s:g} s")
        striking = world.loop.create_task(storm.run())
        supervising = world.loop.create_task(storm.supervise())
        await asyncio.sleep(faults_s)
        striking.cancel()
        storm.heal()
        self.topics.is_changing = False
        self.group.is_calm = True
        await moves.stop()
        if await self._heals():
            await asyncio.gather(*watching)
            await world.as_client(tool.see_it_settle())
            await reloader.compare_at_rest()
            await asyncio.wait([world.as_client(deployment.stop())], timeout=1)
            await reloader.compare_at_rest()
        supervising.cancel()
        reloading.cancel()

    async def _heals(self) -> bool:
        def incomplete() -> list[str]:
            """The other topics have one replica, which may have been on the disk that was lost."""
            return [
                each
                for each in run._incomplete(self.world)
                if each.startswith(("node", OFFSETS_TOPIC, TRANSACTIONS_TOPIC))
            ]

        if not await self.world.until(lambda: self.world.ready() and not incomplete(), timeout_s=run.HEAL_S):
            self.not_healed = f"the cluster is not whole after {run.HEAL_S:g} s: {incomplete()}"
        return not self.not_healed


def simulate(
    seed: int,
    *,
    readable: bool = False,
    faults_s: float = FAULTS_S,
    faults: tuple[str, ...] | None = None,
    without: tuple[str, ...] = (),
) -> run.Outcome:
    """Run one seed and check everything."""
    began = time.perf_counter()
    world = make_world(seed, readable=readable)
    scenario = Scenario(world)
    with log.noting_appends(scenario.group):
        told = world.run(scenario.run(faults_s=faults_s, faults=faults, without=without))
    history = scenario.group.history
    history.unexpected += told.unexpected
    violations = checks.violations(history)
    violations += [f"I17: {scenario.not_healed}"] if scenario.not_healed else []
    codes = [each.code for each in history.commits]
    return run.Outcome(
        seed=seed,
        violations=violations,
        hash=world.hash,
        story=world.story,
        faults=world.faults_injected,
        acknowledged=codes.count(ErrorCode.NONE),
        unacknowledged=len(codes) - codes.count(ErrorCode.NONE),
        read=len(history.reads),
        stranded=False,
        virtual_s=world.loop.now - 1_000,
        real_s=time.perf_counter() - began,
        actions=dict(+scenario.actions),
    )
