"""JoinGroup, SyncGroup, Heartbeat, LeaveGroup: served by the group coordinator."""

from __future__ import annotations

import asyncio
from typing import Final

from raftkafka.coordinators.groups.coordinator import GroupCoordinator
from raftkafka.coordinators.groups.shard import MEMBER_SUFFIX_BYTES
from raftkafka.coordinators.groups.sync_protocol import lacks_protocol
from raftkafka.coordinators.rules.groups.effects import Client
from raftkafka.coordinators.rules.groups.ids import check_group_id
from raftkafka.handlers.requests.services import Routes, Services
from raftkafka.model.api import group_members as api
from raftkafka.model.context import RequestContext
from raftkafka.model.encoding.kafka_types import STRING_MAX_BYTES
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.hosts import as_java_writes

JOIN_EXPECTS_ID_FROM: Final = 4
"""The first version of Kafka's JoinGroup whose clients know MEMBER_ID_REQUIRED (KIP-394)."""
JOIN_SKIPS_ASSIGNMENT_FROM: Final = 9


class MembershipHandler:
    def __init__(self, *, coordinator: GroupCoordinator) -> None:
        self._coordinator = coordinator

    def join(
        self, context: RequestContext, request: api.JoinGroup
    ) -> api.JoinGroupResponse | asyncio.Future[api.JoinGroupResponse]:
        try:
            check_group_id(request.group_id)
            _check_names(request)
            return self._coordinator.shard_of(request.group_id).join(request, client_of(context))
        except ApiError as error:
            return api.JoinGroupResponse(error_code=error.code, member_id=request.member_id)

    def sync(
        self, context: RequestContext, request: api.SyncGroup
    ) -> api.SyncGroupResponse | asyncio.Future[api.SyncGroupResponse]:
        if lacks_protocol(context, request):
            return api.SyncGroupResponse(error_code=ErrorCode.INCONSISTENT_GROUP_PROTOCOL)
        try:
            check_group_id(request.group_id)
            return self._coordinator.shard_of(request.group_id).sync(request)
        except ApiError as error:
            # A new coordinator knows of no rebalance in progress, so the members start one again. Several clients
            # take COORDINATOR_LOAD_IN_PROGRESS for fatal here.
            loading = error.code is ErrorCode.COORDINATOR_LOAD_IN_PROGRESS
            return api.SyncGroupResponse(error_code=ErrorCode.REBALANCE_IN_PROGRESS if loading else error.code)

    def heartbeat(self, context: RequestContext, request: api.Heartbeat) -> api.HeartbeatResponse:
        try:
            check_group_id(request.group_id)
            return api.HeartbeatResponse(error_code=self._coordinator.shard_of(request.group_id).heartbeat(request))
        except ApiError as error:
            self._coordinator.keep_alive(request.group_id, request.member_id)
            # As in Kafka, report no error: sessions restart once the group is loaded.
            loading = error.code is ErrorCode.COORDINATOR_LOAD_IN_PROGRESS
            return api.HeartbeatResponse(error_code=ErrorCode.NONE if loading else error.code)

    def leave(
        self, context: RequestContext, request: api.LeaveGroup
    ) -> api.LeaveGroupResponse | asyncio.Future[api.LeaveGroupResponse]:
        try:
            check_group_id(request.group_id)
            return self._coordinator.shard_of(request.group_id).leave(request)
        except ApiError as error:
            return api.LeaveGroupResponse(error_code=error.code)


def _check_names(request: api.JoinGroup) -> None:
    """Any name is legal that fits into a record."""
    if len((request.group_instance_id or "").encode()) > STRING_MAX_BYTES - MEMBER_SUFFIX_BYTES:
        raise ApiError(ErrorCode.INVALID_REQUEST, "group.instance.id is too long")
    if len(request.member_id.encode()) > STRING_MAX_BYTES:
        raise ApiError(ErrorCode.UNKNOWN_MEMBER_ID, "no member has so long an id")
    names = (request.protocol_type, *(each.name for each in request.protocols))
    if any(len(name.encode()) > STRING_MAX_BYTES for name in names):
        raise ApiError(ErrorCode.INVALID_REQUEST, "the name of a protocol is too long")


def client_of(context: RequestContext) -> Client:
    return Client(
        client_id=context.client_id,
        client_host=_host(context),
        software=context.software,
        expects_id=not 0 <= context.kafka_version < JOIN_EXPECTS_ID_FROM,
        can_skip_assignment=not 0 <= context.kafka_version < JOIN_SKIPS_ASSIGNMENT_FROM,
    )


def _host(context: RequestContext) -> str:
    """The client's address as Kafka shows it: Java's format, without a host name."""
    return f"/{as_java_writes(context.client_address.rpartition(':')[0] or context.client_address)}"


def routes(services: Services) -> Routes:
    handler = MembershipHandler(coordinator=services.groups)
    return {
        api.JoinGroup: handler.join,
        api.SyncGroup: handler.sync,
        api.Heartbeat: handler.heartbeat,
        api.LeaveGroup: handler.leave,
    }
