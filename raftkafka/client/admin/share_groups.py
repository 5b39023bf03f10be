"""The calls of `share_admin.ShareAdministration` to coordinators and leaders, imported on first use."""

from __future__ import annotations

from asyncio.tasks import sleep
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import replace
from typing import NamedTuple

from raftkafka.client.admin.coordinators import CoordinatorCalls, check_inactive, node_of
from raftkafka.client.admin.group_descriptions import GroupDescription, described_consumers
from raftkafka.client.admin.offset_resets import OffsetReset
from raftkafka.client.admin.refusals import check
from raftkafka.client.consumer.group.commits import fetched_topics
from raftkafka.client.offsets import ROWS_MAX, Row, ask_leaders
from raftkafka.client.types import TopicPartition
from raftkafka.model.api import share_groups as api
from raftkafka.model.api.share_state import (
    DescribedSharePartition,
    DescribeSharePartitions,
    DescribeSharePartitionsResponse,
    SharePlace,
)
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.ids import GroupId, PartitionIndex


class ShareOffset(NamedTuple):
    """All records below `start_offset` are finished, and `lag` counts the unfinished ones.

    Both are None before the group's first fetch. The lag is also None while the partition has no leader.
    """

    start_offset: int | None
    lag: int | None
    leader_epoch: int | None


class ShareGroups(CoordinatorCalls):
    """See `Admin` for the documentation of each method."""

    async def describe(self, group_id: str, include_history: bool) -> GroupDescription:
        coordinator = self._coordinator(group_id)
        request = api.ShareGroupDescribe(group_ids=(GroupId(group_id),), include_history=include_history)
        response = await self._ask(coordinator, request, lambda it: it.groups[0].error_code)
        (group,) = response.groups
        if group.error_code is ErrorCode.GROUP_ID_NOT_FOUND:
            group = api.DescribedShareGroup(group_id=group.group_id, group_state="Dead")
        check(group.error_code, group.error_message or f"group {group_id!r}")
        software = await self._software(coordinator, group.group_id) if group.members else {}
        return await described_consumers(group, node_of(coordinator), software)

    async def offsets(
        self, group_id: str, partitions: Iterable[TopicPartition] | None
    ) -> dict[TopicPartition, ShareOffset]:
        topics = None
        if partitions is not None:
            by_topic = fetched_topics(partitions)
            topics = tuple(
                [api.ShareOffsetsTopic(topic_name=each.name, partitions=each.partitions) for each in by_topic]
            )
        request = api.DescribeShareGroupOffsets(
            groups=(api.ShareOffsetsGroup(group_id=GroupId(group_id), topics=topics),)
        )
        response = await self._ask(
            self._coordinator(group_id),
            request,
            lambda it: it.groups[0].error_code,
        )
        (group,) = response.groups
        check(group.error_code, group.error_message or f"group {group_id!r}")
        found: dict[TopicPartition, ShareOffset] = {}
        for topic in group.topics:
            for each in topic.partitions:
                place = TopicPartition(topic.topic_name, each.partition)
                if each.error_code is not ErrorCode.NONE:
                    raise ApiError(each.error_code, each.error_message or str(place))
                found[place] = share_offset(each)
                if not len(found) % ROWS_MAX:
                    await sleep(0)
        return found

    async def partitions(
        self, group_id: str, partitions: Iterable[TopicPartition] | None
    ) -> dict[TopicPartition, DescribedSharePartition]:
        def request(rows: Sequence[Row[int]]) -> DescribeSharePartitions:
            places = [SharePlace(topic_id=topic_id, partition=partition) for topic_id, partition, _, _ in rows]
            return DescribeSharePartitions(group_id=GroupId(group_id), partitions=tuple(places), include_account=True)

        def answers(response: DescribeSharePartitionsResponse) -> tuple[DescribedSharePartition, ...]:
            """The partitions that did not fit into the response are asked for again."""
            return tuple(
                replace(each, error_code=ErrorCode.REQUEST_TIMED_OUT)
                if each.error_code is ErrorCode.MESSAGE_TOO_LARGE
                else each
                for each in response.partitions
            )

        offsets = await self.offsets(group_id, partitions)
        started = {place: 0 for place, each in offsets.items() if each.start_offset is not None}
        found = await ask_leaders(self._router, started, request, answers, timeout_s=self._timeout_s)
        return {place: found[place] for place in started}

    async def alter(self, group_id: str, offsets: Mapping[TopicPartition, int]) -> None:
        by_topic: dict[str, list[api.NewStartOffset]] = {}
        for (name, partition), offset in offsets.items():
            if offset < 0:
                raise ValueError(f"offset {offset} is negative")
            row = api.NewStartOffset(partition=PartitionIndex(partition), start_offset=offset)
            by_topic.setdefault(name, []).append(row)
        if not by_topic:
            return
        topics = [api.NewStartOffsetsTopic(topic_name=name, partitions=tuple(rows)) for name, rows in by_topic.items()]
        request = api.AlterShareGroupOffsets(group_id=GroupId(group_id), topics=tuple(topics))
        response = await self._ask(self._coordinator(group_id), request, lambda it: it.error_code)
        check(response.error_code, _about(f"group {group_id!r}", response.error_message))
        for topic in response.topics:
            for each in topic.partitions:
                check(each.error_code, _about(f"{topic.topic_name}-{each.partition}", each.error_message))

    async def delete_offsets(self, group_id: str, topics: Iterable[str]) -> None:
        request = api.DeleteShareGroupOffsets(group_id=GroupId(group_id), topic_names=tuple(dict.fromkeys(topics)))
        response = await self._ask(self._coordinator(group_id), request, lambda it: it.error_code)
        check(response.error_code, _about(f"group {group_id!r}", response.error_message))
        for each in response.topics:
            check(each.error_code, _about(f"topic {each.topic_name!r}", each.error_message))

    async def reset(
        self, group_id: str, partitions: Iterable[TopicPartition], reset: OffsetReset, *, dry_run: bool
    ) -> dict[TopicPartition, int]:
        wanted = list(dict.fromkeys(TopicPartition(*each) for each in partitions))
        check_inactive(await self.describe(group_id, include_history=False))
        current = {place: each.start_offset for place, each in (await self.offsets(group_id, wanted)).items()}
        targets = await self._targets(wanted, reset, current)
        if not dry_run:
            await self.alter(group_id, targets)
        return targets


def share_offset(row: api.DescribedShareOffset) -> ShareOffset:
    return ShareOffset(_known(row.start_offset), _known(row.lag), _known(row.leader_epoch))


def _known(number: int) -> int | None:
    return None if number < 0 else number


def _about(subject: str, message: str | None) -> str:
    return f"{subject}: {message}" if message else subject
