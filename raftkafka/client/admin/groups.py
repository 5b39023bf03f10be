"""The implementation of `group_admin.GroupAdministration`, imported on first use. Layer 3.

Each call looks up the group's coordinator, and repeats the lookup if the coordinator moves.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Iterable, Mapping
from random import Random
from typing import Final, TypeVar

from raftkafka.client.admin.every_broker import ask_every_broker
from raftkafka.client.admin.group_descriptions import GroupDescription, described, described_consumers
from raftkafka.client.admin.many import ask_each
from raftkafka.client.admin.offset_resets import Bounds, OffsetReset, target, timestamps_of
from raftkafka.client.connection.backoff import Backoff
from raftkafka.client.connection.router import Router
from raftkafka.client.consumer.group.commits import fetch_committed, fetched_topics, offset_topics
from raftkafka.client.consumer.group.coordinator import Coordinator
from raftkafka.client.offsets import list_offsets
from raftkafka.client.types import OffsetAndMetadata, TopicPartition
from raftkafka.model.api import Request
from raftkafka.model.api.committed_offsets import (
    OffsetCommit,
    OffsetCommitResponse,
    OffsetDelete,
    OffsetDeleteResponse,
    OffsetDeleteTopic,
)
from raftkafka.model.api.consumer_groups import (
    ConsumerGroupDescribe,
    ConsumerGroupDescribeResponse,
    DescribedConsumerGroup,
)
from raftkafka.model.api.group_members import LeaveGroup, LeaveGroupResponse, LeavingMember
from raftkafka.model.api.groups import (
    DeleteGroups,
    DeleteGroupsResponse,
    DescribeGroups,
    DescribeGroupsResponse,
    ListedGroup,
    ListGroups,
    ListGroupsResponse,
)
from raftkafka.model.api.member_software import DescribeMemberSoftware, DescribeMemberSoftwareResponse
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.ids import GroupId, MemberId, NodeId, TimestampMs

_Response = TypeVar("_Response")
_BACKOFF: Final = Backoff(first_s=0.05, max_s=1.0)
_RESETTABLE: Final = ("Empty", "Dead")
_DESCRIBED_AS_CLASSIC: Final = frozenset({ErrorCode.GROUP_ID_NOT_FOUND, ErrorCode.UNSUPPORTED_VERSION})
"""After these errors of ConsumerGroupDescribe, DescribeGroups has the answer."""


class Groups:
    """See `Admin` for the documentation of each method."""

    def __init__(self, *, router: Router, random: Random, timeout_s: float) -> None:
        self._router = router
        self._random = random
        self._timeout_s = timeout_s

    async def list_consumer_groups(self, *, states: Iterable[str] = (), types: Iterable[str] = ()) -> list[ListedGroup]:
        request = ListGroups(states_filter=tuple(states), types_filter=tuple(types))
        answers = await ask_every_broker(
            self._router, request, ListGroupsResponse, what="groups", random=self._random, timeout_s=self._timeout_s
        )
        groups = {group.group_id: group for answer in answers.values() for group in answer.groups}
        return [groups[name] for name in sorted(groups)]

    async def describe_consumer_groups(
        self, group_ids: Iterable[str], *, include_history: bool = False, omit_forbidden: bool = False
    ) -> list[GroupDescription]:
        async def describe(group_id: str) -> GroupDescription | None:
            try:
                return await self._describe(group_id, include_history)
            except ApiError as error:
                if not omit_forbidden or error.code is not ErrorCode.TOPIC_AUTHORIZATION_FAILED:
                    raise
                return None

        return [each for each in await ask_each(describe, group_ids) if each is not None]

    async def _describe(self, group_id: str, include_history: bool) -> GroupDescription:
        coordinator = self._coordinator(group_id)
        found = await self._as_consumer_group(coordinator, GroupId(group_id), include_history)
        if found.error_code not in _DESCRIBED_AS_CLASSIC:
            _raise(found.error_code, found.error_message or f"group {group_id!r}")
            software = await self._software(coordinator, found.group_id) if found.members else {}
            return await described_consumers(found, _node(coordinator), software)
        request = DescribeGroups(groups=(GroupId(group_id),), include_history=include_history)
        response = await self._ask(coordinator, request, DescribeGroupsResponse, lambda it: it.groups[0].error_code)
        (group,) = response.groups
        _raise(group.error_code, group.error_message or f"group {group_id!r}")
        software = await self._software(coordinator, group.group_id) if group.members else {}
        return await described(group, _node(coordinator), software)

    async def _as_consumer_group(
        self, coordinator: Coordinator, group_id: GroupId, include_history: bool
    ) -> DescribedConsumerGroup:
        request = ConsumerGroupDescribe(group_ids=(group_id,), include_history=include_history)
        try:
            response = await self._ask(
                coordinator, request, ConsumerGroupDescribeResponse, lambda it: it.groups[0].error_code
            )
        except ApiError as error:
            if error.code is not ErrorCode.UNSUPPORTED_VERSION:
                raise
            return DescribedConsumerGroup(group_id=group_id, error_code=error.code)  # an older broker
        return response.groups[0]

    async def _software(self, coordinator: Coordinator, group_id: GroupId) -> dict[str, str]:
        """Return each member's client software. Older brokers do not support this request."""
        request = DescribeMemberSoftware(group_id=group_id)
        try:
            response = await self._ask(coordinator, request, DescribeMemberSoftwareResponse, lambda it: it.error_code)
        except ApiError as error:
            if error.code is not ErrorCode.UNSUPPORTED_VERSION:
                raise
            return {}
        return {each.member_id: f"{each.name} {each.version}".strip() for each in response.members}

    async def delete_consumer_groups(self, group_ids: Iterable[str]) -> None:
        for group_id in group_ids:
            request = DeleteGroups(groups_names=(GroupId(group_id),))
            response = await self._ask(
                self._coordinator(group_id), request, DeleteGroupsResponse, lambda answer: answer.results[0].error_code
            )
            code = response.results[0].error_code
            reason = {
                ErrorCode.NON_EMPTY_GROUP: f"group {group_id!r} has members",
                ErrorCode.GROUP_ID_NOT_FOUND: f"there is no group {group_id!r}",
            }
            _raise(code, reason.get(code, f"group {group_id!r}"))

    async def remove_members_from_consumer_group(self, group_id: str, members: Iterable[str] | None) -> list[str]:
        group = await self._describe(group_id, include_history=False)
        if group.state == "Dead":
            raise ApiError(ErrorCode.GROUP_ID_NOT_FOUND, f"there is no group {group_id!r}")
        known = {each.group_instance_id: each for each in group.members if each.group_instance_id}
        known |= {each.member_id: each for each in group.members}
        names = list(known if members is None else members)
        for name in names:
            if name not in known:
                raise ApiError(ErrorCode.UNKNOWN_MEMBER_ID, f"group {group_id!r} has no member {name!r}")
        chosen = {known[name].member_id: known[name].group_instance_id for name in names}
        if not chosen:
            return []
        leaving = [
            LeavingMember(member_id=MemberId(each), group_instance_id=instance, reason="removed by an administrator")
            for each, instance in chosen.items()
        ]
        request = LeaveGroup(group_id=GroupId(group_id), members=tuple(leaving))
        response = await self._ask(self._coordinator(group_id), request, LeaveGroupResponse, lambda it: it.error_code)
        for code in (response.error_code, *(each.error_code for each in response.members)):
            if code is not ErrorCode.UNKNOWN_MEMBER_ID:  # it has left meanwhile, or the request was repeated
                _raise(code, f"group {group_id!r}")
        return list(chosen)

    # Offsets

    async def list_consumer_group_offsets(
        self, group_id: str, partitions: Iterable[TopicPartition] | None = None
    ) -> dict[TopicPartition, OffsetAndMetadata]:
        topics = None if partitions is None else fetched_topics(partitions)
        return await fetch_committed(self._coordinator(group_id), GroupId(group_id), topics, timeout_s=self._timeout_s)

    async def alter_consumer_group_offsets(
        self, group_id: str, offsets: Mapping[TopicPartition, int | OffsetAndMetadata]
    ) -> None:
        if not offsets:
            return
        places = {
            each: place if isinstance(place, OffsetAndMetadata) else OffsetAndMetadata(place)
            for each, place in offsets.items()
        }
        request = OffsetCommit(group_id=GroupId(group_id), topics=offset_topics(places))
        response = await self._ask(self._coordinator(group_id), request, OffsetCommitResponse, _any_code)
        for topic in response.topics:
            for each in topic.partitions:
                if each.error_code is ErrorCode.UNKNOWN_MEMBER_ID:
                    raise ApiError(ErrorCode.NON_EMPTY_GROUP, f"group {group_id!r} has members: stop them first")
                _raise(each.error_code, f"{topic.name}-{each.partition}")

    async def delete_consumer_group_offsets(self, group_id: str, partitions: Iterable[TopicPartition]) -> None:
        topics = tuple(
            OffsetDeleteTopic(name=each.name, partitions=each.partitions) for each in fetched_topics(partitions)
        )
        request = OffsetDelete(group_id=GroupId(group_id), topics=topics)
        response = await self._ask(
            self._coordinator(group_id), request, OffsetDeleteResponse, lambda answer: answer.error_code
        )
        _raise(response.error_code, f"group {group_id!r}")
        for topic in response.topics:
            for each in topic.partitions:
                subscribed = each.error_code is ErrorCode.GROUP_SUBSCRIBED_TO_TOPIC
                why = f"members of group {group_id!r} read it" if subscribed else each.error_code.name
                _raise(each.error_code, f"{topic.name}-{each.partition}: {why}")

    async def reset_consumer_group_offsets(
        self, group_id: str, partitions: Iterable[TopicPartition], reset: OffsetReset, *, dry_run: bool = False
    ) -> dict[TopicPartition, int]:
        wanted = list(dict.fromkeys(TopicPartition(*each) for each in partitions))
        (group,) = await self.describe_consumer_groups([group_id])
        if group.state not in _RESETTABLE:
            raise ApiError(
                ErrorCode.NON_EMPTY_GROUP,
                f"offsets can only be reset while the group is inactive, but group {group_id!r} is {group.state} with "
                f"{len(group.members)} members",
            )
        committed = await self.list_consumer_group_offsets(group_id, wanted) if wanted else {}
        bounds = await self._bounds(wanted, timestamps_of(reset))
        targets = {
            each: target(reset, each, bounds[each], committed[each].offset if each in committed else None)
            for each in wanted
        }
        if not dry_run:
            await self.alter_consumer_group_offsets(group_id, targets)
        return targets

    async def _bounds(
        self, partitions: list[TopicPartition], timestamps: tuple[int, ...]
    ) -> dict[TopicPartition, Bounds]:
        found = await asyncio.gather(
            *(
                list_offsets(self._router, dict.fromkeys(partitions, TimestampMs(timestamp)), timeout_s=self._timeout_s)
                for timestamp in timestamps
            )
        )
        return {
            each: Bounds(
                earliest=found[0][each].offset,
                latest=found[1][each].offset,
                at_time=found[2][each].offset if len(found) > 2 else -1,
            )
            for each in partitions
        }

    # Requests

    def _coordinator(self, group_id: str) -> Coordinator:
        return Coordinator(
            router=self._router,
            group_id=GroupId(group_id),
            backoff=_BACKOFF,
            random=self._random,
            request_timeout_s=self._timeout_s,
        )

    async def _ask(
        self,
        coordinator: Coordinator,
        request: Request,
        kind: type[_Response],
        code_of: Callable[[_Response], ErrorCode],
    ) -> _Response:
        return await coordinator.ask_until(request, kind, code_of, timeout_s=self._timeout_s)


def _node(coordinator: Coordinator) -> NodeId:
    return NodeId(-1) if coordinator.node is None else coordinator.node


def _any_code(response: OffsetCommitResponse) -> ErrorCode:
    codes = (each.error_code for topic in response.topics for each in topic.partitions)
    return next((code for code in codes if code is not ErrorCode.NONE), ErrorCode.NONE)


def _raise(code: ErrorCode, message: str) -> None:
    if code is not ErrorCode.NONE:
        raise ApiError(code, message)
