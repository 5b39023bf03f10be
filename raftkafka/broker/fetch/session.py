"""One fetch session: the state kept between the fetches of a client (KIP-227).

Layer 3. A row is one requested partition. It watches the partition and adds itself to its session's due list on every
change, so a response examines only changed partitions. A fetch without a session also has rows, which last until it
completes. Loops over rows may pause, and another request of the session may run meanwhile.

Invariant: a row that is not due has nothing to report. A served row moves to the end of the list, so rows that did not
fit in one response come first in the next.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace
from enum import Enum, auto
from typing import Final, Protocol

from raftkafka.broker.partitions.partition import Partition
from raftkafka.metadata.image import Image
from raftkafka.model.api.fetch import FetchPartition
from raftkafka.model.frozen import mutable
from raftkafka.model.ids import (
    NO_EPOCH,
    NO_NODE,
    NO_OFFSET,
    LeaderEpoch,
    NodeId,
    Offset,
    PartitionIndex,
    TopicId,
    TopicIdPartition,
)
from raftkafka.model.slices import pause, sliced, sliced_sparsely
from raftkafka.model.topics import absent_id, absent_name
from raftkafka.replica.fetch_session import INITIAL_EPOCH, NO_SESSION, next_epoch
from raftkafka.replica.rounds import Rounds

CLEARED_AT_ONCE: Final = 500


class Waiting(Protocol):
    """The delayed fetch of a session."""

    def wake(self) -> None: ...

    def interrupt(self) -> None: ...


class Topics(Enum):
    """How the client of a session refers to topics."""

    NATIVE_IDS = auto()
    KAFKA_IDS = auto()
    KAFKA_NAMES = auto()


@mutable
class FetchRow:
    """One partition of a session. `sent_*` hold the values last sent to the client."""

    session: FetchSession
    key: TopicIdPartition
    asked: FetchPartition
    topic: str | None = None
    """The name of the topic, if it existed when a Kafka client added it to a session."""
    deleted_topic: str | None = None
    """The name of the topic, if it was deleted during a session with `Topics.KAFKA_IDS`."""
    partition: Partition | None = None
    """The partition that this row last read."""
    is_subscribed: bool = False
    """Whether this row is subscribed to the partition. An urgent notification ends the subscription."""
    sent_watermark: Offset = NO_OFFSET
    sent_log_start: Offset = NO_OFFSET
    noted_epoch: LeaderEpoch = NO_EPOCH
    """The leader epoch in which the follower's fetch offset was recorded as its progress."""
    has_failed: bool = False
    """The last download has failed. That is reported until another one succeeds, however long the fetch waits."""

    def news(self, *, urgent: bool) -> None:
        session = self.session
        session.due[self] = None
        if urgent:
            self.is_subscribed = False
        if urgent or session.hurries:
            session.has_news = True
            if session.delayed is not None:
                session.delayed.wake()

    def subscribe(self, partition: Partition) -> None:
        """Subscribe to future changes. The caller is reading the partition's current state."""
        if self.partition is not partition:
            self.unsubscribe()
            self.partition = partition
        self.is_subscribed = True
        partition.waiting_fetches.join(self, follower=self.session.is_follower)

    def unsubscribe(self) -> None:
        if self.partition is not None:
            self.partition.waiting_fetches.leave(self)
            self.partition = None
        self.is_subscribed = False


class FetchSession:
    """`due` holds the rows to examine for the next response. With `hurries`, a new high watermark alone triggers a
    response. If the client names its topics, a row follows its name from one topic to the next. Only `user` may
    continue or close the session, because its responses name its topics.
    """

    __slots__ = (
        "counted_rows",
        "created_at",
        "delayed",
        "due",
        "epoch",
        "has_news",
        "hurries",
        "is_behind",
        "is_follower",
        "is_kept",
        "isolation_level",
        "last_bytes",
        "last_used_at",
        "replica_id",
        "rounds",
        "rows",
        "session_id",
        "topics",
        "user",
    )

    def __init__(
        self,
        *,
        session_id: int,
        replica_id: NodeId,
        now: float,
        hurries: bool,
        topics: Topics,
        user: str,
        round_max_s: float,
    ) -> None:
        self.user = user
        self.topics = topics
        self.session_id = session_id
        self.replica_id = replica_id
        self.is_follower = replica_id != NO_NODE
        self.hurries = hurries and self.is_follower
        self.isolation_level = 0
        self.epoch = next_epoch(INITIAL_EPOCH)
        self.created_at = self.last_used_at = now
        self.rows: dict[tuple[TopicId, PartitionIndex], FetchRow] = {}
        self.due: dict[FetchRow, None] = {}
        self.rounds: Rounds[FetchRow] = Rounds(now=now, longest_s=round_max_s)
        self.delayed: Waiting | None = None
        self.is_kept = session_id != NO_SESSION
        """Whether the session is in the broker's table, under an id that its client knows."""
        self.last_bytes = 0
        """The size of the records in the last response of the general way."""
        self.counted_rows = 0
        """The rows that count against the limit of all sessions."""
        self.has_news = False
        """Whether something has happened since the current attempt began that would wake a delayed fetch."""
        self.is_behind = False
        """Whether topics or rights have changed since the last `catch_up`."""

    def ask(self, partitions: Sequence[FetchPartition], image: Image | None) -> None:
        """Add new partitions and update changed ones."""
        rows, due = self.rows, self.due
        if not self.is_kept or self.topics is Topics.NATIVE_IDS:
            image = None  # the rows need no names
        for asked in sliced_sparsely(partitions):
            row = rows.get((asked.topic_id, asked.partition))
            if row is None:
                key = TopicIdPartition(asked.topic_id, asked.partition)
                row = rows[key] = FetchRow(session=self, key=key, asked=asked)
                if image is not None and (topic := image.topics.get(asked.topic_id)) is not None:
                    row.topic = topic.name
            else:
                is_tiered = self.is_follower and row.partition is not None and row.partition.log.config.is_tiered
                has_new_epoch = asked.current_leader_epoch != row.asked.current_leader_epoch
                if (is_tiered and asked == row.asked) or (has_new_epoch and self.topics is Topics.NATIVE_IDS):
                    # A follower drops responses while it waits for the store, and those for an older epoch.
                    row.sent_watermark = NO_OFFSET
                row.asked = asked
                row.noted_epoch = NO_EPOCH
            due[row] = None

    def forget(self, key: TopicIdPartition) -> None:
        row = self.rows.pop(key, None)
        if row is not None:
            row.unsubscribe()
            self.due.pop(row, None)

    def look_again(self) -> None:
        """A download for a due row has ended."""
        self.has_news = True
        if self.delayed is not None:
            self.delayed.wake()

    def move_to_end(self, row: FetchRow) -> None:
        if row in self.due:
            del self.due[row]
            self.due[row] = None

    def catch_up(self, image: Image) -> None:
        """Make every row due, and follow the topics that were deleted or created."""
        self.is_behind = False
        rows = self.rows
        for row in sliced(list(rows.values())):
            if rows.get(row.key) is not row:
                continue
            self.due[row] = None
            topic_id = row.key.topic_id
            if self.topics is Topics.NATIVE_IDS or topic_id in image.topics:
                continue
            if self.topics is Topics.KAFKA_IDS:
                row.deleted_topic = row.topic
            elif (name := row.topic or absent_name(topic_id)) is not None:
                self._rebind(row, image.topic_ids.get(name) or absent_id(name), name)

    def _rebind(self, old: FetchRow, topic_id: TopicId, name: str) -> None:
        """The row keeps its fetch offset and what the client was told, as in Kafka."""
        if topic_id != old.key.topic_id:
            self.forget(old.key)
            key = TopicIdPartition(topic_id, old.key.partition)
            asked = replace(old.asked, topic_id=topic_id)
            new = FetchRow(
                session=self, key=key, asked=asked, sent_watermark=old.sent_watermark, sent_log_start=old.sent_log_start
            )
            row = self.rows.setdefault(key, new)
            row.topic = name
            self.due[row] = None

    def clear(self) -> None:
        """Drop the rows. They refer to the session, so they would otherwise wait for the garbage collector."""
        rows, due = self.rows, self.due
        while len(rows) > CLEARED_AT_ONCE:
            for _ in range(CLEARED_AT_ONCE):
                row = rows.popitem()[1]
                due.pop(row, None)
                row.unsubscribe()
            pause()
        for row in rows.values():
            if row.is_subscribed:
                row.unsubscribe()
        rows.clear()
        due.clear()
        self.rounds.clear()
