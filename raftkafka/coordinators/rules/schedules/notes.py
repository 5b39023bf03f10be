"""The records that a schedule's leader writes into the schedule's own log. This is a stored format.

Pure. A note is alone in its batch, and has no due time. Every record of a client has one, so no client can write
a note. The key names the kind. Numbers are big-endian, and an entry is an int64 due time and an int64 offset.
"""

from __future__ import annotations

from struct import Struct
from typing import Final

from raftkafka.coordinators.rules.schedules.waiting import Entry
from raftkafka.model.frozen import frozen
from raftkafka.model.ids import Offset, PartitionIndex, ProducerId, TopicId

_BATCH: Final = Struct(">16siqiq")
_ENTRY: Final = Struct(">qq")
ENTRY_BYTES: Final = _ENTRY.size


@frozen
class Taken:
    """These records go to the target as one batch, which its producer id and sequence identify.

    If the target has the batch, then at the offset `since` or later. The value has these fields, and then the entries.
    """

    topic_id: TopicId
    partition: PartitionIndex
    producer_id: ProducerId
    sequence: int
    since: Offset
    entries: tuple[Entry, ...]


@frozen
class Delivered:
    """The target has committed the taken records."""


@frozen
class Returned:
    """The taken records wait again, because their target will never take that batch."""


@frozen
class Cancelled:
    """The record waits no longer. The value is its entry."""

    entry: Entry


Note = Taken | Delivered | Returned | Cancelled


def encode(note: Note) -> tuple[bytes, bytes]:
    """The key and the value."""
    if isinstance(note, Taken):
        batch = _BATCH.pack(note.topic_id, note.partition, note.producer_id, note.sequence, note.since)
        return b"taken", batch + b"".join([_ENTRY.pack(*each) for each in note.entries])
    if isinstance(note, Cancelled):
        return b"cancelled", _ENTRY.pack(*note.entry)
    return b"delivered" if isinstance(note, Delivered) else b"returned", b""


def decode(key: bytes | None, value: bytes) -> Note | None:
    """None if the record is no note."""
    if key == b"taken" and len(value) > _BATCH.size and (len(value) - _BATCH.size) % ENTRY_BYTES == 0:
        topic_id, partition, producer_id, sequence, since = _BATCH.unpack_from(value)
        return Taken(
            topic_id=topic_id,
            partition=partition,
            producer_id=producer_id,
            sequence=sequence,
            since=since,
            entries=tuple(_ENTRY.iter_unpack(value[_BATCH.size :])),
        )
    if key == b"cancelled" and len(value) == ENTRY_BYTES:
        return Cancelled(entry=_ENTRY.unpack(value))
    if key == b"delivered":
        return Delivered()
    if key == b"returned":
        return Returned()
    return None
