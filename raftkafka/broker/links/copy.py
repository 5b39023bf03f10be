"""The copy of one source partition, for one leadership of its replica here.

Layer 3. The log is its only lasting state. Invariants:

- L1: batches keep their offsets and bytes.
- L7: after any change of leader on either side, nothing is appended or deleted before the source has returned this log's
  last batch, or has shown that retention or compaction has removed it.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Final

from raftkafka.broker.links.gaps import (
    Search,
    Sightings,
    before_gap,
    first_offsets,
    is_emptied_marker,
    producers_with_tombstones,
)
from raftkafka.broker.partitions.partition import Partition
from raftkafka.metadata.links import Mirror
from raftkafka.model.errors import ApiError, CorruptionError, ErrorCode, StorageError
from raftkafka.model.ids import NO_OFFSET, Offset, TimestampMs
from raftkafka.model.slices import pause, sliced
from raftkafka.ports.source import Place, Received, Wanted
from raftkafka.record.copying import SPAN_MAX, filler, is_same_batch, is_stand_in, pieces
from raftkafka.record.header import BatchHeader, read_header

FILLERS_AT_ONCE: Final = 16
RETRY_MIN_S: Final = 0.05
RETRY_MAX_S: Final = 3.0


class Copy:
    """The copying of one mirrored partition. `source_start` and `source_end` are -1 until they are known."""

    def __init__(self, partition: Partition, mirror: Mirror, now_ms: Callable[[], TimestampMs]) -> None:
        self.partition = partition
        self.mirror = mirror
        self.place: Place = partition.name
        self.leader_epoch = partition.leader_epoch
        self.source_epoch = -1
        """The highest leader epoch seen at the source."""
        self.source_start = self.source_end = int(NO_OFFSET)
        self.is_verified = False
        self.is_over = False
        self.divergence: str | None = None
        self.problem: str | None = None
        self.retry_at = 0.0
        self.needs_tombstones = False
        """Whether `find_tombstones` has to run before the next fetch."""
        self._retry_s = RETRY_MIN_S
        self._now_ms = now_ms
        self._last: BatchHeader | None = None
        self._awaited_end = 0
        """The log end before the latest response. Until it is committed, nothing more is fetched."""
        self._verified_start = 0
        """The source's log start when it was last known to continue this log. It outlasts a failure, such as a full disk."""
        self._is_bridging = False
        self._sightings = Sightings(partition.log)
        self._search: Search | None = None
        self._with_tombstones: set[int] | None = None

    @property
    def is_ready(self) -> bool:
        """Whether the replicas here keep up."""
        leader = self.partition.leader
        return leader is not None and leader.can_commit and leader.high_watermark >= self._awaited_end

    @property
    def is_behind_start(self) -> bool:
        return self.partition.log.log_start_offset < self._start_to_follow

    @property
    def _start_to_follow(self) -> int:
        return self.source_start if self.is_verified else min(self._verified_start, self.partition.high_watermark)

    def failed(self, problem: str, now: float) -> None:
        self._verified_start = self._start_to_follow
        self.problem, self.is_verified = problem, False
        self.retry_at, self._retry_s = now + self._retry_s, min(2 * self._retry_s, RETRY_MAX_S)

    def begin(self, last: BatchHeader | None, *, source_epoch: int, source_start: int) -> None:
        """Prepare to fetch from a leader of the source. `last` is the last batch of the log."""
        self.source_epoch, self.source_start, self._last = source_epoch, source_start, last
        self.is_verified = last is None or is_stand_in(last) or last.last_offset < source_start
        self._sightings, self._search = Sightings(self.partition.log), None

    def wanted(self, max_bytes: int) -> Wanted:
        end = self.partition.log.log_end_offset
        offset = max(end, self.source_start) if self.is_verified else end - 1
        if self._search is not None and not self._search.is_done:
            offset = self._search.next_offset
        return Wanted(self.mirror.source_topic_id, self.source_epoch, offset, 1 if self._is_bridging else max_bytes)

    def take(self, received: Received) -> None:
        """Append what the source has returned, or set `divergence`. May pause.

        Raises:
            ApiError: the source or this log refuses, or the batches are damaged.
        """
        if received.error_code:
            raise ApiError(received.error_code, f"the source answers {received.error_code.name}")
        self.source_end = received.high_watermark
        search = None if self._search is None or self._search.is_done else self._search
        if received.log_start_offset > self.source_start:
            self.source_start, self._search = received.log_start_offset, None
        log = self.partition.log
        before, now_ms = log.log_end_offset, self._now_ms()
        try:
            for piece in pieces(received.records, self.leader_epoch):
                if search is not None:
                    search.read(piece)
                    pause()
                    continue
                new = self._after_overlap(piece)
                if self.divergence is not None or (new and not self._add(new, now_ms)):
                    break
                pause()
        except CorruptionError as error:
            raise ApiError(ErrorCode.CORRUPT_MESSAGE, f"the source has damaged records: {error}") from error
        if log.log_end_offset > before:
            self._awaited_end = before
            self._sightings.note(now_ms)
        if log.log_end_offset > before or before >= self.source_end or (search is not None and len(received.records)):
            self.problem, self._retry_s = None, RETRY_MIN_S

    async def find_tombstones(self) -> None:
        """Raises ApiError."""
        log = self.partition.log
        self.needs_tombstones, end = False, log.log_end_offset
        try:
            found = await producers_with_tombstones(log)
        except (CorruptionError, StorageError) as error:
            raise ApiError(ErrorCode.KAFKA_STORAGE_ERROR, f"its log here cannot be read: {error}") from error
        if log.log_end_offset == end:  # another fetcher may have taken over
            self._with_tombstones = found

    def follow_start(self) -> bool:
        """Raise the log start towards the source's. True if it has moved. Raises as `take`."""
        if not self.is_behind_start or self.is_over:
            return False
        partition, start = self.partition, self._start_to_follow
        # Before any append, which a full disk refuses.
        has_moved = partition.raise_log_start(Offset(min(start, partition.high_watermark)))
        # If the source has records, the first of them moves the end. Its batch may begin below the start.
        log = partition.log
        is_free = log.log_end_offset < start == self.source_end and self._abort_in_deleted(start - log.log_end_offset)
        if is_free and log.log_end_offset < start and self._bridge_to(start - 1):
            self._append(filler(start - 1, self.leader_epoch))
        return partition.raise_log_start(Offset(min(start, partition.high_watermark))) or has_moved

    def _after_overlap(self, piece: memoryview) -> memoryview:
        """Skip the batches that the log has, and compare the last of them."""
        log = self.partition.log
        while piece and (theirs := read_header(piece)).base_offset < log.log_end_offset:
            if theirs.last_offset >= log.log_end_offset - 1:
                ours = None if self.is_verified else self._last
                if ours is None or not is_same_batch(ours, theirs, compacts=log.config.compacts):
                    self.divergence = diverged(self.place, theirs.base_offset)
                    self.is_verified = False
                    return piece[:0]
                self.is_verified = True
            piece = piece[theirs.batch_size :]
        self.is_verified = self.is_verified or bool(piece)
        return piece

    def _add(self, new: memoryview, now_ms: int) -> bool:
        """Append batches that the log lacks. False if the rest of the response has to be fetched again."""
        log = self.partition.log
        deleted = min(read_header(new).base_offset, self.source_start) - log.log_end_offset
        if deleted > 0 and not self._abort_in_deleted(deleted):
            self._search = Search(self.source_start, dict.fromkeys(log.producers.open_producers(), 0), spare=deleted)
            return False
        while new:
            head, overdue = read_header(new), self._sightings.overdue(now_ms)
            first = head.base_offset
            if is_emptied_marker(head) and first == log.log_end_offset and head.producer_id in first_offsets(log):
                if not self._may_abort({head.producer_id}):
                    return False
                self._abort_one(head.producer_id, head.producer_epoch)
                new = new[head.batch_size :]
                continue
            if overdue and self.source_start <= log.log_end_offset < first:
                if not self._abort_in_compacted(first - log.log_end_offset, overdue, now_ms):
                    return False
                overdue.clear()
            if not self._bridge_to(first):
                return False
            run = before_gap(new) if overdue else new
            self._append(run)
            new = new[len(run) :]
            pause()
        return True

    def _abort_in_deleted(self, gap_size: int) -> bool:
        """End the open transactions in the next offsets, which the source has deleted. False if they do not all fit.

        Their records are about to fall below the log start. A transaction that goes on at the source begins here again
        with its next batch.
        """
        producers = self.partition.log.producers.open_producers() if self._search is None else self._search.unseen
        return self._abort(sorted(producers), gap_size)

    def _abort_in_compacted(self, gap_size: int, overdue: set[int], now_ms: int) -> bool:
        """End the `overdue` transactions that the source has no batch of. False until a search has told which these are."""
        if self._search is None:
            log = self.partition.log
            unseen = first_offsets(log)
            self._search = Search(max(min(unseen.values()), self.source_start), unseen, end=log.log_end_offset)
            return False
        lost = overdue & self._search.unseen.keys()
        if lost and not self._may_abort(lost):
            return False
        if not self._abort(sorted(lost), gap_size):
            self.divergence = _compacted(self.place, f"{len(lost)} transactions may have ended")
            return False
        self._sightings.note(now_ms, overdue)
        return True

    def _may_abort(self, lost: set[int]) -> bool:
        """Whether the outcome of these transactions, which the source has compacted away, makes no difference."""
        if self._with_tombstones is None:
            self.needs_tombstones = True
            return False
        if lost & self._with_tombstones:
            self.divergence = _compacted(self.place, "a transaction that deletes keys has ended")
        return self.divergence is None

    def _abort(self, producer_ids: list[int], gap_size: int) -> bool:
        if len(producer_ids) > gap_size:
            return False
        self._search = None
        for producer_id in sliced(producer_ids):
            self._abort_one(producer_id)
        return True

    def _abort_one(self, producer_id: int, epoch: int = 0) -> bool:
        self._before_append()
        return self.partition.abort_copied(producer_id, self._now_ms(), least_epoch=epoch)

    def _bridge_to(self, offset: int) -> bool:
        """Bring the log end near enough to `offset` for an append there. False if that takes more rounds."""
        log = self.partition.log
        for _ in range(FILLERS_AT_ONCE):
            if offset - log.log_end_offset <= SPAN_MAX:
                self._is_bridging = False
                return True
            self._append(filler(log.log_end_offset + SPAN_MAX // 2, self.leader_epoch))
            pause()
        self._is_bridging, self._awaited_end = True, log.log_end_offset
        return False

    def _append(self, records: memoryview | bytes) -> None:
        self._before_append()
        self.partition.append_copied(records, mirror=self.mirror, now_ms=self._now_ms())

    def _before_append(self) -> None:
        if self.is_over:
            raise ApiError(ErrorCode.NOT_LEADER_OR_FOLLOWER)
        self._search = self._with_tombstones = None  # they hold for one log end


def _compacted(place: Place, event: str) -> str:
    behind = "the link was behind for longer than delete.retention.ms"
    return f"{behind}, and the source has compacted partition {place[1]} where {event}"


def diverged(place: Place, offset: int) -> str:
    return (
        f"the source has other records at offset {offset} of partition {place[1]}: it has truncated its log, or the "
        "topic was created again"
    )
