"""Periodic tasks of a broker: checkpoints, retention, detection of lagging followers.

Every duty is an entry of one table with its interval. A duty that fails with a storage error has already taken
its log directory offline, or noted that it is full (`disk_space`); the others continue. The error becomes a problem of
the node if the next round fails too.
"""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Awaitable, Callable
from functools import partial

from raftkafka.broker.jobs import background, runner
from raftkafka.broker.jobs.task_kinds import TaskKind
from raftkafka.model.errors import DiskFullError, StorageError
from raftkafka.model.frozen import frozen

_log = logging.getLogger("raftkafka.housekeeping")


@frozen
class Duty:
    """Periodic work. `interval_s` is the pause before each round, including the first."""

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
        await runner.pause(duty.interval_s)
        await runner.repeat(partial(self._work, duty, turn), every_s=duty.interval_s)

    @staticmethod
    async def _work(duty: Duty, turn: asyncio.Lock) -> None:
        async with turn:
            try:
                await duty.work()
            except StorageError as error:
                # A full directory has already logged that. It recurs every few seconds, and logging needs disk space too.
                if not isinstance(error, DiskFullError):
                    _log.error("%s: %s", duty.name, error)
                # The next round skips a directory that has gone offline, and may find that a full one has space again.
                runner.failed(runner.cause_of(error), grace_s=duty.interval_s + runner.GRACE_S)
