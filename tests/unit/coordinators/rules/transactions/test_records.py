"""Records of `__transaction_state`, byte by byte as Kafka writes them."""

from __future__ import annotations

from dataclasses import replace

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from raftkafka.coordinators.rules.transactions.records import TransactionRecord, decode, encode
from raftkafka.coordinators.rules.transactions.transaction import Transaction, TransactionState
from raftkafka.model.errors import ProtocolError

INT64 = st.integers(-1, (1 << 63) - 1)
TRANSACTIONS = st.builds(
    Transaction,
    transactional_id=st.just("shop"),
    producer_id=INT64,
    producer_epoch=st.integers(-1, 32_767),
    last_epoch=st.integers(-1, 32_766),
    previous_producer_id=INT64,
    next_producer_id=INT64,
    client_version=st.integers(0, 2),
    timeout_ms=st.integers(0, (1 << 31) - 1),
    state=st.sampled_from(TransactionState),
    partitions=st.frozensets(st.tuples(st.text("abc", min_size=1, max_size=3), st.integers(0, 9)), max_size=6),
    started_ms=INT64,
    updated_ms=INT64,
)


@settings(deadline=None)
@given(TRANSACTIONS)
def test_a_record_comes_back(transaction: Transaction) -> None:
    if transaction.state is TransactionState.EMPTY:
        transaction = replace(transaction, partitions=frozenset())
    record = TransactionRecord(transactional_id="shop", value=transaction)
    assert decode(*encode(record)) == record


def test_the_bytes_of_kafka() -> None:
    value = Transaction(
        transactional_id="ab",
        producer_id=5,  # type: ignore[arg-type]
        producer_epoch=1,
        timeout_ms=60_000,
        state=TransactionState.ONGOING,
        partitions=frozenset({("t", 0), ("t", 2)}),  # type: ignore[arg-type]
        started_ms=7,  # type: ignore[arg-type]
        updated_ms=9,  # type: ignore[arg-type]
    )
    key, encoded = encode(TransactionRecord(transactional_id="ab", value=value))
    assert key == bytes.fromhex("0000 0002 6162")
    assert encoded == bytes.fromhex(
        "0001 0000000000000005 0001 0000ea60 01 02 02 74 03 00000000 00000002 00 0000000000000009 0000000000000007 00"
    )
    assert encode(TransactionRecord(transactional_id="ab", value=None)) == (key, None)


def test_optional_fields() -> None:
    raw = bytes.fromhex(
        "0001 0000000000000005 0001 0000ea60 01 00 0000000000000009 0000000000000007"
        "03 00 08 0000000000000003 01 08 0000000000000006 02 02 0002"
    )
    record = decode(bytes.fromhex("0000 0002 6162"), raw)
    assert record is not None
    assert record.value is not None
    assert (record.value.previous_producer_id, record.value.next_producer_id) == (3, 6)
    assert record.value.client_version == 2
    assert encode(record)[1] != raw, "an ongoing transaction has a list of partitions"


def test_the_format_before_kafka_4() -> None:
    raw = "0000 0000000000000005 0001 0000ea60 01 00000001 0001 74 00000002 00000000 00000002 0000000000000009 0000000000000007"
    record = decode(bytes.fromhex("0000 0002 6162"), bytes.fromhex(raw))
    assert record is not None
    assert record.value is not None
    assert record.value.partitions == {("t", 0), ("t", 2)}
    assert (record.value.updated_ms, record.value.started_ms) == (9, 7)


def test_what_is_none() -> None:
    key, value = encode(TransactionRecord(transactional_id="ab", value=None))
    assert value is None
    assert decode(b"\0\7x", None) is None, "a kind of later versions"
    for malformed in (b"", b"\0\0", b"\0\2" + bytes(40), b"\0\0" + bytes(14) + b"\x63" + bytes(20)):
        with pytest.raises(ProtocolError):
            decode(key, malformed)
