"""Prepares batches for an append: stamps those from a producer and checks those from a leader.

Layer 2, pure. This module never touches the log, so one invalid batch rejects the whole append.
"""

from __future__ import annotations

from struct import Struct
from typing import Final, NamedTuple

from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.ids import NO_TIMESTAMP, Offset, TimestampMs
from raftkafka.record.header import HEADER, LENGTH_OVERHEAD, BatchHeader, set_log_append_time
from raftkafka.storage.batches import content_ok, walk

NO_TIME: Final = int(NO_TIMESTAMP)
_new_tuple: Final = tuple.__new__
_stamp: Final = Struct(">qii").pack_into  # base offset, length and leader epoch: the checksum does not cover them


class Appended(NamedTuple):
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


def headers_of(records: memoryview) -> list[BatchHeader]:
    """The headers of batches that have passed `check_produced`."""
    headers, position = [], 0
    while position < len(records):
        header = _new_tuple(BatchHeader, HEADER.unpack_from(records, position))
        headers.append(header)
        position += header.batch_length + LENGTH_OVERHEAD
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
    return _new_tuple(Appended, (first, offset - 1, append_time_ms, largest, total, position))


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
        if position > len(records) or not content_ok(records, batch):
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
