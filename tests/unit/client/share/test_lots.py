"""Acquired ranges become records, and acknowledgements become ranges."""

from __future__ import annotations

from hypothesis import given
from hypothesis import strategies as st

from raftkafka.client.share.lots import Lot, in_batches
from raftkafka.client.types import TopicPartition
from raftkafka.coordinators.rules.shares.acknowledgements import check_form, runs
from raftkafka.model.api.share_fetch import AcknowledgeType, AcquiredRecords, ShareFetchPartitionResponse
from raftkafka.model.ids import TopicIdPartition
from raftkafka.record.build import encode_records

KEY = TopicIdPartition(bytes(16), 0)


def batch(base, *values):
    return bytearray(base.to_bytes(8) + bytes(encode_records([(None, value, 0, ()) for value in values]))[8:])


def filled(records, *ranges):
    acquired = [AcquiredRecords(first_offset=a, last_offset=b, delivery_count=count) for a, b, count in ranges]
    lot = Lot(KEY, TopicPartition("t", 0), 30.0, 0.0)
    row = ShareFetchPartitionResponse(topic_id=KEY[0], partition=0, acquired=tuple(acquired), records=bytes(records))
    lot.fill(row, check_crcs=True)
    return lot


def test_only_acquired_records_are_delivered_and_offsets_without_one_are_gaps():
    lot = filled(batch(0, b"a", b"b", b"c") + batch(5, b"d", b"e"), (0, 0, 2), (2, 5, 1))
    assert [(each.value, each.delivery_count) for each in lot.records] == [(b"a", 2), (b"c", 1), (b"d", 1)]
    assert lot.unsent == dict.fromkeys([3, 4], AcknowledgeType.GAP)


def test_the_records_of_a_damaged_or_missing_batch_are_released():
    damaged = batch(0, b"a", b"b")
    damaged[-2] ^= 1
    lot = filled(damaged + batch(2, b"c"), (0, 3, 1))
    assert [each.value for each in lot.records] == [b"c"]
    assert lot.unsent == dict.fromkeys([0, 1, 3], AcknowledgeType.RELEASE)
    assert "checksum" in lot.damage


@given(st.dictionaries(st.integers(0, 30), st.integers(0, 3), min_size=1))
def test_the_broker_reads_back_what_was_acknowledged(verdicts):
    batches = in_batches(verdicts)
    check_form(batches, may_renew=False)
    read = {at: kind for each in batches for first, last, kind in runs(each, 0) for at in range(first, last + 1)}
    assert read == verdicts
    assert len(batches) == sum([offset - 1 not in verdicts for offset in verdicts])
