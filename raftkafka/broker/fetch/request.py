"""Executes one fetch: read, wait if necessary, read again.

Layer 3. Records are not decoded. The checksum of each batch is verified when it is read, and a partition with damaged
bytes goes offline instead of serving them (I15). A fetch that finds less than `min_bytes` waits for up to
`max_wait_ms`.
"""

from __future__ import annotations

import asyncio
from typing import Final

from raftkafka.broker.fetch.reader import FetchReader, aborted_in, diverging, respond
from raftkafka.broker.fetch.sessions import FetchRow, FetchSession
from raftkafka.broker.partitions.partition import Partition
from raftkafka.broker.partitions.purgatory import WAIT_MAX_S, DelayedFetch, Turns
from raftkafka.broker.replication.throttle import ReplicaThrottle
from raftkafka.model.api.fetch import READ_COMMITTED, Fetch, FetchPartitionResponse, FetchResponse
from raftkafka.model.context import RequestContext
from raftkafka.model.errors import ApiError, CorruptionError, ErrorCode, StorageError
from raftkafka.model.ids import NO_NODE, NO_OFFSET, Offset
from raftkafka.model.topics import absent_name
from raftkafka.replica.fetch_session import NO_SESSION
from raftkafka.storage.reading import ReadResult

REREAD_FREE_BYTES: Final = 1 << 20
REREAD_BYTES_PER_S: Final = 50 << 20
"""A delayed fetch reads its records again at every wake-up. Above REREAD_FREE_BYTES it does so at this rate at most."""

RESPONSE_MAX_BYTES: Final = 55 << 20
"""Kafka's broker-side `fetch.max.bytes`: the maximum response size, regardless of the request."""


class FetchRequest:
    """A fetch in progress. `offsets` and `size_bytes` count what it has read."""

    __slots__ = (
        "_answers",
        "_cold",
        "_cold_rows",
        "_committed",
        "_context",
        "_delayed",
        "_ends_segment",
        "_found_bytes",
        "_full",
        "_future",
        "_paused",
        "_reader",
        "_replica",
        "_request",
        "_session",
        "_throttle",
        "_turns",
        "_whole",
        "_woken",
        "offsets",
        "size_bytes",
    )

    def __init__(
        self,
        reader: FetchReader,
        context: RequestContext,
        request: Fetch,
        session: FetchSession,
        *,
        whole: bool,
        turns: Turns,
    ) -> None:
        self._reader = reader
        self._context = context
        self._throttle: ReplicaThrottle | None = None
        self._turns = turns
        self._request = request
        self._session = session
        self._whole = whole
        self._replica = session.is_follower
        self._committed = request.isolation_level == READ_COMMITTED and not session.is_follower
        self._answers: dict[FetchRow, FetchPartitionResponse] = {}
        self._cold: list[tuple[FetchRow, Partition, int]] = []
        self._cold_rows: set[FetchRow] = set()
        self._full = self._ends_segment = False
        self._found_bytes = 0
        """What counts toward `min_bytes`, as in Kafka: the readable bytes, up to the limit of each partition."""
        self._paused: asyncio.TimerHandle | None = None
        self._woken = False
        self._future: asyncio.Future[FetchResponse] | None = None
        self._delayed: DelayedFetch | None = None
        self.offsets = self.size_bytes = 0

    @property
    def leaves_backlog(self) -> bool:
        """Whether a partition has more records than fit into the response."""
        return self._full

    def attempt(self) -> bool:
        """Read the due partitions. True if the response is ready: it has enough bytes, an error, or an update for a
        follower.
        """
        session, request = self._session, self._request
        limit = budget = min(request.max_bytes, RESPONSE_MAX_BYTES)
        self._throttle = self._reader.throttle()
        answers = self._answers = {}
        self._cold = []
        self._full = self._ends_segment = False
        total = self._found_bytes = self.offsets = self.size_bytes = 0
        urgent = False
        for row in list(session.due):
            response, count = self._one(row, budget, first=total == 0)
            if response is None:
                continue
            answers[row] = response
            total += count
            budget -= count
            urgent = (
                urgent
                or response.error_code is not ErrorCode.NONE
                or response.diverging_epoch is not None
                # Send a new log start to a follower at once: DeleteRecords waits for it.
                or (self._replica and 0 <= row.asked.log_start_offset < response.log_start_offset)
                or response.preferred_read_replica != NO_NODE
                or (session.hurries and not self._whole and not count)
            )
        if urgent or self._cold or self._ends_segment or (self._full and self._replica):
            return True
        return self._found_bytes >= request.min_bytes or 0 < limit <= self._found_bytes

    def _one(self, row: FetchRow, budget: int, *, first: bool) -> tuple[FetchPartitionResponse | None, int]:
        """The response for one partition (None if nothing changed) and its size in bytes."""
        wanted = row.asked
        why_not_read = self._context.why_not_read
        if why_not_read is not None:
            topic = self._reader.store.image.topics.get(wanted.topic_id)
            name = row.deleted_topic or absent_name(wanted.topic_id) if topic is None else topic.name
            # Without a name, `check` below refuses the id.
            if name is not None and (code := why_not_read(self._context, name)):
                return FetchPartitionResponse(topic_id=wanted.topic_id, partition=wanted.partition, error_code=code), 0
        rack_id = self._request.rack_id
        try:
            partition = self._reader.check(row, replica=self._replica, rack_id=rack_id)
            if row.partition is not partition or not row.hears:
                row.hear_of(partition)
            if self._replica:
                cut = diverging(partition, wanted)
                if cut is not None:
                    return respond(partition, wanted, b"", cut=cut), 0
                end = partition.log.log_end_offset
            else:
                if rack_id and self._reader.select_replica is not None and partition.leader is not None:
                    nearer = self._reader.select_replica(partition, wanted, rack_id)
                    if nearer != NO_NODE:
                        return respond(partition, wanted, b"", preferred=nearer), 0
                end = self._end_of(partition)
            # An offset between the high watermark and the log end is valid, but has no visible records yet.
            if end <= wanted.fetch_offset <= partition.log.log_end_offset:
                return self._nothing_to_read(row, partition), 0
            max_bytes = min(wanted.max_bytes, budget)
            if (max_bytes <= 0 and not first) or (self._throttle is not None and self._is_held_up(partition)):
                return None, 0
            read = partition.log.read(wanted.fetch_offset, max_bytes=max_bytes, end=end, min_one=first)
        except ApiError as error:
            return self._reader.refusal(wanted, error.code), 0
        except (CorruptionError, StorageError) as error:
            partition.take_offline(error)
            return self._reader.refusal(wanted, ErrorCode.KAFKA_STORAGE_ERROR), 0
        if read is None:
            self._cold.append((row, partition, max_bytes))
            return respond(partition, wanted, b""), max_bytes
        self._count(read, end)
        if read.next_offset < end:
            self._found_bytes += max(max_bytes, len(read.records))
            # A read ends with its segment, so waiting would not add to it.
            self._ends_segment = self._ends_segment or read.ends_segment
        else:
            self._found_bytes += len(read.records)
        if not len(read.records) and read.next_offset < end:
            # The next batch exceeds the remaining budget. The row stays due and comes first in the next response, where
            # it gets one batch of any size.
            return None, 0
        aborted = aborted_in(partition, wanted.fetch_offset, read.next_offset) if self._committed else ()
        return respond(partition, wanted, read.records, aborted=aborted), len(read.records)

    def _count(self, read: ReadResult, end: Offset) -> None:
        self.offsets += read.next_offset - read.first_offset
        self.size_bytes += len(read.records)
        self._full = self._full or read.next_offset < end

    def _end_of(self, partition: Partition) -> Offset:
        return partition.last_stable_offset if self._committed else partition.high_watermark

    def _is_held_up(self, partition: Partition) -> bool:
        """The throttle is exceeded for this follower; it asks again when its wait is over."""
        throttle = self._throttle
        return (
            throttle is not None
            and self._replica
            and partition.leader is not None
            and self._request.replica_id not in partition.leader.isr
            and throttle.holds_up(partition)
        )

    def _nothing_to_read(self, row: FetchRow, partition: Partition) -> FetchPartitionResponse | None:
        """Without records, a session gets an entry only if the high watermark or log start has changed."""
        log_start = partition.log.log_start_offset
        if self._whole:
            told = not self._replica or not 0 <= row.asked.log_start_offset < log_start
        else:
            told = (row.sent_watermark, row.sent_log_start) == (partition.high_watermark, log_start)
        if not told:
            return respond(partition, row.asked, b"")
        self._session.due.pop(row, None)
        return None

    # Answering

    def answer(self) -> FetchResponse | asyncio.Future[FetchResponse]:
        """Build the response. Rows are updated synchronously, so later changes go into the next response."""
        session = self._session
        rows = list(session.rows.values()) if self._whole else list(self._answers)
        self._cold_rows = {row for row, _, _ in self._cold}
        responses = [self._settle(row) for row in rows]
        if session.session_id == NO_SESSION:
            for row in rows:
                row.hear_no_more()
        if self._cold:
            return asyncio.ensure_future(self._read_cold(rows, responses))
        return FetchResponse(partitions=tuple(responses), session_id=session.session_id)

    def _settle(self, row: FetchRow) -> FetchPartitionResponse:
        response = self._answers.get(row)
        due = self._session.due
        if response is None:
            # A full response lists every partition, even one that is not due or did not fit (and stays due).
            if row.partition is None:
                return self._reader.refusal(row.asked, ErrorCode.NOT_LEADER_OR_FOLLOWER)
            response = respond(row.partition, row.asked, b"")
        elif response.error_code is not ErrorCode.NONE:
            row.sent_watermark = NO_OFFSET  # the row stays due until its request changes
            return response
        elif len(response.records):
            assert row.partition is not None
            row.partition.counters.bytes_out += len(response.records)
            if self._throttle is not None:
                self._count_throttled(row.partition, len(response.records))
            del due[row]
            due[row] = None
        elif (
            response.diverging_epoch is None
            and response.preferred_read_replica == NO_NODE
            and row not in self._cold_rows
        ):
            del due[row]
        row.sent_watermark = response.high_watermark
        row.sent_log_start = response.log_start_offset
        if self._replica:
            self._reader.told(row, self._request.replica_id)
        return response

    def _count_throttled(self, partition: Partition, count: int) -> None:
        if self._throttle is not None and self._replica:
            self._throttle.record(partition, count)

    async def _read_cold(self, rows: list[FetchRow], responses: list[FetchPartitionResponse]) -> FetchResponse:
        """Read bytes that are not in the page cache off the event loop, so that other requests do not wait for the
        disk.
        """
        first = True
        places = {row: place for place, row in enumerate(rows)}
        for row, partition, max_bytes in self._cold:
            wanted = row.asked
            end = partition.log.log_end_offset if self._replica else self._end_of(partition)
            try:
                read = await partition.log.read_cold(wanted.fetch_offset, max_bytes=max_bytes, end=end, min_one=first)
                # Leadership may have moved during the read, and the log may have been truncated and extended. Batches
                # of a later epoch would hide from a follower that its log diverges below them.
                self._reader.check(row, replica=self._replica, rack_id=self._request.rack_id)
                aborted = aborted_in(partition, wanted.fetch_offset, read.next_offset) if self._committed else ()
                responses[places[row]] = respond(partition, wanted, read.records, aborted=aborted)
                partition.counters.bytes_out += len(read.records)
                self._count_throttled(partition, len(read.records))
                self._count(read, end)
                first = False
            except ApiError as error:
                responses[places[row]] = self._reader.refusal(wanted, error.code)
            except (CorruptionError, StorageError) as error:
                partition.take_offline(error)
                responses[places[row]] = self._reader.refusal(wanted, ErrorCode.KAFKA_STORAGE_ERROR)
        self._cold = []
        return FetchResponse(partitions=tuple(responses), session_id=self._session.session_id)

    # Waiting

    def wait(self) -> asyncio.Future[FetchResponse]:
        session = self._session
        self._future = asyncio.get_running_loop().create_future()
        self._delayed = session.delayed = DelayedFetch(
            attempt=self._again,
            leave=self._leave,
            max_wait_s=min(self._request.max_wait_ms / 1000, WAIT_MAX_S),
            turns=self._turns,
            size=session.due.__len__,
        )
        self._pause()
        # Closing the connection cancels the future, which ends the wait.
        self._future.add_done_callback(self._abandoned)
        return self._future

    def _again(self, final: bool) -> bool:
        assert self._future is not None
        if self._future.done():
            return True
        if self._paused is not None and not final:
            self._woken = True
            return False
        try:
            if not self.attempt() and not final:
                self._pause()
                return False
            answer = self.answer()
        except BaseException as error:
            # A bug: report it to the waiting connection and to the loop's exception handler.
            self._future.set_exception(error)
            raise
        if isinstance(answer, FetchResponse):
            self._future.set_result(answer)
        else:
            answer.add_done_callback(self._hand_over)
        return True

    def _pause(self) -> None:
        if self.size_bytes > REREAD_FREE_BYTES:
            self._woken = False
            self._paused = asyncio.get_running_loop().call_later(self.size_bytes / REREAD_BYTES_PER_S, self._resume)

    def _resume(self) -> None:
        self._paused = None
        if self._woken and self._delayed is not None:
            self._delayed.wake()

    def _hand_over(self, done: asyncio.Future[FetchResponse]) -> None:
        assert self._future is not None
        if done.cancelled():
            self._future.cancel()
        if self._future.done():
            return
        error = done.exception()
        if error is not None:
            self._future.set_exception(error)
        else:
            self._future.set_result(done.result())

    def _abandoned(self, future: asyncio.Future[FetchResponse]) -> None:
        if future.cancelled() and self._delayed is not None:
            self._delayed.cancel()

    def _leave(self, delayed: DelayedFetch) -> None:
        session = self._session
        if session.delayed is delayed:
            session.delayed = None
        if session.session_id == NO_SESSION:
            for row in session.rows.values():
                row.hear_no_more()
