"""Kafka's rule for the bytes of one partition in a Produce request: they are exactly one batch, numbered from 0.

Pure. The native protocol allows several batches and ignores their base offsets. The bytes are those of the cursor's
buffer from `start` to `end`, and may hold anything.
"""

from typing import Final

from raftkafka.model.compiled import big_endian
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.slices import pause
from raftkafka.record import header
from raftkafka.record.batch_cursor import BatchCursor

_LENGTH_OVERHEAD: Final = header.LENGTH_OVERHEAD
_MAGIC: Final = header.MAGIC
_TRANSACTIONAL: Final = header.TRANSACTIONAL
_COMPRESSION_MASK: Final = header.COMPRESSION_MASK
_LENGTH_AT: Final = 8
_MAGIC_AT: Final = 16
_FLAGS_AT: Final = 22  # the low byte of the attributes
_LENGTH_MIN: Final = 14  # of a message in the oldest format


def only_batch_end(batch: BatchCursor, start: int, end: int) -> int:
    """The end of the one batch. Like Kafka, the caller drops an incomplete batch that follows it.

    Raises:
        ApiError: INVALID_RECORD, or CORRUPT_MESSAGE if the bytes are not a batch of any version.
    """
    size = _whole_size(batch, start, end)
    if not size:
        raise ApiError(ErrorCode.INVALID_RECORD, f"{end - start} bytes hold no complete record batch")
    if (magic := batch.data[start + _MAGIC_AT]) != _MAGIC:
        raise ApiError(ErrorCode.INVALID_RECORD, f"record batch of version {magic:d}; only 2 is accepted")
    if _whole_size(batch, start + size, end):
        raise ApiError(ErrorCode.INVALID_RECORD, "a request may hold only one record batch for each partition")
    return start + size


def check_base_offset(batch: BatchCursor, start: int) -> None:
    """Raise ApiError (INVALID_RECORD) unless the batch that `only_batch_end` has found is numbered from 0."""
    if base_offset := big_endian.int64(batch.data, start):
        raise ApiError(ErrorCode.INVALID_RECORD, f"the base offset of a produced batch must be 0, not {base_offset}")


def codec_of_first(batch: BatchCursor, start: int, end: int) -> int:
    """The compression that the first header states, if the bytes are long enough."""
    return batch.data[start + _FLAGS_AT] & _COMPRESSION_MASK if end - start > _FLAGS_AT else 0


def has_transactional_batch(batch: BatchCursor, start: int, end: int) -> bool:
    """Looks only at the headers, up to the first that is none of a batch. May pause."""
    at = start
    while at < end - _FLAGS_AT and batch.data[at + _MAGIC_AT] == _MAGIC:
        if at != start:
            pause()
        if batch.data[at + _FLAGS_AT] & _TRANSACTIONAL:
            return True
        length = big_endian.int32(batch.data, at + _LENGTH_AT)
        if length < _LENGTH_MIN:
            break
        at += length + _LENGTH_OVERHEAD
    return False


def _whole_size(batch: BatchCursor, start: int, end: int) -> int:
    """The size of the first batch, or 0 if it is incomplete."""
    if end - start < _LENGTH_OVERHEAD:
        return 0
    length = big_endian.int32(batch.data, start + _LENGTH_AT)
    if length < _LENGTH_MIN:
        raise ApiError(ErrorCode.CORRUPT_MESSAGE, f"a record batch with a length of {length} bytes")
    if end - start > _MAGIC_AT and (magic := batch.data[start + _MAGIC_AT]) > _MAGIC:
        raise ApiError(ErrorCode.CORRUPT_MESSAGE, f"record batch of the unknown version {magic:d}")
    return length + _LENGTH_OVERHEAD if length + _LENGTH_OVERHEAD <= end - start else 0
