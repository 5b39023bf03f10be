"""What the calls about consumer groups and share groups have in common.

Each call looks up the group's coordinator, and repeats the lookup if the coordinator moves.
"""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable, Iterable, Mapping
from random import Random
from typing import Final

from raftkafka.client.admin.group_descriptions import GroupDescription
from raftkafka.client.admin.many import ask_each
from raftkafka.client.admin.offset_resets import Bounds, OffsetReset, target, timestamps_of
from raftkafka.client.connection.router import Router
from raftkafka.client.consumer.group.coordinator import Coordinator
from raftkafka.client.offsets import list_offsets
from raftkafka.client.types import TopicPartition
from raftkafka.model.api import Request, Response
from raftkafka.model.api.member_software import DescribeMemberSoftware
from raftkafka.model.backoff import Backoff
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.ids import GroupId, NodeId, TimestampMs

_BACKOFF: Final = Backoff(first_s=0.05, max_s=1.0)


class CoordinatorCalls:
    def __init__(self, *, router: Router, random: Random, timeout_s: float) -> None:
        self._router = router
        self._random = random
        self._timeout_s = timeout_s

    def _coordinator(self, group_id: str) -> Coordinator:
        return Coordinator(
            router=self._router,
            group_id=GroupId(group_id),
            backoff=_BACKOFF,
            random=self._random,
            request_timeout_s=self._timeout_s,
        )

    async def _ask[Reply: Response](
        self,
        coordinator: Coordinator,
        request: Request[Reply],
        code_of: Callable[[Reply], ErrorCode],
    ) -> Reply:
        return await coordinator.ask_until(request, code_of, timeout_s=self._timeout_s)

    async def _software(self, coordinator: Coordinator, group_id: GroupId) -> dict[str, str]:
        """Return each member's client software."""
        response = await self._ask(coordinator, DescribeMemberSoftware(group_id=group_id), lambda it: it.error_code)
        return {each.member_id: f"{each.name} {each.version}".strip() for each in response.members}

    async def _targets(
        self, partitions: list[TopicPartition], reset: OffsetReset, current: Mapping[TopicPartition, int | None]
    ) -> dict[TopicPartition, int]:
        """The offsets that the reset leads to from the `current` ones."""
        found = await asyncio.gather(
            *(
                list_offsets(self._router, dict.fromkeys(partitions, TimestampMs(timestamp)), timeout_s=self._timeout_s)
                for timestamp in timestamps_of(reset)
            )
        )
        bounds = {
            each: Bounds(
                earliest=found[0][each].offset,
                latest=found[1][each].offset,
                at_time=found[2][each].offset if len(found) > 2 else -1,
            )
            for each in partitions
        }
        return {each: target(reset, each, bounds[each], current.get(each)) for each in partitions}


async def describe_each(
    describe: Callable[[str], Awaitable[GroupDescription]], group_ids: Iterable[str], *, omit_forbidden: bool
) -> list[GroupDescription]:
    async def permitted(group_id: str) -> GroupDescription | None:
        try:
            return await describe(group_id)
        except ApiError as error:
            if not omit_forbidden or error.code is not ErrorCode.TOPIC_AUTHORIZATION_FAILED:
                raise
            return None

    return [each for each in await ask_each(permitted, group_ids) if each is not None]


def check_inactive(group: GroupDescription) -> None:
    """Raises ApiError: NON_EMPTY_GROUP."""
    if group.state not in ("Empty", "Dead"):
        raise ApiError(
            ErrorCode.NON_EMPTY_GROUP,
            f"offsets can only be reset while the group is inactive, but group {group.group_id!r} is {group.state} with "
            f"{len(group.members)} members",
        )


def node_of(coordinator: Coordinator) -> NodeId:
    return NodeId(-1) if coordinator.node is None else coordinator.node
