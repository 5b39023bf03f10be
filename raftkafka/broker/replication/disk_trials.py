"""Lets partitions wait until the disk of their log directory has completed a write and a sync.

A disk that has just paused looks sound for `disk.hang.timeout.ms`, and an idle one for ever. Only a call that
begins now shows that it works. Each directory has its own task, so a disk that hangs holds up no other.
"""

from __future__ import annotations

from collections.abc import Callable
from functools import partial

from raftkafka.broker.jobs import background, runner
from raftkafka.broker.jobs.task_kinds import TaskKind
from raftkafka.broker.partitions.disk_space import DiskSpace
from raftkafka.broker.partitions.partition import Partition


class DiskTrials:
    """`passed` gets the partitions that were requested before a trial of their disk began."""

    def __init__(self, passed: Callable[[list[Partition]], None]) -> None:
        self._passed = passed
        self._waiting: dict[DiskSpace, dict[Partition, None]] = {}
        self._tasks: dict[DiskSpace, background.Single] = {}

    def request(self, partition: Partition) -> None:
        space = partition.space
        if space not in self._tasks:
            self._waiting[space] = {}
            self._tasks[space] = background.Single(
                TaskKind.ISR_PROPOSALS, partial(self._run, space), of=space.directory
            )
        self._waiting[space][partition] = None
        self._tasks[space].start()

    async def stop(self) -> None:
        for task in list(self._tasks.values()):
            await task.stop()

    async def _run(self, space: DiskSpace) -> None:
        waiting = self._waiting[space]
        while waiting:
            partitions = list(waiting)
            await runner.idle(space.await_answer())  # a disk that hangs has an alarm of its own
            for partition in partitions:
                del waiting[partition]
            self._passed(partitions)
