"""One fetch session: the state kept between the fetches of a client (KIP-227).

A row is one requested partition. It watches the partition and adds itself to its session's due list on every change, so
a response examines only changed partitions. A follower or a client that gets no session has one until its fetch
completes. Loops over rows may pause, and another request of the session may run meanwhile.

Invariant: a row that is not due has nothing to report. A served row moves to the end of the list, so rows that did not
fit in one response come first in the next.

If a follower's request omits a partition, the leader treats it as a repeat of the last fetch of that partition. Both
sides check idle partitions in slow rounds (`storage/replica/rounds.py`), which take at most a quarter of
`replica.lag.time.max.ms`.

A session applies deleted topics and changed ACLs in its next fetch, so a metadata change does not scan the sessions'
partitions. One pass, at most every 5 s, lets idle sessions release the logs of deleted topics.
"""

from __future__ import annotations

from collections.abc import Sequence
from enum import Enum, auto
from typing import Final

from raftkafka.broker.fetch.watch import Watch
from raftkafka.broker.partitions.partition import Partition
from raftkafka.metadata.image import Image
from raftkafka.model.fetch_session import INITIAL_EPOCH, NO_SESSION, next_epoch
from raftkafka.model.fetch_table import FetchRow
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
from raftkafka.storage.replica.rounds import Rounds

CLEARED_AT_ONCE: Final = 500


class Topics(Enum):
    """How the client of a session refers to topics."""

    NATIVE_IDS = auto()
    KAFKA_IDS = auto()
    KAFKA_NAMES = auto()


@mutable
class SessionRow:
    """One partition of a session. `sent_*` hold the values last sent to the client."""

    session: FetchSession
    key: TopicIdPartition
    asked: FetchRow
    """The position that the client has last sent. It is replaced, and never changed."""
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
            session.look_again()

    def if_due(self) -> FetchRow | None:
        """A row for the entry of an incremental response."""
        if self not in self.session.due:
            return None
        row = self.asked.again()
        row.kept = self
        return row

    def has_new_offsets(self, row: FetchRow, is_whole: bool) -> bool:
        """Whether a row without records has something to report. If not, it is no longer due."""
        if is_whole:
            is_new = self.session.is_follower and 0 <= row.log_start_offset < row.start_offset
        else:
            is_new = self.sent_watermark != row.state.high_watermark or self.sent_log_start != row.start_offset
        if not is_new:
            self.session.due.pop(self, None)
        return is_new

    def note_sent(self, row: FetchRow) -> None:
        """A response has this entry. The row stays due: the next attempt sees whether its partition has changed since."""
        session, instead = self.session, row.instead
        if instead is not None and instead.error_code:
            self.sent_watermark = NO_OFFSET
            return
        if len(row.records) and self in session.due:
            del session.due[self]
            session.due[self] = None
        # A follower that is told to truncate ignores the watermark, so it must get that again.
        self.sent_watermark = row.high_watermark if instead is None or instead.diverging_epoch is None else NO_OFFSET
        self.sent_log_start = row.start_offset
        leader = row.state.leader if session.is_follower else None
        if leader is not None and (follower := leader.follower(session.replica_id)) is not None:
            follower.told_watermark = self.sent_watermark

    def subscribe(self, partition: Partition) -> None:
        """Subscribe to future changes. The caller is reading the partition's current state."""
        if self.partition is not partition:
            if self.session.rows.get(self.key) is not self:
                return  # a whole request outlasts the rows that a later one forgets
            self.unsubscribe()
            self.partition = partition
        elif self.is_subscribed:
            return
        self.is_subscribed = True
        partition.waiting_fetches.join(self, follower=self.session.is_follower)

    def unsubscribe(self) -> None:
        if self.partition is not None:
            self.partition.waiting_fetches.leave(self)
            self.partition = None
        self.is_subscribed = False


class FetchSession(Watch):
    """`due` holds the rows to examine for the next response. With `hurries`, a new high watermark alone triggers a
    response. If the client names its topics, a row follows its name from one topic to the next. Only `user` may
    continue or close the session, because its responses name its topics.
    """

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
        Watch.__init__(self)
        self.user = user
        self.topics = topics
        self.session_id = session_id
        self.replica_id = replica_id
        self.is_follower = replica_id != NO_NODE
        self.hurries = hurries and self.is_follower
        self.isolation_level = 0
        self.epoch = next_epoch(INITIAL_EPOCH)
        self.created_at = self.last_used_at = now
        self.rows: dict[tuple[TopicId, PartitionIndex], SessionRow] = {}
        self.due: dict[SessionRow, None] = {}
        self.rounds: Rounds[SessionRow] = Rounds(now=now, longest_s=round_max_s)
        self.is_kept = session_id != NO_SESSION
        """Whether the session is in the broker's table, under an id that its client knows."""
        self.counted_rows = 0
        """The rows that count against the limit of all sessions."""
        self.is_behind = False
        """Whether topics or rights have changed since the last `catch_up`."""

    def ask(self, listed: Sequence[FetchRow], image: Image | None) -> None:
        """Add new partitions and update changed ones. Each listed row learns its own in the session."""
        rows, due = self.rows, self.due
        if not self.is_kept or self.topics is Topics.NATIVE_IDS:
            image = None  # the rows need no names
        for each in sliced_sparsely(listed):
            asked = each.again()
            row = rows.get((asked.topic_id, asked.partition))
            if row is None:
                key = TopicIdPartition(asked.topic_id, asked.partition)
                row = rows[key] = SessionRow(session=self, key=key, asked=asked)
                if image is not None and (topic := image.topics.get(asked.topic_id)) is not None:
                    row.topic = topic.name
            else:
                is_tiered = self.is_follower and row.partition is not None and row.partition.log.config.is_tiered
                has_new_epoch = asked.current_leader_epoch != row.asked.current_leader_epoch
                if (is_tiered and asked.position() == row.asked.position()) or (
                    has_new_epoch and self.topics is Topics.NATIVE_IDS
                ):
                    # A follower drops responses while it waits for the store, and those for an older epoch.
                    row.sent_watermark = NO_OFFSET
                row.asked = asked
                row.noted_epoch = NO_EPOCH
            each.kept = row
            due[row] = None

    def forget(self, key: TopicIdPartition) -> None:
        row = self.rows.pop(key, None)
        if row is not None:
            row.unsubscribe()
            self.due.pop(row, None)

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

    def _rebind(self, old: SessionRow, topic_id: TopicId, name: str) -> None:
        """The row keeps its fetch offset and what the client was told, as in Kafka."""
        if topic_id != old.key.topic_id:
            self.forget(old.key)
            key = TopicIdPartition(topic_id, old.key.partition)
            asked = old.asked.again()
            asked.topic_id = topic_id
            new = SessionRow(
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
            row.unsubscribe()
        rows.clear()
        due.clear()
        self.rounds.clear()
