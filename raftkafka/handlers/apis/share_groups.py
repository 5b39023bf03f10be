"""The requests to the coordinator of a share group (KIP-932): heartbeats, descriptions, offsets, and the states that
leaders store.
"""

from __future__ import annotations

import asyncio
from collections.abc import Mapping
from functools import partial
from typing import Final

from raftkafka.broker.turns import in_slices
from raftkafka.coordinators.groups.coordinator import GroupCoordinator
from raftkafka.coordinators.groups.description_budget import DescriptionBudget
from raftkafka.coordinators.groups.shard import GroupShard
from raftkafka.coordinators.groups.share_groups import check_fields
from raftkafka.coordinators.groups.share_states import StoredPartition, StoredTopic
from raftkafka.coordinators.rules.groups.ids import check_group_id
from raftkafka.coordinators.rules.shares import snapshot
from raftkafka.coordinators.shares.descriptions import ShareDescriptions
from raftkafka.handlers.apis.group_members import client_of
from raftkafka.handlers.apis.redrive_progress import RedriveProgress
from raftkafka.handlers.requests.services import Routes, Services
from raftkafka.metadata.image import Image
from raftkafka.model.api import share_groups as api
from raftkafka.model.api.share_state import DescribedSharePartition, ExchangeShareState, ExchangeShareStateResponse
from raftkafka.model.context import RequestContext
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.ids import GroupId, TopicIdPartition
from raftkafka.model.slices import sliced, sliced_rows

OFFSET_ROWS_MAX: Final = 200_000
"""A response takes no further group once it has this many partitions."""


def check_started(image: Image) -> None:
    """Raises ApiError."""
    if not image.cluster_id:
        raise ApiError(ErrorCode.COORDINATOR_NOT_AVAILABLE, "this broker is starting")


class ShareGroupsHandler:
    def __init__(self, *, coordinator: GroupCoordinator, leaders: ShareDescriptions) -> None:
        self._coordinator = coordinator
        self._leaders = leaders

    def _shard_of(self, group_id: GroupId) -> GroupShard:
        check_started(self._coordinator.parts.catalog.image)
        check_group_id(group_id)
        return self._coordinator.shard_of(group_id)

    def heartbeat(
        self, context: RequestContext, request: api.ShareGroupHeartbeat
    ) -> api.ShareGroupHeartbeatResponse | asyncio.Future[api.ShareGroupHeartbeatResponse]:
        try:
            check_started(self._coordinator.parts.catalog.image)
            check_fields(request)
            return self._coordinator.shard_of(request.group_id).shares.heartbeat(request, client_of(context))
        except ApiError as error:
            return api.ShareGroupHeartbeatResponse(error_code=error.code, error_message=error.message)

    async def exchange(self, context: RequestContext, request: ExchangeShareState) -> ExchangeShareStateResponse:
        return await self._coordinator.exchange_share_state(request)

    async def describe(
        self, context: RequestContext, request: api.ShareGroupDescribe
    ) -> api.ShareGroupDescribeResponse:
        found = await in_slices(self._describe_all, request, DescriptionBudget(context))
        return api.ShareGroupDescribeResponse(groups=tuple([await _ready(each) for each in found]))

    def _describe_all(
        self, request: api.ShareGroupDescribe, budget: DescriptionBudget
    ) -> list[api.DescribedShareGroup | asyncio.Future[api.DescribedShareGroup]]:
        found: list[api.DescribedShareGroup | asyncio.Future[api.DescribedShareGroup]] = []
        for group_id in sliced(request.group_ids):
            try:
                if not budget.has_room_for(group_id):
                    raise ApiError(ErrorCode.MESSAGE_TOO_LARGE, "the preceding groups have filled the response")
                shares = self._shard_of(group_id).shares
                group, described = shares.described(group_id, include_history=request.include_history)
            except ApiError as error:
                found.append(_refused(group_id, error.code, error.message))
                continue
            budget.spend(group_id, _size_of(described))
            found.append(shares.once_committed(group, described, partial(_refused, group_id)))
        return found

    # Offsets

    async def describe_offsets(
        self, context: RequestContext, request: api.DescribeShareGroupOffsets
    ) -> api.DescribeShareGroupOffsetsResponse:
        groups, rows = [], 0
        # After COORDINATOR_LOAD_IN_PROGRESS, Java's admin client asks again for the remaining groups.
        no_room = ErrorCode.MESSAGE_TOO_LARGE if context.is_native else ErrorCode.COORDINATOR_LOAD_IN_PROGRESS
        for wanted in request.groups:
            try:
                if rows >= OFFSET_ROWS_MAX:
                    raise ApiError(no_room, "the preceding groups have filled the response")
                groups.append(await self._offsets_of(wanted))
                rows += sum([len(each.partitions) for each in groups[-1].topics])
            except ApiError as error:
                refusal = partial(api.DescribedShareOffsetsGroup, error_code=error.code, error_message=error.message)
                groups.append(await in_slices(refusal, group_id=wanted.group_id))  # so that many refusals can pause
        return api.DescribeShareGroupOffsetsResponse(groups=tuple(groups))

    async def _offsets_of(self, wanted: api.ShareOffsetsGroup) -> api.DescribedShareOffsetsGroup:
        keeper = self._shard_of(wanted.group_id).share_states
        topics = await in_slices(keeper.stored, wanted.group_id, wanted.topics)
        if code := await _ready(keeper.committed(wanted.group_id)):
            raise ApiError(code, "the group's state is not committed")
        keys = await in_slices(_started, topics)
        ends = await self._leaders.ask_leaders(wanted.group_id, keys, include_records=False) if keys else {}
        described = await in_slices(lambda: tuple([_described(each, ends) for each in sliced(topics)]))
        return api.DescribedShareOffsetsGroup(group_id=wanted.group_id, topics=described)

    async def alter_offsets(
        self, context: RequestContext, request: api.AlterShareGroupOffsets
    ) -> api.AlterShareGroupOffsetsResponse:
        try:
            response = await _ready(await in_slices(self._shard_of(request.group_id).share_states.reset, request))
        except ApiError as error:
            return api.AlterShareGroupOffsetsResponse(error_code=error.code, error_message=error.message)
        keys = [
            TopicIdPartition(topic.topic_id, each.partition)
            for topic in response.topics
            for each in topic.partitions
            if each.error_code is ErrorCode.NONE
        ]
        # A leader that misses this learns of the reset before it delivers a record or serves a new member.
        await self._leaders.ask_leaders(request.group_id, keys, include_records=True)
        return response

    def delete_offsets(
        self, context: RequestContext, request: api.DeleteShareGroupOffsets
    ) -> api.DeleteShareGroupOffsetsResponse | asyncio.Future[api.DeleteShareGroupOffsetsResponse]:
        try:
            return self._shard_of(request.group_id).share_states.delete(request)
        except ApiError as error:
            return api.DeleteShareGroupOffsetsResponse(error_code=error.code, error_message=error.message)


async def _ready[T](outcome: T | asyncio.Future[T]) -> T:
    return await outcome if isinstance(outcome, asyncio.Future) else outcome


def _refused(group_id: GroupId, code: ErrorCode, message: str | None = None) -> api.DescribedShareGroup:
    return api.DescribedShareGroup(group_id=group_id, error_code=code, error_message=message)


def _size_of(group: api.DescribedShareGroup) -> int:
    """The approximate size of the group in a response, in bytes."""
    size = len(group.group_id) + sum([len(each.reason) + 32 for each in group.history])
    for member in sliced(group.members):
        size += len(member.member_id) + len(member.client_id) + sum(map(len, member.subscribed_topic_names)) + 64
        size += sum([len(each.topic_name) + 16 + 4 * len(each.partitions) for each in member.assignment])
    return size


def _started(topics: list[StoredTopic]) -> list[TopicIdPartition]:
    return [
        TopicIdPartition(topic.topic_id, each.partition)
        for topic in sliced(topics)
        for each in sliced_rows(topic.partitions)
        if each.snapshot and topic.topic_id is not None
    ]


def _described(
    topic: StoredTopic, ends: Mapping[TopicIdPartition, DescribedSharePartition]
) -> api.DescribedShareOffsetsTopic:
    topic_id = topic.topic_id or api.UNKNOWN_TOPIC
    rows = [
        _offset(each, ends.get(TopicIdPartition(topic_id, each.partition))) for each in sliced_rows(topic.partitions)
    ]
    return api.DescribedShareOffsetsTopic(topic_name=topic.name, topic_id=topic_id, partitions=tuple(rows))


def _offset(stored: StoredPartition, log: DescribedSharePartition | None) -> api.DescribedShareOffset:
    """The lag is unknown while the partition has no leader that responds."""
    if not snapshot.is_readable(stored.snapshot):
        return api.DescribedShareOffset(partition=stored.partition, leader_epoch=stored.leader_epoch)
    start, lag = snapshot.summary(stored.snapshot).start_offset, -1
    if log is not None and log.error_code is ErrorCode.NONE:
        lag = snapshot.lag(stored.snapshot, log.log_start_offset, log.end_offset)
    return api.DescribedShareOffset(
        partition=stored.partition, start_offset=start, leader_epoch=stored.leader_epoch, lag=lag
    )


def routes(services: Services) -> Routes:
    handler = ShareGroupsHandler(coordinator=services.groups, leaders=services.shares.descriptions)
    return {
        api.ShareGroupHeartbeat: handler.heartbeat,
        api.ShareGroupDescribe: handler.describe,
        api.DescribeShareGroupOffsets: handler.describe_offsets,
        api.AlterShareGroupOffsets: handler.alter_offsets,
        api.DeleteShareGroupOffsets: partial(RedriveProgress(services).delete_offsets, handler.delete_offsets),
        ExchangeShareState: handler.exchange,
    }
