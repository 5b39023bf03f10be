"""Removes aborted records from batches, for consumers that cannot filter them.

Pure. An aborted batch becomes an empty batch, so the consumer's position still advances.
"""

from __future__ import annotations

from collections.abc import Iterable

from raftkafka.record.header import LENGTH_OVERHEAD, Buffer, iter_headers
from raftkafka.record.markers import read_marker
from raftkafka.record.rewrite import emptied


def without_aborted(records: Buffer, aborted: Iterable[tuple[int, int]]) -> bytes:
    """`records` holds whole batches. `aborted` lists (producer id, first offset) of each overlapping aborted
    transaction.
    """
    coming = sorted(aborted, key=lambda each: each[1], reverse=True)
    current: set[int] = set()
    view = memoryview(records)
    kept: list[Buffer] = []
    for position, header in iter_headers(records):
        while coming and coming[-1][1] <= header.last_offset:
            current.add(coming.pop()[0])
        if header.is_control:
            if (marker := read_marker(records, position)) is not None and not marker.commits:
                current.discard(header.producer_id)
        elif header.is_transactional and header.producer_id in current:
            kept.append(emptied(header))
            continue
        kept.append(view[position : position + header.batch_length + LENGTH_OVERHEAD])
    return b"".join(kept)
