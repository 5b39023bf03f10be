"""A coordinator that loads its log gets the last stored state of each transactional id."""

from __future__ import annotations

from dataclasses import replace

from raftkafka.coordinators.rules.transactions.loading import LoadedTransactions
from raftkafka.coordinators.rules.transactions.records import TransactionRecord, decode, encode
from raftkafka.coordinators.rules.transactions.transaction import Transaction

EMPTY = Transaction(transactional_id="shop", producer_id=7, producer_epoch=4, timeout_ms=1, updated_ms=2)


def stored(name, value):
    return encode(TransactionRecord(transactional_id=name, value=value))


def test_the_last_record_wins_and_a_tombstone_deletes():
    loaded, later = LoadedTransactions(), replace(EMPTY, producer_epoch=5)
    for name, value in (("shop", EMPTY), ("gone", EMPTY), ("shop", later), ("gone", None), ("unknown", None)):
        loaded.feed(*stored(name, value))
    assert (loaded.found, loaded.unreadable) == ({"shop": later}, 0)


def test_malformed_records_are_counted_and_those_of_later_releases_are_not():
    loaded, (key, value) = LoadedTransactions(), stored("shop", EMPTY)
    for record in ((key, value), (key, value[:9]), (None, value), (b"\0\7x", value)):
        loaded.feed(*record)
    assert (loaded.found, loaded.unreadable) == ({"shop": EMPTY}, 2)


def test_an_empty_transaction_is_stored_with_null_partitions_as_in_kafka():
    assert stored("shop", EMPTY)[1] == bytes.fromhex(
        "0001 0000000000000007 0004 00000001 00 00 0000000000000002 ffffffffffffffff 00"
    )


def test_optional_fields_have_fixed_tags_and_signed_values():
    key, value = stored(
        "shop", replace(EMPTY, previous_producer_id=3, next_producer_id=6, client_version=2, last_epoch=0)
    )
    tags = bytes.fromhex("04 00 08 0000000000000003 01 08 0000000000000006 02 02 0002 e807 02 0000")
    assert value.endswith(tags)
    assert decode(key, value.removesuffix(tags) + bytes.fromhex("01 00 08 ffffffffffffffff")).value == EMPTY
