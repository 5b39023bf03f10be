"""Writes the batches of a Kafka log to a new log, syncs it and reads it back.

For a stopped node. The log is written like a follower's, so a node opens it like any other. Invariant: the log
covers the whole offset range; if no batch remains at its end, an empty batch marks the end offset.
"""

from __future__ import annotations

from dataclasses import dataclass, replace
from struct import Struct
from typing import Final

from crc32c import crc32c

from raftkafka._input_files import mapped
from raftkafka.model.errors import StartupError
from raftkafka.model.ids import Offset, PartitionIndex, TimestampMs, TopicId, TopicIdPartition
from raftkafka.ports.disk import Disk
from raftkafka.record.assembling import blank_header
from raftkafka.record.header import HEADER_BYTES, TRANSACTIONAL, BatchHeader, Buffer
from raftkafka.record.rewrite import emptied
from raftkafka.settings.values import INT64_MAX
from raftkafka.storage.config import LogConfig
from raftkafka.storage.directory.state import LogState
from raftkafka.storage.log import Log
from raftkafka.storage.segment import inspection
from raftkafka.storage.segment.index import RELATIVE_MAX
from raftkafka.storage.segment.segment import base_offsets, file_name

_CHUNK_BYTES: Final = 1 << 20
_SEGMENT_BYTES_MAX: Final = (1 << 31) - 1
_NO_TIME: Final = TimestampMs(0)
"""No time is needed: segments roll where Kafka's do, and a node later uses the timestamps of their records."""
_COMPARED: Final = Struct(">qihqqi")


@dataclass(slots=True)
class Tally:
    """Counts and a checksum over records, offsets and timestamps. Equal tallies mean equal records at equal offsets."""

    batches: int = 0
    records: int = 0
    checksum: int = 0

    def note(self, header: BatchHeader, batch: Buffer) -> None:
        """Add a batch, ignoring the fields that adoption changes: epoch, producer and transaction."""
        self.batches += 1
        self.records += header.records_count
        compared = _COMPARED.pack(
            header.base_offset,
            header.last_offset_delta,
            header.attributes & ~TRANSACTIONAL,
            header.base_timestamp,
            header.max_timestamp,
            header.records_count,
        )
        self.checksum = crc32c(memoryview(batch)[HEADER_BYTES:], crc32c(compared, self.checksum))


class AdoptedLog:
    """Call `add` in offset order, then `finish`. After a failure, the caller must remove the directory."""

    def __init__(self, disk: Disk, directory: str, log: Log, config: LogConfig) -> None:
        self._disk = disk
        self._directory = directory
        self._log = log
        self._config = config
        self._chunk = bytearray()

    @classmethod
    async def create(cls, disk: Disk, directory: str, *, start_offset: int, index_interval_bytes: int) -> AdoptedLog:
        """An empty log in `directory` that begins at `start_offset`."""
        config = LogConfig(
            segment_bytes=_SEGMENT_BYTES_MAX, segment_ms=INT64_MAX, index_interval_bytes=index_interval_bytes
        )
        log = await Log.open(
            disk,
            directory,
            topic_partition=TopicIdPartition(TopicId(bytes(16)), PartitionIndex(0)),
            topic=directory,
            config=config,
            clean=False,
            saved=LogState(start=Offset(start_offset), recovery_point=Offset(start_offset)),
            now_ms=_NO_TIME,
        )
        return cls(disk, directory, log, config)

    async def add(self, batch: Buffer, header: BatchHeader, *, begins_segment: bool) -> None:
        """Append a batch of leader epoch 0 unchanged. `header` is its parsed header."""
        too_far = header.last_offset - self._log.log_end_offset > RELATIVE_MAX
        if begins_segment or too_far or len(self._chunk) + len(batch) > _CHUNK_BYTES:
            await self._write()
        if begins_segment:
            self._begin_segment()
        if header.last_offset - self._log.log_end_offset > RELATIVE_MAX:
            # Compaction has left a gap of two billion offsets, more than an index can span.
            await self.fill(header.base_offset)
        self._chunk += batch

    async def fill(self, end: int) -> None:
        """Extend the log to `end` with empty batches."""
        await self._write()
        while (begin := self._log.log_end_offset) < end:
            self._chunk += emptied(blank_header(begin, min(end - 1, begin + RELATIVE_MAX)))
            await self._write()

    def _begin_segment(self) -> None:
        """Start a new segment at the next append, unless the log is still empty."""
        self._log.reconfigure(replace(self._config, segment_bytes=0))

    async def _write(self) -> None:
        if not self._chunk:
            return
        self._log.append_as_follower(bytes(self._chunk), now_ms=_NO_TIME)
        self._log.reconfigure(self._config)
        self._chunk.clear()
        if self._log.appender.wants_sync:
            await self._sync()

    async def _sync(self) -> None:
        files, end = self._log.files_to_sync()
        await self._disk.sync(files)
        self._log.mark_flushed(end, files)

    async def finish(self) -> Tally:
        """Sync the log and read it back from the device.

        Raises:
            StartupError: the content differs from what was written.
        """
        await self._write()
        await self._sync()
        self._log.close()
        files = [self._disk.open(f"{self._directory}/{name}") for name in self._disk.list_dir(self._directory)]
        try:
            await self._disk.sync(files)
        finally:
            for file in files:
                file.close()
        self._disk.sync_dir(self._directory)
        return self._read_back()

    def _read_back(self) -> Tally:
        tally = Tally()
        for base in base_offsets(self._disk.list_dir(self._directory)):
            path = f"{self._directory}/{file_name(base)}"
            self._disk.drop_cached(path)
            content = mapped(path)
            for each in inspection.batches(content, base_offset=base):
                if each.problem is not None or isinstance(each, inspection.Damage):
                    raise StartupError(f"{path}: at {each.position}: {each.problem}, although it was just written")
                if each.header.records_count:
                    tally.note(each.header, content[each.position : each.position + each.header.batch_size])
        return tally

    def abandon(self) -> None:
        """Close the files of a log that is not going to be used."""
        self._log.close(to_be_deleted=True)
