"""Deletes the old segments of logs, a few at a time.

`storage.cleanup` decides which segments may go. A failure in one log does not stop retention in the others.
"""

from __future__ import annotations

import logging
from collections.abc import Iterable
from typing import Final

from raftkafka.broker.jobs import background, runner
from raftkafka.broker.jobs.task_kinds import TaskKind
from raftkafka.broker.logs.log_dir import OpenLogDir
from raftkafka.broker.partitions.partition import Partition
from raftkafka.model.errors import (
    CorruptionError,
    StorageError,
)
from raftkafka.model.slices import pause, sliced
from raftkafka.ports.clock import Clock

_log = logging.getLogger("raftkafka.log")

SEGMENTS_AT_ONCE: Final = 4
"""Segments that retention deletes between two yield points."""


class Retention:
    """Deletes the segments that are past their topic's retention, or entirely below the log start."""

    def __init__(self, clock: Clock) -> None:
        self._clock = clock

    def apply(self, opened: OpenLogDir, partitions: Iterable[Partition]) -> None:
        """Delete the old segments of these partitions, which are in the directory `opened`. May pause."""
        for partition in sliced(partitions):
            gone = 0
            while opened.holds(partition) and partition.offline is None:
                count = self._delete_some_segments(opened, partition)
                gone += count
                runner.progressed()
                if count < SEGMENTS_AT_ONCE:
                    break
                pause()
            if gone:
                _log.info("%s: %d old segments deleted, starts at %d", partition, gone, partition.log.log_start_offset)
                if partition.log.config.holding_groups and partition.is_leader:
                    # Its followers delete only what their leader has deleted, and an idle fetch would not tell them.
                    partition.waiting_fetches.log_end_moved()

    def _delete_some_segments(self, opened: OpenLogDir, partition: Partition) -> int:
        """Return the number of deleted segments. May pause."""
        try:
            partition.log.cleanup.prepare_retention(now_ms=self._clock.now_ms(), most=SEGMENTS_AT_ONCE)
            if not opened.holds(partition) or partition.offline is not None:
                return 0
            return partition.log.cleanup.delete_old_segments(
                now_ms=self._clock.now_ms(), high_watermark=partition.high_watermark, most=SEGMENTS_AT_ONCE
            )
        except (CorruptionError, StorageError) as error:
            # Retention reads batches for their timestamps. Damage takes this log offline, not the broker.
            partition.take_offline(error)
        except Exception as error:  # noqa: BLE001 - retention continues in the other logs
            background.report(TaskKind.RETENTION, error, of=partition)
        return 0
