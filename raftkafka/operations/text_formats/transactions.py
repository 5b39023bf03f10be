"""Decodes the transaction data in a partition's files, in the format of Kafka's DumpLogSegments. Pure.

It covers markers, `.txnindex` files, producer snapshots and `__transaction_state` records, including fields that this
broker does not use.
"""

from __future__ import annotations

from collections.abc import Iterator
from json import dumps
from typing import Any, Final

from raftkafka.model.encoding.kafka_types import FlexibleReader, Reader
from raftkafka.model.errors import CorruptionError, ProtocolError
from raftkafka.record.iterate import Record
from raftkafka.storage.producers import abort_index
from raftkafka.storage.producers import state as producer_state
from raftkafka.storage.replica.producer_entry import SEQUENCE_MAX

_MARKERS: Final = {0: "ABORT", 1: "COMMIT"}
_STATES: Final = (
    *("Empty", "Ongoing", "PrepareCommit", "PrepareAbort", "CompleteCommit", "CompleteAbort", "Dead"),
    "PrepareEpochFence",
)
_KEY_TYPE: Final = 0
_FLEXIBLE_VERSION: Final = 1
_TOPIC_MIN_BYTES: Final = 2


def marker(record: Record) -> dict[str, Any]:
    """Decode a control record: a marker's outcome, the numeric type of any other, or nothing if it has no key."""
    if record.key is None or record.value is None:
        return {}
    kind = int.from_bytes(record.key[2:4], "big")
    return {
        "endTxnMarker": _MARKERS.get(kind, str(kind)),
        "coordinatorEpoch": int.from_bytes(record.value[2:6], "big", signed=True),
    }


def aborted_rows(path: str, content: bytes) -> Iterator[dict[str, Any]]:
    """The rows of a `.txnindex`.

    Raises:
        CorruptionError: the file is damaged.
    """
    for each in abort_index.decode(path, content):
        yield {
            "version": 0,
            "producerId": each.producer_id,
            "firstOffset": each.first_offset,
            "lastOffset": each.last_offset,
            "lastStableOffset": each.stable_offset,
        }


def producer_rows(path: str, content: bytes) -> Iterator[dict[str, Any]]:
    """The rows of a `.snapshot`: `currentTxnFirstOffset` is None without an open transaction, and the last fields are there if a batch is known.

    Raises:
        CorruptionError: the file is damaged.
    """
    rows = producer_state.rows(content)
    if rows is None:
        raise CorruptionError(f"{path} is not a complete producer snapshot")
    for each in rows:
        told = {
            "producerId": each.producer_id,
            "producerEpoch": each.epoch,
            "coordinatorEpoch": each.coordinator_epoch,
            "currentTxnFirstOffset": None if each.open_from < 0 else each.open_from,
            "lastTimestamp": each.timestamp_ms,
        }
        if each.last_offset >= 0:
            told |= {
                "firstSequence": (each.last_sequence - each.offset_delta) & SEQUENCE_MAX,
                "lastSequence": each.last_sequence,
                "lastOffset": each.last_offset,
                "offsetDelta": each.offset_delta,
                "timestamp": each.timestamp_ms,
            }
        yield told


def state_texts(record: Record) -> dict[str, str]:
    """Key and payload of a `__transaction_state` record as JSON. A decoding error replaces the key."""
    try:
        if record.key is None:
            raise ProtocolError("the record has no key")
        key = Reader(record.key)
        if key.version != _KEY_TYPE:
            return {"key": f"Unknown record type {key.version} at offset {record.offset}, skipping."}
        name = _json({"type": str(_KEY_TYPE), "data": {"transactionalId": key.string()}})
        return {"key": name, "payload": "<DELETE>" if record.value is None else _json(_state(record.value))}
    except ProtocolError as error:
        return {"key": f"Error at offset {record.offset}, skipping. {error}"}


def _json(value: dict[str, Any]) -> str:
    return dumps(value, ensure_ascii=False, separators=(",", ":"))


def _state(value: bytes) -> dict[str, Any]:
    reader = Reader(value)
    version = reader.version
    if not 0 <= version <= _FLEXIBLE_VERSION:
        raise ProtocolError(f"Found an unknown record version {version} for {_KEY_TYPE} type")
    if version >= _FLEXIBLE_VERSION:
        reader = FlexibleReader(value)
    producer_id, epoch, timeout_ms, state = reader.int64(), reader.int16(), reader.int32(), reader.int8()
    if not 0 <= state < len(_STATES):
        raise ProtocolError(f"there is no state {state} of a transaction")
    count = reader.nullable_count(_TOPIC_MIN_BYTES)
    topics = None if count is None else [_topic(reader) for _ in range(count)]
    updated_ms, started_ms = reader.int64(), reader.int64()
    tagged = {tag: int.from_bytes(content, "big", signed=True) for tag, content in reader.end_of_structure().items()}
    fields = {
        "producerId": producer_id,
        "previousProducerId": tagged.get(0),
        "nextProducerId": tagged.get(1),
        "producerEpoch": epoch,
        "transactionTimeoutMs": timeout_ms,
        "transactionStatus": _STATES[state],
        "transactionPartitions": topics,
        "transactionLastUpdateTimestampMs": updated_ms,
        "transactionStartTimestampMs": started_ms,
        "clientTransactionVersion": tagged.get(2),
    }
    known = {name: field for name, field in fields.items() if field is not None or name == "transactionPartitions"}
    return {"version": str(version), "data": known}


def _topic(reader: Reader) -> dict[str, Any]:
    found = {"topic": reader.string(), "partitionIds": list(reader.int32s())}
    reader.end_of_structure()
    return found
