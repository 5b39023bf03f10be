"""The contents and the bytes of a tiered partition's manifests, pages and indexes.

Pure. A *remote segment* is what one local segment has added to the object store. The *manifest* lists a partition's
remote segments, the older ones through *pages*. A remote segment's *index* lists its *blocks* of batches.

Such an object is *sealed*: `"RKO1" | crc u32 | CBOR`. The CRC32C covers the last part of the object's name and the CBOR, so
an object under another name counts as damaged. Rows are stored as arrays, so the order of their fields is part of the format.
Invariant (O3): the entries of a manifest have no gap or overlap.
"""

from __future__ import annotations

from bisect import bisect_right
from collections.abc import Iterable, Sequence
from itertools import pairwise
from operator import attrgetter
from struct import Struct
from typing import Any, Final, NamedTuple

from crc32c import crc32c

from raftkafka.model.encoding import cbor
from raftkafka.model.errors import CorruptionError, InvariantViolationError
from raftkafka.model.ids import LeaderEpoch, Offset
from raftkafka.model.slices import sliced
from raftkafka.ports.object_store import Content
from raftkafka.storage.producers import abort_index
from raftkafka.storage.replica.aborted import AbortedTransactions
from raftkafka.storage.replica.epochs import EpochHistory
from raftkafka.storage.tier import names

MAGIC: Final = b"RKO1"
_HEADER: Final = Struct(">4sI")
_END: Final = attrgetter("end")


class Entry(NamedTuple):
    """One row of a manifest or a page: a remote segment, or a page of remote segments. It has the offsets [start, end)."""

    name: str
    """The name of the remote segment's index, or of the page, within the partition's directory."""
    start: Offset
    end: Offset
    size: int
    """The bytes of its batches."""
    max_timestamp: int
    """The largest timestamp of its records, or -1 if they have none."""
    newest_ms: int
    """The time that decides retention: the largest timestamp, or the time of the last append if the records have none."""

    @property
    def is_page(self) -> bool:
        return self.name.endswith(names.PAGE)


class Block(NamedTuple):
    """One row of an index: whole batches that are downloaded and verified together. It has the offsets [start, end)."""

    part: int
    """The number of the remote segment's object that has the batches."""
    position: int
    """Where the batches begin in that object, in bytes."""
    start: Offset
    end: Offset
    size: int
    """The bytes of its batches."""
    max_timestamp: int
    crc: int
    """The CRC32C of all its bytes."""


class Manifest(NamedTuple):
    """The content of a manifest or a page."""

    entries: Sequence[Entry]
    """In the order of their offsets. A manifest has its pages first, and a page lists no pages."""
    epochs: EpochHistory
    """The leader epochs of all listed records; empty in a page. Readers share it through a cache, so it is read-only."""


class Index(NamedTuple):
    """What readers need of a remote segment's index."""

    blocks: Sequence[Block]
    epochs: EpochHistory
    """The leader epochs of the remote segment. Its batches are verified against them."""
    aborted: AbortedTransactions
    """Every aborted transaction that overlaps the remote segment, so a read never looks into later ones (O6)."""


def after[Row: (Entry, Block)](rows: Sequence[Row], offset: int) -> Iterable[Row]:
    """The rows that end after `offset`. It copies none, because most callers need only the first."""
    first = bisect_right(rows, offset, key=_END)
    return map(rows.__getitem__, range(first, len(rows)))


def summary(name: str, entries: Sequence[Entry]) -> Entry:
    """One entry for adjacent ones, which the object `name` lists."""
    return Entry(
        name=name,
        start=entries[0].start,
        end=entries[-1].end,
        size=sum([each.size for each in entries]),
        max_timestamp=max([each.max_timestamp for each in entries]),
        newest_ms=max([each.newest_ms for each in entries]),
    )


def seal(name: str, value: object) -> bytes:
    """The bytes of the object `name` with this value. The backup and garbage lists use the same envelope."""
    body = cbor.encode(value)
    return _HEADER.pack(MAGIC, _checksum(name, body)) + body


def unseal(name: str, content: Content) -> Any:
    """The value that `seal` was given. Raises CorruptionError."""
    body = memoryview(content)[_HEADER.size :]
    if not body or _HEADER.unpack_from(content) != (MAGIC, _checksum(name, body)):
        raise CorruptionError("its checksum is wrong")
    return cbor.decode(body, size_max=len(body))


def _checksum(name: str, body: Content) -> int:
    name_crc = crc32c(names.last_part(name).encode())
    return crc32c(body, name_crc)


def encode_manifest(name: str, manifest: Manifest) -> bytes:
    """A sealed manifest or page: `[[entry...], [[epoch, start offset]...]]`."""
    if any(earlier.end != later.start for earlier, later in pairwise(manifest.entries)):
        raise InvariantViolationError(f"{name} would have a gap or an overlap")
    return seal(name, [manifest.entries, manifest.epochs.entries()])


def decode_manifest(name: str, content: Content) -> Manifest:
    """Read a manifest or a page. May pause. Raises CorruptionError."""
    entry_rows, epoch_rows = unseal(name, content)
    return Manifest(entries=[Entry(*row) for row in sliced(entry_rows)], epochs=EpochHistory(sliced(epoch_rows)))


def encode_index(
    name: str, blocks: Sequence[Block], epochs: Sequence[tuple[LeaderEpoch, Offset]], aborted: bytes, producers: bytes
) -> bytes:
    """A sealed index: `[[block...], [[epoch, start offset]...], aborted, producers]`.

    The last two have the formats of the files `.txnindex` and `.snapshot`. The producers are those at the end of the remote
    segment.
    """
    return seal(name, [blocks, epochs, aborted, producers])


def decode_index(name: str, content: Content) -> Index:
    """Read an index, without the producers, which only a new replica needs. May pause. Raises CorruptionError."""
    block_rows, epoch_rows, aborted_file, _ = unseal(name, content)
    aborted = AbortedTransactions()
    for transaction in sliced(abort_index.decode(name, aborted_file)):
        aborted.add(transaction)
    return Index(
        blocks=[Block(*row) for row in sliced(block_rows)], epochs=EpochHistory(sliced(epoch_rows)), aborted=aborted
    )


def decode_producers(name: str, content: Content) -> bytes:
    """The snapshot of the producers in an index. Raises CorruptionError."""
    _, _, _, producers = unseal(name, content)
    return bytes(producers)
