"""ConsumerGroupHeartbeat and ConsumerGroupDescribe (KIP-848), served by the group coordinator."""

from __future__ import annotations

import asyncio
from functools import partial

from raftkafka.broker.responses.pending import results_of
from raftkafka.broker.turns import in_slices
from raftkafka.coordinators.groups.consumer_groups import DISABLED
from raftkafka.coordinators.groups.coordinator import GroupCoordinator
from raftkafka.coordinators.groups.description_budget import DescriptionBudget
from raftkafka.coordinators.rules.groups.consumer.heartbeats import check_fields
from raftkafka.coordinators.rules.groups.ids import check_group_id
from raftkafka.handlers.apis.group_members import client_of
from raftkafka.handlers.requests.services import Routes, Services
from raftkafka.model.api import consumer_groups as api
from raftkafka.model.context import RequestContext
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.ids import GroupId
from raftkafka.model.slices import sliced

_Described = api.DescribedConsumerGroup | asyncio.Future[api.DescribedConsumerGroup]


class ConsumerGroupsHandler:
    def __init__(self, *, coordinator: GroupCoordinator) -> None:
        self._coordinator = coordinator
        self._node = coordinator.parts

    def heartbeat(
        self, context: RequestContext, request: api.ConsumerGroupHeartbeat
    ) -> api.ConsumerGroupHeartbeatResponse | asyncio.Future[api.ConsumerGroupHeartbeatResponse]:
        try:
            self._check_supported()
            settings = self._node.configs.of(self._node.catalog.image, request.group_id)
            shard = self._coordinator.serving(request.group_id)
            renewed = None if shard is None else shard.consumers.renew(request, context.software[0], settings)
            if renewed is not None:
                return renewed
            check_fields(request, settings, makes_own_id=context.kafka_version != 0)
            shard = self._coordinator.shard_of(request.group_id)
            return shard.consumers.heartbeat(request, client_of(context), context.may_describe, settings)
        except ApiError as error:
            self._coordinator.keep_alive(request.group_id, request.member_id)
            return api.ConsumerGroupHeartbeatResponse(error_code=error.code, error_message=error.message)

    def _check_supported(self) -> None:
        if not self._node.catalog.image.cluster_id:
            raise ApiError(ErrorCode.COORDINATOR_NOT_AVAILABLE, "this broker is starting")
        if not self._node.settings.consumer.is_enabled:
            raise ApiError(ErrorCode.UNSUPPORTED_VERSION, DISABLED)

    async def describe(
        self, context: RequestContext, request: api.ConsumerGroupDescribe
    ) -> api.ConsumerGroupDescribeResponse:
        found = await in_slices(self._describe_all, request, DescriptionBudget(context))
        groups = await results_of(found)
        return api.ConsumerGroupDescribeResponse(groups=tuple(groups))

    def _describe_all(self, request: api.ConsumerGroupDescribe, budget: DescriptionBudget) -> list[_Described]:
        found: list[_Described] = []
        for group_id in sliced(request.group_ids):
            if not budget.has_room_for(group_id):
                found.append(api.DescribedConsumerGroup(group_id=group_id, error_code=ErrorCode.MESSAGE_TOO_LARGE))
                continue
            try:
                self._check_supported()
                check_group_id(group_id)
                shard = self._coordinator.shard_of(group_id)
                group, described = shard.described_consumers(group_id, include_history=request.include_history)
            except ApiError as error:
                found.append(_refused(group_id, error.code, error.message))
                continue
            budget.spend(group_id, _size_of(described))
            # An epoch that is not committed could go back (G2).
            found.append(shard.consumers.once_committed(group, described, partial(_refused, group_id)))
        return found


def _refused(group_id: GroupId, code: ErrorCode, message: str | None = None) -> api.DescribedConsumerGroup:
    return api.DescribedConsumerGroup(group_id=group_id, error_code=code, error_message=message)


def _size_of(group: api.DescribedConsumerGroup) -> int:
    """The approximate size of the group in a response, in bytes."""
    size = len(group.group_id) + sum([len(each.reason) + 32 for each in group.history])
    for member in sliced(group.members):
        size += len(member.member_id) + len(member.client_id) + len(member.subscribed_topic_regex or "") + 64
        size += sum(map(len, member.subscribed_topic_names))
        size += 2 * sum([len(each.topic_name) + 16 + 4 * len(each.partitions) for each in member.target_assignment])
    return size


def routes(services: Services) -> Routes:
    handler = ConsumerGroupsHandler(coordinator=services.groups)
    return {api.ConsumerGroupHeartbeat: handler.heartbeat, api.ConsumerGroupDescribe: handler.describe}
