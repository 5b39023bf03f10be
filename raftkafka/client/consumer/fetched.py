"""The buffer of fetched, unread records of one partition. Pure.

Invariant: every read method returns records in offset order, never below `position` and never twice. `position` skips
transaction markers and aborted batches as soon as the record before them is read.
"""

from __future__ import annotations

from bisect import bisect_left
from collections import deque
from collections.abc import Callable, Iterator
from functools import partial
from itertools import repeat
from operator import add, length_hint
from typing import Any, Final, NamedTuple, cast

from raftkafka.client.types import Batch, ConsumerRecord, TopicPartition, Values
from raftkafka.model.errors import ApiError, CorruptionError
from raftkafka.record.header import BatchHeader, first_damaged, iter_headers
from raftkafka.record.iterate import Record, decode_following, decode_records, decode_values

DECODED_MAX: Final = 256
"""Small batches are decoded together up to this many records, so that they share the cost of a batch."""

# namedtuple's own `_make` is a Python function; this is its C core.
new_record = cast(Callable[[tuple[object, ...]], ConsumerRecord], partial(tuple.__new__, ConsumerRecord))


class Chunk:
    """The record batches of one response. The batches before `next_batch` have been read."""

    __slots__ = ("batches", "next_batch", "records")

    def __init__(self, records: memoryview, batches: list[tuple[int, BatchHeader]]) -> None:
        self.records = records
        self.batches = batches
        self.next_batch = 0


class Received(NamedTuple):
    """Fetched batches that passed their checks, and the offset after them."""

    chunk: Chunk
    next_offset: int


def receive(records: memoryview | bytes, fetch_offset: int, *, check_crcs: bool) -> Received | None:
    """Check an answer to a fetch from `fetch_offset`; None when it holds nothing from there on.

    Raises:
        CorruptionError: a batch is malformed, or its checksum is wrong (I15).
    """
    view = memoryview(records)
    batches = list(iter_headers(view))
    if batches and batches[0][1].next_offset <= fetch_offset:
        batches = [(at, header) for at, header in batches if header.next_offset > fetch_offset]
    if check_crcs and (damaged := first_damaged(view, batches)) is not None:
        raise CorruptionError(f"the checksum of the batch at offset {damaged.base_offset} is wrong")
    return Received(Chunk(view, batches), batches[-1][1].next_offset) if batches else None


class Buffered:
    """The chunks of one partition, oldest first. `position` is the offset of the next record to read."""

    __slots__ = ("_chunks", "_decoded", "_decoded_at", "_position", "_run", "bytes", "epoch", "topic_partition")

    def __init__(self, topic_partition: TopicPartition) -> None:
        self.topic_partition = topic_partition
        self._position = -1
        self.epoch = -1
        """The leader epoch of the batch that was read last; -1 after a seek."""
        self.bytes = 0
        self._chunks: deque[Chunk] = deque()
        self._decoded: list[Record] = []
        """Records of the last batches before the first chunk's `next_batch`; those from `_decoded_at` on are not read yet."""
        self._decoded_at = 0
        self._run: Iterator[Record] | None = None
        """The iterator over `_decoded` that tracks the progress of the current `run`."""

    @property
    def position(self) -> int:
        if self._run is not None:
            self._count_run(self._run)
        return self._position

    @property
    def counted_position(self) -> int:
        """`position` without the progress of the current `run`. It changes nothing, so any thread may read it."""
        return self._position

    def __bool__(self) -> bool:
        return bool(self._chunks)

    def clear(self, position: int) -> None:
        """Forget everything; read from `position` on."""
        self.end_run()
        self._chunks.clear()
        self._decoded, self._decoded_at = [], 0
        self.bytes = 0
        self._position = position
        self.epoch = -1

    def add(self, received: Received) -> None:
        self._chunks.append(received.chunk)
        self.bytes += len(received.chunk.records)

    def chunks(self) -> list[Chunk]:
        return list(self._chunks)

    def take_record(self) -> Record | None:
        """The next record; None when there is none."""
        if self._run is not None:
            self.end_run()
        while self._chunks:
            if self._decoded_at < len(self._decoded):
                record = self._decoded[self._decoded_at]
                self._decoded_at += 1
                self._position = record.offset + 1
                self._end_batch_if_read()
                return record
            self._decode_next()
        return None

    def run(self) -> Iterator[ConsumerRecord]:
        """Iterate over the rest of the decoded records, except the last: `take_record` must finish its batch.

        Iteration runs no Python code per record; the position is computed on demand. It ends early if another method
        takes records or the position moves.
        """
        self.end_run()
        left = len(self._decoded) - self._decoded_at - 1
        if left <= 0:
            return iter(())
        run = iter(self._decoded)
        cast(Any, run).__setstate__(self._decoded_at)
        self._run = run
        # The counter comes first, so that `map` stops before it consumes an extra record.
        return map(new_record, map(add, repeat(self.topic_partition, left), run, strict=False))

    def end_run(self) -> None:
        """Exhaust the current `run` and count the records it yielded as read."""
        run = self._run
        if run is not None:
            self._count_run(run)
            self._run = None
            cast(Any, run).__setstate__(len(self._decoded))

    def _count_run(self, run: Iterator[Record]) -> None:
        at = len(self._decoded) - length_hint(run)
        if at > self._decoded_at:
            self._decoded_at = at
            self._position = self._decoded[at - 1].offset + 1

    def take_records(self, limit: int) -> list[Record]:
        """Return up to `limit` records.

        Raises:
            CorruptionError: the next batch cannot be decoded, and no earlier record remains.
        """
        self.end_run()
        taken: list[Record] = []
        while self._chunks and len(taken) < limit:
            if self._decoded_at == len(self._decoded):
                try:
                    self._decode_next()
                except CorruptionError, ApiError:
                    if taken:
                        break
                    raise
                continue
            end = min(self._decoded_at + limit - len(taken), len(self._decoded))
            taken += self._decoded[self._decoded_at : end]
            self._decoded_at = end
            self._position = taken[-1].offset + 1
            self._end_batch_if_read()
        return taken

    def take_values(self) -> Values | None:
        """Return the values of all contiguous batches; None if the buffer is empty. A batch with gaps ends them."""
        self.end_run()
        values: list[bytes | None] = []
        first = end = self._position
        while self._chunks and not (values and self._follows() > end):
            if self._decoded_at < len(self._decoded):  # this batch was partly read record by record
                rest = self._decoded[self._decoded_at :]
                self._decoded_at = len(self._decoded)
                end = self._chunks[0].batches[self._chunks[0].next_batch - 1][1].next_offset
                if not values:
                    first = rest[0].offset
                values += [record.value for record in rest]
                self._end_batch_if_read()
                if first + len(values) != end:
                    break
                continue
            chunk = self._chunks[0]
            at, header = chunk.batches[chunk.next_batch]
            whole = header.records_count == header.last_offset_delta + 1 and not header.is_control
            if not whole:
                if values:
                    break
                self._decode_next()
                continue
            try:
                batch = decode_values(chunk.records, at, check_crc=False)
            except CorruptionError, ApiError:
                if values:
                    break
                raise
            skipped = max(0, self._position - header.base_offset)
            if not values:
                first = header.base_offset + skipped
            values += batch[skipped:] if skipped else batch
            self._position = end = header.next_offset
            self.epoch = header.partition_leader_epoch
            self._advance(chunk)
            self._pass_hidden()
        return Values(self.topic_partition, first, self._position, values) if values else None

    def take_batches(self) -> list[Batch]:
        """Return all buffered batches undecoded, including control batches."""
        self.end_run()
        taken: list[Batch] = []
        while self._chunks:
            chunk = self._chunks.popleft()
            self.bytes -= len(chunk.records)
            first = chunk.next_batch
            if self._decoded_at < len(self._decoded):  # go back to the batch of the next record
                first = bisect_left(
                    chunk.batches, self._decoded[self._decoded_at].offset, key=lambda each: each[1].last_offset
                )
            at = chunk.batches[first][0]
            last = chunk.batches[-1][1]
            next_offset, self.epoch = last.next_offset, last.partition_leader_epoch
            self._decoded, self._decoded_at = [], 0
            taken.append(Batch(self.topic_partition, chunk.records[at:], self._position, next_offset))
            self._position = next_offset
        return taken

    def _follows(self) -> int:
        """The first offset of the next batch."""
        chunk = self._chunks[0]
        return chunk.batches[chunk.next_batch][1].base_offset

    def _decode_next(self) -> None:
        chunk = self._chunks[0]
        at, header = chunk.batches[chunk.next_batch]
        if header.is_control:
            records: list[Record] = []
        else:
            records = decode_records(chunk.records, at, check_crc=False)
            if header.base_offset < self._position:
                records = [record for record in records if record.offset >= self._position]
        self._decoded, self._decoded_at = records, 0
        self.epoch = header.partition_leader_epoch
        chunk.next_batch += 1
        if records and records[-1].offset == header.last_offset:
            following = chunk.batches[chunk.next_batch : chunk.next_batch + DECODED_MAX // len(records)]
            chunk.next_batch += decode_following(chunk.records, header, following, records, DECODED_MAX)
        self._end_batch_if_read()

    def _end_batch_if_read(self) -> None:
        """After a batch's last record, advance to the batch's end: compaction may have removed trailing records."""
        if self._decoded_at < len(self._decoded):
            return
        chunk = self._chunks[0]
        self._decoded, self._decoded_at = [], 0
        self._position = chunk.batches[chunk.next_batch - 1][1].next_offset
        self._drop_if_read(chunk)
        self._pass_hidden()

    def _pass_hidden(self) -> None:
        """Skip batches without visible records, so that committing the position leaves no lag."""
        while self._chunks:
            chunk = self._chunks[0]
            header = chunk.batches[chunk.next_batch][1]
            if header.records_count and not header.is_control:
                return
            self._position, self.epoch = header.next_offset, header.partition_leader_epoch
            self._advance(chunk)

    def _advance(self, chunk: Chunk) -> None:
        chunk.next_batch += 1
        self._drop_if_read(chunk)

    def _drop_if_read(self, chunk: Chunk) -> None:
        if chunk.next_batch == len(chunk.batches):
            self._chunks.popleft()
            self.bytes -= len(chunk.records)
