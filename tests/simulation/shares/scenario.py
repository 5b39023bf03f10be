"""One seed: the workers of a share group, producers, an operator, leaders and coordinators that move, and all faults.

`python -m tests.simulation --scenario shares` runs many seeds.
"""

from __future__ import annotations

import asyncio
import time
from collections import Counter
from dataclasses import replace
from itertools import count, pairwise
from random import Random
from typing import Final

from raftkafka.model.errors import ErrorCode
from raftkafka.model.settings.values import (
    ControllerSettings,
    GroupSettings,
    LogSettings,
    ReplicaSettings,
    ShareGroupSettings,
    TransactionSettings,
)
from tests.simulation import run
from tests.simulation.faults import Faults
from tests.simulation.shares import checks, producers
from tests.simulation.shares.history import Rules, ShareHistory, Stored
from tests.simulation.shares.logs import Logs
from tests.simulation.shares.operator import Operator
from tests.simulation.shares.queue import GROUP, Queue
from tests.simulation.shares.worker import Worker
from tests.simulation.world import CLIENTS, World

FAULTS_S: Final = 2.0
DRAIN_S: Final = run.HEAL_S
"""S1: time for the cluster to heal, for old members to expire, and for transactions, locks and back-offs to end."""


def some_rules(random: Random) -> Rules:
    backoff_s = random.choice([0.0, 0.0, 0.05, 0.2])
    return Rules(
        lock_s=random.choice([0.3, 0.6, 1.2]),
        limit=random.choice([2, 3, 5]),
        locks_max=random.choice([3, 8, 2_000]),
        backoff_s=backoff_s,
        backoff_max_s=random.choice([0.3, 0.6]),
        is_read_committed=random.random() < 0.5,
        reset_policy=random.choice(["earliest", "earliest", "latest", "latest", "by_duration:PT1S"]),
        has_letters=random.random() < 0.6,
        copies_records=random.random() < 0.5,
        is_compacted=random.random() < 0.15,
    )


def make_world(seed: int, rules: Rules, *, readable: bool = False) -> World:
    random = Random(seed ^ 0x932)
    share = ShareGroupSettings(
        session_timeout_ms=1_500,
        record_lock_duration_ms=round(rules.lock_s * 1000),
        partition_max_record_locks=rules.locks_max,
    )
    world = World(
        seed=seed,
        readable=readable,
        log=LogSettings(min_insync_replicas=2, index_interval_bytes=200, cleaner_backoff_ms=1_000),
        replica=ReplicaSettings(lag_time_max_ms=1_500, fetch_wait_max_ms=1_000),
        controller=ControllerSettings(
            broker_session_timeout_ms=1_500,
            broker_heartbeat_interval_ms=500,
            raft_heartbeat_ms=200,
            election_timeout_min_ms=650,
            election_timeout_max_ms=900,
        ),
        groups=GroupSettings(
            offsets_topic_num_partitions=1,
            offsets_topic_segment_bytes=random.choice([4, 1_024]) << 10,
            offsets_commit_timeout_ms=random.choice([500, 2_000]),
            share=share,
        ),
    )
    world.look_interval_s = 5.0  # this scenario does not check the replicas
    for node in world.nodes.values():
        transactions = TransactionSettings(abort_interval_ms=1_000, topic_num_partitions=1)
        node.settings = replace(node.settings, transactions=transactions)
    return world


class Scenario:
    def __init__(self, world: World, rules: Rules) -> None:
        self.world = world
        self.random = Random(world.random.getrandbits(64))
        self.history = ShareHistory(rules=rules)
        self.queue = Queue(world=world, history=self.history, mischief=self.random.choice([0.3, 1.0, 2.0]))
        self._workers = count(1)

    def _random(self) -> Random:
        return Random(self.random.getrandbits(64))

    async def run(self, *, faults_s: float, faults: tuple[str, ...] | None, without: tuple[str, ...]) -> None:
        world, random = self.world, self.random
        storm = Faults(world, self._random(), names=faults, without=without)
        storm.mean_pause_s = random.choice([0.5, 1.0, 1.5])
        storm.mean_repair_s = random.choice([0.3, 0.3, 1.0, 2.0])
        world.network.delay_s = random.choice([0.0001, 0.0005, 0.005])
        for node_id in world.nodes:
            world.boot(node_id)
        if not await world.until(world.ready, timeout_s=run.FORM_S):
            self.history.unexpected.append("the cluster did not form")
            return
        supervising = world.loop.create_task(storm.supervise())
        operator = Operator(self.queue, self._random())
        await world.as_client(operator.admin.start())
        await world.as_client(operator.set_up())
        await world.until(self._is_configured, timeout_s=run.FORM_S)
        writing = [world.as_client(producers.produce(self.queue, self._random()))]
        if not self.history.rules.is_compacted and random.random() < (
            0.7 if self.history.rules.is_read_committed else 0.1
        ):
            writing.append(world.as_client(producers.transact(self.queue, self._random())))
        working = [world.as_client(self._keep_worker(self._random())) for _ in range(random.choice([2, 3, 3]))]
        await world.until(lambda: self.queue.has_had_member, timeout_s=run.FORM_S)
        world.tell(f"faults from here on: {', '.join(storm.names)}, every {storm.mean_pause_s:g} s")
        working += [world.as_client(operator.move_leaders()), world.as_client(operator.disturb())]
        working.append(world.loop.create_task(storm.run()))
        await asyncio.sleep(faults_s)
        _end(working)
        storm.heal()
        self.queue.is_calm = True
        await world.as_client(self._come_to_rest(operator, writing))
        _end([supervising, *writing])

    def _is_configured(self) -> bool:
        return all(each.node and GROUP in each.node.image.group_configs for each in self.world.nodes.values())

    async def _keep_worker(self, random: Random) -> None:
        while True:
            await self._worker().live(random.choice([0.7, 2.0, 10.0]) * random.uniform(0.5, 1.5))
            await asyncio.sleep(random.choice([0.01, 0.3]))

    def _worker(self) -> Worker:
        return Worker(self.queue, self._random(), f"w{next(self._workers)}")

    async def _come_to_rest(self, operator: Operator, writing: list[asyncio.Task[None]]) -> None:
        """Read the lag of what the faults have left. Then one worker accepts all of it."""
        world, history = self.world, self.history
        try:
            async with asyncio.timeout(DRAIN_S):
                await operator.create_letters_topic()
                await asyncio.gather(*writing)
                await operator.read_lag()
                working = asyncio.create_task(self._worker().live(2 * DRAIN_S))
                try:
                    await world.until(lambda: not self._undone(), timeout_s=2 * DRAIN_S)
                finally:
                    _end([working])
                await operator.read_lag()
        except TimeoutError:
            history.undone.append(f"after {DRAIN_S:g} s without faults: {self._undone() or 'a client is stuck'}")
        else:
            for node in world.nodes.values():
                world.network.reset(node.host, CLIENTS)  # a cut may have hidden the end of a connection
            if not await world.until(lambda: not self._sessions(), timeout_s=DRAIN_S):
                history.unbounded.append(f"{self._sessions()} sessions outlive their connections")

    def _undone(self) -> list[str]:
        found = []
        for partition in range(len(self.queue.topic.partitions)):
            state, end = (self.history.states[partition] or [Stored(0)])[-1], len(self.history.logs[partition])
            if state.start_offset < end:
                found.append(f"{partition} is at {state.start_offset} of {end}")
        return found

    def _sessions(self) -> int:
        nodes = [each.node for each in self.world.nodes.values() if each.is_up and each.node and each.node._parts]
        return sum(len(each.parts.shares.sessions) for each in nodes)


def _end(tasks: list[asyncio.Task[None]]) -> None:
    """A task that has failed must not go unnoticed."""
    for task in tasks:
        if not task.cancel() and not task.cancelled():
            task.result()


def _counts(history: ShareHistory) -> Counter[str]:
    counts = Counter({"letters": len(history.letters), "lags read": len(history.lags)})
    for each in history.acknowledged:
        if each.code is ErrorCode.NONE:
            counts.update(f"confirmed {kind.name}" for kind in each.types.values())
        else:
            counts[f"acknowledgements with {'no response' if each.code is None else each.code.name}"] += 1
    counts["deliveries repeated"] = sum(each.number > 1 for each in history.delivered)
    counts["deliveries at the limit"] = sum(each.number == history.rules.limit for each in history.delivered)
    for partition, states in history.states.items():
        hosts = [history.leaders.get((partition, each.leader_epoch)) for each in states if each.claim]
        counts["new leaders"] += sum(one != two for one, two in pairwise(hosts))
    return counts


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
    rules = some_rules(Random(seed ^ 0x1191))
    world = make_world(seed, rules, readable=readable)
    world.tell(str(rules))
    scenario = Scenario(world, rules)
    with Logs(scenario.queue).copying():
        told = world.run(scenario.run(faults_s=faults_s, faults=faults, without=without))
    history = scenario.history
    history.unexpected += told.unexpected
    if told.led:
        topic_id = scenario.queue.topic.topic_id
        history.leaders = {(e.partition[1], e.leader_epoch): e.node for e in told.led if e.partition[0] == topic_id}
    actions = scenario.queue.actions + _counts(history)
    actions["runs with a new leader"] = min(1, actions["new leaders"])
    actions["runs with a new coordinator"] = min(1, actions["new coordinators"])
    codes = [each.code for each in history.acknowledged for _ in each.types]
    return run.Outcome(
        seed=seed,
        violations=checks.violations(history),
        hash=world.hash,
        story=world.story,
        faults=world.faults_injected,
        acknowledged=codes.count(ErrorCode.NONE),
        unacknowledged=len(codes) - codes.count(ErrorCode.NONE),
        read=len(history.delivered),
        stranded=False,
        virtual_s=world.loop.now - 1_000,
        real_s=time.perf_counter() - began,
        actions=dict(+actions),
    )
