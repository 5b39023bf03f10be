"""A process that runs the shipped `ShareConsumer` with a coroutine handler, on the host of the clients."""

from __future__ import annotations

import asyncio
from functools import partial
from math import inf
from random import Random
from typing import Final

from raftkafka.client import RejectRecord, ShareConsumer, ShareRecord
from tests.simulation.jobs.history import Attempt, Job, JobHistory, Kind, Life, Place
from tests.simulation.jobs.tap import Tap
from tests.simulation.shares.queue import GROUP, TOPIC, Queue
from tests.simulation.world import CLIENTS
from tests.support.simulated.loop import Incarnation

HOLD_S: Final = 1.0
"""After this time, a handler counts as hung."""
REQUEST_S: Final = 1.0


class JobError(Exception):
    """The handler of a failing job raises it."""


class Worker:
    """It starts at once."""

    def __init__(self, queue: Queue, history: JobHistory, random: Random, *, concurrency: int) -> None:
        self.life = Life(name=f"w{len(history.lives) + 1}", concurrency=concurrency, began_at=queue.now)
        self.process = Incarnation(CLIENTS)
        self._queue = queue
        self._history = history
        self._loop = queue.world.loop
        self._consumer = ShareConsumer(
            queue.world.bootstrap,
            group_id=GROUP,
            max_hold_ms=round(HOLD_S * 1000),
            max_poll_records=random.choice([3, 500, 500]),
            on_acknowledgement_failed=lambda _: queue.actions.update(["acknowledgements that fail"]),
            request_timeout_ms=round(REQUEST_S * 1000),
            retry_backoff_max_ms=200,
            allow_auto_create_topics=False,
            set_up_group=False,  # the scenario configures the group; the scenario `tasks` has the setup
            busy_poll_us=0,
            connect=partial(Tap.to, queue, self.life.name),
            random=random,
        )
        history.lives.append(self.life)
        queue.world.tell(f"{self.life.name} starts with {concurrency} handlers")
        self._loop.create_task(self._main(), context=self.process.context)

    @property
    def takes_jobs(self) -> bool:
        return self.life.drained_at == inf

    def drain(self) -> None:
        """SIGTERM, in a program that lets its handlers finish."""
        self._queue.world.tell(f"{self.life.name} drains")
        self.life.drained_at = min(self.life.drained_at, self._queue.now)
        self._loop.call_soon(self._consumer.drain, context=self.process.context)

    def kill(self) -> None:
        self._end("is killed")

    async def _main(self) -> None:
        try:
            await self._consumer.start()
            self._consumer.subscribe([TOPIC])
            await self._consumer.run(self._handle, concurrency=self.life.concurrency)
            await self._consumer.stop()
        except Exception as error:  # noqa: BLE001 - a real process ends with a traceback
            if self.process.alive:  # the loop closes the coroutines of dead processes in the end
                self._queue.history.unexpected.append(f"{self.life.name} at {self._queue.now - 1_000:.4f}: {error!r}")
        self._end("exits")

    def _end(self, how: str) -> None:
        if not self.process.alive:
            return
        queue, life = self._queue, self.life
        queue.world.tell(f"{life.name} {how}")
        self.process.alive = False
        queue.world.network.exited(self.process)
        life.drained_at, life.ended_at = min(life.drained_at, queue.now), queue.now
        for each in self._history.attempts:
            if each.life is life:
                each.ended_at = min(each.ended_at, queue.now)

    async def _handle(self, record: ShareRecord) -> None:
        queue, job, place = (
            self._queue,
            Job.decode(record.value or b""),
            Place(record.partition, record.offset),
        )
        if not self.process.alive:  # another handler has killed the process within this callback
            await asyncio.Future()
        attempt = Attempt(life=self.life, place=place, number=record.delivery_count, began_at=queue.now)
        self._history.attempts.append(attempt)
        queue.world.tell(f"{self.life.name} begins {place}:{attempt.number}, {job.encode().decode()}")
        try:
            await self._work(job, attempt)
            attempt.has_returned = True
        finally:
            if self.process.alive:
                attempt.ended_at = queue.now
                queue.tell(f"{self.life.name} {'has done' if attempt.has_returned else 'fails'} {place}")

    async def _work(self, job: Job, attempt: Attempt) -> None:
        is_bad = attempt.number <= job.bad_deliveries
        try:
            if job.kind is Kind.HUNG and is_bad:
                await asyncio.Future()
        except asyncio.CancelledError:
            attempt.cancelled_at = self._queue.now
            await asyncio.sleep(job.seconds)
            raise
        if job.seconds:
            await asyncio.sleep(job.seconds)
        if job.kind is Kind.REJECTED:
            raise RejectRecord("the job is invalid")
        if job.kind is Kind.FAILING and is_bad:
            raise JobError
        if job.kind is Kind.POISON and is_bad:
            self.life.killer = attempt.place
            self._end(f"is killed by {attempt.place}")
            await asyncio.Future()
