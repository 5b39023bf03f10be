"""The copy of one source partition, for one leadership of its replica here.

Layer 3. The log is its only lasting state. Invariants:

- L1: batches keep their offsets and bytes.
- L7: after any change of leader on either side, nothing is appended or deleted before the source has returned this log's
  last batch, or has shown that retention or compaction has removed it.
"""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass
from typing import Final

from raftkafka.broker.partitions.partition import Partition
from raftkafka.metadata.links import Mirror
from raftkafka.model.errors import ApiError, CorruptionError, ErrorCode
from raftkafka.model.ids import NO_OFFSET, Offset, TimestampMs
from raftkafka.model.slices import pause, sliced
from raftkafka.ports.source import Place, Received, Wanted
from raftkafka.record.copying import SPAN_MAX, filler, is_filler, is_same_batch, pieces
from raftkafka.record.header import BatchHeader, iter_headers, read_header

FILLERS_AT_ONCE: Final = 16
RETRY_MIN_S: Final = 0.05
RETRY_MAX_S: Final = 3.0


@dataclass(slots=True)
class Search:
    """A read beyond a gap that has fewer offsets than there are open transactions, to find those that go on after it."""

    next_offset: int
    gap_size: int
    unseen: set[int]
    """The producers whose markers may have been in the gap."""

    @property
    def is_done(self) -> bool:
        return len(self.unseen) <= self.gap_size

    def read(self, piece: memoryview) -> None:
        for _, header in iter_headers(piece):
            self.unseen.discard(header.producer_id)
            self.next_offset = header.last_offset + 1


class Copy:
    """`source_start` and `source_end` are -1 until they are known."""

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
        self._retry_s = RETRY_MIN_S
        self._now_ms = now_ms
        self._last: BatchHeader | None = None
        self._awaited_end = 0
        """The log end before the latest response. Until it is committed, nothing more is fetched."""
        self._is_bridging = False
        self._doubted: set[int] = set()
        """The producers whose open transactions the source may have ended, and then compacted away."""
        self._search: Search | None = None

    @property
    def is_ready(self) -> bool:
        """Whether the replicas here keep up."""
        leader = self.partition.leader
        return leader is not None and leader.can_commit and leader.high_watermark >= self._awaited_end

    @property
    def is_behind_start(self) -> bool:
        return self.is_verified and self.partition.log.log_start_offset < self.source_start

    def failed(self, problem: str, now: float) -> None:
        self.problem, self.is_verified = problem, False
        self.retry_at, self._retry_s = now + self._retry_s, min(2 * self._retry_s, RETRY_MAX_S)

    def begin(self, last: BatchHeader | None, *, source_epoch: int, source_start: int) -> None:
        """Prepare to fetch from a leader of the source. `last` is the last batch of the log."""
        self.source_epoch, self.source_start, self._last = source_epoch, source_start, last
        self.is_verified = last is None or is_filler(last) or last.last_offset < source_start
        self._search = None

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
        before = log.log_end_offset
        try:
            for piece in pieces(received.records, self.leader_epoch):
                if search is not None:
                    search.read(piece)
                    pause()
                    continue
                new = self._after_overlap(piece)
                gap_size = min(read_header(new).base_offset, self.source_start) - log.log_end_offset if new else 0
                if gap_size > 0 and not self._abort_in_gap(gap_size):
                    self._search = Search(self.source_start, gap_size, set(log.producers.open_producers()))
                    break
                if new and log.config.compacts:
                    self._look_for_missed_markers(new)
                if self.divergence is not None or (new and not self._bridge_to(read_header(new).base_offset)):
                    break
                if new:
                    self._append(new)
                pause()
        except CorruptionError as error:
            raise ApiError(ErrorCode.CORRUPT_MESSAGE, f"the source has damaged records: {error}") from error
        if log.log_end_offset > before:
            self._awaited_end = before
        self.problem, self._retry_s = None, RETRY_MIN_S

    def follow_start(self) -> bool:
        """Raise the log start towards the source's. True if it has moved. Raises as `take`."""
        if not self.is_behind_start:
            return False
        partition, start = self.partition, self.source_start
        # If the source has records, the first of them moves the end. Its batch may begin below the start.
        log = partition.log
        is_free = log.log_end_offset < start == self.source_end and self._abort_in_gap(start - log.log_end_offset)
        if is_free and log.log_end_offset < start and self._bridge_to(start - 1):
            self._append(filler(start - 1, self.leader_epoch))
        return not self.is_over and partition.raise_log_start(Offset(min(start, partition.high_watermark)))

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

    def _look_for_missed_markers(self, piece: memoryview) -> None:
        """Compaction keeps a marker for `delete.retention.ms`. If a gap follows a longer absence, and a producer with an
        open transaction goes on without a marker, its next marker could commit records that the source has aborted.
        """
        log = self.partition.log
        has_gap = self.source_start <= log.log_end_offset < read_header(piece).base_offset
        if has_gap and 0 <= log.last_append_ms < self._now_ms() - log.config.delete_retention_ms:
            self._doubted.update(log.producers.open_producers())
        for _, header in iter_headers(piece) if self._doubted else ():
            if header.producer_id in self._doubted and not header.is_control:
                self.divergence = (
                    f"the link was behind for longer than delete.retention.ms, and the source has compacted partition "
                    f"{self.place[1]} where a transaction may have ended"
                )
                return
            self._doubted.discard(header.producer_id)

    def _abort_in_gap(self, gap_size: int) -> bool:
        """End the open transactions in the next offsets, which the source has deleted. False if they do not all fit.

        Their markers may have been there, and the last stable offset would never move again. Their records are about to
        fall below the log start. A transaction that goes on at the source begins here again with its next batch.
        """
        partition = self.partition
        producers = partition.log.producers.open_producers() if self._search is None else sorted(self._search.unseen)
        if len(producers) > gap_size:
            return False
        self._search = None
        for producer_id in sliced(producers):
            if self.is_over:
                raise ApiError(ErrorCode.NOT_LEADER_OR_FOLLOWER)
            partition.abort_copied(producer_id, self._now_ms())
        return True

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
        if self.is_over:
            raise ApiError(ErrorCode.NOT_LEADER_OR_FOLLOWER)
        self.partition.append_copied(records, mirror=self.mirror, now_ms=self._now_ms())


def diverged(place: Place, offset: int) -> str:
    return (
        f"the source has other records at offset {offset} of partition {place[1]}: it has truncated its log, or the "
        "topic was created again"
    )
