"""The fetch progress and errors of one assigned partition. Pure."""

from __future__ import annotations

from collections.abc import Callable

from raftkafka.client.consumer.fetched import Buffered
from raftkafka.client.types import TopicPartition
from raftkafka.model.errors import ApiError, CorruptionError, ErrorCode
from raftkafka.model.ids import NO_NODE, NodeId, TimestampMs


class PartitionFetch:
    """One assigned partition. `fetch_offset` runs ahead of `buffered.position`; -1 while it is being looked up."""

    __slots__ = (
        "began_at",
        "buffered",
        "current_from",
        "error",
        "failures",
        "fetch_offset",
        "generation",
        "handled",
        "high_watermark",
        "in_flight",
        "is_aborted",
        "is_revoked",
        "is_sought",
        "leader_only_until",
        "looking_up",
        "not_before",
        "paused",
        "preferred",
        "preferred_until",
        "received_from",
        "reset_to",
        "rewound_from",
        "seeks",
        "settled",
        "topic_partition",
        "transacted_to",
        "tried_epoch",
    )

    def __init__(self, topic_partition: TopicPartition) -> None:
        self.topic_partition = topic_partition
        self.buffered = Buffered(topic_partition)
        self.fetch_offset = -1
        self.high_watermark = -1
        """With `read_committed`, this is the last stable offset."""
        self.began_at = -1
        """The offset of the last seek or reset; -1 if reading resumed at a committed offset."""
        self.current_from = -1
        """The position before the records that the application may still be working on; -1 if there are none."""
        self.is_aborted = False
        """A transaction with outputs of these current records was aborted, so they cannot become done."""
        self.received_from = -1
        """What `current_from` was before that abort."""
        self.settled = -1
        """The offset of the last commit, or else where reading began. Only a seek goes behind it."""
        self.transacted_to = -1
        """The position when a transaction with outputs of this partition last committed."""
        self.rewound_from = -1
        """The furthest position from which the consumer has gone back by itself since the last seek."""
        self.handled: object = None
        """The record whose handler is running."""
        self.is_revoked = False
        """The group may have given the partition to another member."""
        self.seeks = 0
        """Counts the calls of `unsettle`."""
        self.is_sought = False
        """The application has set the position, and no fetch has confirmed it yet."""
        self.generation = 0
        """Counts all moves of the position, so that responses to earlier requests can be discarded."""
        self.reset_to: TimestampMs | None = None
        self.looking_up = False
        self.in_flight = False
        self.paused = False
        self.error: ApiError | None = None
        """Raised once the application has read the buffered records."""
        self.failures = 0
        self.not_before = 0.0
        self.tried_epoch = -1
        self.preferred: NodeId = NO_NODE
        """The replica that the leader named to read from (KIP-392), until `preferred_until`."""
        self.preferred_until = 0.0
        self.leader_only_until = 0.0

    def read_from(self, leader: NodeId, now: float) -> NodeId:
        """The node to fetch from: the preferred replica until it expires, then the leader."""
        if self.preferred == NO_NODE:
            return leader
        if now >= self.preferred_until:
            self.preferred = NO_NODE
            return leader
        return self.preferred

    def back_to_leader(self, *, until: float) -> None:
        """The preferred replica failed: fetch only from the leader before `until`."""
        self.preferred = NO_NODE
        self.leader_only_until = until

    @property
    def done_to(self) -> int:
        """The position after the done records. A commit makes those that it covers done."""
        position = self.buffered.position
        return position if self.current_from < 0 else min(max(self.current_from, self.settled), position)

    @property
    def surely_done_to(self) -> int:
        """At most `done_to`. Any thread may read it."""
        position, current_from = self.buffered.counted_position, self.current_from
        return position if current_from < 0 else current_from

    def unsettle(self, offset: float = -1) -> None:
        """The application seeks to `offset`, or the log no longer has the position. The next position is then settled.

        That would give up the records since the last commit, whose outputs may be lost. So a seek that does not go
        behind that commit leaves it settled.
        """
        if not (self.settled <= offset and self.settled < self.buffered.position):
            self.settled = -1
        self.seeks += 1
        self.rewound_from = -1

    def seek(self, offset: int) -> None:
        if self.settled < 0:
            self.settled = offset
        self.generation += 1
        self.fetch_offset = offset
        self.reset_to = None
        self.error = None
        self.not_before = 0.0
        self.current_from = -1
        self.is_sought = self.is_aborted = False
        self.buffered.clear(offset)

    def finish(self) -> None:
        """The receiver of the current records has come back without an exception."""
        if self.is_aborted:
            self.rewind()
        self.current_from = -1

    def rewind(self) -> None:
        """Go back before the current records, if there are any."""
        self.go_back(self.done_to)
        self.current_from, self.is_aborted = -1, False

    def abort_from(self, offset: int, *, is_repeatable: bool) -> None:
        """The outputs of the records from `offset` on are aborted. `is_repeatable`: the receiver has sent them all."""
        has_current = self.current_from >= 0
        if not (has_current and is_repeatable):
            self.go_back(offset)
        if has_current:
            self.current_from, self.is_aborted = offset, True
            self.buffered.end_run()

    def make_up(self) -> None:
        """A transaction has stored the aborted outputs again. The records become done as if there had been no abort."""
        if self.is_aborted:
            self.current_from, self.is_aborted = self.received_from, False

    def go_back(self, offset: int) -> None:
        if 0 <= offset < self.buffered.position:
            self.rewound_from = max(self.rewound_from, self.buffered.position)
            self.seek(offset)

    def take[Taken](self, take: Callable[[], Taken]) -> Taken | None:
        """Call a method of `buffered`. If decoding fails, set `error`; the read after it fetches again.

        Raising here would drop the records that the same read has taken from other partitions.
        """
        try:
            return take()
        except (CorruptionError, ApiError) as error:
            self.seek(self.buffered.position)
            code = error.code if isinstance(error, ApiError) else ErrorCode.CORRUPT_MESSAGE
            self.error = ApiError(code, f"{self.topic_partition}: {error}")
            self.error.__cause__ = error
            return None

    def reset(self, timestamp: TimestampMs) -> None:
        """Look the position up by timestamp (LATEST, EARLIEST) before anything is fetched."""
        self.seek(-1)
        self.reset_to = timestamp
        self.looking_up = False
