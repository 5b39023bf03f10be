"""One seed: a group with members of both protocols, changing topics, a coordinator that moves, and all faults.

`python -m tests.simulation --scenario groups` runs many seeds.
"""

from __future__ import annotations

import asyncio
from random import Random
from typing import Any

from raftkafka.model.errors import ErrorCode
from raftkafka.model.ids import GroupId
from raftkafka.model.topics import OFFSETS_TOPIC, TRANSACTIONS_TOPIC
from raftkafka.settings.values import (
    ConsumerGroupSettings,
    ControllerSettings,
    GroupSettings,
    LogSettings,
)
from tests.simulation.consumer_groups import checks, log
from tests.simulation.consumer_groups.classic import noting_new_members
from tests.simulation.consumer_groups.deployment import Deployment
from tests.simulation.consumer_groups.group import Group
from tests.simulation.consumer_groups.history import GroupHistory
from tests.simulation.consumer_groups.reloading import Reloader
from tests.simulation.consumer_groups.tool import Tool
from tests.simulation.consumer_groups.topics import Topics
from tests.simulation.moves import Moves
from tests.simulation.run import Feature, Run, Scenario, Tally, configure
from tests.simulation.storm import Storm
from tests.simulation.world import World


def make_world(seed: int, random: Random) -> World:
    world = World(
        seed=seed,
        log=LogSettings(min_insync_replicas=2, index_interval_bytes=200, cleaner_backoff_ms=1_000),
        # An idle Raft would otherwise take a quarter of the run's processor time.
        controller=ControllerSettings(raft_heartbeat_ms=200, election_timeout_min_ms=650, election_timeout_max_ms=900),
        groups=GroupSettings(offsets_topic_num_partitions=1),
    )
    world.look_interval_s = 1.0  # this scenario does not check the replicas
    configure(world.nodes.values(), "transactions", abort_interval_ms=500, topic_num_partitions=1)
    return world


class ConsumerGroup(Feature):
    """The members of one group, their topics, and the tools that watch them. `of_topics` are arguments of `Topics`."""

    def __init__(self, run: Run, **of_topics: Any) -> None:
        super().__init__(run)
        world, random = self.world, self.random
        consumer = ConsumerGroupSettings(
            session_timeout_ms=run.choices.choice([1_500, 2_000, 3_000]),
            heartbeat_interval_ms=run.choices.choice([None, None, 250]),
            assignment_interval_ms=run.choices.choice([None, None, 700]),
            assignors=run.choices.choice([("uniform", "range"), ("range", "uniform")]),
        )
        configure(
            world.nodes.values(),
            "groups",
            min_session_timeout_ms=500,
            initial_rebalance_delay_ms=100,
            consumer=consumer,
        )
        self.topics = Topics(world, self.new_random(), self.actions, **of_topics)
        self.group = Group(
            group_id=GroupId("app"),
            world=world,
            topics=self.topics,
            history=GroupHistory(deleted_at=self.topics.deleted_at, grown_at=self.topics.grown_at),
            actions=self.actions,
            session_s=consumer.session_timeout_ms / 1000,
            rebalance_s=random.choice([1.5, 2.0, 3.0]),
            loss_chance=random.choice([0.0, 0.04, 0.08, 0.15]),
            mischief=random.choice([0.5, 1.5, 3.0]),
            has_transactions=random.random() < 0.25,
        )
        run.observers.append(log.noting_appends(self.group))
        run.observers.append(noting_new_members(self.group))

    async def set_up(self) -> None:
        await self.run.client(self.topics.create())

    async def start(self) -> None:
        self._deployment = Deployment(self.group, self.new_random())
        self._deployment.start()
        self._tool, self._reloader = Tool(self._deployment, self.new_random()), Reloader(self.group, self.new_random())
        self._watching = [self.run.client(self.topics.change()), self.run.client(self._tool.watch())]
        self.run.background(self._reloader.run())

    async def calm(self) -> None:
        self.topics.is_changing = False
        self.group.is_calm = True

    async def stop(self) -> None:
        await asyncio.gather(*self._watching)
        await self.run.client(self._tool.see_it_settle())
        await self._reloader.compare_at_rest()
        await asyncio.wait([self.run.client(self._deployment.stop())], timeout=1)
        await self._reloader.compare_at_rest()

    def violations(self) -> list[str]:
        return checks.violations(self.group.history)

    def tally(self) -> Tally:
        history = self.group.history
        accepted = sum(each.code is ErrorCode.NONE for each in history.commits)
        return Tally(accepted, len(history.commits) - accepted, len(history.reads))


class Failovers(Storm):
    """Faults and reassignments that move the coordinator, and the settings that decide how long this takes."""

    warm_up_s = 0.0

    def tune(self) -> None:
        nodes, choice = self.world.nodes.values(), self.run.choices.choice
        session_ms = choice([1_500, 3_000])
        configure(
            nodes, "controller", broker_session_timeout_ms=session_ms, broker_heartbeat_interval_ms=session_ms // 3
        )
        configure(nodes, "replica", lag_time_max_ms=choice([1_000, 3_000]))
        configure(nodes, "groups", offsets_topic_segment_bytes=choice([4, 16, 1_024]) << 10)
        configure(nodes, "groups", offsets_commit_timeout_ms=choice([500, 2_000]))
        # Groups change only while they have a coordinator, so most runs leave it more time than other scenarios do.
        self.faults.mean_pause_s = self.random.choice([0.6, 1.5, 1.5, 3.0])
        self.faults.mean_repair_s = self.random.choice([0.3, 0.3, 1.0, 2.0])
        super().tune()

    async def start(self) -> None:
        self._moves = Moves(self.world, self.new_random(), topic=OFFSETS_TOPIC, partitions=1, growing=[])
        await asyncio.sleep(0.5)
        if self.random.random() < 0.5:
            self._moves.mean_pause_s = 1.0
            self._moves.start()

    async def recover(self) -> None:
        await self._moves.stop()
        await super().recover()

    def problems(self) -> list[str]:
        """The other topics have one replica, which may have been on the disk that was lost."""
        return [each for each in super().problems() if each.startswith(("node", OFFSETS_TOPIC, TRANSACTIONS_TOPIC))]


SCENARIO = Scenario(
    shape=make_world, features=(ConsumerGroup, Failovers), faults_s=6.0, salt=0x848, invariants=("I17",)
)
