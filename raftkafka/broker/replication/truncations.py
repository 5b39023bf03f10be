"""Prepares deep truncations in the background, one log at a time.

A truncation is one atomic step, and needs the producer state at the new log end. If that means reading the log,
the fetcher pauses the partition and asks again. The leader then repeats where the logs diverge.
"""

from __future__ import annotations

from raftkafka.broker.jobs import background, runner
from raftkafka.broker.jobs.task_kinds import TaskKind
from raftkafka.broker.logs.reporting import run_step
from raftkafka.broker.partitions.partition import Partition
from raftkafka.model.errors import CorruptionError, StorageError
from raftkafka.model.ids import Offset


class Truncations:
    def __init__(self) -> None:
        self._wanted: dict[Partition, Offset] = {}
        self._task = background.Single(TaskKind.TRUNCATIONS, self._prepare)

    def is_ready(self, partition: Partition, offset: Offset) -> bool:
        """Whether `Log.truncate_to(offset)` is quick now. If not, it will be later."""
        if partition.log.truncation.is_ready_to_truncate(offset):
            return True
        self._wanted[partition] = offset
        self._task.start()
        return False

    def stop(self) -> None:
        self._wanted.clear()
        self._task.cancel()

    async def _prepare(self) -> None:
        while self._wanted:
            partition, offset = next(iter(self._wanted.items()))
            try:
                await partition.log.truncation.prepare_truncation(offset, run_step)
            except CorruptionError as error:
                partition.take_offline(error)
            except StorageError as error:
                partition.device_failed(error)
            except Exception as error:  # noqa: BLE001 - the log is unchanged, and the fetcher asks again
                background.report(TaskKind.TRUNCATIONS, error, of=partition)
            del self._wanted[partition]
            runner.progressed()
