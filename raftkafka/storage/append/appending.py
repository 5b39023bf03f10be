"""Prepares batches for an append: stamps those from a producer and checks those from a leader.

Layer 2, pure. This module never touches the log, so one invalid batch rejects the whole append.
"""

from __future__ import annotations

from struct import Struct
from typing import Final, NewType

from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.frozen import frozen
from raftkafka.model.ids import NO_TIMESTAMP, Offset, TimestampMs
from raftkafka.model.settings.values import INT64_MAX
from raftkafka.record.header import HEADER, LENGTH_OVERHEAD, BatchHeader, set_log_append_time
from raftkafka.storage.batches import BATCH_BYTES_MAX, content_ok, walk
from raftkafka.storage.config import LogConfig

NO_TIME: Final = int(NO_TIMESTAMP)
_stamp: Final = Struct(">qii").pack_into  # base offset, length and leader epoch: the checksum does not cover them


@frozen
class Appended:
    """The result of one append. `log_append_time_ms` is -1 unless the broker stamped its own time.

    `bytes` is the size of the appended batches. It is 0 for a producer's retry, whose batches already have these
    offsets.
    """

    first_offset: Offset
    last_offset: Offset
    log_append_time_ms: TimestampMs
    max_timestamp: TimestampMs
    records: int
    bytes: int


Room = NewType("Room", bytes)
"""The limits within which an append needs no roll, no more disk space and no change to its records. They are packed,
because with many partitions each object that an append reads is a cache miss.
"""

_ROOM: Final = Struct("=7q")
NO_ROOM: Final = Room(bytes(_ROOM.size))


def room_of(config: LogConfig, *, size_max_bytes: int, timestamp_max_ms: int, offset_max: int) -> Room:
    """The room of an active segment that may grow up to this size, timestamp and offset."""
    is_rewritten = config.stamps_append_time or config.repacks_by
    return Room(
        _ROOM.pack(
            size_max_bytes,
            min(timestamp_max_ms, INT64_MAX),
            min(offset_max, INT64_MAX - 1),
            0 if is_rewritten else min(config.message_max_bytes, BATCH_BYTES_MAX),
            config.timestamp_before_max_ms,
            config.timestamp_after_max_ms,
            config.compacts,
        )
    )


def headers_of(records: memoryview) -> list[BatchHeader]:
    """The headers of batches that have passed `check_produced`."""
    headers, position = [], 0
    while position < len(records):
        headers.append(BatchHeader._make(HEADER.unpack_from(records, position)))
        position += headers[-1].batch_size
    return headers


def stamp_produced(
    records: memoryview, headers: list[BatchHeader], *, offset: int, leader_epoch: int, append_time_ms: int
) -> Appended:
    """Stamp validated batches in place with their epoch and with offsets starting at `offset`.

    `append_time_ms` >= 0 replaces the producer's timestamps (KIP-32).
    """
    first, position, total = offset, 0, 0
    largest = NO_TIME
    for _, length, _, _, _, _, last_delta, _, timestamp, _, _, _, count in headers:
        _stamp(records, position, offset, length, leader_epoch)
        if append_time_ms >= 0:
            timestamp = append_time_ms  # noqa: PLW2901 - replaced in the batch, too
            set_log_append_time(records, position, append_time_ms)
        if timestamp > largest:  # noqa: PLR1730 - max() takes five times as long
            largest = timestamp
        total += count
        position += length + LENGTH_OVERHEAD
        offset += last_delta + 1
    return Appended(
        first_offset=Offset(first),
        last_offset=Offset(offset - 1),
        log_append_time_ms=TimestampMs(append_time_ms),
        max_timestamp=TimestampMs(largest),
        records=total,
        bytes=position,
    )


def check_fetched(records: memoryview | bytes, *, offset: int, epoch: int) -> tuple[Appended, dict[int, int]]:
    """Check that the leader's batches continue a log that ends at `offset` and was last written in `epoch`.

    Also return the first offset of each of their leader epochs. Compaction on the leader creates offset gaps. The leader
    validates offsets when it reads them, so the follower trusts these gaps.

    Raises:
        ApiError: CORRUPT_MESSAGE, a checksum is wrong, or these are not whole batches that continue the log.
    """
    first, position, count = offset, 0, 0
    largest = NO_TIME
    starts: dict[int, int] = {}
    for batch in walk(records):
        position = batch.position + batch.size
        if position > len(records) or batch.last_offset >= INT64_MAX or not content_ok(records, batch):
            raise _refused(f"a damaged batch where offset {offset} is next")
        if batch.base_offset < offset or batch.leader_epoch < epoch:
            raise _refused(
                f"offset {batch.base_offset} of epoch {batch.leader_epoch} where offset {offset} of epoch {epoch} or "
                "later is next"
            )
        starts.setdefault(batch.leader_epoch, batch.base_offset)
        largest = max(largest, batch.max_timestamp)
        epoch = batch.leader_epoch
        count += batch.last_offset - batch.base_offset + 1
        offset = batch.last_offset + 1
    if position != len(records) or not starts:
        raise _refused(f"incomplete or invalid batches where offset {offset} is next")
    appended = Appended(
        first_offset=Offset(first),
        last_offset=Offset(offset - 1),
        log_append_time_ms=NO_TIMESTAMP,
        max_timestamp=TimestampMs(largest),
        records=count,
        bytes=position,
    )
    return appended, starts


def _refused(what: str) -> ApiError:
    return ApiError(ErrorCode.CORRUPT_MESSAGE, f"the leader sent {what}")
