"""Of the offsets without a record to deliver, only those that compaction has emptied are counted."""

from __future__ import annotations

import pytest

from raftkafka.coordinators.rules.shares.deliveries import Deliveries
from raftkafka.coordinators.rules.shares.losses import Loss, Lost
from raftkafka.coordinators.shares.batches import Batches
from raftkafka.coordinators.shares.gaps import pass_over
from raftkafka.record.header import CONTROL, HEADER, HEADER_BYTES, LENGTH_OVERHEAD, TRANSACTIONAL
from raftkafka.storage.replica.aborted import Aborted


def batch(first: int, last: int, records: int, attributes: int = 0) -> bytes:
    """Only the header."""
    return HEADER.pack(first, HEADER_BYTES - LENGTH_OVERHEAD, 0, 2, 0, attributes, last - first, 0, 0, 7, 0, 0, records)


@pytest.mark.parametrize(
    ("log", "passed", "compacted"),
    [
        (batch(5, 6, 2), 5, Lost(5, 0, 4)),
        (batch(0, 0, 1, TRANSACTIONAL | CONTROL), 1, None),
        (batch(0, 0, 0, TRANSACTIONAL | CONTROL), 1, None),
        (batch(3, 3, 1, TRANSACTIONAL | CONTROL), 4, Lost(3, 0, 2)),
        (batch(2, 5, 4, TRANSACTIONAL), 6, Lost(2, 0, 1)),
        (batch(2, 5, 0), 6, Lost(6, 0, 5)),
    ],
    ids=["gap", "marker", "emptied marker", "gap and marker", "gap and aborted batch", "gap and emptied batch"],
)
def test_a_stretch_without_records(log, passed, compacted):
    deliveries, batches = Deliveries(0), Batches(log, 0, [Aborted(7, 0, 9, 10)])
    pass_over(deliveries, batches.stretches[0][0], batches)
    assert (deliveries.next_offset, deliveries.lost.get(Loss.COMPACTED)) == (passed, compacted)
