"""The copy of one source partition, for one leadership of its replica here.

The log is its only lasting state. Invariants:

- L1: batches keep their offsets and bytes.
- L7: after any change of leader on either side, nothing is appended or deleted before the source has returned this log's
  last batch, or has shown that retention or compaction has removed it. The copy is then *verified*.

The headers of the two last batches are compared. Replicas compact at their own pace, so a batch also counts as the same
if one is what compaction has left of the other. `rk link create` takes over an existing topic by the same comparison.
It also takes over one that retention has emptied, if its end is not beyond the source's log start.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Final

from raftkafka.broker.partitions.partition import Partition
from raftkafka.metadata.links import Mirror
from raftkafka.model.backoff import Backoff
from raftkafka.model.errors import ApiError, CorruptionError, ErrorCode
from raftkafka.model.ids import NO_OFFSET, Offset, TimestampMs
from raftkafka.model.slices import pause
from raftkafka.ports.source import Received, TopicPartitionTuple, Wanted
from raftkafka.record.copying import filler, is_same_batch, is_stand_in, pieces
from raftkafka.record.header import BatchHeader, read_header
from raftkafka.services.links.divergence import diverged
from raftkafka.services.links.leader.log_extension import LogExtension
from raftkafka.services.links.leader.lost_markers import LostMarkers, UnknownOutcomeError
from raftkafka.services.links.leader.missed_tombstones import Completeness
from raftkafka.services.links.leader.transactions_in_gaps import Search

RETRIES: Final = Backoff(first_s=0.05, max_s=3.0)


class Copy:
    """The copying of one mirrored partition. It does no I/O with the source: a fetcher asks `wanted` and calls `take`."""

    def __init__(
        self,
        partition: Partition,
        mirror: Mirror,
        now_ms: Callable[[], TimestampMs],
        *,
        completeness: Completeness | None = None,
    ) -> None:
        self.partition = partition
        self.mirror = mirror
        self.source_partition: TopicPartitionTuple = partition.name
        self.leader_epoch = partition.leader_epoch
        self.source_epoch = -1
        """The highest leader epoch seen at the source."""
        self.source_start = int(NO_OFFSET)
        self.source_end = int(NO_OFFSET)
        """The source's high watermark. Like `source_start`, it is -1 until it is known."""
        self.is_fetching = False
        """True from `begin` until `failed`."""
        self.is_verified = False
        self.is_over = False
        """The leadership or the mirror state has changed, so this object must not touch the log again."""
        self.is_raising = False
        """Whether `raise_head` is running."""
        self.divergence: str | None = None
        """Why the source does not continue this log. The controller then stops the topic."""
        self.problem: str | None = None
        """Why the copy does not advance. The controller, which sees all partitions, asks for it and reports it."""
        self.retry_at = 0.0
        """After a failure, the loop's time of the next attempt."""
        self.completeness = completeness or Completeness(partition.log)
        self._extension = self._new_extension()
        self._failures = 0
        self._now_ms = now_ms
        self._asked_ms = now_ms()
        """The next answer is not older than this. It may have waited in a socket, so its arrival does not count."""
        self._last: BatchHeader | None = None
        """The batch that the source has to return for the verification."""
        self._awaited_end = 0
        """The log end before the latest response. Until it is committed, nothing more is fetched."""
        self._verified_start = 0
        """The source's log start when it was last known to continue this log. It outlasts a failure, such as a full disk."""

    def _new_extension(self) -> LogExtension:
        return LogExtension(self.partition.log, self.leader_epoch, append=self._append, abort=self._abort)

    @property
    def topic(self) -> str:
        return self.source_partition[0]

    @property
    def markers(self) -> LostMarkers:
        return self._extension.markers

    @property
    def is_ready(self) -> bool:
        """Whether the replicas here keep up, and the mirror state is up to date."""
        leader = self.partition.leader
        if leader is None or not leader.can_commit:
            return False
        return leader.high_watermark >= self._awaited_end and not self._awaits_stored_doubt

    @property
    def _awaits_stored_doubt(self) -> bool:
        """Once the gap is in the log, no later leader would have the doubt, so the metadata must have it first."""
        return self.completeness.is_doubted and not self.mirror.misses_tombstones

    @property
    def next_offset(self) -> int:
        """From where on the copy needs the source's batches."""
        if self.is_verified or self._last is None:
            return max(self.partition.log.log_end_offset, self.source_start)
        return self._last.last_offset

    @property
    def needs_tombstones(self) -> bool:
        """Whether `find_tombstones` has to run before the next fetch."""
        return self.markers.needs_tombstones

    async def find_tombstones(self) -> None:
        """Look for tombstones in the open transactions of this log. Raises ApiError."""
        await self.markers.find_tombstones()

    # Fetching

    def begin(self, last: BatchHeader | None, *, source_epoch: int, source_start: int) -> None:
        """Prepare to fetch from a leader of the source. `last` is as `log_ends` tells it."""
        self.source_epoch = source_epoch
        self.source_start = source_start
        self._last = last
        self.is_fetching = True
        # There is nothing to compare if the source has never had the last batch, or has deleted it.
        self.is_verified = last is None or is_stand_in(last) or last.last_offset < source_start
        self._extension = self._new_extension()
        self.completeness.begin(self.mirror, last)
        self._asked_ms = self._now_ms()

    def failed(self, problem: str, now: float) -> None:
        """The copy has lost its fetcher. The next one may reach another leader, so it must be verified again."""
        self._verified_start = self._start_to_follow
        self.problem = problem
        self.is_fetching = False
        self.is_verified = False
        self._failures += 1
        self.retry_at = now + RETRIES.delay_s(self._failures)

    def wanted(self, max_bytes: int) -> Wanted:
        """What the next fetch should ask for."""
        search = self.markers.running_search
        offset = self.next_offset if search is None else search.next_offset
        if self._extension.is_bridging:
            max_bytes = 1  # The same batch is fetched again until the fillers have reached it.
        return Wanted(self.mirror.source_topic_id, self.source_epoch, offset, max_bytes)

    def take(self, received: Received) -> None:
        """Append what the source has returned, or set `divergence`. May pause.

        Raises:
            ApiError: the source or this log refuses, or the batches are damaged.
        """
        if received.error_code:
            raise ApiError(received.error_code, f"the source answers {received.error_code.name}")
        search = self.markers.running_search
        self.source_end = received.high_watermark
        if received.log_start_offset > self.source_start:
            self.source_start = received.log_start_offset
            self.markers.search = None

        log = self.partition.log
        end_before = log.log_end_offset
        now_ms = self._now_ms()
        asked_ms = self._asked_ms
        self._asked_ms = now_ms
        has_records = end_before > self.source_start
        self.completeness.note(self.source_start, self.source_end, asked_ms if has_records else now_ms)

        self._take_batches(received, search, now_ms)

        has_grown = log.log_end_offset > end_before
        if has_grown:
            self._awaited_end = log.log_end_offset if self._extension.is_bridging else end_before
            self.markers.sightings.note(now_ms)
            self.completeness.note(self.source_start, self.source_end, asked_ms)
        has_searched = search is not None and len(received.records) > 0
        if has_grown or has_searched or self.next_offset >= self.source_end:
            self.problem = None
            self._failures = 0

    def _take_batches(self, received: Received, search: Search | None, now_ms: int) -> None:
        """Give the batches to the `search` that has asked for them, or else to the log."""
        try:
            for piece in pieces(received.records, self.leader_epoch):
                if search is not None:
                    search.read(piece)
                else:
                    new = self._after_overlap(piece)
                    if new and not self._add(new, now_ms):
                        break  # The rest is fetched again.
                if self.divergence is not None:
                    break
                pause()
        except CorruptionError as error:
            raise ApiError(ErrorCode.CORRUPT_MESSAGE, f"the source has damaged records: {error}") from error
        except UnknownOutcomeError as error:
            self._diverge_by_compaction(error)

    def _after_overlap(self, piece: memoryview) -> memoryview:
        """Skip the batches that the log has, and compare the last of them. Fillers may follow that one here."""
        log = self.partition.log
        while piece:
            theirs = read_header(piece)
            if theirs.base_offset >= log.log_end_offset:
                # If the source has skipped our last batch, compaction has removed it.
                self.is_verified = True
                break
            is_same = theirs.next_offset <= log.log_end_offset
            ours = self._last
            if not self.is_verified and ours is not None and theirs.last_offset >= ours.last_offset:
                is_removed = theirs.base_offset > ours.last_offset
                is_same = is_same and (is_removed or is_same_batch(ours, theirs, compacts=log.config.compacts))
                self.is_verified = True
            if not is_same:
                self.divergence = diverged(self.source_partition, theirs.base_offset)
                self.is_verified = False
                return piece[:0]
            piece = piece[theirs.batch_size :]
        return piece

    def skip_to_end(self, seen_ms: int) -> None:
        """Fill the gap that `EndGap` has proved, and that the source has had since `seen_ms`. Raises as `take`.

        It must not pause, because a fetch may be under way.
        """
        log = self.partition.log
        end = self.source_end
        self.is_verified = True
        if log.log_end_offset < end and self._may_add(memoryview(filler(end - 1, 0)), seen_ms):
            try:
                self._extension.fill(end, source_start=self.source_start)
            except UnknownOutcomeError as error:
                self._diverge_by_compaction(error)
        if log.log_end_offset == end:
            self.problem = None

    def _diverge_by_compaction(self, event: UnknownOutcomeError) -> None:
        _, index = self.source_partition
        self.divergence = (
            "the link was behind for longer than delete.retention.ms, and the source has compacted partition "
            f"{index} where {event}"
        )

    # The log start

    @property
    def is_behind_start(self) -> bool:
        """Whether this log has records that the source has deleted."""
        return self.partition.earliest_offset < self._start_to_follow

    @property
    def _start_to_follow(self) -> int:
        if self.is_verified:
            return self.source_start
        return min(self._verified_start, self.partition.high_watermark)

    def follow_start(self) -> bool:
        """Raise the log start towards the source's. True if it has moved. Raises as `take`."""
        if not self.is_behind_start or self.is_over:
            return False
        log = self.partition.log
        start = self._start_to_follow
        is_local = not log.config.is_tiered
        # Before any append, which a full disk refuses.
        has_moved = is_local and self._raise_log_start(start)
        # If the source has records, the first of them moves the end. Its batch may begin below the start.
        if log.log_end_offset < start and start == self.source_end:
            self._extension.fill(start, source_start=start)
            if self._extension.is_bridging:
                self._awaited_end = log.log_end_offset
        if is_local and self._raise_log_start(start):
            has_moved = True
        return has_moved

    def _raise_log_start(self, start: int) -> bool:
        return self.partition.raise_log_start(Offset(min(start, self.partition.high_watermark)))

    async def raise_head(self) -> None:
        """Follow the source's start in a tiered log, whose head is the record of its remote segments.

        `is_behind_start` stays true after a failure.
        """
        self.is_raising = True
        start = Offset(min(self._start_to_follow, self.partition.high_watermark))
        try:
            if not self.is_over:
                await self.partition.remote_tier().raise_start(self.partition, start)
        except ApiError as error:
            self.problem = f"its start cannot follow the source's: {error.message}"
        finally:
            self.is_raising = False

    # Appends

    def _may_add(self, new: memoryview, now_ms: int) -> bool:
        if not self.mirror.misses_tombstones:
            self.completeness.examine(new, now_ms)
        return not self._awaits_stored_doubt

    def _add(self, new: memoryview, now_ms: int) -> bool:
        return self._may_add(new, now_ms) and self._extension.add(new, source_start=self.source_start, now_ms=now_ms)

    def _abort(self, producer_id: int, least_epoch: int) -> None:
        self._before_append()
        self.partition.end_copied(producer_id, self._now_ms(), least_epoch=least_epoch)

    def _append(self, records: memoryview | bytes) -> None:
        self._before_append()
        self.partition.append_copied(records, mirror=self.mirror, now_ms=self._now_ms())

    def _before_append(self) -> None:
        if self.is_over:
            raise ApiError(ErrorCode.NOT_LEADER_OR_FOLLOWER)
        self.markers.log_grows()
