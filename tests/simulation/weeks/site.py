"""The cluster as its clients and its operator see it: requests that are repeated until they succeed, and absent nodes."""

from __future__ import annotations

import asyncio
from collections import Counter
from collections.abc import Awaitable, Callable
from itertools import count
from random import Random
from typing import Any, Final

from raftkafka.client import Admin, NewTopic, TopicPartition
from raftkafka.model.api import Request
from raftkafka.model.errors import ApiError, ErrorCode, RaftKafkaError
from tests.simulation import health
from tests.simulation.network import CLIENTS
from tests.simulation.run import StuckError, until_none
from tests.simulation.transactions.client import Kind, Links
from tests.simulation.weeks.calendar import DAY_MS, Calendar
from tests.simulation.weeks.model import Model
from tests.simulation.world import SimNode, World

ABSENCES: Final = ("stop", "kill", "power", "isolate", "pause")
PATIENCE_S: Final = 30.0


class Site:
    """At most one node is away, so every request must succeed in the end."""

    def __init__(self, world: World, random: Random, actions: Counter[str]) -> None:
        self.world, self.random, self.actions = world, random, actions
        self.calendar = Calendar(world)
        self.model = Model()
        self.numbers = count(1)
        self.links = Links(world, Kind(False, 2), self.new_random())
        self.kafka_links = Links(world, Kind(True, 2), self.new_random())
        self.away: SimNode | None = None
        self.found: dict[str, list[str]] = {}
        """The violations of each rule."""
        self._absence = ""

    @property
    def present(self) -> list[SimNode]:
        return [each for each in self.world.nodes.values() if each is not self.away]

    def new_random(self) -> Random:
        return Random(self.random.getrandbits(64))

    def did(self, action: str, details: object = "") -> None:
        self.actions[action] += 1
        self.world.tell(f"== {action} {details}")

    def fail(self, rule: str, text: str) -> None:
        self.found.setdefault(rule, []).append(f"{rule}: on day {self.calendar.moved_ms // DAY_MS}, {text}")
        self.world.tell(f"!! {rule}: {text}")

    # Requests

    async def insist[T](self, what: object, attempt: Callable[[], Awaitable[T]], *enough: ErrorCode) -> T | None:
        """Repeat until `attempt` returns, or fails with one of the errors `enough`. Raises StuckError."""
        deadline = self.world.loop.now + PATIENCE_S
        while True:
            try:
                return await attempt()
            except RaftKafkaError as error:
                if isinstance(error, ApiError) and error.code in enough:
                    return None
                if self.world.loop.now >= deadline:
                    raise StuckError(f"{what} fails for {PATIENCE_S:g} s: {error!r}") from error
            await asyncio.sleep(0.1)

    def topic(self, name: str) -> Any:
        """The topic in the newest metadata of any node."""
        return self.world.newest_image.topic_by_name(name)

    def end(self, name: str) -> int:
        """The highest high watermark that any leader of the topic has had."""
        return self.world.committed.get((self.topic(name).topic_id, 0), 0)

    def leader(self, name: str) -> int:
        """Raises ApiError unless the leader is present."""
        return self._reachable(self.links.leader(0, name))

    async def at_coordinator(self, key: str, key_type: int, request: Request) -> Any:
        """One attempt. Raises RaftKafkaError."""
        name = ("__consumer_offsets", "__transaction_state")[key_type]
        if self.topic(name) is None:
            await self.links.coordinator(key, key_type)  # This creates the topic.
        return await self.links.ask(self.leader(name), request)

    def _reachable(self, node_id: int) -> int:
        if node_id < 0 or self.world.nodes[node_id] is self.away:
            raise ApiError(ErrorCode.LEADER_NOT_AVAILABLE, "the leader is away")
        return node_id

    def admin(self, timeout_ms: int = 2_000) -> Admin:
        servers = [f"{each.host}:9092" for each in self.present]
        return Admin(servers, random=self.new_random(), default_api_timeout_ms=timeout_ms, connect_timeout_ms=200)

    async def administer[T](self, what: str, call: Callable[[Admin], Awaitable[T]], *enough: ErrorCode) -> T | None:
        async with self.admin() as admin:
            return await self.insist(what, lambda: call(admin), *enough)

    async def create(self, name: str, configs: dict[str, str] | None = None) -> None:
        """An absent node gets a replica too, but not the first."""
        replicas = [each.node_id for each in self.random.sample(self.present, len(self.present))]
        replicas += [each for each in self.world.nodes if each not in replicas]
        topic = NewTopic(name=name, assignments=((0, tuple(replicas)),), configs=tuple((configs or {}).items()))
        await self.administer(f"creating {name}", lambda it: it.create_topics([topic]), ErrorCode.TOPIC_ALREADY_EXISTS)

    # Nodes

    def leave(self, node: SimNode, absence: str) -> None:
        world = self.world
        self.away, self._absence = node, absence
        world.note_fault(absence)
        self.did("departures", f"of {node.host}: {absence}")
        match absence:
            case "stop":
                world.stop(node.node_id)
            case "kill":
                world.kill(node.node_id)
            case "power":
                world.cut_power(node.node_id, self.random.choice(["none", "some", "reordered"]))
            case "isolate":
                world.network.sever(self._ways(node))
            case "pause":
                world.pause(node.node_id)

    def _ways(self, node: SimNode) -> list[tuple[str, str]]:
        others = [CLIENTS, *[each.host for each in self.world.nodes.values() if each is not node]]
        return [way for other in others for way in ((node.host, other), (other, node.host))]

    async def bring_back(self) -> SimNode:
        """Let the absent node run again, and return it. Raises StuckError."""
        node, world = self.away, self.world
        assert node is not None
        self.did("returns", f"of {node.host}")
        if self._absence == "isolate":
            world.network.heal(self._ways(node))
        elif self._absence == "pause":
            world.resume(node.node_id)
        else:
            await until_none(world, lambda: node.is_up, f"{node.host} does not stop", timeout_s=PATIENCE_S)
            world.boot(node.node_id)
        self.away = None
        return node

    async def until_copying(self, node: SimNode, topic: str) -> None:
        """Wait until the end of the node's replica moves, or is that of the leader."""
        ends, deadline = set[int](), self.world.loop.now + PATIENCE_S
        while len(ends) < 2 and self.end(topic) not in ends and self.world.loop.now < deadline:
            ends |= {each.log.log_end_offset for each in node.partitions() if each.topic == topic}
            await asyncio.sleep(0.003)

    async def until_whole(self) -> None:
        await until_none(self.world, self._not_whole, "the cluster is not whole", timeout_s=health.HEAL_S)

    def _not_whole(self) -> list[str]:
        unready = [f"{each.host} is not ready" for each in self.present if not each.is_ready]
        behind = [each.host for each in self.present if not unready and self._lacks_metadata(each)]
        return unready or behind or health.incomplete(self.world) or health.unsettled(self.world)

    def _lacks_metadata(self, node: SimNode) -> bool:
        assert node.node is not None
        return dict(node.node.image.partitions()) != dict(self.world.newest_image.partitions())

    async def until_controlled(self) -> None:
        def lacks_controller() -> bool:
            return not any(each.is_ready and each.node.parts.controller.active for each in self.present)

        await until_none(self.world, lacks_controller, "there is no controller", timeout_s=PATIENCE_S)

    async def make_leader(self, node: SimNode) -> None:
        """Let a node lead every partition, and so be every coordinator."""
        replicas = sorted(self.world.nodes, key=lambda each: each != node.node_id)
        names = sorted(self.world.newest_image.topic_ids)

        async def elect(admin: Admin) -> None:
            if others := [TopicPartition(each, 0) for each in names if self.links.leader(0, each) != node.node_id]:
                await admin.alter_partition_reassignments(dict.fromkeys(others, replicas))
                await admin.elect_leaders(partitions=others)
                raise ApiError(ErrorCode.PREFERRED_LEADER_NOT_AVAILABLE, f"it does not lead {others}")

        await self.administer(f"electing {node.host}", elect)
        self.did("nodes made leader", node.host)
