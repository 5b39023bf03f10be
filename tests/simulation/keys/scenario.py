"""One seed: serial and unique jobs, while nodes fail, leaders move, connections break, and workers drain or are killed.

`python -m tests.simulation --scenario keys` runs many seeds.
"""

from __future__ import annotations

import asyncio
from contextlib import suppress
from itertools import count
from random import Random
from typing import Any, Final

from raftkafka.client import Admin, ElectionType, Producer, TopicPartition
from raftkafka.coordinators.rules.shares.delivery import Delivery
from raftkafka.coordinators.shares.share_partition import SharePartition
from raftkafka.model.errors import RaftKafkaError
from raftkafka.model.job_keys import SERIAL_HEADER, UNIQUE_HEADER
from raftkafka.model.queues import GROUPS_CONFIG, KEYS_CONFIG, RATE_CONFIG
from raftkafka.model.topics import OFFSETS_TOPIC
from raftkafka.settings.values import ShareGroupSettings
from tests.simulation.keys import checks
from tests.simulation.keys.checks import Attempt, Job
from tests.simulation.keys.worker import GROUP, LOCK_S, TOPIC, Worker
from tests.simulation.mutations import _replaced
from tests.simulation.queues.scenario import DRAIN_S, StormWithRightClocks
from tests.simulation.run import Feature, Run, Scenario, StuckError, Tally, configure
from tests.simulation.schedules.site import Site
from tests.simulation.shares import scenario as shares
from tests.simulation.world import CLIENTS, World

WORKERS: Final = 3
SERIAL_KEYS: Final = (b"A", b"A", b"B", b"C")
UNIQUE_KEYS: Final = (b"x", b"y")


def make_world(seed: int, random: Random) -> World:
    world = shares.make_world(seed, random)
    share = ShareGroupSettings(
        session_timeout_ms=1_500, record_lock_duration_ms=round(LOCK_S * 1000), delivery_count_limit=10
    )
    configure(world.nodes.values(), "groups", share=share)
    return world


class KeyedJobs(Feature):
    """Half of the seeds give the topic a rate."""

    def __init__(self, run: Run) -> None:
        super().__init__(run)
        self._site = Site(self.world, self.new_random(), self.actions)
        self._per_s = self.random.choice([0, 8])
        self._jobs: list[Job] = []
        self._attempts: list[Attempt] = []
        self._departures: list[float] = []
        self._workers: list[Worker] = []
        self._names = count(1)
        run.observers.append(_replaced(SharePartition, "restart_locks", self._noting_departures))

    def _noting_departures(self, original: Any) -> Any:
        def restart_locks(share: SharePartition, delivery: Delivery, lock_s: float) -> None:
            if share.stored.is_open():  # a response that a deposed leader has held back is beyond the rule
                self._departures += [self.world.loop.now] * sum(it.last - it.first + 1 for it in delivery.acquired)
            original(share, delivery, lock_s)

        return restart_locks

    async def set_up(self) -> None:
        configs = {GROUPS_CONFIG: GROUP, KEYS_CONFIG: "true", RATE_CONFIG: f"{self._per_s}/s" if self._per_s else ""}
        await self.run.client(self._site.create(TOPIC, configs))

    async def start(self) -> None:
        self._hire()
        self._tasks = [self.run.client(self._write(self.new_random()))]

    async def strike(self) -> None:
        self._tasks.append(self.run.background(self._disturb(self.new_random())))
        self._tasks.append(self.run.client(self._move_leaders(self.new_random())))

    def _hire(self) -> None:
        self._workers = [each for each in self._workers if each.process.alive]
        while len(self._workers) < WORKERS:
            name = f"w{next(self._names)}"
            self._workers.append(Worker(self.world, name, self.new_random(), self._jobs, self._attempts))

    async def _write(self, random: Random) -> None:
        world = self.world
        async with Producer(world.bootstrap, random=random, clock=world.client_clock, busy_poll_us=0) as producer:
            while True:
                key = random.choice(SERIAL_KEYS + UNIQUE_KEYS)
                job = Job(number=len(self._jobs), key=key, is_serial=key in SERIAL_KEYS, sent_at=world.loop.now)
                self._jobs.append(job)
                headers = [(SERIAL_HEADER, b"") if job.is_serial else (UNIQUE_HEADER, key)]
                with suppress(RaftKafkaError):
                    job.offset = (
                        await producer.send_and_wait(TOPIC, b"%d" % job.number, key=key, headers=headers)
                    ).offset
                await asyncio.sleep(random.choice([0, 0.05, 0.2]))

    async def _disturb(self, random: Random) -> None:
        while True:
            await asyncio.sleep(random.uniform(0.3, 2.0))
            self._hire()
            deed = random.choice(["workers killed", "workers drained", "connections broken"])
            self.actions[deed] += 1
            if deed == "connections broken":
                self.world.network.reset(random.choice(list(self.world.nodes.values())).host, CLIENTS)
            elif deed == "workers killed":
                random.choice(self._workers).kill()
            else:
                random.choice(self._workers).drain()

    async def _move_leaders(self, random: Random) -> None:
        places = [TopicPartition(TOPIC, 0), TopicPartition(OFFSETS_TOPIC, 0)]
        async with Admin(self.world.bootstrap, random=random, default_api_timeout_ms=1_500) as admin:
            while True:
                await asyncio.sleep(random.uniform(1.0, 5.0))
                moved, replicas = (
                    random.sample(places, random.choice([1, 2])),
                    random.sample(sorted(self.world.nodes), 3),
                )
                with suppress(RaftKafkaError):
                    await admin.alter_partition_reassignments(dict.fromkeys(moved, replicas))
                    await admin.elect_leaders(ElectionType.PREFERRED, moved)
                    self.actions["leaders moved"] += 1

    async def calm(self) -> None:
        for task in self._tasks:
            task.cancel()

    async def finish(self) -> None:
        def is_done() -> bool:
            self._hire()
            for each in self._workers:
                each.is_calm = True
            return not checks.not_run(self._jobs, self._attempts)

        await self.world.until(is_done, timeout_s=DRAIN_S)
        await self.run.client(self._until_finished())
        for each in self._workers:
            each.kill()

    async def _until_finished(self) -> None:
        """A job that has started may still be stuck, as after a failure or the loss of its worker. Raises StuckError."""
        place, deadline = TopicPartition(TOPIC, 0), self.world.loop.now + DRAIN_S
        last = max([each.offset for each in self._jobs if each.offset is not None], default=-1)

        async def start_offset(admin: Admin) -> int:
            return (await admin.list_share_group_offsets(GROUP, [place]))[place].start_offset or 0

        while (start := await self._site.administer(start_offset) or 0) <= last:
            if self.world.loop.now >= deadline:
                raise StuckError(f"the job at offset {start} is not finished")
            await asyncio.sleep(LOCK_S)

    async def inspect(self) -> None:
        started = {each.job.number for each in self._attempts}
        self.actions["unique jobs merged"] = sum(
            it.offset is not None and it.number not in started for it in self._jobs
        )
        self.actions["serial attempts"] = sum(each.job.is_serial for each in self._attempts)

    def violations(self) -> list[str]:
        too_fast = list(checks.within_rate(self._departures, self._per_s)) if self._per_s else []
        return (
            list(checks.one_at_a_time(self._attempts))[:2]
            + too_fast[:2]
            + checks.not_run(self._jobs, self._attempts)[:2]
        )

    def tally(self) -> Tally:
        confirmed = sum(each.offset is not None for each in self._jobs)
        return Tally(confirmed, len(self._jobs) - confirmed, len(self._attempts))


SCENARIO = Scenario(
    shape=make_world, features=(KeyedJobs, StormWithRightClocks), faults_s=10.0, salt=0x511, invariants=("I17",)
)
