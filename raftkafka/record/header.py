"""Record batch v2: the 61 bytes before the records, and what a broker may do with them.

Pure. The layout is Kafka's (https://kafka.apache.org/documentation/#recordbatch), big-endian:

    0 base_offset i64 | 8 batch_length i32 | 12 partition_leader_epoch i32 | 16 magic i8 = 2 | 17 crc u32
    21 attributes i16 | 23 last_offset_delta i32 | 27 base_timestamp i64 | 35 max_timestamp i64
    43 producer_id i64 | 51 producer_epoch i16 | 53 base_sequence i32 | 57 records_count i32 | 61 records

`batch_length` counts the bytes after itself; the CRC32C covers everything from `attributes` to the end. So a leader stamps
base offset and leader epoch in place without touching the checksum. Invariant kept here (I15): bytes whose checksum or
shape is wrong never pass as a batch.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from struct import Struct
from typing import Final, NamedTuple

from crc32c import crc32c

from raftkafka.model.errors import CorruptionError

Buffer = bytes | bytearray | memoryview

HEADER_BYTES: Final = 61
MAGIC: Final = 2
BATCH_LENGTH_MIN: Final = 49  # header bytes included in `batch_length`
LENGTH_OVERHEAD: Final = 12  # header bytes not included: base_offset and batch_length
CRC_START: Final = 21  # the checksum covers from here to the end of the batch

COMPRESSION_MASK: Final = 0x07
LOG_APPEND_TIME: Final = 0x08
TRANSACTIONAL: Final = 0x10
CONTROL: Final = 0x20
DELETE_HORIZON: Final = 0x40
"""The base timestamp holds the time after which compaction may remove the batch's tombstones (KIP-534)."""

NO_COMPRESSION: Final = 0
GZIP: Final = 1
SNAPPY: Final = 2
LZ4: Final = 3
ZSTD: Final = 4

HEADER: Final = Struct(">qiibIhiqqqhii")
_BASE_OFFSET: Final = Struct(">q")
_LEADER_EPOCH: Final = Struct(">i")
_CRC: Final = Struct(">I")
_ATTRIBUTES: Final = Struct(">h")
_MAX_TIMESTAMP: Final = Struct(">q")
_PRODUCER: Final = Struct(">qhi")
_BATCH_LENGTH: Final = Struct(">i")


class BatchHeader(NamedTuple):
    """The header of one batch; a tuple, because one is made per batch on the produce and the fetch path."""

    base_offset: int
    batch_length: int
    partition_leader_epoch: int
    magic: int
    crc: int
    attributes: int
    last_offset_delta: int
    base_timestamp: int  # milliseconds since the epoch, UTC
    max_timestamp: int
    producer_id: int
    producer_epoch: int
    base_sequence: int
    records_count: int

    @property
    def batch_size(self) -> int:
        """Bytes of the whole batch, this header included."""
        return self.batch_length + LENGTH_OVERHEAD

    @property
    def last_offset(self) -> int:
        """The offset of the last record; compaction may have removed that record, never its offset."""
        return self.base_offset + self.last_offset_delta

    @property
    def next_offset(self) -> int:
        """The offset after this batch: the log end once it is appended."""
        return self.base_offset + self.last_offset_delta + 1

    @property
    def compression(self) -> int:
        """0 none, 1 gzip, 2 snappy, 3 lz4, 4 zstd; 5 to 7 are unknown."""
        return self.attributes & COMPRESSION_MASK

    @property
    def is_control(self) -> bool:
        """True for a batch that holds a transaction marker and no records of a producer."""
        return self.attributes & CONTROL != 0

    @property
    def is_transactional(self) -> bool:
        """True for a batch written within a transaction."""
        return self.attributes & TRANSACTIONAL != 0

    @property
    def has_log_append_time(self) -> bool:
        """True when every record of the batch carries `max_timestamp` as its time (KIP-32)."""
        return self.attributes & LOG_APPEND_TIME != 0


_unpack = HEADER.unpack_from
_new_tuple = tuple.__new__
"""Twice as fast as `BatchHeader._make`, which wraps it in Python. The struct has the same number of fields."""


def read_header(buffer: Buffer, position: int = 0) -> BatchHeader:
    """Parse the header at `position` and check only its plausibility. The batch may extend past the buffer.

    Raises:
        CorruptionError: fewer than 61 bytes remain, or they are not a version 2 batch header.
    """
    if position < 0 or len(buffer) - position < HEADER_BYTES:
        raise CorruptionError(f"{len(buffer) - position} bytes at position {position} are not a batch header")
    header = _new_tuple(BatchHeader, _unpack(buffer, position))
    if (
        header.magic != MAGIC
        or header.batch_length < BATCH_LENGTH_MIN
        or header.base_offset < 0
        or header.last_offset_delta < 0
        or header.records_count < 0
        or header.records_count > header.last_offset_delta + 1
        or header.partition_leader_epoch < -1
    ):
        raise CorruptionError(f"implausible batch header at position {position}: {header}")
    return header


def crc_ok(buffer: Buffer, position: int, size: int) -> bool:
    """Whether the batch of `size` bytes at `position` is complete and has a valid checksum."""
    end = position + size
    if position < 0 or size < HEADER_BYTES or end > len(buffer):
        return False
    stored: int = _CRC.unpack_from(buffer, position + 17)[0]
    return crc32c(memoryview(buffer)[position + CRC_START : end]) == stored


def first_damaged(buffer: memoryview, batches: Iterable[tuple[int, BatchHeader]]) -> BatchHeader | None:
    """The first of these results of `iter_headers` whose checksum is wrong. It is faster than `crc_ok` for each."""
    for position, header in batches:
        if crc32c(buffer[position + CRC_START : position + LENGTH_OVERHEAD + header.batch_length]) != header.crc:
            return header
    return None


def iter_headers(buffer: Buffer, position: int = 0) -> Iterator[tuple[int, BatchHeader]]:
    """Yield `(position, header)` for consecutive batches. Checksums are not verified (see `crc_ok`).

    Raises:
        CorruptionError: a header is implausible, or the last batch is incomplete.
    """
    end = len(buffer)
    while position < end:
        header = read_header(buffer, position)
        following = position + header.batch_length + LENGTH_OVERHEAD
        if following > end:
            raise CorruptionError(
                f"the batch at position {position} needs {following - end} bytes more than the buffer holds"
            )
        yield position, header
        position = following


def headers_of(records: memoryview) -> list[BatchHeader]:
    """The headers of whole batches, whatever they say."""
    headers, position = [], 0
    while position < len(records):
        header = _new_tuple(BatchHeader, _unpack(records, position))
        headers.append(header)
        position += header.batch_size
    return headers


def stamp(buffer: bytearray | memoryview, position: int, base_offset: int, leader_epoch: int) -> None:
    """Write base offset and partition leader epoch into the batch at `position`, in place; its checksum stays valid."""
    _BASE_OFFSET.pack_into(buffer, position, base_offset)
    _LEADER_EPOCH.pack_into(buffer, position + 12, leader_epoch)


def set_log_append_time(buffer: bytearray | memoryview, position: int, timestamp_ms: int) -> None:
    """Mark the batch at `position` with the broker's time (`message.timestamp.type=LogAppendTime`, KIP-32).

    All its records then carry `timestamp_ms` (milliseconds since the epoch, UTC). The caller must validate the batch
    first, because the recomputed checksum would hide any damage.

    Raises:
        CorruptionError: the batch is incomplete.
    """
    size = read_length(buffer, position) + LENGTH_OVERHEAD
    attributes: int = _ATTRIBUTES.unpack_from(buffer, position + 21)[0]
    _ATTRIBUTES.pack_into(buffer, position + 21, attributes | LOG_APPEND_TIME)
    _MAX_TIMESTAMP.pack_into(buffer, position + 35, timestamp_ms)
    _CRC.pack_into(buffer, position + 17, crc32c(memoryview(buffer)[position + CRC_START : position + size]))


def set_producer(
    buffer: bytearray | memoryview, position: int, *, producer_id: int, producer_epoch: int, base_sequence: int
) -> None:
    """Set the producer id, epoch and base sequence of the batch at `position` (KIP-98), and recompute the checksum.

    Raises:
        CorruptionError: the batch is incomplete.
    """
    size = read_length(buffer, position) + LENGTH_OVERHEAD
    _PRODUCER.pack_into(buffer, position + 43, producer_id, producer_epoch, base_sequence)
    _CRC.pack_into(buffer, position + 17, crc32c(memoryview(buffer)[position + CRC_START : position + size]))


def set_attributes(buffer: bytearray | memoryview, position: int, attributes: int) -> None:
    """Replace the attributes of the batch at `position` and recompute the checksum.

    Raises:
        CorruptionError: the batch is incomplete.
    """
    size = read_length(buffer, position) + LENGTH_OVERHEAD
    _ATTRIBUTES.pack_into(buffer, position + 21, attributes)
    _CRC.pack_into(buffer, position + 17, crc32c(memoryview(buffer)[position + CRC_START : position + size]))


def read_length(buffer: Buffer, position: int) -> int:
    """The `batch_length` of the batch at `position`.

    Raises:
        CorruptionError: the batch is incomplete.
    """
    room = len(buffer) - position - LENGTH_OVERHEAD
    if position < 0 or room < BATCH_LENGTH_MIN:
        raise CorruptionError(f"no whole batch at position {position}")
    length: int = _BATCH_LENGTH.unpack_from(buffer, position + 8)[0]
    if not BATCH_LENGTH_MIN <= length <= room:
        raise CorruptionError(f"the batch at position {position} claims {length} bytes, {room} are there")
    return length
