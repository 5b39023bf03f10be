"""Transaction markers: control batches, each of which ends the open transaction of one producer in one partition.

Pure. A marker is one uncompressed record. Key: int16 version 0, int16 type (0 abort, 1 commit). Value: int16 version 0, int32 epoch of
the transaction coordinator.
"""

from __future__ import annotations

from struct import Struct
from typing import Final, NamedTuple

from crc32c import crc32c

from raftkafka.record.header import CONTROL, CRC_START, HEADER, LENGTH_OVERHEAD, MAGIC, TRANSACTIONAL, Buffer
from raftkafka.record.iterate import decode_pairs

ABORT: Final = 0
COMMIT: Final = 1
STAND_IN_SEQUENCE: Final = -2
"""The base sequence of an abort marker that a link writes itself. Other markers have -1. Clients ignore it."""
_KEY: Final = Struct(">hh")
_VALUE: Final = Struct(">hi")
_BATCH: Final = Struct(HEADER.format + "5s4sc6sx")
"""The header, the record up to its key, the key, the length of the value, the value, and no headers."""
_BEFORE_KEY: Final = b"\x20\0\0\0\x08"
"""The record's length of 16, its attributes, its two deltas, and the key's length of 4. Lengths are zigzag varints."""
_VALUE_LENGTH: Final = b"\x0c"
_CRC: Final = Struct(">I")


class Marker(NamedTuple):
    commits: bool
    coordinator_epoch: int


def encode_marker(
    marker: Marker, *, producer_id: int, producer_epoch: int, timestamp_ms: int, is_stand_in: bool = False
) -> bytearray:
    """The control batch."""
    key = _KEY.pack(0, COMMIT if marker.commits else ABORT)
    value = _VALUE.pack(0, marker.coordinator_epoch)
    start = 0, _BATCH.size - LENGTH_OVERHEAD, -1, MAGIC, 0, TRANSACTIONAL | CONTROL, 0, timestamp_ms, timestamp_ms
    producer = producer_id, producer_epoch, STAND_IN_SEQUENCE if is_stand_in else -1
    batch = bytearray(_BATCH.pack(*start, *producer, 1, _BEFORE_KEY, key, _VALUE_LENGTH, value))
    _CRC.pack_into(batch, CRC_START - _CRC.size, crc32c(batch[CRC_START:]))
    return batch


def read_marker(buffer: Buffer, position: int = 0) -> Marker | None:
    """The marker in the control batch at `position`, which must be whole; None for a control batch of another kind.

    Raises:
        CorruptionError: the batch is malformed.
    """
    for _, key, value in decode_pairs(buffer, position, check_crc=False):
        if key is not None and value is not None and len(key) >= _KEY.size and len(value) >= _VALUE.size:
            kind = _KEY.unpack_from(key)[1]
            if kind in (ABORT, COMMIT):
                return Marker(kind == COMMIT, _VALUE.unpack_from(value)[1])
    return None
