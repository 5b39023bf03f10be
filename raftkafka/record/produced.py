"""Checks every batch and record that a producer sends, and turns the batches into those that the log stores.

Pure. Invariant: an accepted batch can be decoded, its offset deltas count up from 0, and its header holds the largest
timestamp of its records.
"""

from typing import Final, Protocol

from raftkafka.model.errors import ApiError, CorruptionError, ErrorCode
from raftkafka.record import header, lz4_frames, scanning
from raftkafka.record.batch_cursor import BATCH_BYTES_MAX, BatchCursor
from raftkafka.record.compression import UNFOLDED_BYTES_MAX, Workspace
from raftkafka.record.corrections import UnusableBatchError, corrected
from raftkafka.record.due_times import check_due_times
from raftkafka.record.scanning import Scan

UNFOLDED_KEPT_BYTES_MAX: Final = 256 << 20
"""The limit for a batch that is only checked. Compaction and recompression take more memory, so their limit is lower."""
UNFOLDED_PER_MESSAGE_BYTE: Final = 8
UNFOLDED_BYTES_CAP: Final = 1 << 30
"""A topic with a large `max.message.bytes` takes batches that decompress to 8 times that size, up to this cap."""

_HEADER_BYTES: Final = header.HEADER_BYTES
_MAGIC: Final = header.MAGIC
_CONTROL: Final = header.CONTROL
_COMPRESSION_MASK: Final = header.COMPRESSION_MASK
_LZ4: Final = header.LZ4
_ZSTD: Final = header.ZSTD
_KEPT_ATTRIBUTES: Final = header.COMPRESSION_MASK | header.TRANSACTIONAL
_TIME_MAX: Final = scanning.TIME_MAX


class Rules(Protocol):
    """The settings of a topic that concern produced records; see `storage.config.LogConfig`."""

    @property
    def message_max_bytes(self) -> int: ...
    @property
    def timestamp_before_max_ms(self) -> int: ...
    @property
    def timestamp_after_max_ms(self) -> int: ...
    @property
    def stamps_append_time(self) -> bool: ...
    @property
    def compacts(self) -> bool: ...
    @property
    def repacks_by(self) -> int | None: ...
    @property
    def is_schedule(self) -> bool: ...


class BatchCheck:
    """The checks of one topic. It never changes, so threads may use it."""

    def __init__(self, rules: Rules) -> None:
        self._message_max_bytes = min(rules.message_max_bytes, BATCH_BYTES_MAX)
        self._before_max_ms = rules.timestamp_before_max_ms
        self._after_max_ms = rules.timestamp_after_max_ms
        self._needs_keys = rules.compacts
        self._is_schedule = rules.is_schedule
        self.stamps_append_time = rules.stamps_append_time
        self.codec = -1 if rules.repacks_by is None else rules.repacks_by
        """The codec with which batches are stored. With -1, each keeps its own."""

    def checked(self, records: memoryview, now_ms: int, workspace: Workspace | None = None) -> memoryview:
        """The batches to store: `records` itself, unless a batch had to be rebuilt. Raises as `run`."""
        rebuilt = self.run(BatchCursor(records), 0, len(records), now_ms, workspace)
        return records if rebuilt is None else rebuilt

    def run(
        self, batch: BatchCursor, start: int, end: int, now_ms: int, workspace: Workspace | None
    ) -> memoryview | None:
        """Check the batches between two positions. Returns None if they may be stored, or else new batches that may.

        A header that needs a correction is changed in place. Compressed records are decompressed in `workspace`. Base
        offset and leader epoch are ignored, because the broker sets them.

        Raises:
            ApiError: as `_check_header`; INVALID_RECORD, INVALID_TIMESTAMP, CORRUPT_MESSAGE for records that cannot be
                decompressed, and RECORD_LIST_TOO_LARGE if all batches together decompress to too many bytes.
            BadRecordsError: the ApiError for missing keys and refused timestamps.
            WorkspaceFullError: see `Workspace`.
        """
        if start == end:
            raise ApiError(ErrorCode.INVALID_RECORD, "no record batch was sent")
        at = start
        while at < end:
            self._check_header(batch, at, end - at, at - start)
            at += batch.size
        parts: list[memoryview] | None = None
        at = kept_from = start
        unfolded_bytes = 0
        while at < end:
            batch.seek(at)
            section = None
            if batch.attributes & _COMPRESSION_MASK:
                section = self._unfolded(batch, workspace or Workspace(), unfolded_bytes)
                unfolded_bytes += len(section)
            rebuilt = self._check_records(batch, section, now_ms)
            if rebuilt is not None:
                parts = parts or []
                parts += batch.view[kept_from:at], rebuilt
                kept_from = at + batch.size
            at += batch.size
        return None if parts is None else memoryview(bytearray().join([*parts, batch.view[kept_from:end]]))

    def _check_header(self, batch: BatchCursor, at: int, room: int, position: int) -> None:
        """Check that a whole batch, which a producer may send, begins at `at`.

        Raises:
            ApiError: CORRUPT_MESSAGE (shape or checksum), MESSAGE_TOO_LARGE, UNSUPPORTED_COMPRESSION_TYPE, or
                INVALID_RECORD (well-formed, but not allowed from a producer).
        """
        if room < _HEADER_BYTES:
            raise ApiError(ErrorCode.CORRUPT_MESSAGE, f"{room} bytes at position {position} are not a record batch")
        batch.seek(at)
        if batch.magic != _MAGIC:
            text = f"record batch of version {batch.magic}; only version 2 is accepted"
            raise ApiError(ErrorCode.CORRUPT_MESSAGE, text)
        self._check_size(batch.size, "")
        if not _HEADER_BYTES <= batch.size <= room:
            raise ApiError(ErrorCode.CORRUPT_MESSAGE, f"a batch of {batch.size} bytes in {room} bytes")
        if not batch.has_valid_checksum():
            raise ApiError(ErrorCode.CORRUPT_MESSAGE, f"the checksum of the batch at position {position} is wrong")
        if batch.attributes & _CONTROL:
            raise ApiError(ErrorCode.INVALID_RECORD, "a producer must not write a control batch")
        if (codec := batch.attributes & _COMPRESSION_MASK) > _ZSTD:
            raise ApiError(ErrorCode.UNSUPPORTED_COMPRESSION_TYPE, f"compression {codec}")
        if batch.count < 1 or batch.count != batch.last_delta + 1:
            text = f"{batch.count} records with a last offset delta of {batch.last_delta}"
            raise ApiError(ErrorCode.INVALID_RECORD, text)
        if batch.producer_id >= 0 and (batch.producer_epoch < 0 or batch.sequence < 0):
            raise ApiError(ErrorCode.INVALID_RECORD, f"producer {batch.producer_id} without epoch or sequence")

    def _check_size(self, size: int, remark: str) -> None:
        if size > self._message_max_bytes:
            text = f"a batch of {size} bytes{remark} exceeds {self._message_max_bytes}"
            raise ApiError(ErrorCode.MESSAGE_TOO_LARGE, text)

    def _check_records(self, batch: BatchCursor, section: memoryview | None, now_ms: int) -> memoryview | None:
        """`section` has the records of a compressed batch. Returns the batch if it had to be rebuilt."""
        start, end = batch.at + _HEADER_BYTES, batch.at + batch.size
        if section is None:
            found = Scan.__new__(Scan)
            found.begin(batch.records, start, end)
        else:
            found = Scan(section)
        if self.stamps_append_time:
            base_ms, earliest_ms, latest_ms = 0, -_TIME_MAX - 1, _TIME_MAX  # the producer's times are never read
        else:
            base_ms, earliest_ms = batch.base_ms, now_ms - self._before_max_ms
            latest_ms = now_ms + min(self._after_max_ms, _TIME_MAX - max(now_ms, 0))
        found.expect(batch.count, batch.last_delta, base_ms, earliest_ms, latest_ms, self._needs_keys)
        flaw = found.run()
        if self._is_schedule and flaw != scanning.MALFORMED:
            check_due_times(batch.view[start:end] if section is None else section, batch.count)
        sent_codec = batch.attributes & _COMPRESSION_MASK
        codec = sent_codec if self.codec < 0 else self.codec
        has_right_time = self.stamps_append_time or found.largest_ms == batch.largest_ms
        if not flaw and has_right_time and codec == sent_codec and not batch.attributes & ~_KEPT_ATTRIBUTES:
            return None
        sent = batch.view[batch.at : end]
        section = sent[_HEADER_BYTES:] if section is None else section
        result = corrected(sent, section, found, stamps_append_time=self.stamps_append_time, codec=codec)
        if result is sent:
            batch.reread()
            return None
        how = "with corrected offset deltas" if codec == sent_codec else "compressed with the topic's codec"
        self._check_size(len(result), f", {how},")
        return result

    def _unfolded(self, batch: BatchCursor, workspace: Workspace, unfolded_bytes: int) -> memoryview:
        """`unfolded_bytes` counts the decompressed bytes of the batches before this one."""
        codec = batch.attributes & _COMPRESSION_MASK
        packed = batch.view[batch.at + _HEADER_BYTES : batch.at + batch.size]
        if codec == _LZ4 and not lz4_frames.is_one_frame(packed, workspace.between):
            text = "lz4: the records are not one frame of independent blocks"
            raise UnusableBatchError(ErrorCode.CORRUPT_MESSAGE, text)
        is_kept = not self._needs_keys and (self.codec < 0 or self.codec == codec)
        least = UNFOLDED_KEPT_BYTES_MAX if is_kept else UNFOLDED_BYTES_MAX
        limit = max(least, min(UNFOLDED_PER_MESSAGE_BYTE * self._message_max_bytes, UNFOLDED_BYTES_CAP))
        if self._is_schedule:
            limit = UNFOLDED_BYTES_MAX  # every replica decompresses the batch
        try:
            return workspace.decompress(codec, packed, max_bytes=limit - unfolded_bytes)
        except CorruptionError as error:
            raise UnusableBatchError(ErrorCode.CORRUPT_MESSAGE, str(error)) from None
