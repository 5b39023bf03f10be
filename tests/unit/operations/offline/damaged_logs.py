"""Logs that are written as letters, one for each batch, and damage to them."""

from __future__ import annotations

from raftkafka.record.build import encode_values
from raftkafka.record.header import TRANSACTIONAL, set_attributes, set_producer, stamp
from raftkafka.record.markers import Marker, encode_marker
from raftkafka.storage.replica.epochs import EpochHistory

EPOCHS = EpochHistory([(1, 0), (4, 2)])


def log_of(kinds, value=b"v"):
    """One batch for each letter: plain, transactional, abort or commit. A space is an offset that compaction has removed."""
    batches = {}
    for offset, kind in enumerate(kinds):
        batch = encode_values([value], timestamp_ms=1)
        if kind == "t":
            set_attributes(batch, 0, TRANSACTIONAL)
            set_producer(batch, 0, producer_id=7, producer_epoch=0, base_sequence=offset)
        elif kind in "ac":
            batch = encode_marker(Marker(kind == "c", 0), producer_id=7, producer_epoch=0, timestamp_ms=1)
        stamp(batch, 0, offset, EPOCHS.epoch_at(offset))
        if kind != " ":
            batches[offset] = batch
    return batches


def flipped(batch, position, mask=1):
    return batch[:position] + bytes([batch[position] ^ mask]) + batch[position + 1 :]
