"""A consumer that can tell which of its records belong to open or aborted transactions.

A transaction ends at its producer's next marker. If that is not among the fetched batches, the leader is asked, which
needs only the right to read the topic. Records outside transactions cause no request.
"""

from __future__ import annotations

from asyncio.tasks import sleep
from bisect import bisect_left
from collections.abc import Iterable, Mapping, Sequence
from functools import cached_property
from typing import Final, Literal

from raftkafka.client.admin.transactions import Transactions
from raftkafka.client.consumer.consumer import Consumer
from raftkafka.client.consumer.fetch_state import PartitionFetch
from raftkafka.client.consumer.fetched import Chunk, receive
from raftkafka.client.offsets import fetch_once
from raftkafka.client.types import ConsumerRecord, TopicPartition
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.record.markers import read_marker

Mark = Literal["open", "aborted"]
SOUGHT_BYTES_MAX: Final = 64 << 20
"""Behind an open transaction, a record whose marker is further away than this gets no mark."""
_FETCH_BYTES: Final = 256 << 10
_RETRY_S: Final = 0.1


class MarkingConsumer(Consumer):
    """For `read_uncommitted`. After a read, `await marks(partition, writers(partition, offsets))` gives the marks."""

    _chunks: Mapping[TopicPartition, Sequence[Chunk]] = {}
    """What was buffered at the last read."""

    @cached_property
    def _passed(self) -> dict[TopicPartition, tuple[set[int], range]]:
        """Producers, and offsets among which they have no marker: a long transaction is searched only once."""
        return {}

    def _readable(self) -> list[PartitionFetch]:
        states = super()._readable()
        self._chunks = {each.topic_partition: each.buffered.chunks() for each in states}
        return states

    def _next_of(self, state: PartitionFetch) -> ConsumerRecord | None:
        self._chunks = {state.topic_partition: state.buffered.chunks()}
        return super()._next_of(state)

    def why_unreadable(self, topic: str) -> str | None:
        return self._router.unreadable.why(topic)

    def writers(self, partition: TopicPartition, offsets: Iterable[int]) -> dict[int, int]:
        """The producer id for each of these offsets of the last read that is in a transaction."""
        if not any(header.is_transactional for each in self._chunks[partition] for _, header in each.batches):
            return {}
        found = {}
        for offset in offsets:
            batches = next(each.batches for each in self._chunks[partition] if each.batches[-1][1].next_offset > offset)
            header = batches[bisect_left(batches, offset, key=lambda each: each[1].last_offset)][1]
            if header.is_transactional:
                found[offset] = header.producer_id
        return found

    async def marks(self, partition: TopicPartition, writers: Mapping[int, int]) -> dict[int, Mark]:
        """The marks by offset; a committed record has none. Open records may be asked about again. Raises ApiError."""
        left, marks = dict(writers), dict[int, Mark]()
        chunks = self._chunks.get(partition, ())
        if left and chunks and chunks[0].batches[0][1].base_offset <= min(left):
            for chunk in chunks:
                marks |= _ended_in(chunk, left)
        try:
            await self._below_stable(partition, left, marks)
            if left:
                await self._behind_open(partition, left, marks)
        except ApiError as error:
            if error.code is not ErrorCode.OFFSET_OUT_OF_RANGE:  # the log forgets the outcomes of deleted records
                raise
        return marks

    async def _below_stable(self, partition: TopicPartition, left: dict[int, int], marks: dict[int, Mark]) -> None:
        """With `read_committed`, the leader sends the batches of aborted transactions without their records."""
        while left and (chunk := await self._fetch(partition, min(left), committed=True)) is not None:
            for offset in [each for each in left if each < chunk.batches[-1][1].next_offset]:
                del left[offset]
                header = chunk.batches[bisect_left(chunk.batches, offset, key=lambda each: each[1].last_offset)][1]
                if header.base_offset <= offset and not header.records_count:
                    marks[offset] = "aborted"

    async def _behind_open(self, partition: TopicPartition, left: dict[int, int], marks: dict[int, Mark]) -> None:
        """The leader knows where the open transactions begin. Any other has a marker, which is sought."""
        leader = Transactions(router=self._router, random=self._random, timeout_s=self._api_timeout_s)
        producers = (await leader.describe_producers([partition], None))[partition]
        firsts: dict[int, int] = {each.producer_id: each.current_txn_start_offset for each in producers}
        for offset in [each for each, writer in left.items() if 0 <= firsts.get(writer, -1) <= each]:
            del left[offset]
            marks[offset] = "open"
        offset = sought_bytes = 0
        absent, passed = self._passed.get(partition, (set(), range(0)))
        while left and sought_bytes < SOUGHT_BYTES_MAX:
            if (offset := max(offset, min(left))) in passed and absent.issuperset(left.values()):
                offset = passed.stop
            self._passed[partition] = set(left.values()), range(max(left), offset)
            if (chunk := await self._fetch(partition, offset, committed=False)) is None:
                marks |= dict.fromkeys(left, "open")  # the markers are not replicated yet
                return
            marks |= _ended_in(chunk, left)
            offset, sought_bytes = chunk.batches[-1][1].next_offset, sought_bytes + len(chunk.records)

    async def _fetch(self, partition: TopicPartition, offset: int, *, committed: bool) -> Chunk | None:
        """None at the end of what is readable."""
        timeout_s = self._api_timeout_s
        for _ in range(1 + int(timeout_s / _RETRY_S)):
            found = await fetch_once(
                self._router, partition, offset, max_bytes=_FETCH_BYTES, timeout_s=timeout_s, level=int(committed)
            )
            if (received := receive(found.records, offset, check_crcs=False)) is not None:
                return received.chunk
            if offset >= (found.last_stable_offset if committed else found.high_watermark):
                return None
            await sleep(_RETRY_S)  # a broker that throttles, or lacks memory, responds without records
        raise ApiError(ErrorCode.REQUEST_TIMED_OUT, f"the leader of {partition} does not send offset {offset}")


def _ended_in(chunk: Chunk, left: dict[int, int]) -> dict[int, Mark]:
    """Remove from `left` the records whose transactions end in the chunk, and return the marks of those."""
    marks: dict[int, Mark] = {}
    writers, first = set(left.values()), min(left, default=0)
    for at, header in chunk.batches[bisect_left(chunk.batches, first, key=lambda each: each[1].last_offset) :]:
        if not writers:
            break
        if header.producer_id in writers and header.is_control and (marker := read_marker(chunk.records, at)):
            for offset in [each for each in left if each < header.base_offset and left[each] == header.producer_id]:
                del left[offset]
                if not marker.commits:
                    marks[offset] = "aborted"
            writers = set(left.values())
    return marks
