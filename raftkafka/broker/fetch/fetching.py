"""Serves a Fetch table: identifies the client, opens its session, records a follower's progress, and starts the fetch.

Consumers read below the high watermark, followers up to the log end. A session examines only the partitions that have
changed, so a follower of thousands of idle partitions costs next to nothing (docs/design/fetch.md).
"""

import asyncio
from functools import partial
from typing import Any, Final, Protocol

from raftkafka.broker.fetch.checks import FetchChecks
from raftkafka.broker.fetch.delayed import DelayedFetch
from raftkafka.broker.fetch.lane import Lane
from raftkafka.broker.fetch.memory import FetchMemory
from raftkafka.broker.fetch.pacing import Pacing
from raftkafka.broker.fetch.request import FetchRequest
from raftkafka.broker.fetch.session import FetchSession
from raftkafka.broker.fetch.sessions import FetchSessions
from raftkafka.broker.fetch.watch import ConnectionWatch
from raftkafka.broker.turns import in_slices
from raftkafka.metadata.changes import Changes
from raftkafka.metadata.image import Image
from raftkafka.model.context import RequestContext
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.fetch_session import FINAL_EPOCH, NO_SESSION
from raftkafka.model.fetch_table import FetchTable
from raftkafka.model.ids import NodeId
from raftkafka.model.slices import sliced
from raftkafka.storage.append.appender import Appender

RELEASE_AFTER_S: Final = 5.0
"""The topics that are deleted within this time share one pass over the rows of all sessions."""


class Quotas(Protocol):
    """Implemented by `requests.client_quotas.ClientQuotas`."""

    active: bool

    def fetch_max_bytes(self, context: RequestContext, max_bytes: int) -> int: ...

    def on_fetch(self, context: RequestContext, size_bytes: int) -> int: ...


class Followers(Protocol):
    """Implemented by `replication.followers.FollowerFetches`."""

    @property
    def lane(self) -> Lane: ...

    def why_not(self, context: RequestContext, table: FetchTable) -> ErrorCode: ...

    def note_positions(self, session: FetchSession, table: FetchTable, now: float) -> bool: ...

    def note_answer(self, follower: NodeId) -> None: ...


class Fetching:
    """The Fetch requests of one node. `pacing` is None if no consumer is paced."""

    def __init__(
        self,
        *,
        checks: FetchChecks,
        sessions: FetchSessions,
        followers: Followers,
        memory: FetchMemory,
        quotas: Quotas | None = None,
        pacing: Pacing | None = None,
    ) -> None:
        self.checks = checks
        self.sessions = sessions
        self.memory = memory
        self.followers = followers
        # Followers do not queue behind consumers, nor consumers that keep up behind those that read a backlog.
        self._woken, self._granted = Lane(in_slices), Lane(in_slices)
        self._quotas = quotas
        self._pacing = pacing
        self._loop = asyncio.get_running_loop()
        self._now = self._loop.time
        self._tables = 0
        self._release: asyncio.TimerHandle | None = None
        checks.store.subscribe(self._on_change)

    def locate(self, table: FetchTable) -> None:
        """Find the partition of each row, and merge repeated rows. A repetition is harmless. May pause.

        The loop must not pause: another fetch would overwrite the marks in `last_fetch`, and hide a repeated row.
        """
        by_topic, topic_id = self.checks.replicas.targets, None
        targets: dict[Any, Any] | None = None
        self._tables += 1
        distinct = 0
        for row in table.rows:
            if row.topic_id is not topic_id:
                topic_id, targets = row.topic_id, by_topic.get(row.topic_id)
            if targets is not None and (target := targets.get(row.partition)) is not None:
                row.target, row.state = target, target[0]
            state: Appender | None = row.state
            if state is None or state.leader is None:
                table.may_be_held = table.replica_id < 0
            if state is not None and state.last_fetch != self._tables:
                state.last_fetch = self._tables
                distinct += 1
        if distinct < len(table.rows) and table.session_epoch <= 0:
            table.merge_repeats()

    def serve(self, context: RequestContext, table: FetchTable) -> bool:
        """Give a located table its response, now or later. May pause.

        False if the request must be served where it may pause. It has then had no effect.
        """
        rights = self.checks.rights
        if rights is not None and rights.is_undecided(context):
            rights.serve_once_decided(context, table, partial(self.serve, context, table))
            return True
        now = self._now()
        has_session = table.session_epoch != FINAL_EPOCH or table.session_id != NO_SESSION or table.replica_id >= 0
        if has_session and not table.may_pause and not self.sessions.is_light(table, now):
            return False
        if self._is_metered(context):
            table.max_bytes = self._quotas.fetch_max_bytes(context, table.max_bytes)  # type: ignore[union-attr]
        if not has_session:
            self._start(context, table, None, now, False)
        elif table.replica_id >= 0 and (code := self.followers.why_not(context, table)):
            _refuse_replica(table, code)
        else:
            self._serve_in_session(context, table, now)
        return True

    def _is_metered(self, context: RequestContext) -> bool:
        return self._quotas is not None and self._quotas.active and not context.is_node

    def _serve_in_session(self, context: RequestContext, table: FetchTable, now: float) -> None:
        try:
            session = self.sessions.open(table, now, user=context.principal, image=self.checks.store.image)
        except ApiError as error:
            table.refusal = error.code
            table.finish()
            return
        if table.session_epoch > 0 and table.kafka_version >= 0 and not session.rows:
            # As in Kafka, a session ends with its last partition, and the request is served without one.
            self.sessions.close(session)
            table.session_id, table.session_epoch, table.forgotten = NO_SESSION, FINAL_EPOCH, ()
            table.merge_repeats()
            self._serve_in_session(context, table, now)
            return
        table.answered_session_id = session.session_id
        self._start(context, table, session, now, self.followers.note_positions(session, table, now))

    def _start(
        self, context: RequestContext, table: FetchTable, session: FetchSession | None, now: float, gathers: bool
    ) -> None:
        watch = table.watch
        if watch is None or watch.is_taken:
            watch = ConnectionWatch(self._loop, is_kept=False)
        watch.is_taken = True
        fetch = FetchRequest(self.checks, context, table, session, self.memory.reservation(context), watch)
        fetch.begin()
        if fetch.is_follower:
            delayed = DelayedFetch(fetch, self.followers.lane, self.followers.lane, self._on_answer)
        else:
            delayed = DelayedFetch(fetch, self._woken, self._granted, self._on_answer)
        delayed.start(now, gathers)

    def _on_answer(self, delayed: DelayedFetch) -> None:
        fetch, table, context = delayed.fetch, delayed.fetch.table, delayed.fetch.context
        if fetch.is_follower:
            self.followers.note_answer(table.replica_id)
            return
        if self._is_metered(context):
            size_bytes = sum([len(row.records) for row in table.entries])
            table.throttle_ms = max(table.throttle_ms, self._quotas.on_fetch(context, size_bytes))  # type: ignore[union-attr]
        if delayed.has_waited or not fetch.leaves_backlog:
            context.pace = None
        elif self._pacing is not None and table.kafka_version >= 0:
            self._pacing.on_backlog(context, fetch.offsets, fetch.size_bytes, delayed.asked_at)

    def _on_change(self, image: Image, changes: Changes) -> None:
        topics = bool(changes.topics_created or changes.topics_deleted)
        if topics or changes.acls:
            self.sessions.metadata_changed(topics=topics, rights=bool(changes.acls))
        if changes.topics_deleted and len(self.sessions) and self._release is None:
            self._release = self._loop.call_later(RELEASE_AFTER_S, self._woken.add, self._release_deleted)

    def _release_deleted(self) -> None:
        self._release = None
        self.sessions.release_deleted(lambda topic_id: topic_id in self.checks.store.image.topics)


def _refuse_replica(table: FetchTable, code: ErrorCode) -> None:
    if table.kafka_version < 0:
        table.refusal = code
    else:
        for row in sliced(table.rows):  # Kafka's answer to a client that poses as a replica
            row.fail(ErrorCode.TOPIC_AUTHORIZATION_FAILED)
        table.entries = table.rows
    table.finish()
