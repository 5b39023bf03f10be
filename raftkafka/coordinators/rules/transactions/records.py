"""The records of `__transaction_state` in Kafka's binary format, which tools read.

Pure. TransactionLogKey 0 and TransactionLogValue 1; version 0 of the value, which Kafka wrote before 4.0, is read as well. A record
without a value is a tombstone.
"""

from __future__ import annotations

from struct import Struct, pack
from typing import Final

from raftkafka.coordinators.rules.transactions.transaction import (
    TopicPartitionTuple,
    Transaction,
    TransactionState,
    by_topic,
)
from raftkafka.model.encoding.kafka_types import FlexibleReader, FlexibleWriter, Reader, Writer, unsigned_varint
from raftkafka.model.errors import ProtocolError
from raftkafka.model.frozen import frozen
from raftkafka.model.ids import NO_PRODUCER_ID, PartitionIndex, ProducerId, TimestampMs
from raftkafka.model.slices import sliced, sliced_rows

KEY_VERSION: Final = 0
VALUE_VERSION: Final = 1
_PREVIOUS_ID, _NEXT_ID, _CLIENT_VERSION, _LAST_EPOCH = 0, 1, 2, 1000
"""Tags of the optional fields: int64, int64, int16, int16. Kafka does not store the last epoch, and its readers skip tags that they do not know."""
_TOPIC_MIN_BYTES: Final = 2
_HEAD: Final = Struct(">qhib")
_TIMES: Final = Struct(">qq")
_NO_TAGS: Final = b"\0"


@frozen
class TransactionRecord:
    """The log record of a transactional id. `value` None: the transactional id has expired."""

    transactional_id: str
    value: Transaction | None


def encode(record: TransactionRecord) -> tuple[bytes, bytes | None]:
    """Key and value. May pause, unless the record is a tombstone.

    The next coordinator can read every result: numbers and ids that do not fit are refused here, and the topics have
    passed the check of their names.
    """
    key = Writer(KEY_VERSION)
    key.string(record.transactional_id)
    return key.done(), None if record.value is None else _encode_value(record.value)


def decode(key: bytes, value: bytes | None) -> TransactionRecord | None:
    """The record; None for one of a kind that is not known here.

    Raises:
        ProtocolError: it is malformed, or its value has a version that is not known here.
    """
    reader = Reader(key)
    if reader.version != KEY_VERSION:
        return None
    transactional_id = reader.string()
    return TransactionRecord(
        transactional_id=transactional_id, value=None if value is None else _decode_value(transactional_id, value)
    )


def _encode_value(value: Transaction) -> bytes:
    writer = FlexibleWriter(VALUE_VERSION)
    writer.raw(_HEAD.pack(value.producer_id, value.producer_epoch, value.timeout_ms, value.state))
    topics = by_topic(value.partitions)
    writer.count(None if value.state is TransactionState.EMPTY else len(topics))
    for topic, partitions in sliced_rows(topics):
        name, count = topic.encode(), len(partitions)
        indexes = pack(f">{count}i", *partitions)
        writer.parts += unsigned_varint(len(name) + 1), name, unsigned_varint(count + 1), indexes, _NO_TAGS
    writer.raw(_TIMES.pack(value.updated_ms, value.started_ms))
    tagged = {}
    if value.previous_producer_id != NO_PRODUCER_ID:
        tagged[_PREVIOUS_ID] = value.previous_producer_id.to_bytes(8, "big")
    if value.next_producer_id != NO_PRODUCER_ID:
        tagged[_NEXT_ID] = value.next_producer_id.to_bytes(8, "big")
    if value.client_version:
        tagged[_CLIENT_VERSION] = value.client_version.to_bytes(2, "big")
    if value.last_epoch >= 0:
        tagged[_LAST_EPOCH] = value.last_epoch.to_bytes(2, "big")
    writer.tagged(tagged)
    return writer.done()


def _decode_value(transactional_id: str, raw: bytes) -> Transaction:
    reader = Reader(raw)
    if not 0 <= reader.version <= VALUE_VERSION:
        raise ProtocolError(f"the value has version {reader.version}, expected 0 or 1")
    if reader.version >= VALUE_VERSION:
        reader = FlexibleReader(raw)
    producer_id, epoch, timeout_ms, state = reader.int64(), reader.int16(), reader.int32(), reader.int8()
    try:
        known = TransactionState(state)
    except ValueError:
        raise ProtocolError(f"unknown transaction state {state}") from None
    partitions: set[TopicPartitionTuple] = set()
    for _ in sliced(range(reader.nullable_count(_TOPIC_MIN_BYTES) or 0)):
        topic = reader.string()
        partitions |= {(topic, PartitionIndex(each)) for each in reader.int32s()}
        reader.end_of_structure()
    updated_ms, started_ms = reader.int64(), reader.int64()
    tagged = {tag: int.from_bytes(raw, "big", signed=True) for tag, raw in reader.end_of_structure().items()}
    return Transaction(
        transactional_id=transactional_id,
        producer_id=ProducerId(producer_id),
        producer_epoch=epoch,
        last_epoch=tagged.get(_LAST_EPOCH, -1),
        previous_producer_id=ProducerId(tagged.get(_PREVIOUS_ID, NO_PRODUCER_ID)),
        next_producer_id=ProducerId(tagged.get(_NEXT_ID, NO_PRODUCER_ID)),
        client_version=tagged.get(_CLIENT_VERSION, 0),
        timeout_ms=timeout_ms,
        state=known,
        partitions=frozenset(partitions),
        started_ms=TimestampMs(started_ms),
        updated_ms=TimestampMs(updated_ms),
    )
