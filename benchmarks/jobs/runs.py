"""One run: a queue, its workers, and the troubles that hit them as the jobs are done."""

from __future__ import annotations

import asyncio
import time
from collections.abc import AsyncIterator, Awaitable, Callable, Sequence
from contextlib import asynccontextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Final

from benchmarks.jobs.ledger import Ledger, draw_jobs
from benchmarks.jobs.queues import DELIVERIES_MAX, Queue
from benchmarks.jobs.supervisor import Supervisor

FORMS: Final = ("calm", "troubled")
DEPLOY_AT: Final = 0.2
KILLS_AT: Final = (0.4, 0.7)
"""Shares of the jobs that are settled when a trouble begins."""
POISON_AT: Final = 0.55
"""The poison job's place among the jobs."""
TICK_S: Final = 0.1


@dataclass(frozen=True, slots=True, kw_only=True)
class Workload:
    jobs: int = 1_000
    workers: int = 16
    longest_ms: int = 5_000
    seed: int = 1
    is_backlog: bool = False
    """The jobs are sent before the workers connect, and not when all of them wait."""
    patience_s: float = 120
    """A run fails after this time without a settled job. It exceeds the durations of locks and sessions."""


class Run:
    def __init__(self, workload: Workload, form: str, queue: Queue, command: Sequence[str], directory: Path) -> None:
        self._workload, self._queue, self._is_troubled = workload, queue, form == "troubled"
        poison = int(POISON_AT * workload.jobs) if self._is_troubled else None
        jobs = draw_jobs(workload.jobs, workload.longest_ms, workload.seed, poison=poison)
        self.ledger = Ledger(jobs, workload.workers)
        self.seconds = 0.0
        self._supervisor = Supervisor(command, queue, self.ledger, directory / f"{queue.name}.log")

    @asynccontextmanager
    async def loaded(self) -> AsyncIterator[None]:
        workers = self._workload.workers
        replacements = workers + len(KILLS_AT) + DELIVERIES_MAX if self._is_troubled else 0
        async with self._supervisor.loaded(workers + replacements):
            yield

    async def prepare(self) -> None:
        """Do the first of the two steps: fill the queue, or start the workers."""
        if self._workload.is_backlog:
            await self._queue.send(self.ledger.jobs)
        else:
            self._supervisor.start()
            await self._expect(self._queue.workers, self._workload.workers, "workers that wait for jobs")

    async def measure(self) -> None:
        """Do the other step, and wait until every job is settled."""
        began_s = time.monotonic()
        async with asyncio.TaskGroup() as group:
            if self._workload.is_backlog:
                self._supervisor.start()
            else:
                group.create_task(self._queue.send(self.ledger.jobs))
            troubles = group.create_task(self._trouble()) if self._is_troubled else None
            await self._watch(began_s)
            if troubles is not None and troubles.cancel() and self.ledger.is_complete:
                self.ledger.faults.append("the run has ended before all of its troubles: use more or longer jobs")
        self.seconds = max(self.ledger.settled_at_s.values(), default=began_s) - began_s

    async def check(self) -> None:
        """The workers leave, and the broker must have no job left."""
        await self._supervisor.stop()
        if self.ledger.is_complete:
            await self._expect(self._queue.unfinished, 0, "unfinished jobs in the broker")
        await self._read_letters()

    async def _watch(self, began_s: float) -> None:
        while not self.ledger.is_complete and not self.ledger.faults:
            if time.monotonic() - max(self.ledger.settled_at_s.values(), default=began_s) > self._workload.patience_s:
                return
            await asyncio.sleep(TICK_S)
            await self._read_letters()

    async def _read_letters(self) -> None:
        for number in await self._queue.new_letters():
            self.ledger.add_letter(number, time.monotonic())

    async def _trouble(self) -> None:
        await self._until_settled(DEPLOY_AT)
        self._supervisor.deploy()
        for share in KILLS_AT:
            await self._until_settled(share)
            while not self._supervisor.kill_a_busy_worker():
                await asyncio.sleep(TICK_S / 10)

    async def _until_settled(self, share: float) -> None:
        while len(self.ledger.settled_at_s) < share * self._workload.jobs:
            await asyncio.sleep(TICK_S / 10)

    async def _expect(self, count: Callable[[], Awaitable[int]], wanted: int, what: str) -> None:
        deadline_s = time.monotonic() + self._workload.patience_s
        while (found := await count()) != wanted and not self.ledger.faults:
            if time.monotonic() > deadline_s:
                self.ledger.faults.append(f"{what}: {found} instead of {wanted}")
            await asyncio.sleep(TICK_S)
