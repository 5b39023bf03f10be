"""A cluster with one schedule and its target, and what is observed of both."""

from __future__ import annotations

import asyncio
from collections import Counter
from collections.abc import Awaitable, Callable, Iterator
from contextlib import contextmanager
from random import Random
from typing import Any, Final

from raftkafka.broker.partitions.partition import Partition
from raftkafka.client import Admin
from raftkafka.metadata.image import Topic
from raftkafka.model.errors import ApiError, ErrorCode, RaftKafkaError
from raftkafka.model.ids import TimestampMs
from raftkafka.record.iterate import decode_records
from tests.simulation import observers
from tests.simulation.health import HEAL_S
from tests.simulation.run import StuckError
from tests.simulation.schedules.history import Append, ScheduleHistory
from tests.simulation.weeks.calendar import Calendar
from tests.simulation.world import World

TARGET: Final = "mails"
SCHEDULE: Final = "later"


class HostClock:
    """The calendar's time, plus the error of one host."""

    def __init__(self, calendar: Calendar) -> None:
        self._calendar = calendar
        self.jumped_ms = 0

    def now_ms(self) -> TimestampMs:
        return TimestampMs(self._calendar.now_ms() + self.jumped_ms)


class Site:
    """A second site takes the calendar and the history of the `first`."""

    def __init__(self, world: World, random: Random, actions: Counter[str], *, first: Site | None = None) -> None:
        self.world, self.random, self.actions = world, random, actions
        self.calendar: Calendar = Calendar(world) if first is None else first.calendar
        self.history: ScheduleHistory = ScheduleHistory() if first is None else first.history
        self._steps: dict[str, asyncio.Future[Partition]] = {}
        for node in world.nodes.values():
            clock: Any = HostClock(self.calendar)
            node.clock, node.disk.now_ms = clock, clock.now_ms

    def new_random(self) -> Random:
        return Random(self.random.getrandbits(64))

    def did(self, action: str, details: object = "") -> None:
        self.actions[action] += 1
        self.world.tell(f"== {action} {details}")

    def topic(self, name: str) -> Topic | None:
        """The topic in the newest metadata of any node."""
        return self.world.newest_image.topic_by_name(name)

    def replicas(self, name: str) -> list[Partition]:
        return [each for node in self.world.nodes.values() for each in node.partitions() if each.topic == name]

    async def administer[T](self, call: Callable[[Admin], Awaitable[T]], *enough: ErrorCode) -> T | None:
        """Repeat until `call` returns, or fails with one of the errors `enough`. Raises StuckError."""
        deadline = self.world.loop.now + 2 * HEAL_S
        while True:
            try:
                async with Admin(self.world.bootstrap, random=self.new_random(), default_api_timeout_ms=5_000) as admin:
                    return await call(admin)
            except RaftKafkaError as error:
                if isinstance(error, ApiError) and error.code in enough:
                    return None
                if self.world.loop.now >= deadline:
                    raise StuckError(f"the operator's request keeps failing: {error!r}") from error
            await asyncio.sleep(0.2)

    async def create(self, name: str, configs: dict[str, str], *, partitions: int = 1) -> None:
        await self.administer(
            lambda admin: admin.create_topic(name, num_partitions=partitions, configs=configs),
            ErrorCode.TOPIC_ALREADY_EXISTS,
        )

    async def next_step(self, topic: str) -> Partition:
        """Wait until a leader appends a note to the schedule, or a batch to the target."""
        self._steps[topic] = self.world.loop.create_future()
        return await self._steps[topic]

    @contextmanager
    def watching(self) -> Iterator[None]:
        """Note each record as a leader of the target appends it, because its time counts even if it is lost again."""

        def make(original: Any) -> Any:
            def append(partition: Partition, records: memoryview, *given: Any, **named: Any) -> Any:
                appended = original(partition, records, *given, **named)
                if partition.topic == TARGET and appended.bytes:
                    self._note_delivery(partition, records)
                step = self._steps.get(partition.topic)
                if step is not None and not step.done() and (partition.topic == TARGET or not named.get("is_client")):
                    step.set_result(partition)
                return appended

            return append

        with observers.replaced_on({each.host for each in self.world.nodes.values()}, Partition, "append", make):
            yield

    def _note_delivery(self, partition: Partition, records: memoryview) -> None:
        schedule = self.topic(SCHEDULE)
        is_closed = schedule is not None and schedule.is_mirrored
        append = Append(partition.topic_partition.topic_id, self.calendar.now_ms(), is_closed)
        keys = [each.key for each in decode_records(bytes(records), check_crc=False)]
        self.did("batches delivered", f"to {partition}: {keys}")
        for key in keys:
            if key in self.history.sent:
                self.history.sent[key].appends.append(append)
            elif key is not None:  # Other clients of the target write no keys.
                self.history.strangers.append(key)

    def note_deletions(self) -> None:
        """Note the records that some replica of the schedule no longer has."""
        for node in self.world.nodes.values():
            starts = {
                each.topic_partition: each.log.log_start_offset for each in node.partitions() if each.topic == SCHEDULE
            }
            for sent in self.history.sent.values():
                start = starts.get((sent.schedule_id, sent.partition), 0)
                if sent.deleted is None and sent.offset is not None and sent.offset < start:
                    sent.deleted = node.host, self.calendar.now_ms()
                    self.actions["records past retention"] += 1

    async def read_target(self) -> None:
        """Complete the history. Each partition is read from its most complete replica that is not damaged."""
        longest: dict[int, Any] = {}
        for node in self.world.nodes.values():
            for partition in [each for each in node.partitions() if each.topic == TARGET and each.offline is None]:
                replica, index = await observers.read_replica(node, partition), partition.topic_partition.partition
                if replica is not None and len(replica.records) >= len(longest.get(index, ())):
                    longest[index] = replica.records
        for record in [each for records in longest.values() for each in records]:
            if record.key in self.history.sent:
                self.history.sent[record.key].copies.append(record.value)
        self.history.is_complete = True
