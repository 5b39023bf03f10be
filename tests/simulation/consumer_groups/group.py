"""What the clients of one group share, and their connection to its coordinator."""

from __future__ import annotations

import asyncio
from collections import Counter
from dataclasses import dataclass, field
from itertools import count
from random import Random
from typing import Any, Final

from raftkafka.model.api import Request
from raftkafka.model.api.groups import KEY_TYPE_GROUP
from raftkafka.model.errors import ErrorCode, RaftKafkaError
from raftkafka.model.ids import GroupId
from tests.simulation.consumer_groups.history import GroupHistory
from tests.simulation.consumer_groups.topics import Topics
from tests.simulation.transactions.client import Kind, Links
from tests.simulation.world import World

MOVED: Final = frozenset(
    {ErrorCode.NOT_COORDINATOR, ErrorCode.COORDINATOR_NOT_AVAILABLE, ErrorCode.COORDINATOR_LOAD_IN_PROGRESS}
)
"""The client finds the coordinator again. The request may have taken effect."""


@dataclass(kw_only=True, eq=False)
class Group:
    """`loss_chance` is for a response that arrives too late, `mischief` scales how often applications misbehave."""

    group_id: GroupId
    world: World
    topics: Topics
    history: GroupHistory
    actions: Counter[str]
    session_s: float
    rebalance_s: float
    loss_chance: float
    mischief: float
    has_transactions: bool
    is_calm: bool = False
    """The faults have ended: no response is lost, and no application begins to misbehave."""
    offsets: count[int] = field(default_factory=lambda: count(1))

    @property
    def now(self) -> float:
        return self.world.loop.now

    def misbehaves(self, random: Random, chance: float) -> bool:
        return not self.is_calm and random.random() < chance * self.mischief


class Link:
    """A connection to the coordinator of a group or a transactional id, in Kafka's protocol or the native one."""

    def __init__(self, group: Group, random: Random, *, kafka: bool, key: tuple[str, int] | None = None) -> None:
        self._group = group
        self._random = random
        self._links = Links(group.world, Kind(kafka, 2), random)
        self._key = key or (group.group_id, KEY_TYPE_GROUP)
        self._node_id = -1

    async def find(self) -> None:
        """Wait until a node names a coordinator."""
        while self._node_id < 0:
            try:
                self._node_id = await self._links.coordinator(*self._key)
            except RaftKafkaError:
                self._node_id = -1
            if self._node_id < 0:
                await self._back_off()

    async def ask(self, request: Request, *, timeout_s: float = 1.5) -> Any:
        """The response, or None if it is lost."""
        group = self._group
        await self.find()
        try:
            response = await self._links.ask(self._node_id, request, timeout_s=timeout_s)
        except RaftKafkaError:
            await self.look_again()
            return None
        weight = 1 if getattr(response, "assignment", None) is None else 3  # the loss of these matters most
        if not group.is_calm and self._random.random() < weight * group.loss_chance:
            group.actions["responses dropped"] += 1
            await asyncio.sleep(self._random.uniform(0, 0.3))
            return None
        return response

    async def look_again(self) -> None:
        self._node_id = -1
        await self._back_off()

    def close(self) -> None:
        self._links.close()

    async def _back_off(self) -> None:
        await asyncio.sleep(self._random.uniform(0.1, 0.3))
