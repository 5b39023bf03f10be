"""A process that runs the shipped `ShareConsumer`, with jobs that are long, fail, or end slowly after a cancellation."""

from __future__ import annotations

import asyncio
from collections.abc import Sequence
from random import Random
from typing import Final

from raftkafka.client import ShareConsumer, ShareRecord
from tests.simulation.keys.checks import Attempt, Job
from tests.simulation.world import CLIENTS, World
from tests.support.simulated.loop import Incarnation

TOPIC: Final = "jobs"
GROUP: Final = "workers"
LOCK_S: Final = 1.5
HOLD_S: Final = 3.0
CLEANUP_S: Final = 0.1 * LOCK_S
"""A cancelled handler goes on for this long, which is within the rest of its lock."""


class JobError(Exception):
    """The handler of a failing job raises it."""


class Worker:
    """It starts at once, and adds to `attempts`. Once it `is_calm`, its jobs succeed at once."""

    def __init__(self, world: World, name: str, random: Random, jobs: Sequence[Job], attempts: list[Attempt]) -> None:
        self.name, self.process, self.is_calm = name, Incarnation(CLIENTS), False
        self._world, self._random, self._jobs, self._attempts = world, random, jobs, attempts
        self._consumer = ShareConsumer(
            world.bootstrap,
            group_id=GROUP,
            max_hold_ms=round(HOLD_S * 1000),
            cancel_overdue=random.choice(["except_last", "always", "never"]),
            redelivery_delay_ms=random.choice([0, 100]),
            set_up_group=False,
            on_acknowledgement_failed=lambda _: None,
            request_timeout_ms=1_000,
            retry_backoff_max_ms=200,
            busy_poll_us=0,
            random=random,
        )
        world.loop.create_task(self._main(), context=self.process.context)

    def drain(self) -> None:
        self._world.tell(f"{self.name} drains")
        self._world.loop.call_soon(self._consumer.drain, context=self.process.context)

    def kill(self) -> None:
        if self.process.alive:
            self._world.tell(f"{self.name} ends")
            self.process.alive = False
            self._world.network.exited(self.process)
            for each in self._attempts:
                if each.worker == self.name:
                    each.ended_at = min(each.ended_at, self._world.loop.now)

    async def _main(self) -> None:
        await self._consumer.start()
        self._consumer.subscribe([TOPIC])
        await self._consumer.run(self._handle, concurrency=self._random.choice([1, 3]))
        await self._consumer.stop()
        self.kill()

    async def _handle(self, record: ShareRecord) -> None:
        loop, job = self._world.loop, self._jobs[int(record.value or b"")]
        attempt = Attempt(job=job, worker=self.name, offset=record.offset, began_at=loop.now)
        self._attempts.append(attempt)
        try:
            await self._work()
        except asyncio.CancelledError:
            await asyncio.sleep(CLEANUP_S)
            raise
        finally:
            attempt.ended_at = min(attempt.ended_at, loop.now)

    async def _work(self) -> None:
        if not self.is_calm:
            await asyncio.sleep(self._random.choice([0, 0, 0.02, 0.02, 0.3, 0.3, 0.9 * HOLD_S, 1.2 * HOLD_S]))
            if self._random.random() < 0.15:
                raise JobError
