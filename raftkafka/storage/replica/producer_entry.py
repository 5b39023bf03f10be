"""What a partition knows about one idempotent producer, as a value and packed into bytes.

Pure. A table keeps its entries packed: each batch then makes one small object, which the collector does not
track. The packed form never leaves the process.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from itertools import starmap
from struct import Struct
from typing import Final, NamedTuple

from raftkafka.model.compiled import objects

SEQUENCE_MAX: Final = (1 << 31) - 1
"""Sequence numbers wrap to 0 after this value."""

BATCHES_REMEMBERED: Final = 5
"""Kafka's NUM_BATCHES_TO_RETAIN: the most batches that an idempotent producer may have in flight."""

HEAD: Final = Struct("<iiqq")
"""Epoch, coordinator epoch, `open_from` and `marked_ms`. The batches follow, oldest first."""
WRITTEN: Final = Struct("<iiqqq")

_HEAD_BYTES: Final = HEAD.size
_WRITTEN_BYTES: Final = WRITTEN.size
_KEPT_BYTES: Final = (BATCHES_REMEMBERED - 1) * WRITTEN.size
_SEQUENCE_MAX: Final = SEQUENCE_MAX
_TWO_TO_32: Final = 1 << 32


class Written(NamedTuple):
    """A producer's batch in the log. `timestamp_ms` is its largest timestamp."""

    base_sequence: int
    last_sequence: int
    base_offset: int
    last_offset: int
    timestamp_ms: int


class ProducerEntry(NamedTuple):
    """`batches` holds up to five batches of `epoch`, oldest first. It is empty if only a marker has this epoch.

    `coordinator_epoch` is that of the newest marker, and `marked_ms` is its time unless a batch has followed. `open_from`
    is the first offset of the open transaction. Each is -1 if absent.
    """

    epoch: int
    batches: tuple[Written, ...]
    coordinator_epoch: int = -1
    open_from: int = -1
    marked_ms: int = -1

    @property
    def last_sequence(self) -> int:
        return self.batches[-1].last_sequence if self.batches else -1

    @property
    def last_offset(self) -> int:
        return self.batches[-1].last_offset if self.batches else -1

    @property
    def timestamp_ms(self) -> int:
        return max(self.batches[-1].timestamp_ms, self.marked_ms) if self.batches else self.marked_ms


def sequence_after(sequence: int, records: int) -> int:
    """`sequence` plus `records`, modulo 2^31 as in Kafka."""
    return (sequence + records) & SEQUENCE_MAX


def pack(entry: ProducerEntry) -> bytes:
    head = HEAD.pack(entry.epoch, entry.coordinator_epoch, entry.open_from, entry.marked_ms)
    return head + b"".join(starmap(WRITTEN.pack, entry.batches))


def unpack(packed: bytes) -> ProducerEntry:
    epoch, coordinator_epoch, open_from, marked_ms = HEAD.unpack_from(packed)
    batches = tuple(map(Written._make, WRITTEN.iter_unpack(packed[_HEAD_BYTES:])))
    return ProducerEntry(epoch, batches, coordinator_epoch, open_from, marked_ms)


def epoch_of(packed: bytes) -> int:
    return _number(packed, 0, 4)


def coordinator_epoch_of(packed: bytes) -> int:
    return _number(packed, 4, 4)


def open_from_of(packed: bytes) -> int:
    return _number(packed, 8, 8)


def last_sequence_of(packed: bytes) -> int:
    return _number(packed, len(packed) - _WRITTEN_BYTES + 4, 4) if len(packed) > _HEAD_BYTES else -1


def _number(packed: bytes, at: int, size: int) -> int:
    """Compiled, this is ten times as fast as a `Struct`."""
    value = (packed[at + size - 1] ^ 0x80) - 0x80
    for lower in range(at + size - 2, at - 1, -1):
        value = value * 256 + packed[lower]
    return value


def find(packed: bytes, base_sequence: int, last_delta: int) -> Written | None:
    """The remembered batch with exactly the same sequence numbers, if any."""
    for written in unpack(packed).batches:
        if (written.base_sequence, written.last_sequence) == (base_sequence, sequence_after(base_sequence, last_delta)):
            return written
    return None


def newest_of(packed: bytes) -> tuple[int, ...] | None:
    """The fields of the entry's last `Written`, if it has one."""
    return WRITTEN.unpack_from(packed, -WRITTEN.size) if len(packed) > _HEAD_BYTES else None


def batches_of(packed: bytes | None, epoch: int) -> bytes:
    """The packed batches of the entry, unless it has another epoch."""
    return b"" if packed is None or epoch_of(packed) != epoch else packed[_HEAD_BYTES:]


def with_batch(  # noqa: PLR0917 - compiled calls are positional
    before: bytes | None,
    epoch: int,
    coordinator_epoch: int,
    open_from: int,
    base_sequence: int,
    base_offset: int,
    last_offset: int,
    timestamp_ms: int,
) -> bytes:
    """The entry that follows `before` when this batch is its newest. The fields are those of `HEAD` and `WRITTEN`."""
    kept_bytes = 0
    if before is not None and epoch_of(before) == epoch:
        kept_bytes = min(len(before) - _HEAD_BYTES, _KEPT_BYTES)
    at = _HEAD_BYTES + kept_bytes
    entry = objects.unfilled(at + _WRITTEN_BYTES)
    if before is not None and kept_bytes:
        objects.put_bytes(entry, 0, before)
        objects.move(entry, _HEAD_BYTES, len(before) - kept_bytes, kept_bytes)
    _put_pair(entry, 0, epoch, coordinator_epoch)
    objects.put_little(entry, 8, open_from)
    objects.put_little(entry, 16, -1)
    _put_pair(entry, at, base_sequence, (base_sequence + (last_offset - base_offset)) & _SEQUENCE_MAX)
    objects.put_little(entry, at + 8, base_offset)
    objects.put_little(entry, at + 16, last_offset)
    objects.put_little(entry, at + 24, timestamp_ms)
    return entry.take_bytes()


def _put_pair(entry: bytearray, at: int, first: int, second: int) -> None:
    """Two numbers of 32 bits."""
    objects.put_little(entry, at, second * _TWO_TO_32 + first % _TWO_TO_32)


class Entries(Mapping[int, ProducerEntry]):
    """A read-only view of packed entries, by producer id. It unpacks an entry on each access."""

    __slots__ = ("_packed",)

    def __init__(self, packed: dict[int, bytes]) -> None:
        self._packed = packed

    def __getitem__(self, producer_id: int) -> ProducerEntry:
        return unpack(self._packed[producer_id])

    def __iter__(self) -> Iterator[int]:
        return iter(self._packed)

    def __len__(self) -> int:
        return len(self._packed)

    def __repr__(self) -> str:
        return repr(dict(self))

    def copy(self) -> Entries:
        return Entries(self._packed.copy())
