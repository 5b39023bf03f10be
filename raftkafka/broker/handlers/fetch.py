"""Fetch: identifies the client, records follower progress and manages the fetch session.

Layer 3. Consumers read below the high watermark, followers up to the log end. Only changed partitions are examined (see
`broker.fetch.session`), so a follower of thousands of idle partitions costs next to nothing.
"""

from __future__ import annotations

import asyncio
from collections.abc import Sequence
from dataclasses import replace
from functools import partial
from typing import Final

from raftkafka.broker.fetch.checks import FetchChecks, start_for
from raftkafka.broker.fetch.delayed import DelayedFetch
from raftkafka.broker.fetch.lane import Lane
from raftkafka.broker.fetch.memory import FetchMemory
from raftkafka.broker.fetch.replica_selector import RackAwareReplicaSelector
from raftkafka.broker.fetch.request import FetchRequest
from raftkafka.broker.fetch.session import FetchRow, FetchSession, Topics
from raftkafka.broker.fetch.sessions import FetchSessions
from raftkafka.broker.replication.gathering import Gathering
from raftkafka.broker.replication.progress import note_idle, note_progress
from raftkafka.broker.requests.nodes_only import NodesOnly
from raftkafka.broker.requests.services import Routes, Services
from raftkafka.broker.responses.pending import Pending
from raftkafka.broker.turns import in_reserved_slices, in_slices
from raftkafka.metadata.changes import Changes
from raftkafka.metadata.image import Image
from raftkafka.model.api.fetch import Fetch, FetchPartition, FetchPartitionResponse, FetchResponse
from raftkafka.model.consumer_pace import ConsumerPace, is_librdkafka
from raftkafka.model.context import RequestContext
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.ids import NO_NODE
from raftkafka.model.slices import sliced
from raftkafka.ports.probe import NullProbe, Probe
from raftkafka.replica.fetch_session import FINAL_EPOCH, NO_SESSION
from raftkafka.replica.uncommitted import Backlog
from raftkafka.settings.values import ReplicaSelector, Settings

BY_ID_FROM: Final = 13
"""The first version of Kafka's Fetch that has topic ids instead of names."""
RELEASE_AFTER_S: Final = 5.0
"""The topics that are deleted within this time share one pass over the rows of all sessions."""
_NATIVE_IDS, _KAFKA_IDS, _KAFKA_NAMES = Topics.NATIVE_IDS, Topics.KAFKA_IDS, Topics.KAFKA_NAMES
"""Looking up an enum member costs ten times as much as reading a global."""


class FetchHandler:
    def __init__(
        self,
        *,
        checks: FetchChecks,
        sessions: FetchSessions,
        backlog: Backlog,
        memory: FetchMemory | None = None,
        probe: Probe | None = None,
        paces: bool = True,
    ) -> None:
        self._paces = paces
        self.checks = checks
        self.sessions = sessions
        self.memory = memory or FetchMemory(Settings().fetch_memory_max_bytes)
        self._probe = probe or NullProbe()
        self._probe.watch_fetch_memory(self.memory.statistics)
        self._now = asyncio.get_running_loop().time
        # Followers do not queue behind consumers, nor consumers that keep up behind those that read a backlog.
        self.followers = Gathering(in_reserved_slices, backlog)
        self._woken, self._granted = Lane(in_slices), Lane(in_slices)
        self._backlog = backlog
        self._nodes = NodesOnly()
        self._release: asyncio.TimerHandle | None = None
        checks.store.subscribe(self._on_change)

    def __call__(self, context: RequestContext, request: Fetch) -> FetchResponse | Pending[FetchResponse]:
        if request.replica_id != NO_NODE:
            refused = self._why_no_replica(context, request)
            if refused is not ErrorCode.NONE and context.kafka_version >= 0:
                return FetchResponse(partitions=tuple([_unauthorized(each) for each in sliced(request.partitions)]))
            if refused is not ErrorCode.NONE:
                return FetchResponse(error_code=refused, partitions=())
        now = self._now()
        try:
            session = self.sessions.open(
                request,
                now,
                topics=_topics_in(context.kafka_version),
                user=context.principal,
                image=self.checks.store.image,
            )
        except ApiError as error:
            return FetchResponse(error_code=error.code, partitions=())
        whole = request.session_epoch <= 0
        if not session.rows and not whole and context.kafka_version >= 0:
            # As in Kafka, a session ends with its last partition, and the request is served without one.
            self.sessions.close(session)
            return self(context, replace(request, session_id=NO_SESSION, session_epoch=FINAL_EPOCH, forgotten=()))
        gathers = self.note_positions(session, request, now)
        fetch = FetchRequest(self.checks, context, request, session, self.memory.reservation(context))
        try:
            return self._delayed_for_follower(fetch).postpone() if gathers else self._begin(fetch, now)
        except BaseException:
            fetch.abandon()
            raise

    def note_positions(self, session: FetchSession, request: Fetch, now: float) -> bool:
        """Record a follower's progress, and check some idle rows. True if the response should wait for further appends."""
        gathers = session.is_follower and self._note_progress(session, request)
        if request.session_epoch > 0 and (idle := session.rounds.due(session.rows.values(), now)):
            _look_at(idle, session, request)
        return gathers

    def _note_progress(self, session: FetchSession, request: Fetch) -> bool:
        """Record how far a follower is. Return whether its response should wait for further appends."""
        uncommitted = self._backlog.appends
        keeps_up = note_progress(self.checks.replicas, session, request)
        may_wait = keeps_up and request.session_epoch > 0 and request.max_wait_ms > 0 and not session.hurries
        return may_wait and self.followers.delays(request.replica_id, uncommitted)

    def _begin(self, fetch: FetchRequest, asked_at: float) -> FetchResponse | Pending[FetchResponse]:
        context = fetch.context
        is_kafka = context.kafka_version >= 0
        is_paced = self._paces and is_kafka and is_librdkafka(context.software[0])
        # Kafka answers a fetch without partitions at once.
        waits = not fetch.attempt() and fetch.max_wait_s > 0 and (bool(fetch.session.rows) or not is_kafka)
        if not (waits or fetch.lacks_memory or fetch.needs_threads()):
            response = fetch.answer()
            if is_paced:
                self._pace(asked_at, fetch)
            elif fetch.session.is_follower:
                self._note_answer(fetch)
            return response
        if waits and not fetch.lacks_memory:
            context.pace, is_paced = None, False
        if fetch.session.is_follower:
            delayed = self._delayed_for_follower(fetch)
        else:
            on_answer = partial(self._pace, asked_at) if is_paced else None
            delayed = DelayedFetch(fetch, woken=self._woken, granted=self._granted, on_answer=on_answer)
        return delayed.wait() if waits or fetch.lacks_memory else delayed.read_deferred()

    def _delayed_for_follower(self, fetch: FetchRequest) -> DelayedFetch:
        return DelayedFetch(fetch, woken=self.followers, granted=self.followers, on_answer=self._note_answer)

    def _note_answer(self, fetch: FetchRequest) -> None:
        self.followers.note_answer(fetch.session.replica_id)

    def _on_change(self, image: Image, changes: Changes) -> None:
        topics = bool(changes.topics_created or changes.topics_deleted)
        if topics or changes.acls:
            self.sessions.metadata_changed(topics=topics, rights=bool(changes.acls))
        if changes.topics_deleted and len(self.sessions) and self._release is None:
            self._release = asyncio.get_running_loop().call_later(
                RELEASE_AFTER_S, self._woken.add, self._release_deleted
            )

    def _release_deleted(self) -> None:
        self._release = None
        self.sessions.release_deleted(lambda topic_id: topic_id in self.checks.store.image.topics)

    def _pace(self, asked_at: float, fetch: FetchRequest) -> None:
        """Delay the connection's next request if the consumer's queue would otherwise fill up."""
        context = fetch.context
        if not fetch.leaves_backlog:
            context.pace = None
            return
        now = self._now()
        if context.pace is None:
            context.pace = ConsumerPace(now)
        delay_s = context.pace.delay_s(records=fetch.offsets, size_bytes=fetch.size_bytes, asked_at=asked_at, now=now)
        if delay_s:
            self._probe.fetch_paced(delay_s)
            context.throttled_s = max(context.throttled_s, delay_s)

    def _why_no_replica(self, context: RequestContext, request: Fetch) -> ErrorCode:
        """Only an authenticated node may fetch as a replica, and only as itself in its present incarnation (KIP-903)."""
        if not self._nodes.admits(context, request, request.replica_id):
            return ErrorCode.CLUSTER_AUTHORIZATION_FAILED
        return ErrorCode.NONE if self.is_own_fetch(context, request) else ErrorCode.STALE_BROKER_EPOCH

    def is_own_fetch(self, context: RequestContext, request: Fetch) -> bool:
        """Whether a replica's fetch comes from that node in its present incarnation. It writes no audit log."""
        broker = self.checks.store.image.brokers.get(request.replica_id)
        return context.node_id == request.replica_id and (broker is None or request.replica_epoch >= broker.epoch)


def _unauthorized(wanted: FetchPartition) -> FetchPartitionResponse:
    """Kafka's answer to a client that poses as a replica."""
    code = ErrorCode.TOPIC_AUTHORIZATION_FAILED
    return FetchPartitionResponse(topic_id=wanted.topic_id, partition=wanted.partition, error_code=code)


def _look_at(rows: Sequence[FetchRow], session: FetchSession, request: Fetch) -> None:
    """Check partitions that the request does not list."""
    for row in sliced(rows):
        if (partition := row.partition) is not None:
            if start_for(partition, session.is_follower) != row.sent_log_start:
                session.due[row] = None
            note_idle(row, partition, request)


def _topics_in(kafka_version: int) -> Topics:
    return _KAFKA_IDS if kafka_version >= BY_ID_FROM else _KAFKA_NAMES if kafka_version >= 0 else _NATIVE_IDS


def routes(services: Services) -> Routes:
    settings = services.settings
    nearest = RackAwareReplicaSelector(node_id=settings.node_id, store=services.store)
    checks = FetchChecks(
        replicas=services.replicas,
        store=services.store,
        select_replica=nearest if settings.replica_selector is ReplicaSelector.RACK_AWARE else None,
        throttle=lambda: services.throttles.leader,
        expiry_cutoff_ms=services.log_dirs.expiry_cutoff_ms,
    )
    sessions = FetchSessions(
        slots=settings.fetch_session_slots,
        random=services.random,
        hurries=settings.replica_selector is not ReplicaSelector.LEADER,
        # An idle follower must be noted as caught up well within the time after which it would leave the ISR.
        round_max_s=settings.replica.lag_time_max_ms / 4000,
    )
    handler = FetchHandler(
        checks=checks,
        sessions=sessions,
        backlog=services.log_dirs.backlog,
        memory=services.fetch_memory,
        probe=services.probe,
        paces=settings.network.fetch_pacing,
    )
    return {Fetch: handler}
