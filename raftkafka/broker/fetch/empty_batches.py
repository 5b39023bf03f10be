"""What a consumer gets of the empty batches that compaction, links and restores leave.

Clients are tested against Kafka's logs, which have fewer of them. aiokafka and kafka-python fail at an empty
control batch. librdkafka takes a response without a record for a sign that its fetch size is too small, and reports
MSG_SIZE_TOO_LARGE after about ten. `Reader` has what KafkaJS and kafka-go do.

Invariants: empty batches do not use up the rule that the first batch of a response may have any size. No batch with a
record is left out. A link gets the batches of producers that have not expired, because it needs their sequences.
"""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass
from enum import Enum, auto
from typing import Final

from raftkafka.model.ids import NO_EPOCH, Offset
from raftkafka.model.slices import sliced
from raftkafka.record.header import CONTROL, HEADER_BYTES, Buffer, read_header
from raftkafka.record.rewrite import placeholder
from raftkafka.storage.batches import walk
from raftkafka.storage.read.log_reads import LogReads
from raftkafka.storage.read.planned_read import PlannedRead, ReadResult
from raftkafka.storage.replica.producers import ProducerTable

SCAN_BYTES: Final = 16 << 10
"""The search for the next record examines this much between two switches to a thread."""

KAFKA_GO_VERSION: Final = 10
KAFKAJS_VERSION: Final = 11
"""The highest versions of Fetch that these clients send."""

IsLive = Callable[[int, int], bool]
"""Whether the consumer needs the empty batches of this producer id and epoch."""


class Reader(Enum):
    """How a consumer copes with empty batches."""

    BY_BATCHES = auto()
    """Its position passes them."""
    BY_RECORDS = auto()
    """It may be KafkaJS, whose position only records move. It may also be aiokafka, which needs the last batch of a log to
    reach the end.
    """
    RECORDS_ONLY = auto()
    """It may be kafka-go, which fails at two empty batches in a row, and returns to offset 1 if it gets no other batch."""


def reader_of(kafka_version: int, leader_epoch: int) -> Reader:
    """KafkaJS and kafka-go do not name their software. They send no leader epoch, and a link does."""
    if not 0 <= kafka_version <= KAFKAJS_VERSION or leader_epoch != NO_EPOCH:
        return Reader.BY_BATCHES
    return Reader.RECORDS_ONLY if kafka_version == KAFKA_GO_VERSION else Reader.BY_RECORDS


def liveness(reader: Reader, producers: ProducerTable, cutoff_ms: int) -> IsLive:
    """A table that was rebuilt or copied has all producers of the log until their next expiry check."""
    if reader is not Reader.BY_BATCHES:
        return lambda producer_id, epoch: False
    return lambda producer_id, epoch: producers.is_active(producer_id, epoch, cutoff_ms)


def may_find_only_empty(planned: PlannedRead, max_bytes: int) -> bool:
    """Whether the rest of the segment may have no record, and leaves room for more. Raises as `read_cached`."""
    # An empty batch is only a header, so the size rules out most segments without a read.
    if planned.available_bytes % HEADER_BYTES or not 0 < planned.available_bytes < max_bytes:
        return False
    first = planned.read_cached(HEADER_BYTES)
    return first is None or not first.unfit_bytes


@dataclass(frozen=True, slots=True, kw_only=True)
class RecordSearch:
    """A consumer's read that goes on until it has a record. Its methods raise as `LogReads.read_cold`.

    `make_room` grants that many bytes in all, beyond the limit. `may_go_on` is false once the result is of no use.
    """

    reads: LogReads
    end: Offset
    is_live: IsLive
    make_room: Callable[[int], bool]
    may_go_on: Callable[[], bool]

    async def read(self, offset: Offset, max_bytes: int) -> ReadResult:
        """The batches from `offset` on. They lack a record only at the end, or if those of producers fill the limit."""
        while True:
            changes = self.reads.changes
            read = await self._within(offset, max_bytes, 0)
            if read.has_only_empty and read.next_offset < self.end:
                read = await self._past_empty(offset, max_bytes)
            # After a truncation, the parts may belong to different histories.
            if changes == self.reads.changes:
                return read

    async def _within(self, offset: Offset, max_bytes: int, taken_bytes: int) -> ReadResult:
        read = await self.reads.read_cold(
            offset, max_bytes=max(0, max_bytes - taken_bytes), end=self.end, min_one=False
        )
        if read.unfit_bytes and self.may_go_on() and self.make_room(taken_bytes + read.unfit_bytes):
            return await self.reads.read_cold(offset, max_bytes=read.unfit_bytes, end=self.end, min_one=False)
        return read

    async def _past_empty(self, offset: Offset, max_bytes: int) -> ReadResult:
        """Leave out the needless empty batches at `offset`, and read from the next one with records or from the last."""
        kept, at = bytearray(), offset
        is_searching = True
        while is_searching and self.may_go_on():
            chunk = await self.reads.read_cold(at, max_bytes=SCAN_BYTES, end=self.end, min_one=False)
            view, is_searching = memoryview(chunk.records), chunk.has_only_empty
            for batch in walk(view):
                if batch.size > HEADER_BYTES or batch.last_offset + 1 >= self.end:
                    is_searching = False
                    break
                at = Offset(batch.last_offset + 1)
                if not batch.attributes & CONTROL and self.is_live(batch.producer_id, batch.producer_epoch):
                    kept += view[batch.position : batch.position + HEADER_BYTES]
                    if len(kept) + HEADER_BYTES > max_bytes:
                        return ReadResult(bytes(kept), offset, at, empty_batches=len(kept) // HEADER_BYTES)
        if is_searching:
            return ReadResult(b"", offset, offset)
        passed = ReadResult(bytes(kept), offset, at, empty_batches=len(kept) // HEADER_BYTES)
        return _joined(passed, await self._within(at, max_bytes, len(kept)))


def _joined(first: ReadResult, second: ReadResult) -> ReadResult:
    if not len(first.records) or not len(second.records):
        return first if len(first.records) else second
    return ReadResult(
        records=b"".join([first.records, second.records]),
        first_offset=first.first_offset,
        next_offset=second.next_offset,
        ends_segment=second.ends_segment,
        empty_batches=first.empty_batches + second.empty_batches,
    )


def with_end_marked(records: bytes | memoryview) -> bytes | memoryview:
    """These batches, and an empty one with their last offset if they are a single batch that has lost records.

    kafka-go passes the removed end of a compressed batch only if a header follows. It would ask for that end for ever.
    """
    header = read_header(records)
    if header.batch_size < len(records) or not 0 < header.records_count <= header.last_offset_delta:
        return records
    return b"".join([records, placeholder(header._replace(base_offset=header.last_offset, last_offset_delta=0))])


def last_as_placeholder(read: ReadResult) -> bytes:
    """The last batch of a read that has only empty ones."""
    return bytes(placeholder(read_header(read.records, len(read.records) - HEADER_BYTES)))


def without_needless(records: bytes | memoryview, is_live: IsLive) -> bytes | memoryview:
    """These verified batches without the empty ones, except the last batch and those of live producers. May pause."""
    view = memoryview(records)
    parts: list[Buffer] = []
    start = 0
    for batch in sliced(walk(view)):
        if batch.size > HEADER_BYTES:
            continue
        if not batch.attributes & CONTROL and is_live(batch.producer_id, batch.producer_epoch):
            continue
        stop = batch.position + HEADER_BYTES
        if stop < len(view) or batch.attributes & CONTROL:
            parts.append(view[start : batch.position])
            start = stop
        if stop == len(view) and batch.attributes & CONTROL:
            parts.append(placeholder(read_header(view, batch.position)))
    return b"".join([*parts, view[start:]]) if parts else records
