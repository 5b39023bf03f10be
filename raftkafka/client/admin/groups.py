"""The implementation of `group_admin.GroupAdministration`, imported on first use."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import Final

from raftkafka.client.admin.coordinators import CoordinatorCalls, check_inactive, node_of
from raftkafka.client.admin.every_broker import OnOffline, ask_every_broker
from raftkafka.client.admin.group_descriptions import SHARE, GroupDescription, described, described_consumers
from raftkafka.client.admin.offset_resets import OffsetReset
from raftkafka.client.admin.refusals import check
from raftkafka.client.admin.share_groups import ShareGroups
from raftkafka.client.consumer.group.commits import fetch_committed, fetched_topics, offset_topics
from raftkafka.client.consumer.group.coordinator import Coordinator
from raftkafka.client.types import OffsetAndMetadata, TopicPartition
from raftkafka.model.api.committed_offsets import (
    OffsetCommit,
    OffsetCommitResponse,
    OffsetDelete,
    OffsetDeleteTopic,
)
from raftkafka.model.api.consumer_groups import (
    ConsumerGroupDescribe,
    DescribedConsumerGroup,
)
from raftkafka.model.api.group_members import LeaveGroup, LeavingMember
from raftkafka.model.api.groups import (
    DeleteGroups,
    DescribeGroups,
    ListedGroup,
    ListGroups,
)
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.ids import GroupId, MemberId
from raftkafka.model.redrives import redriven_group, why_progress_stays

_DESCRIBED_AS_CLASSIC: Final = frozenset({ErrorCode.GROUP_ID_NOT_FOUND, ErrorCode.UNSUPPORTED_VERSION})
"""After these errors of ConsumerGroupDescribe, DescribeGroups has the answer. The second means that the protocol is off."""


class Groups(CoordinatorCalls):
    """See `Admin` for the documentation of each method."""

    async def list_groups(
        self, *, states: Iterable[str], types: Iterable[str], on_offline: OnOffline | None
    ) -> list[ListedGroup]:
        request = ListGroups(states_filter=tuple(states), types_filter=tuple(types))
        answers = await ask_every_broker(
            self._router,
            request,
            what="groups",
            random=self._random,
            timeout_s=self._timeout_s,
            on_offline=on_offline,
        )
        groups = {group.group_id: group for answer in answers.values() for group in answer.groups}
        return [groups[name] for name in sorted(groups)]

    async def describe_any(self, group_id: str, include_history: bool) -> GroupDescription:
        found = await self.describe(group_id, include_history)
        if found.state != "Dead":
            return found
        shares = ShareGroups(router=self._router, random=self._random, timeout_s=self._timeout_s)
        try:
            shared = await shares.describe(group_id, include_history)
        except ApiError as error:
            if error.code is not ErrorCode.INVALID_GROUP_ID:
                raise
            return found
        return found if shared.state == "Dead" else shared

    async def describe(self, group_id: str, include_history: bool) -> GroupDescription:
        coordinator = self._coordinator(group_id)
        found = await self._as_consumer_group(coordinator, GroupId(group_id), include_history)
        if found.error_code not in _DESCRIBED_AS_CLASSIC:
            check(found.error_code, found.error_message or f"group {group_id!r}")
            software = await self._software(coordinator, found.group_id) if found.members else {}
            return await described_consumers(found, node_of(coordinator), software)
        request = DescribeGroups(groups=(GroupId(group_id),), include_history=include_history)
        response = await self._ask(coordinator, request, lambda it: it.groups[0].error_code)
        (group,) = response.groups
        check(group.error_code, group.error_message or f"group {group_id!r}")
        software = await self._software(coordinator, group.group_id) if group.members else {}
        return await described(group, node_of(coordinator), software)

    async def _as_consumer_group(
        self, coordinator: Coordinator, group_id: GroupId, include_history: bool
    ) -> DescribedConsumerGroup:
        request = ConsumerGroupDescribe(group_ids=(group_id,), include_history=include_history)
        response = await self._ask(coordinator, request, lambda it: it.groups[0].error_code)
        return response.groups[0]

    async def delete_groups(self, group_ids: Iterable[str]) -> None:
        # A group that keeps the progress of redrives can be deleted only after its owner.
        for group_id in sorted(group_ids, key=lambda each: redriven_group(each) is not None):
            request = DeleteGroups(groups_names=(GroupId(group_id),))
            response = await self._ask(
                self._coordinator(group_id), request, lambda answer: answer.results[0].error_code
            )
            code = response.results[0].error_code
            reason = {
                ErrorCode.NON_EMPTY_GROUP: f"group {group_id!r} has members",
                ErrorCode.GROUP_ID_NOT_FOUND: f"there is no group {group_id!r}",
                ErrorCode.POLICY_VIOLATION: why_progress_stays(group_id),
            }
            check(code, reason.get(code, f"group {group_id!r}"))

    async def remove_members_from_consumer_group(self, group_id: str, members: Iterable[str] | None) -> list[str]:
        group = await self.describe_any(group_id, include_history=False)
        if group.group_type == SHARE:
            raise ApiError(
                ErrorCode.GROUP_ID_NOT_FOUND,
                f"group {group_id!r} is a share group: a member's records are released when its process ends",
            )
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
        response = await self._ask(self._coordinator(group_id), request, lambda it: it.error_code)
        for code in (response.error_code, *(each.error_code for each in response.members)):
            if code is not ErrorCode.UNKNOWN_MEMBER_ID:  # it has left meanwhile, or the request was repeated
                check(code, f"group {group_id!r}")
        return list(chosen)

    # Offsets

    async def list_consumer_group_offsets(
        self, group_id: str, partitions: Iterable[TopicPartition] | None = None, *, include_negative: bool = False
    ) -> dict[TopicPartition, OffsetAndMetadata]:
        topics = None if partitions is None else fetched_topics(partitions)
        return await fetch_committed(
            self._coordinator(group_id),
            GroupId(group_id),
            topics,
            timeout_s=self._timeout_s,
            include_negative=include_negative,
        )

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
        response = await self._ask(self._coordinator(group_id), request, _any_code)
        for topic in response.topics:
            for each in topic.partitions:
                if each.error_code is ErrorCode.UNKNOWN_MEMBER_ID:
                    raise ApiError(ErrorCode.NON_EMPTY_GROUP, f"group {group_id!r} has members: stop them first")
                check(each.error_code, f"{topic.name}-{each.partition}")

    async def delete_consumer_group_offsets(self, group_id: str, partitions: Iterable[TopicPartition]) -> None:
        topics = tuple(
            OffsetDeleteTopic(name=each.name, partitions=each.partitions) for each in fetched_topics(partitions)
        )
        request = OffsetDelete(group_id=GroupId(group_id), topics=topics)
        response = await self._ask(self._coordinator(group_id), request, lambda answer: answer.error_code)
        check(response.error_code, f"group {group_id!r}")
        for topic in response.topics:
            for each in topic.partitions:
                subscribed = each.error_code is ErrorCode.GROUP_SUBSCRIBED_TO_TOPIC
                why = f"members of group {group_id!r} read it" if subscribed else each.error_code.name
                check(each.error_code, f"{topic.name}-{each.partition}: {why}")

    async def reset_consumer_group_offsets(
        self, group_id: str, partitions: Iterable[TopicPartition], reset: OffsetReset, *, dry_run: bool = False
    ) -> dict[TopicPartition, int]:
        wanted = list(dict.fromkeys(TopicPartition(*each) for each in partitions))
        group = await self.describe_any(group_id, include_history=False)
        if group.group_type == SHARE:
            raise ApiError(ErrorCode.GROUP_ID_NOT_FOUND, f"group {group_id!r} is a share group")
        check_inactive(group)
        committed = await self.list_consumer_group_offsets(group_id, wanted) if wanted else {}
        targets = await self._targets(wanted, reset, {place: each.offset for place, each in committed.items()})
        if not dry_run:
            await self.alter_consumer_group_offsets(group_id, targets)
        return targets


def _any_code(response: OffsetCommitResponse) -> ErrorCode:
    codes = (each.error_code for topic in response.topics for each in topic.partitions)
    return next((code for code in codes if code is not ErrorCode.NONE), ErrorCode.NONE)
