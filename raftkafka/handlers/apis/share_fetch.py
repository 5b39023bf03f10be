"""The requests that the leader of a partition serves for share groups (KIP-932)."""

from __future__ import annotations

from asyncio.tasks import sleep
from contextlib import suppress
from dataclasses import replace
from functools import partial
from typing import Final

from raftkafka.broker.fetch.memory import FetchMemory
from raftkafka.broker.metadata_store import MetadataStore
from raftkafka.broker.responses.pending import Pending
from raftkafka.broker.turns import in_slices
from raftkafka.coordinators.rules.shares.delivery import has_turn
from raftkafka.coordinators.rules.shares.timeouts import REQUEST_TIMEOUT_S
from raftkafka.coordinators.shares.acknowledging import Acknowledging, check_right
from raftkafka.coordinators.shares.calls import tours
from raftkafka.coordinators.shares.fetching import ShareFetching
from raftkafka.coordinators.shares.responses import leader_hint
from raftkafka.coordinators.shares.sessions import Session
from raftkafka.coordinators.shares.shares import Shares
from raftkafka.coordinators.shares.syncing import synced
from raftkafka.handlers.apis.share_groups import check_started
from raftkafka.handlers.requests.services import Routes, Services
from raftkafka.model.api.share_calls import CallShareMembers, CallShareMembersResponse
from raftkafka.model.api.share_fetch import (
    BATCH_OPTIMIZED,
    CLOSE_EPOCH,
    MEMBER_ID_MAX_CHARS,
    OPEN_EPOCH,
    RECORD_LIMIT,
    RESERVE,
    RESERVE_AND_EXPLAIN,
    ShareAcknowledge,
    ShareAcknowledgePartitionResponse,
    ShareAcknowledgeResponse,
    ShareFetch,
    ShareFetchResponse,
)
from raftkafka.model.api.share_state import DescribeSharePartitions, DescribeSharePartitionsResponse
from raftkafka.model.context import RequestContext
from raftkafka.model.encoding.kafka_types import STRING_MAX_BYTES
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.ids import GroupId, NodeId, TopicIdPartition
from raftkafka.model.slices import sliced_rows
from raftkafka.storage.replica.waiters import WAIT_MAX_S

_INVALID: Final = ErrorCode.INVALID_REQUEST


class ShareFetchHandler:
    def __init__(self, *, shares: Shares, store: MetadataStore, memory: FetchMemory, node_id: NodeId) -> None:
        self._node_id = node_id
        self._shares = shares
        self._table = shares.table
        self._sessions = shares.sessions
        self._store = store
        self._memory = memory

    def fetch(self, context: RequestContext, request: ShareFetch) -> ShareFetchResponse | Pending[ShareFetchResponse]:
        try:
            self._check(request)
            session = self._session_of(context, request)
        except ApiError as error:
            refusal = ShareFetchResponse(error_code=error.code, error_message=error.message)
            if error.code is not ErrorCode.SHARE_SESSION_LIMIT_REACHED:
                return refusal
            # As in Kafka, because clients ask again at once.
            return Pending.of(sleep(min(WAIT_MAX_S, request.max_wait_ms / 1000), refusal), is_pure=True)
        acknowledged = self._acknowledge(context, request, session)
        mode = request.acquire_mode
        if not (is_mode_known := _is_known(mode, context)):
            request = replace(request, acquire_mode=RECORD_LIMIT, max_records=0)
        if not session.is_closed:
            session.reserves = request.acquire_mode >= RESERVE
            session.tour = self._shares.calls if tours(context.software[0], request.acquire_mode) else None
            for key in sliced_rows(list(acknowledged.verdicts)):
                session.add(key, has_topic=key.topic_id in self._store.image.topics)
            for each in sliced_rows(request.forgotten):
                session.remove(TopicIdPartition(each.topic_id, each.partition))
        if not (is_mode_known or session.is_closed or request.is_renew_ack) and self._reads_any(context, session):
            return Pending.of(_refuse_mode(mode, acknowledged))
        fetching = ShareFetching(
            self._table,
            self._store,
            context,
            request,
            session=session,
            acknowledged=acknowledged,
            reservation=self._memory.reservation(context),
            takes_suspects=partial(self._takes_suspects, session, self._table.context.clock.now_ms()),
        )
        return fetching.start()

    def _reads_any(self, context: RequestContext, session: Session) -> bool:
        """Whether the session has a partition that exists, and that the client may read. May pause."""
        for key in sliced_rows(list(session.rows)):
            with suppress(ApiError):
                check_right(context, self._store.image, key)
                if self._store.image.partition(key) is not None:
                    return True
        return False

    def _takes_suspects(self, session: Session, asked_at_ms: int) -> bool:
        if session.reserves or session.tour is not None:
            return True
        image = self._store.image
        brokers = sorted((image.active() - image.controllers_only()) | {self._node_id})
        return has_turn(brokers.index(self._node_id), len(brokers), asked_at_ms)

    def _session_of(self, context: RequestContext, request: ShareFetch) -> Session:
        if context.is_native and not _is_known(request.acquire_mode, context):
            raise ApiError(_INVALID, f"There is no acquire mode {request.acquire_mode}.")
        if request.is_renew_ack and any(
            (request.max_wait_ms, request.min_bytes, request.max_bytes, request.max_records)
        ):
            raise ApiError(_INVALID, "A fetch that renews locks must have 0 as its wait and as its three limits.")
        if request.session_epoch != OPEN_EPOCH:
            return self._sessions.resume(request.group_id, request.member_id, request.session_epoch)
        if any(each.acknowledgements for each in request.partitions):
            raise ApiError(_INVALID, "The first request of a share session cannot have acknowledgements.")
        limit = self._table.context.settings_of(request.group_id).max_share_sessions
        return self._sessions.open(request.group_id, request.member_id, context, limit)

    def acknowledge(
        self, context: RequestContext, request: ShareAcknowledge
    ) -> ShareAcknowledgeResponse | Pending[ShareAcknowledgeResponse]:
        try:
            self._check(request)
            if request.session_epoch == OPEN_EPOCH:
                raise ApiError(ErrorCode.INVALID_SHARE_SESSION_EPOCH, "Only a fetch can open a share session.")
            session = self._sessions.resume(request.group_id, request.member_id, request.session_epoch)
        except ApiError as error:
            return ShareAcknowledgeResponse(error_code=error.code, error_message=error.message)
        return Pending.of(self._once_stored(request.group_id, self._acknowledge(context, request, session)))

    async def _once_stored(self, group_id: GroupId, acknowledged: Acknowledging) -> ShareAcknowledgeResponse:
        acknowledged.settle(await synced(acknowledged.unstored, REQUEST_TIMEOUT_S))
        return await in_slices(self._acknowledged, group_id, acknowledged)

    def _acknowledged(self, group_id: GroupId, acknowledged: Acknowledging) -> ShareAcknowledgeResponse:
        rows = []
        for key, (code, message) in sliced_rows(list(acknowledged.verdicts.items())):
            leader, epoch = leader_hint(self._store.image, key, code)
            rows.append(
                ShareAcknowledgePartitionResponse(
                    topic_id=key.topic_id,
                    partition=key.partition,
                    error_code=code,
                    error_message=message,
                    current_leader=leader,
                    current_leader_epoch=epoch,
                )
            )
        lock_ms = self._table.context.settings_of(group_id).record_lock_duration_ms
        return ShareAcknowledgeResponse(lock_timeout_ms=lock_ms, partitions=tuple(rows))

    def _check(self, request: ShareFetch | ShareAcknowledge) -> None:
        check_started(self._store.image)
        if not request.group_id or len(request.group_id.encode()) > STRING_MAX_BYTES:
            raise ApiError(_INVALID, "The group id is empty or too long.")
        if not 0 < len(request.member_id) <= MEMBER_ID_MAX_CHARS:
            raise ApiError(_INVALID, f"A member id has 1 to {MEMBER_ID_MAX_CHARS} characters.")

    def _acknowledge(
        self, context: RequestContext, request: ShareFetch | ShareAcknowledge, session: Session
    ) -> Acknowledging:
        """The last request of a session releases the records that it does not acknowledge."""
        acknowledged = Acknowledging(
            self._table, self._store.image, context, session, request.partitions, may_renew=request.is_renew_ack
        )
        for share in sliced_rows(acknowledged.unstored):
            share.stored.demand_write()
        if request.session_epoch == CLOSE_EPOCH:
            self._sessions.close(session)
            session.release(is_crash=False)
        return acknowledged

    def call(self, context: RequestContext, request: CallShareMembers) -> CallShareMembersResponse:
        self._shares.calls.hear(request)
        return CallShareMembersResponse()

    async def describe(
        self, context: RequestContext, request: DescribeSharePartitions
    ) -> DescribeSharePartitionsResponse:
        check_started(self._store.image)
        return await self._shares.descriptions.describe(request)


def _is_known(acquire_mode: int, context: RequestContext) -> bool:
    return BATCH_OPTIMIZED <= acquire_mode <= (RESERVE_AND_EXPLAIN if context.is_native else RECORD_LIMIT)


async def _refuse_mode(acquire_mode: int, acknowledged: Acknowledging) -> ShareFetchResponse:
    """Kafka notices an unknown mode only when it begins to read. The session and the acknowledgements count by then."""
    await synced(acknowledged.unstored, REQUEST_TIMEOUT_S)
    message = f"There is no acquire mode {acquire_mode}."
    return ShareFetchResponse(error_code=ErrorCode.UNKNOWN_SERVER_ERROR, error_message=message)


def routes(services: Services) -> Routes:
    handler = ShareFetchHandler(
        shares=services.shares, store=services.store, memory=services.fetch_memory, node_id=services.settings.node_id
    )
    return {
        ShareFetch: handler.fetch,
        ShareAcknowledge: handler.acknowledge,
        DescribeSharePartitions: handler.describe,
        CallShareMembers: handler.call,
    }
