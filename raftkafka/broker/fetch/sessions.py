"""The fetch sessions of a broker, and their eviction (KIP-227).

Invariant: the table itself changes without a pause. Only the work on the rows of a session may pause.
"""

from __future__ import annotations

from collections.abc import Callable
from random import Random
from typing import Final

from raftkafka.broker.fetch.session import FetchSession, Topics
from raftkafka.metadata.image import Image
from raftkafka.model.context import ANONYMOUS
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.fetch_session import FINAL_EPOCH, INITIAL_EPOCH, NO_SESSION, next_epoch
from raftkafka.model.fetch_table import FetchTable
from raftkafka.model.ids import NO_NODE, TopicId, TopicIdPartition
from raftkafka.model.slices import sliced, sliced_rows

EVICTION_S: Final = 120.0
"""Kafka's `min.incremental.fetch.session.eviction.ms`: how long a session is protected from eviction."""

PARTITIONS_MAX: Final = 500_000
"""Maximum partitions across all sessions, about 150 bytes each. Beyond it, clients fetch without a session."""

LIGHT_ROWS: Final = 1_000
BY_ID_FROM: Final = 13
"""The first version of Kafka's Fetch that has topic ids instead of names."""

_NONE: Final = ErrorCode.NONE
_NATIVE_IDS, _KAFKA_IDS, _KAFKA_NAMES = Topics.NATIVE_IDS, Topics.KAFKA_IDS, Topics.KAFKA_NAMES
"""Looking up an enum member costs ten times as much as reading a global."""


class FetchSessions:
    """The sessions of this broker, at most `slots` of them. Followers have priority, then sessions with more
    partitions. Each idle row is checked at least once in `round_max_s`.
    """

    def __init__(self, *, slots: int, random: Random, hurries: bool = False, round_max_s: float = 1.0) -> None:
        self._round_max_s = round_max_s
        self._slots = slots
        self._random = random
        self._hurries = hurries
        self._sessions: dict[int, FetchSession] = {}  # the least recently used one first
        self.partitions = 0

    def __len__(self) -> int:
        return len(self._sessions)

    def metadata_changed(self, *, topics: bool, rights: bool) -> None:
        """Topics were created or deleted, or ACLs have changed. Each session catches up in its next fetch."""
        for session in self._sessions.values():
            if (rights and not session.is_follower) or (topics and session.topics is not Topics.NATIVE_IDS):
                session.is_behind = True

    def release_deleted(self, exists: Callable[[TopicId], bool]) -> None:
        """Let go of the partitions of deleted topics, which an idle session would keep in memory. It may pause."""
        for session in sliced(list(self._sessions.values())):
            for row in sliced(list(session.rows.values())):
                if row.partition is not None and not exists(row.key.topic_id) and session.rows.get(row.key) is row:
                    row.unsubscribe()
                    row.news(urgent=True)

    def open(
        self,
        request: FetchTable,
        now: float,
        *,
        user: str = ANONYMOUS,
        image: Image | None = None,
    ) -> FetchSession:
        """Find and update the request's session. A sessionless request gets a temporary one without an id. Only Kafka's
        clients need `image`.

        Raises:
            ApiError: FETCH_SESSION_ID_NOT_FOUND, INVALID_FETCH_SESSION_EPOCH, FETCH_SESSION_TOPIC_ID_ERROR.
        """
        topics = _topics_in(request.kafka_version)
        if request.session_epoch in (FINAL_EPOCH, INITIAL_EPOCH):
            if request.session_id != NO_SESSION:
                self._close_own(request, user)
            return self._begin(request, now, topics=topics, user=user, image=image)
        session = self._sessions.get(request.session_id)
        if session is None:
            raise ApiError(ErrorCode.FETCH_SESSION_ID_NOT_FOUND)
        if code := _why_not_continue(session, request, topics, user):
            raise ApiError(code)
        self._advance(session, now)
        if session.delayed is not None:
            session.delayed.interrupt()
        if session.isolation_level != request.isolation_level:
            session.isolation_level = request.isolation_level
            session.is_behind = True  # other records may be visible now
        if session.is_behind and image is not None:
            session.catch_up(image)
        self._update(session, request, image)
        if self.partitions > PARTITIONS_MAX or not session.is_kept:
            self.close(session)
            raise ApiError(ErrorCode.FETCH_SESSION_ID_NOT_FOUND)
        return session

    def is_light(self, request: FetchTable, now: float) -> bool:
        """Whether a request touches so few rows of any session, besides its own, that it needs no pause."""
        session = self._sessions.get(request.session_id)
        if session is None or request.session_epoch <= INITIAL_EPOCH or session.delayed is not None:
            return False
        if session.is_behind or session.isolation_level != request.isolation_level:
            return False
        if len(request.rows) > LIGHT_ROWS or (len(session.rows) > LIGHT_ROWS and session.rounds.is_due(now)):
            return False
        return self.partitions + len(request.rows) <= PARTITIONS_MAX

    def _advance(self, session: FetchSession, now: float) -> None:
        """Count a request, so that the session expects the next one."""
        session.epoch = next_epoch(session.epoch)
        session.last_used_at = now
        self._sessions[session.session_id] = self._sessions.pop(session.session_id)

    def _update(self, session: FetchSession, request: FetchTable, image: Image | None) -> None:
        """Apply the rows of an incremental request. May pause."""
        is_native = session.topics is _NATIVE_IDS
        try:
            # A partition in both lists leaves a Kafka client's session, and starts afresh in a native one.
            if not is_native:
                session.ask(request.rows, image)
            for each in sliced_rows(request.forgotten):
                session.forget(TopicIdPartition(each.topic_id, each.partition))
            if is_native:
                session.ask(request.rows, image)
        finally:
            self._count(session, len(session.rows))

    def _begin(
        self, request: FetchTable, now: float, *, topics: Topics, user: str, image: Image | None
    ) -> FetchSession:
        count = len(request.rows)
        evicted: list[FetchSession] = []
        if request.session_epoch == INITIAL_EPOCH and request.replica_id != NO_NODE:
            self._make_followers_room(count, evicted)
        kept = (
            request.session_epoch == INITIAL_EPOCH
            and self.partitions + count <= PARTITIONS_MAX
            and self._make_room(evicted, is_follower=request.replica_id != NO_NODE, partitions=count, now=now)
        )
        session = FetchSession(
            session_id=self._new_id() if kept else NO_SESSION,
            replica_id=request.replica_id,
            now=now,
            hurries=self._hurries,
            topics=topics,
            user=user,
            round_max_s=self._round_max_s,
        )
        session.isolation_level = request.isolation_level
        if kept:
            self._sessions[session.session_id] = session
            self._count(session, count)
        session.ask(request.rows, image)
        self._count(session, len(session.rows))
        for each in evicted:
            self.close(each)
        return session

    def _count(self, session: FetchSession, rows: int) -> None:
        if session.is_kept:
            self.partitions += rows - session.counted_rows
            session.counted_rows = rows

    def _new_id(self) -> int:
        while True:
            session_id = self._random.randrange(1, 1 << 31)
            if session_id not in self._sessions:
                return session_id

    def _make_room(self, evicted: list[FetchSession], *, is_follower: bool, partitions: int, now: float) -> bool:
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
        self._evict(victim, evicted)
        return True

    def _make_followers_room(self, count: int, evicted: list[FetchSession]) -> None:
        """Evict consumer sessions, which may list any number of partitions, so that they cannot crowd out replication."""
        for session in [each for each in self._sessions.values() if not each.is_follower]:
            if not PARTITIONS_MAX - self.partitions < count <= PARTITIONS_MAX:
                return
            self._evict(session, evicted)

    def _evict(self, session: FetchSession, evicted: list[FetchSession]) -> None:
        self._remove(session)
        evicted.append(session)

    def _close_own(self, request: FetchTable, user: str) -> None:
        session = self._sessions.get(request.session_id)
        if session is not None and session.replica_id == request.replica_id and session.user == user:
            self.close(session)

    def close(self, session: FetchSession) -> None:
        """A delayed fetch of the session completes, and then drops the rows."""
        self._remove(session)
        if session.delayed is not None:
            session.delayed.interrupt()
        else:
            session.clear()

    def _remove(self, session: FetchSession) -> None:
        if session.is_kept:
            self._count(session, 0)
            session.is_kept = False
            del self._sessions[session.session_id]


def _topics_in(kafka_version: int) -> Topics:
    return _KAFKA_IDS if kafka_version >= BY_ID_FROM else _KAFKA_NAMES if kafka_version >= 0 else _NATIVE_IDS


def _why_not_continue(session: FetchSession, request: FetchTable, topics: Topics, user: str) -> ErrorCode:
    if session.replica_id != request.replica_id or session.user != user:
        return ErrorCode.FETCH_SESSION_ID_NOT_FOUND
    if session.epoch != request.session_epoch:
        return ErrorCode.INVALID_FETCH_SESSION_EPOCH
    return _NONE if session.topics is topics else ErrorCode.FETCH_SESSION_TOPIC_ID_ERROR


def _worth(session: FetchSession) -> tuple[bool, int]:
    return session.is_follower, len(session.rows)
