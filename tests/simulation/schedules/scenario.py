"""One seed: records wait in a schedule and reach their target, while weeks pass under all faults.

`python -m tests.simulation --scenario schedules` runs many seeds.
"""

from __future__ import annotations

import asyncio
from collections.abc import Coroutine
from contextlib import suppress
from random import Random
from typing import Any, Final

from raftkafka.client import ConfigResource, TopicPartition
from raftkafka.model.api.configs import AlterableConfig, ResourceType
from raftkafka.model.errors import ErrorCode, RaftKafkaError
from raftkafka.model.rights import AclBinding, AclOperation, AclResourceType
from raftkafka.model.schedules import TARGET_CONFIG
from raftkafka.settings.sasl import SaslSettings
from raftkafka.settings.values import Listener
from tests.simulation import health
from tests.simulation.moves import Moves
from tests.simulation.run import Feature, Run, Scenario, StuckError, Tally, configure, until_none
from tests.simulation.schedules import checks, load
from tests.simulation.schedules.clients import (
    DELAY_MAX_MS,
    INTRUDER,
    LARGE_BYTES,
    LOGIN_PORT,
    PASSWORD,
    TRUSTED,
    Transaction,
    Writer,
    until_written,
)
from tests.simulation.schedules.history import Fate
from tests.simulation.schedules.load import PARTITIONS
from tests.simulation.schedules.site import SCHEDULE, TARGET, Site
from tests.simulation.shares import scenario as shares
from tests.simulation.storm import Storm
from tests.simulation.weeks.calendar import DAY_MS, HOUR_MS
from tests.simulation.world import World

DELIVERS_WITHIN_S: Final = 30.0
"""A request from the time of the faults may take its whole timeout."""
_SCHEDULE_CONFIGS: Final = {
    TARGET_CONFIG: TARGET,
    "retention.ms": str(HOUR_MS),
    "segment.ms": str(HOUR_MS),
    "segment.bytes": "4096",
}
_TARGET_CONFIGS: Final = {"retention.ms": "-1", "max.message.bytes": str(LARGE_BYTES - 500)}
"""D2 holds only while the target keeps the trace of a batch."""


def make_world(seed: int, random: Random) -> World:
    world = shares.make_world(seed, random)
    nodes = world.nodes.values()
    sasl = SaslSettings(mechanisms=("PLAIN",), plain_users=((TRUSTED, PASSWORD), (INTRUDER, PASSWORD)))
    configure(nodes, "log", producer_id_expiration_check_interval_ms=300, cleaner_backoff_ms=15_000)
    configure(nodes, "authorizer", class_name="StandardAuthorizer", super_users=("User:ANONYMOUS",))
    configure(nodes, auto_create_topics_enable=False)
    for node in nodes:
        listener = Listener(name="SASL_PLAINTEXT", host=node.host, port=LOGIN_PORT)
        configure([node], listeners=(*node.settings.listeners, listener), sasl=((listener.name, sasl),))
    return world


class Judged(Feature):
    """A site and the checks of its history, without clients."""

    def __init__(self, run: Run) -> None:
        super().__init__(run)
        self.site = Site(self.world, self.new_random(), self.actions)
        self.found: list[str] = []
        """The violations that the history does not show."""
        run.observers += [self.site.calendar.governing(), self.site.watching()]

    def violations(self) -> list[str]:
        return checks.violations(self.site.history) + self.found

    def tally(self) -> Tally:
        sent = self.site.history.sent.values()
        acknowledged = sum(each.fate is Fate.ACKNOWLEDGED for each in sent)
        return Tally(acknowledged, len(sent) - acknowledged, sum(len(each.copies) for each in sent))


class DelayedDelivery(Judged):
    """`Run.without` can also name the faults of this feature."""

    async def set_up(self) -> None:
        self._target_partitions = self.random.choice([1, PARTITIONS, PARTITIONS])
        await self.run.client(self._set_up())

    async def _set_up(self) -> None:
        rights = [
            AclBinding(
                resource_type=AclResourceType.TOPIC,
                resource_name=topic,
                principal=f"User:{user}",
                operation=AclOperation.WRITE,
            )
            for user, topic in ((TRUSTED, SCHEDULE), (TRUSTED, TARGET), (INTRUDER, SCHEDULE))
        ]
        await self.site.administer(lambda admin: admin.create_acls(rights))
        await self.site.create(SCHEDULE, _SCHEDULE_CONFIGS, partitions=PARTITIONS)
        if self.random.random() < 0.7:
            await self._create_target()

    async def _create_target(self) -> None:
        await self.site.create(TARGET, _TARGET_CONFIGS, partitions=self._target_partitions)

    async def start(self) -> None:
        site, client = self.site, self.run.client
        loops = (load.write, load.write_as_users, load.transact, load.cancel, load.let_weeks_pass)
        self._working = [client(each(site, self.new_random())) for each in loops]
        self.run.background(load.watch_retention(site))

    async def strike(self) -> None:
        for name, fault in (("wrong_clock", load.set_a_wrong_clock), ("ambush", load.ambush)):
            if self._has_fault(name, 0.6):
                self._working.append(self.run.background(fault(self.site, self.new_random())))
        self._moves = [
            Moves(self.world, self.new_random(), topic=topic, partitions=PARTITIONS, growing=[])
            for topic in (SCHEDULE, TARGET)
            if self._has_fault("moves", 0.4)
        ]
        for each in self._moves:
            each.start()
        self._operating = self.run.client(self._keep_target(is_deleted=self._has_fault("deleted_target", 0.25)))

    def _has_fault(self, name: str, chance: float) -> bool:
        return self.random.random() < chance and name not in self.run.without

    async def _keep_target(self, *, is_deleted: bool) -> None:
        """The target is missing from the start, or for a while, or never."""
        site, random = self.site, self.new_random()
        await asyncio.sleep(random.uniform(0, self.run.faults_s / 2))
        if is_deleted and (target := site.topic(TARGET)) is not None:
            schedule = site.topic(SCHEDULE)
            assert schedule is not None
            site.history.note_deletion(target.topic_id, schedule.topic_id)
            await site.administer(lambda admin: admin.delete_topics([TARGET]), ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)
            await asyncio.sleep(random.uniform(0, 1.0))
        if site.topic(TARGET) is None:
            site.did("targets created late")
        await self._create_target()

    async def calm(self) -> None:
        for task in self._working:
            task.cancel()

    async def stop(self) -> None:
        await self._operating
        for each in self._moves:
            await each.stop()
        await until_none(self.world, lambda: health.incomplete(self.world), "moves do not end", timeout_s=health.HEAL_S)

    async def finish(self) -> None:
        await self._in_time(self._pass_the_waiting(), "the last writes fail")
        await self._in_time(self._deliver_all(), "the schedule cannot be described")

    async def _in_time(self, work: Coroutine[Any, Any, None], text: str) -> None:
        done, _ = await asyncio.wait([task := self.run.client(work)], timeout=4 * DELIVERS_WITHIN_S)
        if not done:
            raise StuckError(text)
        task.result()

    async def _pass_the_waiting(self) -> None:
        """A due record passes an open transaction, a record that is not due, and one that the target refuses."""
        writer = Writer(self.site, self.new_random())
        while not await self._leave_open(Transaction(writer), writer):
            await asyncio.sleep(0.2)
        await until_written(writer, DAY_MS)
        await until_written(writer, -1_000, size=LARGE_BYTES)
        await until_written(writer, 0)
        late = await self._undelivered(size_max=LARGE_BYTES - 1)
        if late:
            self.found.append(f"{checks.HELD_UP}: {late[:5]} are due, and not delivered without faults")

    async def _leave_open(self, transaction: Transaction, writer: Writer) -> bool:
        with suppress(RaftKafkaError):
            await transaction.begin()
            return await transaction.write([writer.record(0, fate=Fate.UNCOMMITTED)])
        return False

    async def _undelivered(self, *, size_max: int) -> list[bytes]:
        """Wait until the due records have reached a target, and return the keys of the others."""
        now_ms, sent = self.site.calendar.now_ms(), self.site.history.sent.values()
        due = [each for each in sent if each.must_arrive and each.due_ms <= now_ms and len(each.value) <= size_max]
        await self.world.until(lambda: all(each.appends for each in due), timeout_s=DELIVERS_WITHIN_S)
        return [each.key for each in due if not each.appends]

    async def _deliver_all(self) -> None:
        site, world = self.site, self.world
        change = {ConfigResource(ResourceType.TOPIC, TARGET): [AlterableConfig(name="max.message.bytes", value="9000")]}
        await site.administer(lambda admin: admin.alter_configs(change))
        await site.calendar.let_pass(DELAY_MAX_MS)
        deadline = world.loop.now + DELIVERS_WITHIN_S
        while (waiting := await self._waiting()) and world.loop.now < deadline:
            await asyncio.sleep(0.3)
        if waiting:
            self.found.append(f"{checks.LEFTOVERS}: {waiting} records still wait")
        # A marker may still be on its way, and its records are not counted until then.
        await self._undelivered(size_max=LARGE_BYTES)
        while not waiting and (kept := self._kept()):
            if world.loop.now >= deadline + DELIVERS_WITHIN_S:
                self.found.append(f"{checks.LEFTOVERS}: retention does not empty {kept}")
                break
            await site.calendar.let_pass(DAY_MS)
        await until_none(world, lambda: health.unsettled(world), "replicas do not come to rest")
        site.note_deletions()
        await site.read_target()

    async def _waiting(self) -> int:
        partitions = [TopicPartition(SCHEDULE, index) for index in range(PARTITIONS)]
        described = await self.site.administer(lambda admin: admin.describe_schedule(partitions))
        return sum(each.waiting for each in described.values())

    def _kept(self) -> list[str]:
        replicas = self.site.replicas(SCHEDULE)
        return [str(each) for each in replicas if each.log.log_start_offset < each.log.log_end_offset]


class StormWithOneWrongClock(Storm):
    """`clock_jump` would hit several nodes, so `load.set_a_wrong_clock` takes its place."""

    warm_up_s = 0.5

    def __init__(self, run: Run) -> None:
        super().__init__(run, without=("clock_jump",))

    def tune(self) -> None:
        self.faults.mean_pause_s = self.random.choice([0.7, 1.5, 3.0])
        self.faults.mean_repair_s = self.random.choice([0.3, 0.3, 1.0, 2.0])
        super().tune()


SCENARIO = Scenario(
    shape=make_world,
    features=(DelayedDelivery, StormWithOneWrongClock),
    faults_s=12.0,
    salt=0xD1A7,
    invariants=("I17",),
)
