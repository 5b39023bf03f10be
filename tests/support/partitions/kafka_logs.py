"""Batches and partition directories as Apache Kafka writes them."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from pathlib import Path
from struct import pack
from typing import Final

from crc32c import crc32c

from raftkafka.coordinators.rules.transactions.records import TransactionRecord, encode
from raftkafka.record.build import encode_records
from raftkafka.record.header import CONTROL, iter_headers, stamp
from raftkafka.record.markers import Marker, encode_marker

TIME_MS = 1_700_000_000_000
ABORT, COMMIT = 0, 1


def value(offset: int) -> bytes:
    return b"v%d" % offset


def batch(offsets: Sequence[int], *, producer: int = -1, attributes: int = 0, key: bytes | None = None) -> bytes:
    """A batch as Kafka writes it in leader epoch 5, with one record per offset."""
    records = [(key or b"k%d" % offset, value(offset), TIME_MS + offset, ()) for offset in offsets]
    sequence = -1 if producer < 0 or attributes & CONTROL else 0
    content = encode_records(records, producer_id=producer, producer_epoch=min(producer, 0), base_sequence=sequence)
    stamp(content, 0, offsets[0], leader_epoch=5)
    content[21:23] = pack(">h", attributes)
    content[17:21] = crc32c(content[21:]).to_bytes(4, "big")
    return bytes(content)


def marker(producer: int, offset: int, kind: int) -> bytes:
    made = encode_marker(Marker(kind == COMMIT, 7), producer_id=producer, producer_epoch=1, timestamp_ms=TIME_MS)
    stamp(made, 0, offset, leader_epoch=5)
    return bytes(made)


def segments(kafka: Path, contents: Mapping[int, Sequence[bytes]], *, name: str = "t-0") -> Path:
    """A partition directory with these batches, by the base offset of their segment."""
    (kafka / name).mkdir(exist_ok=True)
    for base, batches in contents.items():
        (kafka / name / f"{base:020}.log").write_bytes(b"".join(batches))
    return kafka / name


def note(kafka: Path, file: str, offset: int | None) -> None:
    lines = [] if offset is None else [f"t 0 {offset}"]
    (kafka / file).write_text("\n".join(["0", str(len(lines)), *lines]) + "\n")


OPEN_FROM: Final = 71
"""The first offset of the transaction that was open when Kafka was stopped."""


def forget(kafka: Path, transactional_id: str) -> None:
    """Append a tombstone to Kafka's `__transaction_state`."""
    segment = kafka / "__transaction_state-0" / f"{0:020}.log"
    *_, (_, last) = iter_headers(segment.read_bytes())
    key, _ = encode(TransactionRecord(transactional_id=transactional_id, value=None))
    batch = encode_records([(key, None, last.max_timestamp, ())])
    stamp(batch, 0, last.next_offset, leader_epoch=0)
    with segment.open("ab") as file:
        file.write(batch)
