"""Holds back compaction, so that it does not change records which the backup has yet to save.

A *cut* is the moment at which the backup notes the ends of all logs. Runs on a partition's leader. Invariant (O11):
compaction stays below what was stable at the cut before the last. So it removes nothing that the backup has yet to read, and
no value because of a transaction that a restore aborts. A brake releases itself, so a dead store never fills a disk.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from typing import Final

from raftkafka.broker.partitions.partition import Partition
from raftkafka.model.encoding.fields import INT64_MAX

BRAKE_S: Final = 60.0
"""Compaction goes on if the controller asks for nothing for so long."""


class Brake:
    """The limit of one log's compaction. The log calls it to learn the offset that compaction must not pass."""

    def __init__(self, now: Callable[[], float], timeout_s: float) -> None:
        self._now = now
        self._timeout_s = timeout_s
        self._expires_at = 0.0
        self._previous_end = INT64_MAX
        self._last_end = INT64_MAX
        """The last stable offset at the last cut. `_previous_end` is that of the cut before."""
        self.readers: dict[int, float] = {}
        """The offsets from which uploads are reading or will continue, each with the time of its last step."""

    def __call__(self) -> int:
        self.drop_silent_readers()
        if self.readers:
            return 0  # An upload is reading this log: compact nothing.
        if self._has_expired():
            return INT64_MAX  # The controller has stopped taking backups.
        return min(self._previous_end, self._last_end)

    def cut(self, end: int) -> None:
        """Note the log's last stable offset at a new cut."""
        if self._has_expired():
            self._previous_end = end  # Compaction has been free, so the older cut protects nothing.
        else:
            self._previous_end = self._last_end
        self._last_end = end
        self.renew()

    def renew(self) -> None:
        """The backup is still at work, so the brake holds for another timeout."""
        self._expires_at = self._now() + self._timeout_s

    def drop_silent_readers(self) -> None:
        """Forget the uploads that the controller has not continued."""
        now = self._now()
        self.readers = {offset: read_at for offset, read_at in self.readers.items() if now < read_at + BRAKE_S}

    def _has_expired(self) -> bool:
        return self._now() >= self._expires_at


class Brakes:
    """Gives each compacted log its brake. `interval_ms` is the time between two cuts."""

    def __init__(self, *, interval_ms: int) -> None:
        self._now = asyncio.get_running_loop().time
        self._timeout_s = BRAKE_S + 2 * interval_ms / 1000

    def of(self, partition: Partition) -> Brake:
        """The partition's brake, which is installed on first use. This also brings its log's `reach` up to date."""
        cleanup = partition.log.cleanup
        brake = cleanup.brake
        if not isinstance(brake, Brake):
            brake = Brake(self._now, self._timeout_s)
            cleanup.brake = brake
        if partition.leader is not None:
            # This replica copied the batches of earlier epochs from a leader that may have compacted them.
            cleanup.copied_until = partition.leader.epoch_start_offset
        return brake
