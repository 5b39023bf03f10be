"""One seed: the shipped workers do jobs through deploys and kills, first on a calm cluster and then under all faults.

`python -m tests.simulation --scenario jobs` runs many seeds.
"""

from __future__ import annotations

import asyncio
import contextlib
from collections import Counter
from collections.abc import Iterator
from math import inf
from random import Random
from typing import Any, Final

from raftkafka.coordinators.groups.shard import GroupShard
from raftkafka.coordinators.rules.shares import snapshot
from raftkafka.settings.values import ShareGroupSettings
from raftkafka.storage.cleanup.log_cleanup import LogCleanup
from tests.simulation.health import FORM_S, HEAL_S
from tests.simulation.jobs import checks
from tests.simulation.jobs.fleet import Fleet
from tests.simulation.jobs.history import Counted, Job, JobHistory
from tests.simulation.jobs.producers import JobSource
from tests.simulation.jobs.worker import REQUEST_S
from tests.simulation.observers import replaced_on
from tests.simulation.run import Feature, Run, Scenario, Tally, configure, until_none
from tests.simulation.shares.history import Deletion, Rules, ShareHistory
from tests.simulation.shares.logs import Logs
from tests.simulation.shares.operator import Operator
from tests.simulation.shares.queue import GROUP, LETTERS_TOPIC, TOPIC, Queue
from tests.simulation.shares.scenario import ShortStorm, make_world
from tests.simulation.storm import Storm

CALM_S: Final = 2.0
"""The time before the faults."""
SETTLE_S: Final = REQUEST_S + 1.0
"""After a recovery, the requests, locks and back-offs from the time of the faults end within this time."""
_RETENTION: Final = {"retention.ms": "400", "segment.ms": "200"}


def some_rules(random: Random) -> Rules:
    return Rules(
        lock_s=random.choice([0.4, 0.8]),
        limit=random.choice([2, 3, 5]),
        backoff_s=random.choice([0.0, 0.0, 0.05]),
        backoff_max_s=0.2,
        reset_policy=random.choice(["earliest", "latest"]),
        has_letters=random.random() < 0.5,
    )


class Jobs(Feature):
    """With the reset policy `latest`, the topic is created after the subscription. Either way, every job is due."""

    def __init__(self, run: Run) -> None:
        super().__init__(run)
        rules, nodes = some_rules(run.choices), self.world.nodes.values()
        share = ShareGroupSettings(session_timeout_ms=1_500, record_lock_duration_ms=round(rules.lock_s * 1000))
        configure(nodes, "groups", share=share)
        configure(nodes, "log", retention_check_interval_ms=300)
        self.world.tell(str(rules))
        self.history = JobHistory(shares=ShareHistory(rules=rules))
        self.queue = Queue(world=self.world, history=self.history.shares, mischief=0.0, actions=self.actions)
        self._fleet = Fleet(self.queue, self.history, self.new_random())
        self._disturbing: list[asyncio.Task[None]] = []
        run.history.letters.add(LETTERS_TOPIC)
        run.observers += [Logs(self.queue).copying(), self._noting_deletions()]

    async def set_up(self) -> None:
        await self.run.client(self._set_up())

    async def _set_up(self) -> None:
        self._operator = operator = Operator(self.queue, self.new_random())
        await operator.admin.start()
        await operator.configure_group()
        if self.random.random() < 0.7:
            await operator.create_letters_topic()
        is_topic_late = self.history.shares.rules.reset_policy == "latest"
        if not is_topic_late:
            await self._create_topic()
        self._supervising = self.run.background(self._fleet.supervise())
        await until_none(self.world, lambda: not self.queue.has_had_member, "no worker has joined", timeout_s=FORM_S)
        if is_topic_late:
            await self._create_topic()
            shares, partitions = self.history.shares, range(len(self.queue.topic.partitions))
            shares.added.update(partitions)
            shares.created_at = dict.fromkeys(partitions, self.queue.now)

    async def _create_topic(self) -> None:
        count, configs = self.random.choice([1, 2, 2, 4]), _RETENTION if self.random.random() < 0.25 else None
        await self._operator.admin.create_topic(TOPIC, num_partitions=count, configs=configs)
        self._source = JobSource(self.queue, self.new_random())
        await self._source.producer.start()
        self._disturbing.append(self.run.client(self._source.run()))

    async def start(self) -> None:
        self._disturbing.append(self.run.client(self._fleet.disturb()))
        if self.random.random() < 0.5:
            self._disturbing.append(self.run.client(self._operator.change_topic()))
        self.history.calm.append((self.queue.now, self.queue.now + CALM_S))
        await asyncio.sleep(CALM_S)

    async def strike(self) -> None:
        self._disturbing.append(self.run.client(self._fleet.pause_some()))
        if self.random.random() < 0.5:
            self._disturbing.append(self.run.client(self._operator.move_leaders()))

    async def calm(self) -> None:
        for task in self._disturbing:
            task.cancel()

    async def finish(self) -> None:
        await self.run.client(self._finish())

    async def _finish(self) -> None:
        world, history = self.world, self.history
        history.calm.append((self.queue.now + SETTLE_S, inf))
        await self._operator.create_letters_topic()
        if self.random.random() < 0.2:  # the workers that have seen the faults must be as quick as before
            await asyncio.sleep(SETTLE_S)
            self._source.send_burst()
        await self._source.producer.stop()
        if not await world.until(lambda: not self.queue.undone(), timeout_s=HEAL_S):
            history.shares.undone.append(f"after {HEAL_S:g} s without faults: {self.queue.undone()}")
            return
        await until_none(world, lambda: not self._coordinators(), "the group has no coordinator", timeout_s=HEAL_S)
        [topic] = self._coordinators()[0].share_states.stored(GROUP, None)
        for each in [each for each in topic.partitions if each.snapshot]:
            losses = snapshot.summary(each.snapshot).losses
            history.counted[each.partition] = Counted(losses.given_up, losses.expired)
        self._supervising.cancel()
        for each in self._fleet.workers:
            each.drain()
        await until_none(world, lambda: [each.life.name for each in self._fleet.workers], "workers still drain")

    def _coordinators(self) -> list[GroupShard]:
        nodes = [each.node for each in self.world.nodes.values() if each.is_ready]
        return [shard for each in nodes if (shard := each.parts.groups.serving(GROUP)) is not None]

    async def inspect(self) -> None:
        self.queue.note_leaders()
        self.actions += _counts(self.history)

    def violations(self) -> list[str]:
        return checks.violations(self.history)

    def tally(self) -> Tally:
        returned = sum(each.has_returned for each in self.history.attempts)
        return Tally(returned, len(self.history.attempts) - returned, len(self.history.shares.delivered))

    @contextlib.contextmanager
    def _noting_deletions(self) -> Iterator[None]:
        """Retention and DeleteRecords both raise the log start of a replica."""

        def make(original: Any) -> Any:
            def move_start(cleanup: LogCleanup, offset: int) -> bool:
                if has_moved := original(cleanup, offset):
                    for each in [each for node in self.world.nodes.values() for each in node.partitions()]:
                        if each.topic == TOPIC and each.log.cleanup is cleanup:
                            index, start = each.topic_partition.partition, each.log.log_start_offset
                            self.history.shares.deletions.append(Deletion(self.queue.now - 1e-9, index, start))
                            self.queue.tell(f"a replica of {index} starts at {start}")
                return has_moved

            return move_start

        with replaced_on({each.host for each in self.world.nodes.values()}, LogCleanup, "_move_start", make):
            yield


def _counts(history: JobHistory) -> Counter[str]:
    shares = history.shares
    counts = Counter(f"{Job.decode(each.value or b'').kind} jobs" for log in shares.logs.values() for each in log)
    counts.update(f"sent {kind.name}" for each in shares.acknowledged for kind in each.types.values())
    counts["letters"] = len(shares.letters)
    counts["workers killed by a job"] = sum(each.killer is not None for each in history.lives)
    counts["jobs given up"] = sum(each.given_up for each in history.counted.values())
    counts["jobs expired"] = sum(each.expired for each in history.counted.values())
    return counts


class StormAfterCalm(ShortStorm):
    async def recover(self) -> None:
        await Storm.recover(self)


SCENARIO = Scenario(shape=make_world, features=(Jobs, StormAfterCalm), faults_s=1.5, salt=0x70B5, invariants=("I17",))
