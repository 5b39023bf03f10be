"""Writes bursts of jobs with the shipped producer. The checks take the jobs from the log."""

from __future__ import annotations

import asyncio
from itertools import count
from random import Random
from typing import Final

from raftkafka.client import Producer
from tests.simulation.jobs.history import Job, Kind
from tests.simulation.jobs.worker import HOLD_S
from tests.simulation.shares.queue import TOPIC, Queue

ALWAYS: Final = 99
"""More than any delivery limit."""
_MIXES: Final = (
    {Kind.INSTANT: 0, Kind.SLOW: 10},
    {Kind.INSTANT: 10, Kind.SLOW: 10},
    {Kind.INSTANT: 60, Kind.SLOW: 8},
)
"""Many instant jobs make a worker fetch ahead, so that a slow job then holds up others."""
_TROUBLES: Final = (Kind.FAILING, Kind.REJECTED, Kind.HUNG, Kind.POISON, Kind.POISON)


class JobSource:
    """A sticky producer fills one partition at a time, as it does by default. The other kind spreads its jobs evenly."""

    def __init__(self, queue: Queue, random: Random) -> None:
        self._queue = queue
        self._random = random
        self._is_sticky = random.random() < 0.5
        self._weights = random.choice(_MIXES) | dict.fromkeys(random.sample(_TROUBLES, random.randint(0, 3)), 1.5)
        self._numbers = count()
        self.producer = Producer(
            queue.world.bootstrap,
            enable_idempotence=False,
            linger_ms=random.choice([0, 5]),
            delivery_timeout_ms=1_500,
            request_timeout_ms=500,
            connect_timeout_ms=500,
            allow_auto_create_topics=False,
            busy_poll_us=0,
            random=Random(random.getrandbits(64)),
            clock=queue.world.client_clock,
        )

    async def run(self) -> None:
        while True:
            self.send_burst()
            await asyncio.sleep(self._random.uniform(0.1, 1.5))

    def send_burst(self) -> None:
        queue, random = self._queue, self._random
        size = random.randint(1, round(sum(self._weights.values()) * 0.6))
        for kind in random.choices(list(self._weights), list(self._weights.values()), k=size):
            partition = None if self._is_sticky else next(self._numbers) % len(queue.topic.partitions)
            sent = self.producer.send(TOPIC, self._job(kind).encode(), partition=partition)
            sent.add_done_callback(lambda done: done.cancelled() or done.exception())

    def _job(self, kind: Kind) -> Job:
        random = self._random
        match kind:
            case Kind.SLOW:
                return Job(kind, random.choice([0.02, 0.1, 0.7 * HOLD_S]) * random.uniform(0.7, 1.3))
            case Kind.HUNG:  # each bad delivery takes long
                return Job(kind, random.choice([0, 0, 0.3]), random.choice([1, 1, 2]))
            case Kind.FAILING | Kind.POISON:
                return Job(kind, random.choice([0, 0.005, 0.05]), random.choice([1, ALWAYS, ALWAYS]))
        return Job(kind)
