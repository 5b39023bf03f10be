"""Keeps two or three workers running, and drains, kills and pauses them."""

from __future__ import annotations

import asyncio

from tests.simulation.tasks.application import Application
from tests.simulation.tasks.worker import Worker


class Fleet:
    def __init__(self, application: Application) -> None:
        self._application = application
        self._site = application.site
        self._random = self._site.new_random()
        self._size = self._random.choice([2, 2, 3])
        self._started: list[Worker] = []

    @property
    def workers(self) -> list[Worker]:
        """Those that run and do not drain."""
        return [each for each in self._started if each.process.alive and not each.is_draining]

    async def supervise(self) -> None:
        while True:
            for _ in range(self._size - len(self.workers)):
                name, concurrency = f"w{len(self._started) + 1}", self._random.choice([1, 2, 4])
                self._started.append(Worker(self._application, name, concurrency=concurrency))
            await asyncio.sleep(self._random.uniform(0.05, 0.3))

    async def disturb(self) -> None:
        """Cancelling this ends a pause."""
        random = self._random
        while True:
            await asyncio.sleep(random.expovariate(1 / 0.8))
            for worker in random.sample(self.workers, min(1, len(self.workers))):
                match random.choice(["kill", "kill", "drain", "pause"]):
                    case "kill":
                        worker.kill()
                    case "drain":
                        worker.drain()
                    case "pause":
                        await self._pause(worker)

    async def _pause(self, worker: Worker) -> None:
        """It may outlast the worker's locks."""
        self._site.did("workers paused", worker.name)
        worker.process.paused = True
        try:
            await asyncio.sleep(self._random.uniform(0.1, 2.0))
        finally:
            self._site.world.tell(f"{worker.name} goes on")
            self._site.world.loop.resume(worker.process, timers_first=self._random.random() < 0.5)
