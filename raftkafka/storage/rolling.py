"""Encodes the indexes and the producer snapshot that a roll writes: compiled (`_rolling.c`), or in Python.

Layer 2. A roll is part of an append, so it cannot pause. In Python, the largest indexes and tables take tens of
milliseconds. `index.py` and `producer_state.py` describe the formats.
"""

from __future__ import annotations

import sys
from array import array
from struct import Struct
from typing import Final

from raftkafka.model.interpreter import require_suitable
from raftkafka.record.compiled import COMPILED
from raftkafka.replica.producer_entry import HEAD, WRITTEN

SNAPSHOT_ROW: Final = Struct(">qhiqiqiq")
LOW, HIGH = (0, 1) if sys.byteorder == "little" else (1, 0)
"""The order of the halves of a 64-bit number in memory. Columns are copied as 32-bit words, without a loop."""

try:
    require_suitable()
    from raftkafka.storage import _rolling

    IS_COMPILED = True
except ImportError:  # the module was not compiled for this interpreter
    IS_COMPILED = False


def index_entries(keys: array[int], values: array[int]) -> bytes:
    """Pairs of a key of 32 or 64 bits and a value of 32 bits, big-endian."""
    if IS_COMPILED and COMPILED.get():
        return _rolling.index_entries(keys, values)
    halves = array("I", keys.tobytes())
    columns = [halves, values] if keys.itemsize == 4 else [halves[HIGH::2], halves[LOW::2], values]
    words = array("I", bytes(4 * len(columns) * len(values)))
    for at, column in enumerate(columns):
        words[at :: len(columns)] = column
    return big_endian(words).tobytes()


def big_endian(values: array[int]) -> array[int]:
    """Convert in place, in either direction."""
    if sys.byteorder == "little":
        values.byteswap()
    return values


def snapshot_rows(packed: dict[int, bytes]) -> bytes:
    """The rows for `ProducerTable.packed`."""
    if IS_COMPILED and COMPILED.get():
        return _rolling.snapshot_rows(packed)
    pack = SNAPSHOT_ROW.pack
    rows = [
        pack(producer_id, epoch, sequence, last_offset, last_offset - base_offset, timestamp_ms, marked_by, open_from)
        for producer_id, entry in packed.items()
        for epoch, marked_by, open_from, marked_ms in (HEAD.unpack_from(entry),)
        for _, sequence, base_offset, last_offset, timestamp_ms in (
            WRITTEN.iter_unpack(entry[HEAD.size :]) if len(entry) > HEAD.size else ((-1, -1, -1, -1, marked_ms),)
        )
    ]
    return b"".join(rows)
