"""Writes the compacted copy of a group of segments, with its indexes, in the steps of `storage.cleanup.swap`."""

from __future__ import annotations

from typing import Final

from raftkafka.ports.disk import Bytes, Disk, File
from raftkafka.storage.batches import shape_at
from raftkafka.storage.cleanup import swap
from raftkafka.storage.segment.segment import Segment

WRITE_BYTES: Final = 256 << 10


class CleanedCopy:
    """The compacted copy of a group of segments. Its files are not yet part of the log."""

    def __init__(self, disk: Disk, directory: str, first: Segment) -> None:
        self._disk = disk
        self._directory = directory
        self.segment = first.without_indexes()
        self._files: list[File] = []
        self._buffer = bytearray()
        self._log = self._create(swap.names_of(first.base_offset, swap.CLEANED_SUFFIX)[-1])

    def _create(self, name: str) -> File:
        file = self._disk.open(f"{self._directory}/{name}", create=True)
        self._files.append(file)
        file.truncate(0)
        return file

    @property
    def next_offset(self) -> int:
        return self.segment.next_offset

    def add(self, batch: Bytes) -> None:
        found = shape_at(batch, 0)
        assert found is not None
        self.segment.note_stored(found, self.segment.size)
        if len(batch) >= WRITE_BYTES:
            self._flush()
            self._log.append((batch,))
            return
        self._buffer += batch
        if len(self._buffer) >= WRITE_BYTES:
            self._flush()

    def _flush(self) -> None:
        if self._buffer:
            self._log.append((self._buffer,))
            self._buffer = bytearray()

    def written(self) -> list[File]:
        """Finish writing and return the files to sync."""
        self._flush()
        encoded = self.segment.encode_indexes()
        for name, parts in zip(swap.names_of(self.segment.base_offset, swap.CLEANED_SUFFIX), encoded, strict=False):
            file = self._create(name)
            if parts:
                file.append(parts)
        return self._files

    def publish(self) -> None:
        self._close()
        swap.rename_all(self._disk, self._directory, self.segment.base_offset, swap.CLEANED_SUFFIX, swap.SWAP_SUFFIX)

    def finish(self, last: Segment) -> Segment:
        """Return the new segment, ready for the swap. `last` is the newest source segment."""
        segment = self.segment
        segment.flushed_size = segment.syncing_size = segment.size
        segment.created_ms, segment.last_append_ms = last.created_ms, last.last_append_ms
        segment.set_indexes(None, None)
        return segment

    def discard(self) -> None:
        self._close()
        swap.discard(self._disk, self._directory, self.segment.base_offset)

    def _close(self) -> None:
        for file in self._files:
            file.close()
        self._files = []
