"""Writes the slice of one partition as segment files, from which a node starts the log of that partition.

The node builds the indexes, epochs and transaction state when it opens the log, as it does after a crash. Invariants: the
log starts and ends at the offsets of the slice; no batch keeps a leader epoch or producer id that the new cluster could also assign.
"""

from __future__ import annotations

import os
from collections.abc import Sequence
from pathlib import Path
from typing import Final

from raftkafka.operations.capture.contents import CapturedPartition
from raftkafka.operations.offline.kafka_transactions import producer_here
from raftkafka.record.assembling import blank_header
from raftkafka.record.header import TRANSACTIONAL, BatchHeader, iter_headers, set_attributes, set_producer, stamp
from raftkafka.record.markers import encode_marker, read_marker
from raftkafka.record.rewrite import emptied
from raftkafka.storage.recovery.recover import SPARSE_FILE
from raftkafka.storage.segment.index import RELATIVE_MAX
from raftkafka.storage.segment.segment import file_name

SEGMENT_BYTES: Final = 128 << 20


class StagedLog:
    """Writes the same files into each of `directories`, one per replica. Raises OSError."""

    def __init__(self, partition: CapturedPartition, directories: Sequence[Path], producers: dict[int, int]) -> None:
        """`producers` maps captured producer ids to new ones; the partitions of a capture share it."""
        self._partition = partition
        self._directories = directories
        self._producers = producers
        self._cut = {each.producer_id: each for each in partition.cut_transactions}
        self._base_offset = self._next_offset = partition.start_offset
        self._segment_bytes = 0
        self._pending = bytearray()
        for directory in directories:
            directory.mkdir(mode=0o700)

    def add(self, batches: bytes) -> None:
        for position, header in iter_headers(batches):
            batch = self._adapted(header, bytearray(batches[position : position + header.batch_size]))
            if batch is None:
                continue
            if header.last_offset - self._next_offset > RELATIVE_MAX:
                self._fill(header.base_offset)  # no index can span this gap
            stamp(batch, 0, header.base_offset, leader_epoch=0)
            self._append(batch, header.last_offset)
        self._flush()

    def finish(self) -> None:
        self._fill(self._partition.end_offset)
        self._flush()
        self._write(SPARSE_FILE, b"0\n")

    def _adapted(self, header: BatchHeader, batch: bytearray) -> bytearray | None:
        """The batch as the new cluster stores it; None to leave it out."""
        if header.is_control:
            marker = read_marker(batch)
            if marker is None:
                return None
            return encode_marker(
                marker._replace(coordinator_epoch=0),
                producer_id=self._producer(header),
                producer_epoch=header.producer_epoch,
                timestamp_ms=header.max_timestamp,
            )
        if header.is_transactional:
            cut = self._cut.get(header.producer_id)
            if cut is None or header.base_offset < cut.first_offset:
                set_producer(
                    batch,
                    0,
                    producer_id=self._producer(header),
                    producer_epoch=header.producer_epoch,
                    base_sequence=max(0, header.base_sequence),
                )
                return batch
            # Without its marker the transaction would stay open, and an added marker would move the end offset.
            if not cut.committed:
                return None
            set_attributes(batch, 0, header.attributes & ~TRANSACTIONAL)
        if header.producer_id >= 0:
            set_producer(batch, 0, producer_id=-1, producer_epoch=-1, base_sequence=-1)
        return batch

    def _producer(self, header: BatchHeader) -> int:
        return self._producers.setdefault(header.producer_id, producer_here(len(self._producers)))

    def _fill(self, end: int) -> None:
        """Extend the log to `end` with empty batches, which move the position of a consumer past the gap."""
        while self._next_offset < end:
            last = min(end - 1, self._next_offset + RELATIVE_MAX)
            self._append(emptied(blank_header(self._next_offset, last)), last)

    def _append(self, batch: bytearray, last_offset: int) -> None:
        if self._segment_bytes >= SEGMENT_BYTES or last_offset - self._base_offset > RELATIVE_MAX:
            self._flush()
            self._base_offset, self._segment_bytes = self._next_offset, 0
        self._pending += batch
        self._segment_bytes += len(batch)
        self._next_offset = last_offset + 1

    def _flush(self) -> None:
        self._write(file_name(self._base_offset), self._pending)
        self._pending.clear()

    def _write(self, name: str, content: bytes | bytearray) -> None:
        for directory in self._directories:
            with open(os.open(directory / name, os.O_WRONLY | os.O_CREAT | os.O_APPEND, 0o600), "ab") as file:
                file.write(content)
