"""Enqueues the jobs of a queue's periodic tasks. Every worker of the queue runs one ticker.

Invariant: each tick is enqueued once. A ticker writes the jobs and the time that it has reached in one transaction. All
tickers of a queue have the same transactional id, and read that time only after they have taken the id. So the
transaction of an earlier ticker has either committed before the read, or can never commit.

The jobs wait in the queue's schedule, which ignores aborted records and goes by the cluster's clock.
"""

from __future__ import annotations

import json
import logging
import time
from asyncio.tasks import sleep
from collections.abc import Callable, Mapping
from datetime import UTC, datetime
from itertools import islice, takewhile
from random import Random
from typing import Any, Final, NamedTuple

from raftkafka.client.admin.admin import Admin
from raftkafka.client.consumer.consumer import Consumer
from raftkafka.client.outputs import send_apart
from raftkafka.client.producer.producer import Producer
from raftkafka.client.types import TopicPartition
from raftkafka.model.backoff import Backoff
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.queues import CRON_PREFIX
from raftkafka.tasks.cron import Cron
from raftkafka.tasks.registry import Entry

_log = logging.getLogger("raftkafka.tasks")

LEAD_S: Final = 5.0
"""A job is enqueued up to this long before its tick. Each ticker draws its own time, so that they seldom meet."""
TICKS_MAX: Final = 1_000
"""Of one task in one transaction."""
LOOK_WITHIN_S: Final = 60.0
"""A long sleep would not notice that the machine was suspended, or that its clock was set."""
RETRY: Final = Backoff(first_s=0.5, max_s=60)
_STATE_CONFIGS: Final = {"cleanup.policy": "compact", "segment.ms": "86400000"}
_FENCED: Final = (ErrorCode.PRODUCER_FENCED, ErrorCode.INVALID_PRODUCER_EPOCH)


class _Reached(NamedTuple):
    """All ticks of the task up to `time` are enqueued. The last writer had the expression and zone `cron`."""

    cron: str
    time: int


def state_topic(queue: str) -> str:
    """It has a `_Reached` for each task's name. The transactional id has the same name."""
    return CRON_PREFIX + queue


class Ticker:
    """`periodic` has the tasks of one queue, and `settings` the arguments of its clients."""

    def __init__(
        self,
        periodic: Mapping[Entry, Cron],
        settings: Mapping[str, Any],
        *,
        clock: Callable[[], float] = time.time,
        random: Random | None = None,
    ) -> None:
        self._periodic = periodic
        self._settings = {**settings, "random": random}
        self._clock = clock
        self._random = random or Random()
        self._started = int(clock())
        self._place = TopicPartition(state_topic(next(iter(periodic)).queue), 0)
        self._reached: dict[str, _Reached] = {}
        self._offset: int | None = None
        """Where the next read of the state begins; None before the topic is known to exist."""

    async def run(self) -> None:
        """Until it is cancelled."""
        send_apart()
        failures = 0
        while True:
            try:
                await self.enqueue_due()
            except Exception as error:  # noqa: BLE001 - the ticks wait, and the worker goes on
                failures, self._offset = failures + 1, None
                if failures > 3 or not (isinstance(error, ApiError) and error.code in _FENCED):
                    _log.warning("%s: the periodic jobs are not enqueued yet: %s", self._place.topic, error)
                await sleep(RETRY.delay_s(failures, self._random))
                continue
            failures = 0
            due = min([next(cron.ticks(after=self._after(entry, cron))) for entry, cron in self._periodic.items()])
            wake = due - self._random.uniform(0, LEAD_S)
            while (left_s := wake - self._clock()) > 0:
                await sleep(min(left_s, LOOK_WITHIN_S))

    async def enqueue_due(self) -> None:
        """One transaction, if there is anything to write. Raises RaftKafkaError."""
        await self._read()
        if not self._changes():
            return
        async with Producer(transactional_id=self._place.topic, **self._settings) as producer, producer.transaction():
            await self._read()
            for entry, ticks, reached in self._changes():
                for tick in ticks:
                    producer.send(entry.topic, entry.call_at(tick).encoded(), at=datetime.fromtimestamp(tick, UTC))
                value = json.dumps(reached._asdict()).encode()
                producer.send(self._place.topic, value, key=entry.name.encode(), partition=0)
        await self._read()

    def _changes(self) -> list[tuple[Entry, list[int], _Reached]]:
        end, changes = self._clock() + LEAD_S, []
        for entry, cron in self._periodic.items():
            after = self._after(entry, cron)
            ticks = list(islice(takewhile(end.__ge__, cron.ticks(after=after)), TICKS_MAX))
            if (reached := _Reached(str(cron), max([after, *ticks]))) != self._reached.get(entry.name):
                changes.append((entry, ticks, reached))
        return changes

    def _after(self, entry: Entry, cron: Cron) -> int:
        """A new task, or a new expression, has no ticks from before its worker."""
        reached = self._reached.get(entry.name)
        if reached is None:
            return self._started
        return reached.time if reached.cron == str(cron) else max(reached.time, self._started)

    async def _read(self) -> None:
        if self._offset is None:
            await self._provide()
        place = self._place
        async with Consumer(
            isolation_level="read_committed",
            auto_offset_reset="earliest",
            allow_auto_create_topics=False,
            **self._settings,
        ) as consumer:
            consumer.assign([place])
            consumer.seek(place, self._offset or 0)
            end = (await consumer.end_offsets([place]))[place]
            while (position := await consumer.position(place)) < end:
                for record in (await consumer.poll(100)).get(place, ()):
                    self._learn(record.key, record.value)
        self._offset = position

    def _learn(self, key: bytes | None, value: bytes | None) -> None:
        """A tombstone, or any other value that is no state, makes the task a new one."""
        name = (key or b"").decode(errors="replace")
        try:
            fields = json.loads(value or b"")
            self._reached[name] = _Reached(str(fields["cron"]), int(fields["time"]))
        except ValueError, TypeError, LookupError, OverflowError, RecursionError:
            self._reached.pop(name, None)

    async def _provide(self) -> None:
        async with Admin(**self._settings) as admin:
            try:
                if not await admin.known_topics([self._place.topic]):
                    await admin.create_topic(self._place.topic, num_partitions=1, configs=_STATE_CONFIGS)
            except ApiError as error:
                if error.code is not ErrorCode.TOPIC_ALREADY_EXISTS:
                    raise
