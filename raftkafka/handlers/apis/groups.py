"""FindCoordinator, ListGroups, DescribeGroups, DescribeMemberSoftware, DeleteGroups."""

from __future__ import annotations

import asyncio
from functools import partial
from typing import Final

from raftkafka.broker.metadata_store import MetadataStore
from raftkafka.broker.responses.pending import results_of
from raftkafka.broker.turns import in_slices
from raftkafka.coordinators.common.internal_topic import InternalTopic
from raftkafka.coordinators.groups.coordinator import GroupCoordinator
from raftkafka.coordinators.groups.description_budget import DescriptionBudget
from raftkafka.coordinators.rules.groups.ids import check_group_id
from raftkafka.handlers.apis.redrive_progress import RedriveProgress
from raftkafka.handlers.requests.services import Routes, Services
from raftkafka.model.api import groups as api
from raftkafka.model.api.member_software import DescribeMemberSoftware, DescribeMemberSoftwareResponse
from raftkafka.model.context import RequestContext
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.ids import GroupId, NodeId
from raftkafka.model.slices import sliced

_KEY_TYPE_SHARE: Final = 2
"""Only Kafka's brokers ask for it."""


class GroupsHandler:
    def __init__(
        self, *, node_id: NodeId, coordinator: GroupCoordinator, transactions: InternalTopic, store: MetadataStore
    ) -> None:
        self._node_id = node_id
        self._coordinator = coordinator
        self._transactions = transactions
        self._store = store

    async def find_coordinator(
        self, context: RequestContext, request: api.FindCoordinator
    ) -> api.FindCoordinatorResponse:
        def find_all() -> api.FindCoordinatorResponse:
            found = [self._find(request.key_type, key, context.listener) for key in sliced(request.coordinator_keys)]
            return api.FindCoordinatorResponse(coordinators=tuple(found))

        topic = self._coordinator.topic if request.key_type == api.KEY_TYPE_GROUP else self._transactions
        exists = topic.exists
        response = await in_slices(find_all)
        if exists or all(each.error_code is not ErrorCode.COORDINATOR_NOT_AVAILABLE for each in response.coordinators):
            return response
        await topic.create()
        return await in_slices(find_all)

    def _find(self, key_type: int, key: str, listener: str) -> api.Coordinator:
        try:
            if key_type == _KEY_TYPE_SHARE:
                raise ApiError(
                    ErrorCode.INVALID_REQUEST,
                    "there is no share coordinator: a share group's own coordinator (key_type 0) stores its state",
                )
            if key_type not in (api.KEY_TYPE_GROUP, api.KEY_TYPE_TRANSACTION):
                raise ApiError(ErrorCode.INVALID_REQUEST, f"key_type is 0 or 1, not {key_type}")
            if key_type == api.KEY_TYPE_GROUP:
                check_group_id(key, may_be_empty=True)
            topic = self._coordinator.topic if key_type == api.KEY_TYPE_GROUP else self._transactions
            state = topic.state_of(key)
            broker = self._store.image.brokers.get(state.leader)
            if broker is None or broker.fenced:
                raise ApiError(ErrorCode.COORDINATOR_NOT_AVAILABLE, f"the partition of {key!r} has no leader")
        except ApiError as error:
            return api.Coordinator(key=key, error_code=error.code, error_message=error.message)
        advertised = broker.endpoint_for(listener)
        return api.Coordinator(key=key, node_id=broker.node_id, host=advertised.host, port=advertised.port)

    def list_groups(self, context: RequestContext, request: api.ListGroups) -> api.ListGroupsResponse:
        states = {each.lower() for each in request.states_filter}
        types = {each.lower() for each in request.types_filter}
        shards = list(self._coordinator)
        was_complete = len(shards) >= self._coordinator.topic.count_led_by(self._node_id) and all(
            shard.is_loaded and shard.log.is_led for shard in shards
        )
        code = self._coordinator.topic.listing_code()
        groups = [group for shard in shards if shard.log.is_led for group in shard]
        listed = {
            each.group_id: each
            for each in (group.listed() for group in sliced(groups))
            if (not states or each.group_state.lower() in states) and (not types or each.group_type in types)
        }
        return api.ListGroupsResponse(
            error_code=code if was_complete else ErrorCode.COORDINATOR_LOAD_IN_PROGRESS,
            groups=tuple([listed[each] for each in sliced(sorted(listed))]),
        )

    def describe(self, context: RequestContext, request: api.DescribeGroups) -> api.DescribeGroupsResponse:
        groups: list[api.DescribedGroup] = []
        budget, is_native = DescriptionBudget(context), context.kafka_version < 0
        for group_id in sliced(request.groups):
            if not budget.has_room_for(group_id):
                groups.append(api.DescribedGroup(group_id=group_id, error_code=ErrorCode.MESSAGE_TOO_LARGE))
                continue
            described = self._describe(group_id, request.include_history, is_native)
            groups.append(described)
            budget.spend(group_id, _size_of(described))
        return api.DescribeGroupsResponse(groups=tuple(groups))

    def _describe(self, group_id: GroupId, include_history: bool, is_native: bool) -> api.DescribedGroup:
        """Native clients of earlier releases know no other way to see a consumer group."""
        try:
            check_group_id(group_id, may_be_empty=True)
            shard = self._coordinator.shard_of(group_id)
            return shard.described(group_id, include_history=include_history, of_any_kind=is_native)
        except ApiError as error:
            return api.DescribedGroup(group_id=group_id, error_code=error.code, error_message=error.message)

    def software(self, context: RequestContext, request: DescribeMemberSoftware) -> DescribeMemberSoftwareResponse:
        try:
            check_group_id(request.group_id, may_be_empty=True)
            members = self._coordinator.shard_of(request.group_id).software(request.group_id)
        except ApiError as error:
            return DescribeMemberSoftwareResponse(error_code=error.code)
        return DescribeMemberSoftwareResponse(members=members)

    async def delete(self, context: RequestContext, request: api.DeleteGroups) -> api.DeleteGroupsResponse:
        outcomes = await in_slices(lambda: [self._delete(each) for each in sliced(request.groups_names)])
        codes = await results_of(outcomes)
        rows = zip(request.groups_names, codes, strict=True)
        results = await in_slices(
            lambda: [api.DeletedGroup(group_id=name, error_code=code) for name, code in sliced(rows)]
        )
        return api.DeleteGroupsResponse(results=tuple(results))

    def _delete(self, group_id: GroupId) -> ErrorCode | asyncio.Future[ErrorCode]:
        try:
            check_group_id(group_id, may_be_empty=True)
            return self._coordinator.shard_of(group_id).offsets.delete_group(group_id)
        except ApiError as error:
            return error.code


def _size_of(group: api.DescribedGroup) -> int:
    """The approximate size of the group in a response, in bytes."""
    members = sum(
        len(each.member_id)
        + len(each.group_instance_id or "")
        + len(each.client_id)
        + len(each.client_host)
        + len(each.member_metadata)
        + len(each.member_assignment)
        for each in group.members
    )
    return len(group.group_id) + members + sum(len(each.reason) + 32 for each in group.history)


def routes(services: Services) -> Routes:
    handler = GroupsHandler(
        node_id=services.settings.node_id,
        coordinator=services.groups,
        transactions=services.transactions.topic,
        store=services.store,
    )
    return {
        api.FindCoordinator: handler.find_coordinator,
        api.ListGroups: handler.list_groups,
        api.DescribeGroups: handler.describe,
        DescribeMemberSoftware: handler.software,
        api.DeleteGroups: partial(RedriveProgress(services).delete_groups, handler.delete),
    }
