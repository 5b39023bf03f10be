"""Reads the members and offsets of thousands of groups, with many groups in each request.

It does not wait for a coordinator that fails or has moved. What it could not read is None.
"""

from __future__ import annotations

import asyncio
from asyncio.tasks import sleep
from collections import defaultdict
from collections.abc import Awaitable, Callable, Sequence
from contextlib import suppress
from typing import Final, NamedTuple, Protocol

from raftkafka.client.admin.coordinators import CoordinatorCalls
from raftkafka.client.admin.every_broker import ask_every_broker
from raftkafka.client.admin.group_descriptions import CLASSIC, SHARE, MemberDescription, described, described_consumers
from raftkafka.client.admin.group_lag import Offsets
from raftkafka.client.admin.share_groups import share_offset
from raftkafka.client.connection.coordinator import PURPOSE
from raftkafka.client.offsets import ROWS_MAX
from raftkafka.client.types import OffsetAndMetadata, TopicPartition
from raftkafka.model.api import Request, Response, share_groups
from raftkafka.model.api.committed_offsets import OffsetFetch, OffsetFetchGroup
from raftkafka.model.api.consumer_groups import ConsumerGroupDescribe
from raftkafka.model.api.groups import DescribeGroups, ListedGroup, ListGroups
from raftkafka.model.errors import ApiError, ErrorCode, RaftKafkaError
from raftkafka.model.ids import GroupId, NodeId

FIRST_GROUPS: Final = 25
GROUPS_MAX: Final = 400
"""Of one request. After the first, a request names as many groups as are likely to have `ROWS_MAX` rows."""
WAIT_S: Final = 4.0


class Located(NamedTuple):
    """A group, and the broker that has listed it."""

    group: ListedGroup
    coordinator: NodeId


class Surveyed(NamedTuple):
    """`is_hidden`: its members read a topic that the user may not describe, so they are None."""

    located: Located
    members: tuple[MemberDescription, ...] | None
    offsets: Offsets | None
    is_hidden: bool


class _Row(Protocol):
    @property
    def group_id(self) -> GroupId: ...

    @property
    def error_code(self) -> ErrorCode: ...


_Names = tuple[GroupId, ...]


class GroupSurvey(CoordinatorCalls):
    async def locate(self) -> tuple[list[Located], bool]:
        """The groups, and whether those are all. Raises ApiError as `ask_every_broker`."""
        gaps: list[ApiError] = []
        answers = await ask_every_broker(
            self._router,
            ListGroups(),
            what="groups",
            random=self._random,
            timeout_s=self._timeout_s,
            on_offline=gaps.append,
        )
        found = {each.group_id: Located(each, node) for node, answer in answers.items() for each in answer.groups}
        return list(found.values()), not gaps

    async def survey(self, groups: Sequence[Located]) -> list[Surveyed]:
        """In the order of `groups`."""
        alike: dict[tuple[NodeId, str], list[ListedGroup]] = defaultdict(list)
        for group, node in groups:
            alike[node, group.group_type].append(group)
        members: dict[str, tuple[MemberDescription, ...] | None] = {}
        offsets: dict[str, Offsets] = {}

        async def read(node: NodeId, kind: str, listed: list[ListedGroup]) -> None:
            members.update({each.group_id: () for each in listed if each.group_state == "Empty"})
            names = [each.group_id for each in listed]
            with suppress(RaftKafkaError, TimeoutError):
                members.update(await self._members(node, kind, [each for each in names if each not in members]))
                offsets.update(await (self._start_offsets if kind == SHARE else self._commits)(node, names))

        await asyncio.gather(*[read(*key, listed) for key, listed in alike.items()])
        found = []
        for count, each in enumerate(groups, 1):
            name = each.group.group_id
            found.append(Surveyed(each, members.get(name), offsets.get(name), members.get(name, ()) is None))
            if not count % ROWS_MAX:
                await sleep(0)
        return found

    async def _members(
        self, node: NodeId, kind: str, names: list[GroupId]
    ) -> dict[str, tuple[MemberDescription, ...] | None]:
        """None for a hidden group."""
        found: dict[str, tuple[MemberDescription, ...] | None] = {}

        async def read(some: _Names) -> tuple[int, int]:
            if kind == CLASSIC:
                classic = (await self._once(node, DescribeGroups(groups=some))).groups
                groups = [await described(each, node, {}) for each in classic if not each.error_code]
                rows: Sequence[_Row] = classic
            else:
                rows = newer = (
                    (await self._once(node, share_groups.ShareGroupDescribe(group_ids=some))).groups
                    if kind == SHARE
                    else (await self._once(node, ConsumerGroupDescribe(group_ids=some))).groups
                )
                groups = [await described_consumers(each, node, {}) for each in newer if not each.error_code]
            found.update({it.group_id: None for it in rows if it.error_code is ErrorCode.TOPIC_AUTHORIZATION_FAILED})
            found.update({each.group_id: each.members for each in groups})
            return _answered(rows), sum([1 + len(it.partitions) for each in groups for it in each.members])

        await _in_portions(names, read)
        return found

    async def _commits(self, node: NodeId, names: list[GroupId]) -> dict[str, Offsets]:
        found: dict[str, Offsets] = {}

        async def read(some: _Names) -> tuple[int, int]:
            request = OffsetFetch(groups=tuple([OffsetFetchGroup(group_id=each) for each in some]))
            rows, count = (await self._once(node, request)).groups, 0
            for group in [each for each in rows if not each.error_code]:
                committed = {}
                for topic in group.topics:
                    for each in topic.partitions:
                        place = TopicPartition(topic.name, each.partition)
                        committed[place] = OffsetAndMetadata(each.committed_offset, "", each.committed_leader_epoch)
                        if not (count := count + 1) % ROWS_MAX:
                            await sleep(0)
                found[group.group_id] = Offsets(committed, {})
            return _answered(rows), count

        await _in_portions(names, read)
        return found

    async def _start_offsets(self, node: NodeId, names: list[GroupId]) -> dict[str, Offsets]:
        found: dict[str, Offsets] = {}

        async def read(some: _Names) -> tuple[int, int]:
            asked = tuple([share_groups.ShareOffsetsGroup(group_id=each, topics=None) for each in some])
            rows, count = (await self._once(node, share_groups.DescribeShareGroupOffsets(groups=asked))).groups, 0
            for group in [each for each in rows if not each.error_code]:
                shared = {}
                for topic in group.topics:
                    for each in topic.partitions:
                        shared[TopicPartition(topic.topic_name, each.partition)] = share_offset(each)
                        if not (count := count + 1) % ROWS_MAX:
                            await sleep(0)
                found[group.group_id] = Offsets({}, shared)
            return _answered(rows), count

        await _in_portions(names, read)
        return found

    async def _once[Reply: Response](self, node: NodeId, request: Request[Reply]) -> Reply:
        async with asyncio.timeout(WAIT_S):
            channel = await self._router.channel(node, purpose=PURPOSE)
            return await channel.request(request, timeout_s=self._timeout_s)


async def _in_portions(names: list[GroupId], read: Callable[[_Names], Awaitable[tuple[int, int]]]) -> None:
    """`read` returns how many of its groups were answered, and how many rows those have."""
    at, size = 0, FIRST_GROUPS
    while at < len(names):
        answered, rows = await read(tuple(names[at : at + size]))
        at += max(1, answered)
        size = max(1, min(GROUPS_MAX, answered * ROWS_MAX // max(1, rows)))


def _answered(rows: Sequence[_Row]) -> int:
    """The groups that did not fit into a response come last."""
    return sum([each.error_code is not ErrorCode.MESSAGE_TOO_LARGE for each in rows])
