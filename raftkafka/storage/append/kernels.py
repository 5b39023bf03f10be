"""The work of an append that is done for each batch: compiled (`_appending.c`), or in Python.

Layer 2. The compiled functions handle only the ordinary case, a whole run of batches in one call. The Python code of
`appending.py` and `ProducerTable` handles every case, gives the same results and is the only source of errors.
"""

from __future__ import annotations

from collections.abc import Callable
from functools import partial
from typing import TYPE_CHECKING, Final

from raftkafka.compiled import COMPILED, load
from raftkafka.model.api.produce import ProducePartition
from raftkafka.model.frozen import frozen
from raftkafka.ports.disk import Bytes
from raftkafka.storage.append.appending import Appended, Room
from raftkafka.storage.batches import walk

if TYPE_CHECKING:
    from raftkafka.replica.producers import ProducerTable
    from raftkafka.storage.segment.segment import Segment


@frozen
class Kernels:
    """The functions that a log calls for an append."""

    append_produced: Callable[[Segment, Room, ProducerTable, memoryview, int, int, int, bool], Appended | None]
    """(segment, room, table, batch, now_ms, offset, leader_epoch, is_checked): check, stamp, write, `index` and `note` one
    batch that needs no correction, fits the room, and is the next of its producer if it has one. None changes nothing,
    and neither does an error of the write.
    """
    append_fetched: Callable[[Segment, Room, ProducerTable, Bytes, int, int, int], Appended | None]
    """The same for batches that pass `admit_fetched` and have no gaps. The table's end shows how far `note` has come."""
    admit_fetched: Callable[[Bytes, int, int], Appended | None]
    """(records, offset, leader_epoch): as `check_fetched`, or None unless all batches are valid and have this epoch."""
    index: Callable[[Segment, Bytes], None]
    """Account for whole batches that were written at the end of the segment."""
    note: Callable[[ProducerTable, Bytes], int]
    """Apply batches to the table until one needs more than a new `Written`. Return the number of bytes that remain."""
    plain_rows: Callable[[tuple[ProducePartition, ...], int, int], int]
    """(rows, unusual_attributes, heavy_bytes): a number of leading rows that each hold one batch with base offset 0, none
    of these attributes and fewer bytes.
    """


def _index(segment: Segment, records: Bytes) -> None:
    for batch in walk(records):
        segment.note(batch, segment.size)


IN_PYTHON: Final = Kernels(
    append_produced=lambda *_: None,
    append_fetched=lambda *_: None,
    admit_fetched=lambda *_: None,
    index=_index,
    note=lambda _, records: len(records),
    plain_rows=lambda *_: 0,
)

if load("append._appending"):
    from raftkafka.compiled.append import _appending

    FASTEST = Kernels(
        append_produced=partial(_appending.append_produced, Appended),
        append_fetched=partial(_appending.append_fetched, Appended),
        admit_fetched=partial(_appending.admit_fetched, Appended),
        index=_appending.index,
        note=_appending.note,
        plain_rows=_appending.plain_rows,
    )
else:
    FASTEST = IN_PYTHON


def chosen() -> Kernels:
    return FASTEST if COMPILED.get() else IN_PYTHON
