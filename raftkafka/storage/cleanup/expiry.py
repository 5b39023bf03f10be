"""Remembers up to where tombstones and markers may have left a log. `storage.replica.catching_up` says why.

Invariant (I3): no tombstone and no marker has expired at or after `Expiry.until`, here or in a replica from
which this log was copied. The offset is the name of an empty file, which needs no block and moves with its folder.
"""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import suppress
from typing import Final

from raftkafka.model.errors import DiskFullError
from raftkafka.ports.disk import Disk
from raftkafka.storage.replica.catching_up import CatchingUp
from raftkafka.storage.segment.segment import base_offsets, file_name

EXPIRED_SUFFIX: Final = ".expired.tmp"
"""Earlier releases do not update the file. They remove a name that ends like this, so no stale one survives a rollback."""


class Expiry:
    """Methods raise StorageError. Attributes are read-only."""

    __slots__ = ("_directory", "_disk", "_marks", "catching_up", "until")

    def __init__(self, disk: Disk, directory: str, files: Sequence[str] = (), *, unknown_until: int = 0) -> None:
        """`files` is the listing of `directory`. `unknown_until` holds if they do not tell, as after an earlier release."""
        self._disk = disk
        self._directory = directory
        self._marks = base_offsets(files, EXPIRED_SUFFIX)
        self.until: int = max(self._marks, default=unknown_until)
        self.catching_up = CatchingUp()

    async def before_swap(self, until: int) -> None:
        """Compaction is about to replace segments, from which it has removed what had expired below `until`."""
        if until > self.until or not self._marks:
            self._mark(max(until, self.until))
            await self._disk.sync_names(self._directory)

    def copied_gap(self, *, end: int, leader_watermark: int) -> None:
        """This follower has copied compacted batches up to `end`. Its leader has compacted only committed ones."""
        if self.until < min(end, leader_watermark):
            self.until = leader_watermark
            self._mark(leader_watermark)
            self._disk.sync_dir(self._directory)
            self.drop_old_marks()

    def begin_leading(self, end: int) -> None:
        """This replica writes the offsets from `end` on itself, so nothing has expired there."""
        if self.until > end or (self.until and not self._marks):
            self.until = min(self.until, end)
            with suppress(DiskFullError):  # the next start then assumes more than is true, which is safe
                self._mark(self.until)
                if len(self._marks) > 1:
                    self._disk.sync_dir(self._directory)
                    self.drop_old_marks()

    def drop_old_marks(self) -> None:
        """Call this once the newest file is durable."""
        while len(self._marks) > 1:
            self._disk.remove(self._path(self._marks[0]))
            del self._marks[0]

    def _mark(self, until: int) -> None:
        self._disk.open(self._path(until), create=True).close()
        self._marks = [*[each for each in self._marks if each != until], until]
        self.until = until

    def _path(self, until: int) -> str:
        return f"{self._directory}/{file_name(until, EXPIRED_SUFFIX)}"
