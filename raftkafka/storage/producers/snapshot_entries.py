"""Encodes the producer snapshot that a roll writes: compiled (`_rolling.c`), or in Python.

Layer 2. A roll is part of an append, so it cannot pause. In Python, the largest tables take tens of milliseconds.
`producer_state.py` describes the format.
"""

from __future__ import annotations

from struct import Struct
from typing import Final

from raftkafka.compiled import COMPILED, load
from raftkafka.replica.producer_entry import HEAD, WRITTEN

SNAPSHOT_ROW: Final = Struct(">qhiqiqiq")

IS_COMPILED: Final = load("append._rolling")
if IS_COMPILED:
    from raftkafka.compiled.append import _rolling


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
