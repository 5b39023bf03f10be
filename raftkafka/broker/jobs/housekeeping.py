"""Periodic tasks of a broker: checkpoints, retention, detection of lagging followers.

Layer 3. Every duty is an entry of one table with its interval. A duty that fails with a storage error has already taken
its log directory offline, or noted that it is full (`disk_space`); the others continue.
"""

from __future__ import annotations

import asyncio
import logging
from asyncio.tasks import sleep
from collections.abc import Awaitable, Callable
from functools import partial

from raftkafka.broker.jobs import background
from raftkafka.broker.jobs.task_kinds import TaskKind
from raftkafka.model.errors import DiskFullError, StorageError
from raftkafka.model.frozen import frozen

_log = logging.getLogger("raftkafka.housekeeping")


@frozen
class Duty:
    name: TaskKind
    interval_s: float
    work: Callable[[], Awaitable[None]]


class Housekeeping:
    """Runs duties, each at its own interval, until it is stopped."""

    def __init__(self, duties: list[Duty]) -> None:
        # A duty never runs concurrently with itself.
        self._duties = [(duty, asyncio.Lock()) for duty in duties]
        self._tasks = background.Tasks()

    def start(self) -> None:
        for duty, turn in self._duties:
            self._tasks.start(duty.name, partial(self._repeat, duty, turn))

    async def run_now(self) -> None:
        """Run every duty once, in table order. For callers that have advanced the clock."""
        for duty, turn in self._duties:
            await self._work(duty, turn)

    async def stop(self) -> None:
        await self._tasks.stop()

    async def _repeat(self, duty: Duty, turn: asyncio.Lock) -> None:
        while True:
            await sleep(duty.interval_s)
            await self._work(duty, turn)

    @staticmethod
    async def _work(duty: Duty, turn: asyncio.Lock) -> None:
        async with turn:
            try:
                await duty.work()
            except DiskFullError as error:
                # The directory has already reported this. It recurs every few seconds, and logging needs disk space
                # too.
                _log.debug("%s: %s", duty.name, error)
            except StorageError as error:
                _log.error("%s: %s", duty.name, error)
