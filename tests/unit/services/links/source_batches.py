"""Batches as the source of a link has them."""

from __future__ import annotations

from raftkafka.record.build import encode_records
from raftkafka.record.header import TRANSACTIONAL, set_attributes


def in_transaction(offset, sequence, producer=7, value=b"v"):
    records = encode_records(
        [(b"k", value, 1_000, ())], base_offset=offset, producer_id=producer, producer_epoch=0, base_sequence=sequence
    )
    set_attributes(records, 0, TRANSACTIONAL)
    return bytes(records)
