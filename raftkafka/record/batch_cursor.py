"""Reads and stamps the headers of the batches in one buffer, without an object for each batch.

Pure. `header.py` has the layout. Invariant: the fields are those of the header at `at`, because only this cursor
changes the buffer while it is in use.
"""

from typing import Final

from raftkafka.model.compiled import big_endian, checksum
from raftkafka.record import header
from raftkafka.record.outline import Outline

_HEADER_BYTES: Final = header.HEADER_BYTES
_LENGTH_OVERHEAD: Final = header.LENGTH_OVERHEAD
_CRC_START: Final = header.CRC_START
_MAGIC: Final = header.MAGIC
_TRANSACTIONAL: Final = header.TRANSACTIONAL
_INT64_MAX: Final = 0x7FFF_FFFF_FFFF_FFFF

BATCH_BYTES_MAX: Final = 128 << 20
"""No frame, and so no batch, is larger (`socket.request.max.bytes`). Limits the read that a damaged length causes."""
_BATCH_BYTES_MAX: Final = BATCH_BYTES_MAX


class BatchCursor:
    """The header of one batch in `view`. One thread uses it at a time. Its attributes are read-only."""

    def __init__(self, view: memoryview) -> None:
        self.view = view
        if view.readonly:
            self.data = view
        else:
            self._writable = view
            self.data = self._writable
        self.records = Outline.__new__(Outline)
        """For a walk over the records of an uncompressed batch. Its user sets the position and the end."""
        self.records.data = self.data
        self.at = -1

    def seek(self, at: int) -> None:
        """Read the header at this position, whatever it says. All its bytes must be there."""
        if at != self.at:
            self._read(at)

    def reread(self) -> None:
        """Another function has changed the header."""
        self._read(self.at)

    def _read(self, at: int) -> None:
        self.base_offset = big_endian.int64(self.data, at)
        self.size = big_endian.int32(self.data, at + 8) + _LENGTH_OVERHEAD
        self.leader_epoch = big_endian.int32(self.data, at + 12)
        self.magic = big_endian.int32(self.data, at + 16) >> 24
        self.crc = big_endian.uint32(self.data, at + 17)
        self.attributes = big_endian.int32(self.data, at + 21) >> 16
        self.last_delta = big_endian.int32(self.data, at + 23)
        self.base_ms = big_endian.int64(self.data, at + 27)
        self.largest_ms = big_endian.int64(self.data, at + 35)
        self.producer_id = big_endian.int64(self.data, at + 43)
        self.producer_epoch = big_endian.int32(self.data, at + 51) >> 16
        self.sequence = big_endian.int32(self.data, at + 53)
        self.count = big_endian.int32(self.data, at + 57)
        self.at = at

    def is_plausible(self) -> bool:
        """Whether a log may hold a batch with this header, and an offset can follow its last one."""
        return (
            self.magic == _MAGIC
            and _HEADER_BYTES <= self.size <= _BATCH_BYTES_MAX
            and self.leader_epoch >= -1
            and self.last_delta >= 0
            and 0 <= self.base_offset < _INT64_MAX - self.last_delta
        )

    def is_transactional(self) -> bool:
        return self.attributes & _TRANSACTIONAL != 0

    def has_valid_checksum(self) -> bool:
        """The whole batch must be there."""
        return checksum.crc32c(self.data, self.at + _CRC_START, self.size - _CRC_START) == self.crc

    def stamp(self, base_offset: int, leader_epoch: int) -> None:
        """Write the two fields that the checksum does not cover."""
        self._put(self.at, 8, base_offset)
        self._put(self.at + 12, 4, leader_epoch)
        self.base_offset, self.leader_epoch = base_offset, leader_epoch

    def _put(self, at: int, size: int, value: int) -> None:
        for index in range(size):
            self._writable[at + index] = value >> 8 * (size - 1 - index) & 0xFF
