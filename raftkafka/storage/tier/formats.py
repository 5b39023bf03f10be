"""The bytes of manifests, pages and indexes.

Layer 2, pure. Such an object is `"RKO1" | crc u32 | CBOR`. The CRC32C covers the last part of the object's name and the
CBOR, so an object under another name counts as damaged. Invariant (O3): the entries of a manifest have no gap or overlap.
"""

from __future__ import annotations

from bisect import bisect_right
from collections.abc import Iterable, Sequence
from itertools import pairwise
from operator import attrgetter
from struct import Struct
from typing import Any, Final, NamedTuple, TypeVar

from crc32c import crc32c

from raftkafka.model import cbor
from raftkafka.model.errors import CorruptionError, InvariantViolationError
from raftkafka.model.ids import LeaderEpoch, Offset
from raftkafka.model.slices import sliced
from raftkafka.ports.object_store import Content
from raftkafka.replica.aborted import AbortedTransactions
from raftkafka.replica.epochs import EpochHistory
from raftkafka.storage.producers import abort_index
from raftkafka.storage.tier.names import PAGE

MAGIC: Final = b"RKO1"
_HEAD: Final = Struct(">4sI")
_END: Final = attrgetter("end")


class Entry(NamedTuple):
    """A chunk, which is what one segment has added to the tier, or a page of chunks. `name` is its index or its page.

    `newest_ms` decides retention: it is the largest timestamp, or the time of the last append if records have none.
    """

    name: str
    start: Offset
    end: Offset
    size: int
    max_timestamp: int
    newest_ms: int

    @property
    def is_page(self) -> bool:
        return self.name.endswith(PAGE)


class Block(NamedTuple):
    """Whole batches that are downloaded together, from `position` in the chunk's object with the number `part`."""

    part: int
    position: int
    start: Offset
    end: Offset
    size: int
    max_timestamp: int
    crc: int


class Manifest(NamedTuple):
    """Also the content of a page, which has no epochs. Treat `epochs` as read-only."""

    entries: Sequence[Entry]
    epochs: EpochHistory


class Index(NamedTuple):
    """`aborted` has every aborted transaction that overlaps the chunk, so a read never looks into later chunks (O6)."""

    blocks: Sequence[Block]
    epochs: EpochHistory
    aborted: AbortedTransactions


_Row = TypeVar("_Row", Entry, Block)


def after(rows: Sequence[_Row], offset: int) -> Iterable[_Row]:
    """The rows that end after `offset`."""
    return map(rows.__getitem__, range(bisect_right(rows, offset, key=_END), len(rows)))


def summary(name: str, entries: Sequence[Entry]) -> Entry:
    """One entry for adjacent ones."""
    sizes, timestamps, newest = zip(*[each[3:] for each in entries], strict=True)
    return Entry(name, entries[0].start, entries[-1].end, sum(sizes), max(timestamps), max(newest))


def seal(name: str, value: object) -> bytes:
    body = cbor.encode(value)
    return _HEAD.pack(MAGIC, _checksum(name, body)) + body


def unseal(name: str, content: Content) -> Any:
    """The value that `seal` was given. Raises CorruptionError."""
    body = memoryview(content)[_HEAD.size :]
    if not body or _HEAD.unpack_from(content) != (MAGIC, _checksum(name, body)):
        raise CorruptionError("its checksum is wrong")
    return cbor.decode(body, size_max=len(body))


def _checksum(name: str, body: Content) -> int:
    return crc32c(body, crc32c(name.rpartition("/")[2].encode()))


def encode_manifest(name: str, manifest: Manifest) -> bytes:
    """`[[entry...], [[epoch, start offset]...]]`."""
    if any(one.end != two.start for one, two in pairwise(manifest.entries)):
        raise InvariantViolationError(f"{name} would have a gap or an overlap")
    return seal(name, [manifest.entries, manifest.epochs.entries()])


def decode_manifest(name: str, content: Content) -> Manifest:
    """May pause. Raises CorruptionError."""
    entries, epochs = unseal(name, content)
    return Manifest([Entry(*each) for each in sliced(entries)], EpochHistory(sliced(epochs)))


def encode_index(
    name: str, blocks: Sequence[Block], epochs: Sequence[tuple[LeaderEpoch, Offset]], aborted: bytes, producers: bytes
) -> bytes:
    """`[[block...], [[epoch, start offset]...], aborted, producers]`. The last two have the formats of the files
    `.txnindex` and `.snapshot`. The producers are those at the end of the chunk.
    """
    return seal(name, [blocks, epochs, aborted, producers])


def decode_index(name: str, content: Content) -> Index:
    """May pause. Raises CorruptionError."""
    blocks, epochs, rows, _ = unseal(name, content)
    aborted = AbortedTransactions()
    for row in sliced(abort_index.decode(name, rows)):
        aborted.add(row)
    return Index([Block(*each) for each in sliced(blocks)], EpochHistory(sliced(epochs)), aborted)


def decode_producers(name: str, content: Content) -> bytes:
    """The snapshot in an index. Raises CorruptionError."""
    return bytes(unseal(name, content)[3])
