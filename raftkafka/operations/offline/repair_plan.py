"""Decides how the segments of a damaged log become valid again. Pure.

Every batch with a valid checksum stays at its offset, and empty batches take the offsets of the others, so no offset is
reused. Invariant: no aborted record becomes visible. Lost bytes may have held a marker, so a transaction that is open
there loses its earlier batches too. Otherwise the producer's next marker would decide them.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator
from itertools import chain, pairwise
from typing import Final, NamedTuple

from raftkafka.model.errors import StartupError
from raftkafka.model.ids import Offset
from raftkafka.record.assembling import blank_header
from raftkafka.record.header import CONTROL, HEADER_BYTES, MAGIC, TRANSACTIONAL, stamp
from raftkafka.record.markers import Marker, encode_marker
from raftkafka.record.rewrite import emptied
from raftkafka.storage.batches import StoredBatch, content_ok, shape_at
from raftkafka.storage.replica.epochs import EpochHistory
from raftkafka.storage.segment.index import RELATIVE_MAX

_MAGIC_AT: Final = 16
_MARKER_BYTES: Final = len(encode_marker(Marker(False, 0), producer_id=0, producer_epoch=0, timestamp_ms=0))


class Edit(NamedTuple):
    """`content` replaces the bytes of a segment from `start` up to `end`."""

    start: int
    end: int
    content: bytes


class Gap(NamedTuple):
    """The bad bytes of a segment from `start` up to `end`, if any, and the offsets that are lost there."""

    start: int
    end: int
    offsets: range
    next_epoch: int | None
    """The leader epoch of the whole batch that follows in this segment."""
    is_log_end: bool


class RepairPlan:
    """Call `add` for each segment in order. `epochs` are those that the node has saved, and hold below `known_below`.

    `epoch_max` is the partition's leader epoch.
    """

    def __init__(self, epochs: EpochHistory, *, known_below: int, is_sparse: bool, epoch_max: int) -> None:
        self._epochs = epochs
        self._known_below = known_below if len(epochs) else 0
        self._epoch_max = epoch_max
        self._is_sparse = is_sparse
        self._open: dict[int, list[tuple[int, StoredBatch]]] = defaultdict(list)
        """The batches of each producer's open transaction, with their segments."""
        self._segment = self._position = self._epoch = 0
        self.end = 0
        self.edits: dict[int, list[Edit]] = defaultdict(list)
        """By the base offset of their segment."""
        self.lost: list[range] = []
        self.gaps: list[Gap] = []
        self.undecided: list[range] = []
        """Whole batches that are given up, because the marker of their transaction may be lost."""
        self.corrected = 0
        """The batches whose offset or leader epoch was wrong, which no checksum covers."""
        self.cut_bytes = 0
        """Bad bytes after the last known offset."""

    def add(self, content: bytearray, base_offset: int, end: int, *, is_last: bool) -> None:
        """The segment reaches `end`, and the last one may go on. Raises StartupError if it cannot be repaired."""
        if end - base_offset > RELATIVE_MAX + 1:
            raise StartupError(f"too many segments are missing between the offsets {base_offset} and {end}")
        self._segment, self._position, self.end = base_offset, 0, base_offset
        limit = base_offset + RELATIVE_MAX + 1 if is_last else end
        for found, following in pairwise(chain(whole_batches(content), [None])):
            assert found is not None
            batch = self._placed(found, end if following is None else following.base_offset, limit)
            if batch is None:
                continue
            if batch.position > self._position or (batch.base_offset > self.end and not self._is_sparse):
                self._lose(content, batch.position, batch.base_offset, next_epoch=batch.leader_epoch)
            self._keep(content, found, batch._replace(leader_epoch=self._epoch_of(batch, following)))
        if self._position < len(content) or self.end < end:
            if is_last and self.end >= end:
                self.cut_bytes = len(content) - self._position
            self._lose(content, len(content), max(end, self.end), is_log_end=is_last)

    def finish(self, *, may_lack_end: bool) -> None:
        """Call after the last segment. An end that is cut off or may be missing can have held markers too."""
        if may_lack_end or self.cut_bytes:
            self._drop_open_transactions()

    def _placed(self, batch: StoredBatch, next_offset: int, limit: int) -> StoredBatch | None:
        """The batch at its true offset, or None if that is unknown. `next_offset` is where its successor claims to begin."""
        count = batch.last_offset - batch.base_offset + 1
        if batch.position == self._position and self.end + count == next_offset and not self._is_sparse:
            return batch._replace(base_offset=self.end, last_offset=next_offset - 1)
        overlaps = self.end < batch.base_offset and self.end < next_offset <= batch.last_offset
        return None if overlaps or batch.base_offset < self.end or batch.last_offset >= limit else batch

    def _epoch_of(self, batch: StoredBatch, following: StoredBatch | None) -> int:
        if batch.base_offset < self._known_below:
            is_deleted = self._epochs.epoch_at(Offset(batch.last_offset)) < 0
            return batch.leader_epoch if is_deleted else self._epochs.span_at(batch.base_offset)[0]
        if following is not None and self._epoch <= following.leader_epoch < batch.leader_epoch:
            return following.leader_epoch
        return batch.leader_epoch if self._epoch <= batch.leader_epoch <= self._epoch_max else self._epoch

    def _keep(self, content: bytearray, found: StoredBatch, batch: StoredBatch) -> None:
        if batch != found:
            header = content[batch.position : batch.position + HEADER_BYTES]
            stamp(header, 0, batch.base_offset, batch.leader_epoch)
            self.edits[self._segment].append(Edit(batch.position, batch.position + HEADER_BYTES, bytes(header)))
            self.corrected += 1
        if batch.attributes & CONTROL:
            self._open.pop(batch.producer_id, None)
        elif batch.attributes & TRANSACTIONAL:
            self._open[batch.producer_id].append((self._segment, batch))
        self._position, self.end, self._epoch = batch.position + batch.size, batch.last_offset + 1, batch.leader_epoch

    def _lose(
        self, content: bytearray, position: int, offset: int, *, next_epoch: int | None = None, is_log_end: bool = False
    ) -> None:
        """Give up everything between the last batch that was kept and this place."""
        offsets = range(self.end, offset)
        if offsets:
            self.lost.append(offsets)
            self.gaps.append(Gap(self._position, position, offsets, next_epoch, is_log_end))
            if not _is_one_batch_of_records(content, self._position, position, offsets):
                self._drop_open_transactions()
        self.edits[self._segment].append(Edit(self._position, position, b"".join(self._fillers(offsets))))
        self._position, self.end = position, offset

    def _fillers(self, offsets: range) -> Iterator[bytes]:
        """One empty batch for each leader epoch, so that other replicas still find where they diverge."""
        start = offsets.start
        while start < offsets.stop:
            epoch, following = self._epochs.span_at(start) if start < self._known_below else (self._epoch, None)
            end = min(offsets.stop, following or offsets.stop)
            yield _filler(range(start, end), epoch)
            start, self._epoch = end, epoch

    def _drop_open_transactions(self) -> None:
        for segment, batch in chain.from_iterable(self._open.values()):
            offsets, edits = range(batch.base_offset, batch.last_offset + 1), self.edits[segment]
            if self.corrected:
                edits[:] = [each for each in edits if not each.start == batch.position < each.end]
            edits.append(Edit(batch.position, batch.position + batch.size, _filler(offsets, batch.leader_epoch)))
            self.undecided.append(offsets)
        self._open.clear()


def _filler(offsets: range, epoch: int) -> bytes:
    return bytes(emptied(blank_header(offsets[0], offsets[-1])._replace(partition_leader_epoch=epoch)))


def _is_one_batch_of_records(content: bytearray, start: int, end: int, offsets: range) -> bool:
    """Whether a header accounts for exactly these bad bytes and offsets, which are not those of a marker."""
    batch = shape_at(content, start) if end - start >= HEADER_BYTES else None
    if batch is None or batch.size == _MARKER_BYTES:
        return False
    return (batch.size, batch.base_offset, batch.last_offset) == (end - start, offsets[0], offsets[-1])


def whole_batches(content: bytearray) -> Iterator[StoredBatch]:
    """The batches with valid checksums, also after bad bytes."""
    position, is_boundary = 0, True
    while 0 <= position <= len(content) - HEADER_BYTES:
        batch = shape_at(content, position)
        if batch is not None and _is_whole(content, batch):
            yield batch
            position, is_boundary = position + batch.size, True
        elif batch is not None and is_boundary and _has_its_length(content, batch):
            position += batch.size  # a search within it could find a batch in the value of a record
        else:
            position, is_boundary = content.find(MAGIC, position + _MAGIC_AT + 1) - _MAGIC_AT, False


def _is_whole(content: bytearray, batch: StoredBatch) -> bool:
    return batch.position + batch.size <= len(content) and content_ok(content, batch)


def _has_its_length(content: bytearray, damaged: StoredBatch) -> bool:
    end = damaged.position + damaged.size
    following = shape_at(content, end) if end + HEADER_BYTES <= len(content) else None
    return end == len(content) or (following is not None and following.base_offset == damaged.last_offset + 1)
