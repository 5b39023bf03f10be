"""Stamps a run of batches with a leader epoch. With small batches, this loop sets the speed of a link.

Pure. Invariant (L1): only the leader epoch changes, which the checksum does not cover.
"""

from typing import Final

from raftkafka.record import header

_LENGTH_AT: Final = 8
_EPOCH_AT: Final = 12
_MAGIC_AT: Final = 16
_MAGIC: Final = header.MAGIC
_LENGTH_MIN: Final = header.BATCH_LENGTH_MIN
_LENGTH_OVERHEAD: Final = header.LENGTH_OVERHEAD


def stamp_epochs(records: memoryview, leader_epoch: int, span: int, bytes_max: int, batches_max: int) -> int:
    """Stamp the leading whole batches that begin within `span` offsets of the first and within `bytes_max` bytes.

    Returns their size.
    """
    at = 0
    first = 0
    for _ in range(batches_max):
        if at >= bytes_max or at + _MAGIC_AT >= len(records):
            break
        offset = _signed(records, at, 8)
        length = _signed(records, at + _LENGTH_AT, 4)
        end = at + _LENGTH_OVERHEAD + length
        if at == 0:
            first = offset
        if end > len(records) or length < _LENGTH_MIN or _signed(records, at + _MAGIC_AT, 1) < _MAGIC:
            break
        # An offset may be any 64 bits, so only these differences cannot overflow.
        if offset < first or (offset - span >= first if offset >= 0 else offset - first >= span):
            break
        for index in range(4):
            records[at + _EPOCH_AT + index] = (leader_epoch >> (24 - 8 * index)) & 0xFF
        at = end
    return at


def _signed(records: memoryview, at: int, size: int) -> int:
    """A big-endian number."""
    number = (records[at] ^ 0x80) - 0x80
    for index in range(at + 1, at + size):
        number = number * 256 + records[index]
    return number
