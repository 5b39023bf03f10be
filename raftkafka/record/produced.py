"""Checks every record that a producer sends, and turns its batches into those that the log stores.

Layer 1, pure. Invariant: an accepted batch can be decoded, its offset deltas count up from 0, and its header holds the
largest timestamp of its records. Like Kafka, the broker corrects a wrong largest timestamp and does not refuse the batch.
"""

from __future__ import annotations

from struct import Struct
from typing import Final, Protocol

from crc32c import crc32c

from raftkafka.model.errors import ApiError, CorruptionError, ErrorCode
from raftkafka.model.ids import NO_TIMESTAMP
from raftkafka.record import refusals
from raftkafka.record.codecs import is_one_lz4_frame
from raftkafka.record.compression import UNFOLDED_BYTES_MAX, Workspace, compress
from raftkafka.record.due_times import check_due_times
from raftkafka.record.header import (
    COMPRESSION_MASK,
    CRC_START,
    HEADER,
    HEADER_BYTES,
    LENGTH_OVERHEAD,
    LOG_APPEND_TIME,
    LZ4,
    TRANSACTIONAL,
    BatchHeader,
    Buffer,
    validate_produced,
)
from raftkafka.record.scanning import KEYLESS, MALFORMED, MISNUMBERED, TIME_MAX, TIME_MIN, renumber, scan
from raftkafka.record.size_limit import check_size

UNFOLDED_KEPT_BYTES_MAX: Final = 256 << 20
"""The limit for a batch that is only checked. Compaction and recompression take more memory, so their limit is lower."""
UNFOLDED_PER_MESSAGE_BYTE: Final = 8
UNFOLDED_BYTES_CAP: Final = 1 << 30
"""A topic with a large `max.message.bytes` takes batches that decompress to 8 times that size, up to this cap."""

_KEPT_ATTRIBUTES: Final = COMPRESSION_MASK | TRANSACTIONAL
_CRC: Final = Struct(">I")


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


class UnusableBatchError(ApiError):
    """The compressed records cannot be used. Kafka has no error code for this, and answers UNKNOWN_SERVER_ERROR."""


def check_produced(
    records: memoryview, rules: Rules, now_ms: int, workspace: Workspace | None = None
) -> tuple[memoryview, list[BatchHeader]]:
    """The batches to store, and their headers. They are `records` itself unless a batch had to be rebuilt.

    A header that needs a correction is changed in place. Compressed records are decompressed in `workspace`.

    Raises:
        ApiError: as `validate_produced`; INVALID_RECORD, INVALID_TIMESTAMP, CORRUPT_MESSAGE for records that cannot be
            decompressed, and RECORD_LIST_TOO_LARGE if all batches together decompress to too many bytes.
        BadRecordsError: the ApiError for missing keys and refused timestamps.
        WorkspaceFullError: see `Workspace`.
    """
    headers = validate_produced(records, message_max_bytes=rules.message_max_bytes)
    if len(headers) == 1:
        records, headers[0], _ = _checked(records, headers[0], rules, now_ms, workspace, 0)
        return records, headers
    batches: list[memoryview] = []
    position = unfolded = 0
    is_rebuilt = False
    for at, header in enumerate(headers):
        sent = records[position : (position := position + header.batch_size)]
        batch, headers[at], unfolded = _checked(sent, header, rules, now_ms, workspace, unfolded)
        is_rebuilt = is_rebuilt or batch is not sent
        batches.append(batch)
    return memoryview(bytearray().join(batches)) if is_rebuilt else records, headers


def _checked(  # noqa: PLR0917 - positional, because it is called for every batch
    batch: memoryview, header: BatchHeader, rules: Rules, now_ms: int, workspace: Workspace | None, unfolded: int
) -> tuple[memoryview, BatchHeader, int]:
    """`unfolded`, which is returned updated, counts the decompressed bytes of the batches before this one."""
    _, _, _, _, _, attributes, last_delta, base_ms, stated_ms, _, _, _, count = header
    section: Buffer = batch[HEADER_BYTES:]
    codec = attributes & COMPRESSION_MASK
    if codec:
        section = _unfolded(codec, section, rules, workspace or Workspace(), unfolded)
        unfolded += len(section)
    if rules.stamps_append_time:
        base_ms, earliest_ms, latest_ms = 0, TIME_MIN, TIME_MAX  # the producer's times are never read
    else:
        earliest_ms, latest_ms = now_ms - rules.timestamp_before_max_ms, now_ms + rules.timestamp_after_max_ms
        if latest_ms > TIME_MAX:  # noqa: PLR1730 - min() takes five times as long
            latest_ms = TIME_MAX
    flaw, time_ms, flawed, named = found = scan(
        section, count, last_delta, base_ms, earliest_ms, latest_ms, rules.compacts
    )
    if rules.is_schedule and flaw != MALFORMED:
        check_due_times(section, count)
    if rules.stamps_append_time:
        time_ms = stated_ms
    target = rules.repacks_by
    if not flaw and time_ms == stated_ms and not attributes & ~_KEPT_ATTRIBUTES and (target is None or target == codec):
        return batch, header, unfolded
    if flaw == MALFORMED:
        raise refusals.malformed(found, count)
    limits_ms, needs_keys = (earliest_ms, latest_ms), rules.compacts
    # A record without a key is refused for that, whatever its timestamp.
    if attributes & LOG_APPEND_TIME and (flaw != KEYLESS or flawed < count):
        if rules.stamps_append_time or stated_ms == NO_TIMESTAMP:
            raise refusals.append_time_from_producer(section, header, limits_ms=None, needs_keys=needs_keys)
        if not earliest_ms <= stated_ms <= latest_ms:
            raise refusals.append_time_from_producer(section, header, limits_ms=limits_ms, needs_keys=needs_keys)
    if flaw > MISNUMBERED:
        raise refusals.keyless_or_untimely(
            found, section, count, base_ms=base_ms, limits_ms=limits_ms, needs_keys=needs_keys
        )
    if target is None:
        target = codec
    if flaw and codec and target == codec:
        raise UnusableBatchError(
            ErrorCode.INVALID_RECORD, f"record {named[0][0]} of the batch has a wrong offset delta"
        )
    if flaw or target != codec:
        batch = memoryview(bytearray(HEADER_BYTES) + compress(target, renumber(section) if flaw else section))
        how = "with corrected offset deltas" if target == codec else "compressed with the topic's codec"
        check_size(len(batch), rules.message_max_bytes, f", {how},")
    return batch, _sealed(batch, header, attributes & TRANSACTIONAL | target, time_ms), unfolded


def _unfolded(codec: int, packed: Buffer, rules: Rules, workspace: Workspace, unfolded: int) -> memoryview:
    if codec == LZ4 and not is_one_lz4_frame(packed, workspace.between):
        raise UnusableBatchError(ErrorCode.CORRUPT_MESSAGE, "lz4: the records are not one frame of independent blocks")
    least = UNFOLDED_BYTES_MAX if rules.compacts or rules.repacks_by not in (None, codec) else UNFOLDED_KEPT_BYTES_MAX
    limit = max(least, min(UNFOLDED_PER_MESSAGE_BYTE * rules.message_max_bytes, UNFOLDED_BYTES_CAP))
    if rules.is_schedule:
        limit = UNFOLDED_BYTES_MAX  # every replica decompresses the batch
    try:
        return workspace.decompress(codec, packed, max_bytes=limit - unfolded)
    except CorruptionError as error:
        raise UnusableBatchError(ErrorCode.CORRUPT_MESSAGE, str(error)) from None


def _sealed(batch: memoryview, header: BatchHeader, attributes: int, largest_ms: int) -> BatchHeader:
    """Write the corrected header and its checksum into `batch`."""
    before = header.base_offset, len(batch) - LENGTH_OVERHEAD, header.partition_leader_epoch, header.magic
    after = attributes, header.last_offset_delta, header.base_timestamp, largest_ms, *header[9:]
    HEADER.pack_into(batch, 0, *before, 0, *after)
    crc = crc32c(batch[CRC_START:])
    _CRC.pack_into(batch, 17, crc)
    return BatchHeader._make((*before, crc, *after))
