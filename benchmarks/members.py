"""Members of consumer groups (KIP-848), each on its own connection. They obey the interval in the broker's responses."""

from __future__ import annotations

import asyncio
import random
import uuid
from collections.abc import AsyncIterator, Sequence
from contextlib import asynccontextmanager
from typing import Any, Final

from benchmarks.stalls.links import Link, checked, demand
from benchmarks.stalls.scene import PATIENCE_MS
from raftkafka.model.api.consumer_groups import (
    JOIN_EPOCH,
    ConsumerGroupDescribe,
    ConsumerGroupHeartbeat,
    TopicPartitions,
)
from raftkafka.model.errors import ErrorCode

_RETRIED: Final = (
    ErrorCode.COORDINATOR_LOAD_IN_PROGRESS,
    ErrorCode.COORDINATOR_NOT_AVAILABLE,
    ErrorCode.NOT_COORDINATOR,
)
_RETRY_S: Final = 0.5


def join(group_id: str, **subscription: Any) -> ConsumerGroupHeartbeat:
    """The first heartbeat of a new member."""
    return ConsumerGroupHeartbeat(
        group_id=group_id,
        member_id=uuid.uuid4().hex[:22],
        member_epoch=JOIN_EPOCH,
        rebalance_timeout_ms=PATIENCE_MS,
        topic_partitions=(),
        **subscription,
    )


def assigned(response: dict[str, Any]) -> tuple[TopicPartitions, ...] | None:
    rows = response["assignment"]
    if rows is None:
        return None
    return tuple([TopicPartitions(**each) for each in (rows["topic_partitions"] if type(rows) is dict else rows)])


class Member:
    """Reports a new assignment at once, as Kafka's clients do. `request` is its next heartbeat."""

    def __init__(self, link: Link, request: ConsumerGroupHeartbeat) -> None:
        self.link = link
        self.request = request
        self.owned: tuple[TopicPartitions, ...] = ()
        self.heartbeats = 0
        self.interval_s = 0.0
        self._exchanged = (b"", b"")  # the last frames; an idle member need not encode and decode them again

    async def beat(self) -> float:
        """Send one heartbeat, and return the seconds until the next."""
        sent = self._exchanged[0] or self.link.encode(self.request)
        [received] = await self.link.exchange([sent])
        self.heartbeats += 1
        if (sent, received) == self._exchanged:
            return self.interval_s
        response = checked(self.link.decode(self.request, received), _RETRIED)
        if response["error_code"]:
            return _RETRY_S
        before, rows = self.request, assigned(response)
        is_new = rows is not None and rows != self.owned
        self.owned, self.interval_s = rows if is_new else self.owned, response["heartbeat_interval_ms"] / 1000
        self.request = ConsumerGroupHeartbeat(
            group_id=before.group_id,
            member_id=before.member_id,
            member_epoch=response["member_epoch"],
            topic_partitions=rows if is_new else None,
        )
        self._exchanged = (sent, received) if self.request == before else (b"", b"")
        return 0 if is_new else self.interval_s

    async def run(self, after_s: float) -> None:
        while True:
            await asyncio.sleep(after_s)
            after_s = await self.beat()


async def are_stable(members: Sequence[Member], observer: Link, partitions: int) -> bool:
    """Whether the broker calls each group Stable, and its members own each of `partitions` exactly once."""
    groups: dict[str, list[Member]] = {}
    for each in members:
        groups.setdefault(each.request.group_id, []).append(each)
    # Describing costs the node time, so the members are asked first.
    if not all(_agree(group, partitions) for group in groups.values()):
        return False
    described = (await observer.ask(ConsumerGroupDescribe(group_ids=tuple(groups))))["groups"]
    return all(each["group_state"] == "Stable" for each in described) and all(
        _agree(group, partitions) for group in groups.values()
    )


def _agree(members: Sequence[Member], partitions: int) -> bool:
    epoch = members[0].request.member_epoch
    if not epoch or any(each.request.member_epoch != epoch or each.request.topic_partitions for each in members):
        return False
    owned = [(row.topic_id, index) for each in members for row in each.owned for index in row.partitions]
    demand(len(owned) == len(set(owned)), "a partition has two owners")
    return len(owned) == partitions


@asynccontextmanager
async def running(members: Sequence[Member], *, within_s: float = 0) -> AsyncIterator[None]:
    """The members begin at random times within `within_s`. Their connections are not usable afterwards."""
    async with asyncio.TaskGroup() as group:
        tasks = [group.create_task(each.run(random.uniform(0, within_s))) for each in members]
        yield
        for task in tasks:
            task.cancel()
