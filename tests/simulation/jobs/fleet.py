"""Keeps a number of workers running, and deploys, kills and pauses them."""

from __future__ import annotations

import asyncio
from random import Random

from tests.simulation.jobs.history import JobHistory
from tests.simulation.jobs.worker import Worker
from tests.simulation.shares.queue import Queue


class Fleet:
    """`workers` has those whose process runs, including the ones that drain."""

    def __init__(self, queue: Queue, history: JobHistory, random: Random) -> None:
        self._queue = queue
        self._history = history
        self._random = random
        self._size = random.choice([2, 3, 3, 4])
        self._concurrencies = random.choice([[1], [1], [2], [1, 2, 4]])
        self._started: list[Worker] = []

    @property
    def workers(self) -> list[Worker]:
        return [each for each in self._started if each.process.alive]

    async def supervise(self) -> None:
        """Replaces each worker that has ended or drains."""
        while True:
            for _ in range(self._size - sum(each.takes_jobs for each in self._started)):
                random, concurrency = Random(self._random.getrandbits(64)), self._random.choice(self._concurrencies)
                self._started.append(Worker(self._queue, self._history, random, concurrency=concurrency))
            await asyncio.sleep(self._random.uniform(0.02, 0.2))

    async def disturb(self) -> None:
        deeds = self._random.choice(
            [[self._drain_one], [self._kill_one], [self.deploy, self._drain_one, self._kill_one]]
        )
        mean_pause_s = self._random.choice([0.8, 2.0])
        while True:
            await asyncio.sleep(self._random.expovariate(1 / mean_pause_s))
            if self.workers:
                self._random.choice(deeds)()

    def deploy(self) -> None:
        self._queue.actions["deploys"] += 1
        for each in self.workers:
            each.drain()

    def _drain_one(self) -> None:
        self._queue.actions["single workers drained"] += 1
        self._random.choice(self.workers).drain()

    def _kill_one(self) -> None:
        self._queue.actions["workers killed"] += 1
        self._random.choice(self.workers).kill()

    async def pause_some(self) -> None:
        """A pause may outlast the worker's locks. Cancelling this ends it."""
        world = self._queue.world
        while True:
            await asyncio.sleep(self._random.expovariate(1 / 2))
            for worker in self._random.sample(self.workers, min(1, len(self.workers))):
                world.tell(f"{worker.life.name} is paused")
                self._queue.actions["workers paused"] += 1
                worker.process.paused = True
                try:
                    await asyncio.sleep(self._random.uniform(0.1, 1.0))
                finally:
                    world.tell(f"{worker.life.name} goes on")
                    world.loop.resume(worker.process, timers_first=self._random.random() < 0.5)
