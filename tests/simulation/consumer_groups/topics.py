"""The topics that the groups read, and the operator who creates, grows and deletes them. They hold no records."""

from __future__ import annotations

import asyncio
import re
from collections import Counter
from random import Random
from typing import Final, NamedTuple

from raftkafka.client import Admin, NewPartitions
from raftkafka.model.errors import RaftKafkaError
from raftkafka.model.ids import TopicId
from tests.simulation.consumer_groups.history import Place
from tests.simulation.world import World

LASTING: Final = ("orders", "payments")
"""Never deleted, so their offsets must stay."""
PASSING: Final = "offers"
"""Created late, and deleted at most once."""
RETURNING: Final = "events"
"""Deleted and created again. Classic members do not read it: they know topics by name, and would confuse the two."""
PARTITIONS_MAX: Final = 6


class Subscription(NamedTuple):
    """The regex is one that Python and RE2 read alike."""

    names: tuple[str, ...]
    regex: str = ""

    def covers(self, name: str) -> bool:
        return name in self.names or bool(self.regex and re.fullmatch(self.regex, name))


def some_subscription(random: Random, *, is_classic: bool) -> Subscription:
    if random.random() < 0.4:
        return Subscription(LASTING)
    if not is_classic and random.random() < 0.4:
        return Subscription(random.choice([(), (), ("payments",)]), random.choice(["o.*", "[a-z]+s", "events|order"]))
    names = (*LASTING, PASSING) if is_classic else (*LASTING, PASSING, RETURNING)
    return Subscription(tuple(sorted(random.sample(names, random.randint(1, 3)))))


class Topics:
    """Clients see the newest metadata of any node, which they would eventually learn from Metadata."""

    def __init__(self, world: World, random: Random, actions: Counter[str], *, are_own: bool = True) -> None:
        self._are_own = are_own
        """The topics of other features are only grown."""
        self.world = world
        self.random = random
        self.actions = actions
        self.deleted_at: dict[TopicId, float] = {}
        self.grown_at: dict[Place, float] = {}
        self.is_changing = True
        self._names: dict[TopicId, str] = {}
        self._has_created_passing = False

    def name_of(self, topic_id: TopicId) -> str:
        """Also of a deleted topic. Empty if it was deleted before any client saw it."""
        if topic_id not in self._names and (topic := self.world.newest_image.topics.get(topic_id)) is not None:
            self._names[topic_id] = topic.name
        return self._names.get(topic_id, "")

    def id_of(self, name: str) -> TopicId | None:
        topic = self.world.newest_image.topic_by_name(name)
        return None if topic is None else topic.topic_id

    def places(self, subscription: Subscription) -> list[Place]:
        image = self.world.newest_image
        found = [image.topic_by_name(name) for name in (*LASTING, PASSING, RETURNING) if subscription.covers(name)]
        return [Place(each.topic_id, at) for each in found if each is not None for at in range(len(each.partitions))]

    def text(self, places: frozenset[Place]) -> str:
        return " ".join(f"{self.name_of(topic)}:{topic.hex()[:4]}-{at}" for topic, at in sorted(places)) or "nothing"

    async def create(self) -> None:
        async with self._admin() as admin:
            for name in (*LASTING, RETURNING) if self._are_own else ():
                await self._create(admin, name)

    async def change(self) -> None:
        """Runs while `is_changing`."""
        names = (*LASTING, PASSING, RETURNING, RETURNING) if self._are_own else LASTING
        mean_pause_s = self.random.choice([0.7, 2.0, 6.0])
        async with self._admin() as admin:
            while self.is_changing:
                await asyncio.sleep(0.2)
                if self.random.random() < 0.2 / mean_pause_s:
                    try:
                        await self._change(admin, self.random.choice(names))
                    except RaftKafkaError as error:
                        self.world.tell(f"the operator is told: {error}")

    async def _change(self, admin: Admin, name: str) -> None:
        topic = self.world.newest_image.topic_by_name(name)
        if topic is None:
            if name != PASSING or not self._has_created_passing:
                self._has_created_passing |= name == PASSING
                await self._create(admin, name)
                self.actions["topics created"] += 1
        elif name not in LASTING and self.random.random() < 0.6:
            self.world.tell(f"the operator deletes {self.name_of(topic.topic_id)}")
            self.deleted_at.setdefault(topic.topic_id, self.world.loop.now)
            await admin.delete_topics([name])
            self.actions["topics deleted"] += 1
        elif len(topic.partitions) < PARTITIONS_MAX:
            self.world.tell(f"the operator adds a partition to {name}")
            self.grown_at.setdefault(Place(topic.topic_id, len(topic.partitions)), self.world.loop.now)
            await admin.create_partitions([NewPartitions(name=name, count=len(topic.partitions) + 1)])
            self.actions["topics grown"] += 1

    async def _create(self, admin: Admin, name: str) -> None:
        self.world.tell(f"the operator creates {name}")
        await admin.create_topic(name, num_partitions=self.random.randint(1, 4), replication_factor=1)

    def _admin(self) -> Admin:
        return Admin(self.world.bootstrap, random=Random(self.random.getrandbits(64)), default_api_timeout_ms=2_000)
