"""Fetch: identifies the client, records follower progress and manages the fetch session.

Layer 3. Consumers read below the high watermark, followers up to the log end. Only changed partitions are examined (see
`broker.fetch.sessions`), so a follower of thousands of idle partitions costs next to nothing.
"""

from __future__ import annotations

import asyncio
from dataclasses import replace
from typing import Final

from raftkafka.broker.fetch.reader import FetchReader, diverging
from raftkafka.broker.fetch.replica_selector import RackAwareReplicaSelector
from raftkafka.broker.fetch.request import FetchRequest
from raftkafka.broker.fetch.sessions import FetchRow, FetchSession, FetchSessions, Topics
from raftkafka.broker.handlers.controller import NodesOnly
from raftkafka.broker.partitions.partition import Partition
from raftkafka.broker.partitions.purgatory import Turns
from raftkafka.broker.requests.services import Routes, Services
from raftkafka.metadata.changes import Changes
from raftkafka.metadata.image import Image
from raftkafka.model.api.fetch import Fetch, FetchResponse
from raftkafka.model.consumer_pace import ConsumerPace, is_librdkafka
from raftkafka.model.context import RequestContext
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.ids import NO_NODE, TopicIdPartition
from raftkafka.model.settings.values import ReplicaSelector
from raftkafka.replica.fetch_session import FINAL_EPOCH, NO_SESSION
from raftkafka.replica.leader import LeaderState

LOOK_AT_ALL_S: Final = 0.25
"""How often a session's unlisted partitions are checked for follower lag and a moved log start."""

BY_ID_FROM: Final = 13
"""The first version of Kafka's Fetch that has topic ids instead of names."""
_NATIVE_IDS, _KAFKA_IDS, _KAFKA_NAMES = Topics.NATIVE_IDS, Topics.KAFKA_IDS, Topics.KAFKA_NAMES
"""Looking up an enum member costs ten times as much as reading a global."""


class FetchHandler:
    def __init__(self, *, reader: FetchReader, sessions: FetchSessions, paces: bool = True) -> None:
        self._paces = paces
        self.reader = reader
        self._sessions = sessions
        self._now = asyncio.get_running_loop().time
        self._turns = Turns()
        self._nodes = NodesOnly()
        self._image = reader.store.image
        reader.store.subscribe(self._on_change)

    def __call__(self, context: RequestContext, request: Fetch) -> FetchResponse | asyncio.Future[FetchResponse]:
        if request.replica_id != NO_NODE:
            refused = self._why_no_replica(context, request)
            if refused is not ErrorCode.NONE:
                return FetchResponse(error_code=refused, partitions=())
        now = self._now()
        try:
            session = self._sessions.open(
                request, now, topics=_topics_in(context.kafka_version), user=context.principal
            )
        except ApiError as error:
            return FetchResponse(error_code=error.code, partitions=())
        whole = request.session_epoch <= 0
        if not session.rows and not whole and context.kafka_version >= 0:
            # As in Kafka, a session ends with its last partition, and the request is served without one.
            self._sessions.close(session)
            return self(context, replace(request, session_id=NO_SESSION, session_epoch=FINAL_EPOCH, forgotten=()))
        if request.replica_id != NO_NODE:
            self._note_progress(session, request)
        if not whole and now - session.looked_at >= LOOK_AT_ALL_S:
            session.looked_at = now
            self._look_at_all(session, request)
        read = FetchRequest(self.reader, context, request, session, whole=whole, turns=self._turns)
        # Kafka answers a fetch without partitions at once.
        if not read.attempt() and request.max_wait_ms > 0 and (session.rows or context.kafka_version < 0):
            context.pace = None
            return read.wait()
        answer = read.answer()
        if self._paces and context.kafka_version >= 0 and is_librdkafka(context.software[0]):
            if isinstance(answer, FetchResponse):
                self._pace(context, read, now)
            else:
                answer.add_done_callback(lambda _: self._pace(context, read, now))
        return answer

    def _on_change(self, image: Image, changes: Changes) -> None:
        before, self._image = self._image, image
        if changes.topics_created or changes.topics_deleted:
            self._sessions.topics_changed(before, image, [*changes.topics_created, *changes.topics_deleted])
        if changes.acls:
            self._sessions.rights_changed()

    def _pace(self, context: RequestContext, read: FetchRequest, asked_at: float) -> None:
        """Delay the connection's next request if the consumer's queue would otherwise fill up."""
        if not read.leaves_backlog:
            context.pace = None
            return
        now = self._now()
        if context.pace is None:
            context.pace = ConsumerPace(now)
        delay_s = context.pace.delay_s(records=read.offsets, size_bytes=read.size_bytes, asked_at=asked_at, now=now)
        context.throttled_s = max(context.throttled_s, delay_s)

    def _why_no_replica(self, context: RequestContext, request: Fetch) -> ErrorCode:
        """Only an authenticated node may fetch as a replica, and only as itself in its present incarnation (KIP-903)."""
        if not self._nodes.admits(context, request, request.replica_id):
            return ErrorCode.CLUSTER_AUTHORIZATION_FAILED
        broker = self.reader.store.image.brokers.get(request.replica_id)
        if broker is not None and request.replica_epoch < broker.epoch:
            return ErrorCode.STALE_BROKER_EPOCH
        return ErrorCode.NONE

    def _note_progress(self, session: FetchSession, request: Fetch) -> None:
        """Record the follower's progress from its fetch offsets, in partitions where the logs agree up to that offset."""
        for wanted in request.partitions:
            key = TopicIdPartition(wanted.topic_id, wanted.partition)
            partition = self.reader.replicas.get(key)
            if partition is not None and partition.leader is not None and key in session.rows:
                self._note(session.rows[key], partition, partition.leader, request)

    def _note(self, row: FetchRow, partition: Partition, leader: LeaderState, request: Fetch) -> None:
        wanted = row.asked
        if (
            partition.offline is not None
            or wanted.current_leader_epoch != partition.leader_epoch
            or request.replica_id not in leader.replicas
        ):
            return
        if wanted.fetch_offset > partition.log.log_end_offset or diverging(partition, wanted) is not None:
            return
        row.noted_epoch = partition.leader_epoch
        partition.on_replica_fetch(
            request.replica_id,
            fetch_offset=wanted.fetch_offset,
            flushed_offset=wanted.flushed_offset,
            broker_epoch=request.replica_epoch,
            log_start_offset=wanted.log_start_offset,
        )

    def _look_at_all(self, session: FetchSession, request: Fetch) -> None:
        """Treat unlisted partitions as requested again: the follower is alive and at the same offset."""
        for row in session.rows.values():
            partition = row.partition
            if partition is None:
                continue
            if partition.log.log_start_offset != row.sent_log_start:
                session.due[row] = None
            leader = partition.leader
            if leader is None:
                continue
            follower = leader.follower(request.replica_id)
            if follower is not None and follower.fetch_offset >= 0 and row.noted_epoch == partition.leader_epoch:
                partition.on_replica_waits(request.replica_id, broker_epoch=request.replica_epoch)
            else:
                # The follower may have learned of its replica before this node did. Its fetch offset was then not
                # recorded, and it will not resend it until records arrive.
                self._note(row, partition, leader, request)


def _topics_in(kafka_version: int) -> Topics:
    return _KAFKA_IDS if kafka_version >= BY_ID_FROM else _KAFKA_NAMES if kafka_version >= 0 else _NATIVE_IDS


def routes(services: Services) -> Routes:
    settings = services.settings
    nearest = RackAwareReplicaSelector(node_id=settings.node_id, store=services.store)
    reader = FetchReader(
        replicas=services.replicas,
        store=services.store,
        select_replica=nearest if settings.replica_selector is ReplicaSelector.RACK_AWARE else None,
        throttle=lambda: services.throttles.leader,
    )
    sessions = FetchSessions(
        slots=settings.fetch_session_slots,
        random=services.random,
        hurries=settings.replica_selector is not ReplicaSelector.LEADER,
    )
    return {Fetch: FetchHandler(reader=reader, sessions=sessions, paces=settings.network.fetch_pacing)}
