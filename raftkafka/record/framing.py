"""Kafka's rule for the bytes of one partition in a Produce request: they are exactly one batch, numbered from 0.

Layer 1, pure. The native protocol allows several batches and ignores their base offsets.
"""

from __future__ import annotations

from struct import Struct
from typing import Final

from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.slices import pause
from raftkafka.record.header import LENGTH_OVERHEAD, MAGIC, TRANSACTIONAL

_START: Final = Struct(">qi")  # base offset and length
_MAGIC_AT: Final = 16
_FLAGS_AT: Final = 22  # the low byte of the attributes
_LENGTH_MIN: Final = 14  # of a message in the oldest format


def only_batch(records: memoryview) -> memoryview:
    """The one batch in `records`. Like Kafka, this drops an incomplete batch that follows it.

    Raises:
        ApiError: INVALID_RECORD, or CORRUPT_MESSAGE if the bytes are not a batch of any version.
    """
    size = _whole_size(records)
    if size is None:
        raise ApiError(ErrorCode.INVALID_RECORD, f"{len(records)} bytes hold no complete record batch")
    if records[_MAGIC_AT] != MAGIC:
        raise ApiError(ErrorCode.INVALID_RECORD, f"record batch of version {records[_MAGIC_AT]}; only 2 is accepted")
    if size < len(records) and _whole_size(records[size:]) is not None:
        raise ApiError(ErrorCode.INVALID_RECORD, "a request may hold only one record batch for each partition")
    return records[:size]


def check_base_offset(batch: memoryview) -> None:
    """Raise ApiError (INVALID_RECORD) unless the result of `only_batch` is numbered from 0."""
    if base_offset := _START.unpack_from(batch)[0]:
        raise ApiError(ErrorCode.INVALID_RECORD, f"the base offset of a produced batch must be 0, not {base_offset}")


def has_transactional_batch(records: memoryview) -> bool:
    """Looks only at the headers, up to the first that is none of a batch. May pause."""
    at, last = 0, len(records) - _FLAGS_AT
    while at < last and records[at + _MAGIC_AT] == MAGIC:
        if at:
            pause()
        if records[at + _FLAGS_AT] & TRANSACTIONAL:
            return True
        length: int = _START.unpack_from(records, at)[1]
        if length < _LENGTH_MIN:
            break
        at += length + LENGTH_OVERHEAD
    return False


def _whole_size(records: memoryview) -> int | None:
    """The size of the first batch, or None if it is incomplete."""
    if len(records) < LENGTH_OVERHEAD:
        return None
    length: int = _START.unpack_from(records)[1]
    if length < _LENGTH_MIN:
        raise ApiError(ErrorCode.CORRUPT_MESSAGE, f"a record batch with a length of {length} bytes")
    if len(records) > _MAGIC_AT and records[_MAGIC_AT] > MAGIC:
        raise ApiError(ErrorCode.CORRUPT_MESSAGE, f"record batch of the unknown version {records[_MAGIC_AT]}")
    return length + LENGTH_OVERHEAD if length + LENGTH_OVERHEAD <= len(records) else None
