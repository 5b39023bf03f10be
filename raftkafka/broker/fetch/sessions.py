"""Incremental fetch sessions: the state kept between fetches (KIP-227).

Layer 3. A row is one requested partition. It watches the partition and adds itself to its session's due list on every
change, so a response examines only changed partitions. A fetch without a session also has rows, which last until it
completes.

Invariant: a row that is not due has nothing to report. A served row moves to the end of the list, so rows that did not
fit in one response come first in the next.
"""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import replace
from enum import Enum, auto
from random import Random
from typing import Final

from raftkafka.broker.partitions.partition import Partition
from raftkafka.broker.partitions.purgatory import DelayedFetch
from raftkafka.metadata.image import Image
from raftkafka.model.api.fetch import Fetch, FetchPartition
from raftkafka.model.context import ANONYMOUS
from raftkafka.model.errors import ApiError, ErrorCode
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
from raftkafka.model.topics import absent_id
from raftkafka.replica.fetch_session import FINAL_EPOCH, INITIAL_EPOCH, NO_SESSION, next_epoch

EVICTION_S: Final = 120.0
"""Kafka's `min.incremental.fetch.session.eviction.ms`: how long a session is protected from eviction."""

PARTITIONS_MAX: Final = 500_000
"""Maximum partitions across all sessions, about 150 bytes each. Beyond it, clients fetch without a session."""


class Topics(Enum):
    """How the client of a session refers to topics."""

    NATIVE_IDS = auto()
    KAFKA_IDS = auto()
    KAFKA_NAMES = auto()


class FetchRow:
    """One partition of a session. `sent_*` hold the values last sent to the client."""

    __slots__ = (
        "_session",
        "asked",
        "deleted_topic",
        "hears",
        "key",
        "noted_epoch",
        "partition",
        "sent_log_start",
        "sent_watermark",
    )

    def __init__(self, session: FetchSession, key: TopicIdPartition, asked: FetchPartition) -> None:
        self._session = session
        self.key = key
        self.asked = asked
        self.deleted_topic: str | None = None
        """The name of the topic, if it was deleted during a session with `Topics.KAFKA_IDS`."""
        self.partition: Partition | None = None
        """The partition that this row last read."""
        self.hears = False
        """Whether this row is subscribed to the partition. An urgent notification ends the subscription."""
        self.sent_watermark: Offset = NO_OFFSET
        self.sent_log_start: Offset = NO_OFFSET
        self.noted_epoch: LeaderEpoch = NO_EPOCH
        """The leader epoch in which the follower's fetch offset was recorded as its progress."""

    def news(self, *, urgent: bool) -> None:
        session = self._session
        session.due[self] = None
        if urgent:
            self.hears = False
        if session.delayed is not None and (urgent or session.hurries):
            session.delayed.wake()

    def hear_of(self, partition: Partition) -> None:
        """Subscribe to future changes. The caller is reading the partition's current state."""
        if self.partition is not partition:
            self.hear_no_more()
            self.partition = partition
        self.hears = True
        partition.waiting_fetches.join(self, follower=self._session.is_follower)

    def hear_no_more(self) -> None:
        if self.partition is not None:
            self.partition.waiting_fetches.leave(self)
            self.partition = None
        self.hears = False


class FetchSession:
    """`due` holds the rows to examine for the next response. With `hurries`, a new high watermark alone triggers a
    response. If the client names its topics, a row follows its name from one topic to the next. Only `user` may
    continue or close the session, because its responses name its topics.
    """

    __slots__ = (
        "created_at",
        "delayed",
        "due",
        "epoch",
        "hurries",
        "is_follower",
        "isolation_level",
        "last_used_at",
        "looked_at",
        "replica_id",
        "rows",
        "session_id",
        "topics",
        "user",
    )

    def __init__(
        self, *, session_id: int, replica_id: NodeId, now: float, hurries: bool, topics: Topics, user: str
    ) -> None:
        self.user = user
        self.topics = topics
        self.session_id = session_id
        self.replica_id = replica_id
        self.is_follower = replica_id != NO_NODE
        self.hurries = hurries and self.is_follower
        self.isolation_level = 0
        self.epoch = next_epoch(INITIAL_EPOCH)
        self.created_at = self.last_used_at = self.looked_at = now
        self.rows: dict[tuple[TopicId, PartitionIndex], FetchRow] = {}
        self.due: dict[FetchRow, None] = {}
        self.delayed: DelayedFetch | None = None

    def ask(self, partitions: Iterable[FetchPartition]) -> None:
        """Add new partitions and update changed ones."""
        rows, due = self.rows, self.due
        for asked in partitions:
            row = rows.get((asked.topic_id, asked.partition))
            if row is None:
                key = TopicIdPartition(asked.topic_id, asked.partition)
                row = rows[key] = FetchRow(self, key, asked)
            else:
                if asked.current_leader_epoch != row.asked.current_leader_epoch:
                    # The follower discards responses for an older epoch, including their high watermark.
                    row.sent_watermark = NO_OFFSET
                row.asked = asked
                row.noted_epoch = NO_EPOCH
            due[row] = None

    def forget(self, key: TopicIdPartition) -> None:
        row = self.rows.pop(key, None)
        if row is not None:
            row.hear_no_more()
            self.due.pop(row, None)

    def rebind(self, new_ids: dict[TopicId, TopicId]) -> None:
        """Move the rows of these topics to their new ids. They keep their fetch offsets, as in Kafka."""
        moved = [row for row in self.rows.values() if row.key.topic_id in new_ids]
        for row in moved:
            self.forget(row.key)
        self.ask([replace(row.asked, topic_id=new_ids[row.key.topic_id]) for row in moved])
        if moved and self.delayed is not None:
            self.delayed.wake()

    def end(self) -> None:
        """Close the session. A delayed fetch completes with the available records."""
        if self.delayed is not None:
            self.delayed.answer_now()
        for row in self.rows.values():
            row.hear_no_more()


class FetchSessions:
    """The sessions of this broker, at most `slots` of them. Followers have priority, then sessions with more
    partitions.
    """

    def __init__(self, *, slots: int, random: Random, hurries: bool = False) -> None:
        self._slots = slots
        self._random = random
        self._hurries = hurries
        self._sessions: dict[int, FetchSession] = {}  # the least recently used one first
        self.partitions = 0
        self.evictions = 0

    def __len__(self) -> int:
        return len(self._sessions)

    def topics_changed(self, before: Image, after: Image, topic_ids: Iterable[TopicId]) -> None:
        """These topics were created or deleted between the two images."""
        names = {topic.name for each in topic_ids if (topic := before.topics.get(each) or after.topics.get(each))}
        new_ids = {
            before.topic_ids.get(name) or absent_id(name): after.topic_ids.get(name) or absent_id(name)
            for name in names
        }
        for session in self._sessions.values():
            if session.topics is Topics.KAFKA_IDS:
                for row in session.rows.values():
                    if row.key.topic_id in new_ids:
                        row.deleted_topic = before.topics[row.key.topic_id].name
                        row.news(urgent=True)
            elif session.topics is Topics.KAFKA_NAMES:
                count = len(session.rows)
                session.rebind(new_ids)
                self.partitions += len(session.rows) - count

    def rights_changed(self) -> None:
        """Check each partition of a consumer again for its next response."""
        for session in self._sessions.values():
            if not session.is_follower:
                session.due.update(dict.fromkeys(session.rows.values()))

    def open(
        self, request: Fetch, now: float, *, topics: Topics = Topics.NATIVE_IDS, user: str = ANONYMOUS
    ) -> FetchSession:
        """Find and update the request's session. A sessionless request gets a temporary one without an id.

        Raises:
            ApiError: FETCH_SESSION_ID_NOT_FOUND, INVALID_FETCH_SESSION_EPOCH, FETCH_SESSION_TOPIC_ID_ERROR.
        """
        if request.session_epoch in (FINAL_EPOCH, INITIAL_EPOCH):
            if request.session_id != NO_SESSION:
                self._close_own(request, user)
            return self._begin(request, now, topics=topics, user=user)
        session = self._sessions.get(request.session_id)
        if session is None or session.replica_id != request.replica_id or session.user != user:
            raise ApiError(ErrorCode.FETCH_SESSION_ID_NOT_FOUND)
        if session.epoch != request.session_epoch:
            raise ApiError(ErrorCode.INVALID_FETCH_SESSION_EPOCH)
        if session.topics is not topics:
            raise ApiError(ErrorCode.FETCH_SESSION_TOPIC_ID_ERROR)
        if session.delayed is not None:
            session.delayed.answer_now()
        if session.isolation_level != request.isolation_level:
            session.isolation_level = request.isolation_level
            session.due.update(dict.fromkeys(session.rows.values()))  # other records may be visible now
        before = len(session.rows)
        # A partition in both lists leaves a Kafka client's session, and starts afresh in a native one.
        if topics is not Topics.NATIVE_IDS:
            session.ask(request.partitions)
        for each in request.forgotten:
            session.forget(TopicIdPartition(each.topic_id, each.partition))
        if topics is Topics.NATIVE_IDS:
            session.ask(request.partitions)
        self.partitions += len(session.rows) - before
        if self.partitions > PARTITIONS_MAX:
            self.close(session)
            raise ApiError(ErrorCode.FETCH_SESSION_ID_NOT_FOUND)
        session.epoch = next_epoch(session.epoch)
        session.last_used_at = now
        self._sessions[session.session_id] = self._sessions.pop(session.session_id)
        return session

    def _begin(self, request: Fetch, now: float, *, topics: Topics, user: str) -> FetchSession:
        count = len(request.partitions)
        if request.session_epoch == INITIAL_EPOCH and request.replica_id != NO_NODE:
            self._make_followers_room(count)
        kept = (
            request.session_epoch == INITIAL_EPOCH
            and self.partitions + count <= PARTITIONS_MAX
            and self._make_room(is_follower=request.replica_id != NO_NODE, partitions=count, now=now)
        )
        session = FetchSession(
            session_id=self._new_id() if kept else NO_SESSION,
            replica_id=request.replica_id,
            now=now,
            hurries=self._hurries,
            topics=topics,
            user=user,
        )
        session.isolation_level = request.isolation_level
        session.ask(request.partitions)
        if kept:
            self._sessions[session.session_id] = session
            self.partitions += len(session.rows)
        return session

    def _new_id(self) -> int:
        while True:
            session_id = self._random.randrange(1, 1 << 31)
            if session_id not in self._sessions:
                return session_id

    def _make_room(self, *, is_follower: bool, partitions: int, now: float) -> bool:
        """Evict as Kafka's FetchSessionCache.tryEvict does: a long-idle session, or else one with lower priority than
        the new one.
        """
        if len(self._sessions) < self._slots:
            return True
        if not self._sessions:
            return False
        victim = next(iter(self._sessions.values()))
        if now - victim.last_used_at <= EVICTION_S:
            evictable = [
                each
                for each in self._sessions.values()
                if now - each.created_at > EVICTION_S or (is_follower and not each.is_follower)
            ]
            if not evictable:
                return False
            victim = min(evictable, key=_worth)
            if _worth(victim) >= (is_follower, partitions):
                return False
        self.evictions += 1
        self.close(victim)
        return True

    def _make_followers_room(self, count: int) -> None:
        """Evict consumer sessions, which may list any number of partitions, so that they cannot crowd out replication."""
        for session in [each for each in self._sessions.values() if not each.is_follower]:
            if not PARTITIONS_MAX - self.partitions < count <= PARTITIONS_MAX:
                return
            self.evictions += 1
            self.close(session)

    def _close_own(self, request: Fetch, user: str) -> None:
        session = self._sessions.get(request.session_id)
        if session is not None and session.replica_id == request.replica_id and session.user == user:
            self.close(session)

    def close(self, session: FetchSession) -> None:
        del self._sessions[session.session_id]
        self.partitions -= len(session.rows)
        session.end()


def _worth(session: FetchSession) -> tuple[bool, int]:
    return session.is_follower, len(session.rows)
