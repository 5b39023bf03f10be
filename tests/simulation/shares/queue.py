"""What the clients of the share group have in common."""

from __future__ import annotations

import asyncio
from collections import Counter
from dataclasses import dataclass, field
from random import Random
from typing import Any, Final

from raftkafka.metadata.image import Topic
from raftkafka.model.api import Request
from raftkafka.model.api.groups import KEY_TYPE_GROUP
from raftkafka.model.errors import RaftKafkaError
from raftkafka.model.ids import GroupId
from tests.simulation.consumer_groups.group import MOVED
from tests.simulation.shares.history import ShareHistory, Stored
from tests.simulation.transactions import client
from tests.simulation.world import World

GROUP: Final = GroupId("workers")
TOPIC: Final = client.TOPIC
LETTERS_TOPIC: Final = f"dlq.{TOPIC}"
PARTITIONS_MAX: Final = 3
SOURCE_HEADER: Final = "trace"
"""A record without a transaction has its value in this header too."""


@dataclass(kw_only=True, eq=False)
class Queue:
    """`mischief` scales how often applications misbehave."""

    world: World
    history: ShareHistory
    mischief: float
    actions: Counter[str] = field(default_factory=Counter)
    has_had_member: bool = False
    is_closed: bool = False
    """The operator needs an empty group, so workers send no heartbeats."""
    is_calm: bool = False
    """The faults have ended. Producers stop, and a worker accepts every record."""

    @property
    def now(self) -> float:
        return self.world.loop.now

    @property
    def topic(self) -> Topic:
        """In the newest metadata of any node, which a client would eventually learn from Metadata."""
        topic = self.world.newest_image.topic_by_name(TOPIC)
        assert topic is not None
        return topic

    def undone(self) -> list[str]:
        """Describes the partitions whose stored state has unfinished records."""
        found = []
        for partition in range(len(self.topic.partitions)):
            state, end = (self.history.states[partition] or [Stored(0)])[-1], len(self.history.logs[partition])
            if state.start_offset < end:
                found.append(f"{partition} is at {state.start_offset} of {end}")
        return found

    def note_leaders(self) -> None:
        if (topic := self.world.newest_image.topic_by_name(TOPIC)) is not None:
            led = [each for each in self.world.history.led if each.partition[0] == topic.topic_id]
            self.history.leaders = {(each.partition[1], each.leader_epoch): each.node for each in led}

    def misbehaves(self, random: Random, chance: float) -> bool:
        return not self.is_calm and random.random() < chance * self.mischief

    def tell(self, text: str) -> None:
        """Unlike `World.tell`, it leaves the run's hash alone, so a caller may skip it if nobody reads the story."""
        if self.world.readable:
            self.world.story.append(f"{self.now - 1_000:10.4f}  {text}")

    def links(self, random: Random, *, kafka: bool) -> client.Links:
        return client.Links(self.world, client.Kind(kafka, 2), random)


class Coordinator:
    """A client's connection to the group's coordinator."""

    def __init__(self, links: client.Links) -> None:
        self.links = links
        self._node_id = -1

    async def ask(self, request: Request) -> Any:
        """The response; None, after a back-off, if it is lost or the coordinator has moved."""
        try:
            if self._node_id < 0:
                self._node_id = await self.links.coordinator(GROUP, KEY_TYPE_GROUP)
            if self._node_id >= 0:
                response = await self.links.ask(self._node_id, request)
                [outcome] = getattr(response, "groups", [response])
                if outcome.error_code not in MOVED:
                    return outcome
        except RaftKafkaError:
            pass
        self._node_id = -1
        await asyncio.sleep(self.links.random.uniform(0.05, 0.3))
        return None
