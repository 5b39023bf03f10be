"""Applies a topic's rules on timestamps, keys and compression to produced records.

Layer 1, pure. Records are decoded only if the topic is compacted or has a lower timestamp limit. They are recompressed
only if the topic sets its own codec.
"""

from __future__ import annotations

from collections.abc import Sequence
from struct import Struct
from typing import Final

from crc32c import crc32c

from raftkafka.model.errors import ApiError, CorruptionError, ErrorCode
from raftkafka.model.ids import NO_TIMESTAMP
from raftkafka.record.compression import compress, decompress
from raftkafka.record.header import (
    COMPRESSION_MASK,
    CRC_START,
    HEADER,
    HEADER_BYTES,
    LENGTH_OVERHEAD,
    BatchHeader,
    Buffer,
)
from raftkafka.record.iterate import Record, decode_pairs, decode_records

NAMED_MAX: Final = 3
"""The most records that an error message lists, as in Kafka."""

_CRC: Final = Struct(">I")


def check_times(
    records: Buffer, headers: Sequence[BatchHeader], *, earliest_ms: int, latest_ms: int, max_bytes: int
) -> None:
    """Compare the time of every record with the broker's limits (KIP-32, KIP-937). A record without a time (-1) passes.

    The header holds the largest timestamp, so an upper limit costs two comparisons. A lower limit requires decoding the
    records. `max_bytes` limits the decompressed size of a batch.

    Raises:
        ApiError: INVALID_TIMESTAMP, which names the records; CORRUPT_MESSAGE, RECORD_LIST_TOO_LARGE.
    """
    for at, header in enumerate(headers):
        first, newest = header.base_timestamp, header.max_timestamp
        if not first <= newest <= latest_ms or (
            earliest_ms > NO_TIMESTAMP and (first < earliest_ms or header.records_count > 1)
        ):
            _check_each(records, headers[: at + 1], earliest_ms, latest_ms, max_bytes)


def _check_each(
    records: Buffer, headers: Sequence[BatchHeader], earliest_ms: int, latest_ms: int, max_bytes: int
) -> None:
    """Check the records of the last of the batches that `headers` describe."""
    *before, header = headers
    times = [record.timestamp_ms for record in _decoded(records, sum(each.batch_size for each in before), max_bytes)]
    if not earliest_ms <= min(times) <= max(times) <= latest_ms:
        refused = [
            (at, time)
            for at, time in enumerate(times, sum(each.records_count for each in before))
            if not earliest_ms <= time <= latest_ms and time != NO_TIMESTAMP
        ]
        if refused:
            raise _out_of_range(refused, earliest_ms, latest_ms)
    if header.max_timestamp > latest_ms:
        # Retention uses the header, so a timestamp that no record has must not keep a segment alive.
        raise ApiError(
            ErrorCode.INVALID_TIMESTAMP, f"the batch header has the timestamp {header.max_timestamp}, no record has it"
        )


def _decoded(records: Buffer, position: int, max_bytes: int) -> list[Record]:
    try:
        return decode_records(records, position, check_crc=False, max_bytes=max_bytes)
    except CorruptionError as error:
        raise ApiError(ErrorCode.CORRUPT_MESSAGE, str(error)) from error


def _out_of_range(refused: list[tuple[int, int]], earliest_ms: int, latest_ms: int) -> ApiError:
    named = ", ".join(f"record {at} has {time}" for at, time in refused[:NAMED_MAX])
    more = f" and {len(refused) - NAMED_MAX} more" if len(refused) > NAMED_MAX else ""
    return ApiError(
        ErrorCode.INVALID_TIMESTAMP,
        f"the topic takes timestamps from {earliest_ms} to {latest_ms}; of the batch, counted from 0, {named}{more}",
    )


def require_keys(records: Buffer, headers: Sequence[BatchHeader], *, max_bytes: int) -> None:
    """Reject records without a key, which a compacted topic cannot hold.

    `max_bytes` limits the decompressed size of a batch.

    Raises:
        ApiError: INVALID_RECORD, CORRUPT_MESSAGE for malformed records, RECORD_LIST_TOO_LARGE.
    """
    position = 0
    for header in headers:
        try:
            pairs = decode_pairs(records, position, check_crc=False, max_bytes=max_bytes)
        except CorruptionError as error:
            raise ApiError(ErrorCode.CORRUPT_MESSAGE, str(error)) from error
        if any(key is None for _, key, _ in pairs):
            raise ApiError(ErrorCode.INVALID_RECORD, "compacted topics accept no record without a key")
        position += header.batch_size


def repacked(
    records: memoryview, headers: Sequence[BatchHeader], codec: int, *, message_max_bytes: int, max_bytes: int
) -> tuple[memoryview, list[BatchHeader]]:
    """Recompress the batches with the topic's `codec`. Batches that already use it are unchanged.

    As in Kafka, `message_max_bytes` applies to the recompressed batch. `max_bytes` limits the decompressed size.

    Raises:
        ApiError: CORRUPT_MESSAGE if decompression fails, RECORD_LIST_TOO_LARGE, MESSAGE_TOO_LARGE.
    """
    if all(header.compression == codec for header in headers):
        return records, list(headers)
    out = bytearray()
    changed: list[BatchHeader] = []
    position = 0
    for header in headers:
        batch = records[position : position + header.batch_size]
        position += header.batch_size
        if header.compression != codec:
            batch, header = _packed_by(codec, batch, header, max_bytes)  # noqa: PLW2901 - the same batch, recompressed
            if len(batch) > message_max_bytes:
                raise ApiError(
                    ErrorCode.MESSAGE_TOO_LARGE,
                    f"a batch of {len(batch)} bytes, compressed with the topic's codec, exceeds {message_max_bytes}",
                )
        out += batch
        changed.append(header)
    return memoryview(out), changed


def _packed_by(codec: int, batch: memoryview, header: BatchHeader, max_bytes: int) -> tuple[memoryview, BatchHeader]:
    try:
        plain = decompress(header.compression, batch[HEADER_BYTES:], max_bytes=max_bytes)
    except CorruptionError as error:
        raise ApiError(ErrorCode.CORRUPT_MESSAGE, str(error)) from error
    out = bytearray(HEADER_BYTES) + compress(codec, plain)
    attributes = header.attributes & ~COMPRESSION_MASK | codec
    HEADER.pack_into(out, 0, *header._replace(batch_length=len(out) - LENGTH_OVERHEAD, attributes=attributes))
    crc = crc32c(memoryview(out)[CRC_START:])
    _CRC.pack_into(out, 17, crc)
    return memoryview(out), header._replace(batch_length=len(out) - LENGTH_OVERHEAD, attributes=attributes, crc=crc)
