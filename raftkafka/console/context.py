"""The context that every API handler receives with its request. Layer 4."""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from dataclasses import replace
from typing import Final, TypeVar

from raftkafka.client.admin.admin import Admin
from raftkafka.console.api.errors import unknown_partition, unknown_topic
from raftkafka.console.callers import ClientsOfCallers
from raftkafka.console.clients import Clients
from raftkafka.console.lag import LagSamples
from raftkafka.console.live import Live
from raftkafka.console.node import ConsoleNode
from raftkafka.console.streams import Streams
from raftkafka.console.throttle import Throttle
from raftkafka.console.throughput import Throughput
from raftkafka.metadata.image import Image, PartitionState, Topic
from raftkafka.model.errors import RaftKafkaError
from raftkafka.model.frozen import frozen
from raftkafka.model.rights import CLUSTER_NAME, AclOperation, AclResourceType
from raftkafka.model.topics import INTERNAL_TOPICS
from raftkafka.ports.access import Caller

SEEN_S: Final = 2.0
"""How long a response waits for its change to reach this node's image, so that the next read sees it."""

_T = TypeVar("_T")


@frozen
class Context:
    node: ConsoleNode
    clients: Clients
    """The caller's clients."""
    callers: ClientsOfCallers
    streams: Streams
    live: Live
    lag: LagSamples
    throttle: Throttle
    throughput: Throughput
    caller: Caller = Caller()

    def of(self, caller: Caller) -> Context:
        """A copy of this context with the caller's rights."""
        return replace(self, caller=caller, clients=self.callers.of(caller))

    def may(self, operation: int, resource_type: int, name: str = CLUSTER_NAME) -> bool:
        return self.node.may(self.caller, operation, resource_type, name)

    def shows(self, topic: str) -> bool:
        return self.may(AclOperation.DESCRIBE, AclResourceType.TOPIC, topic)

    @property
    def image(self) -> Image:
        """The metadata as this node has applied it."""
        return self.node.store.image

    async def admin(self) -> Admin:
        return await self.clients.admin()

    def names(self, part: str) -> list[str]:
        """Topics whose names contain `part`, ignoring case; internal topics last."""
        wanted = part.lower()
        found = [name for name in self.image.topic_ids if wanted in name.lower() and self.shows(name)]
        return sorted(found, key=lambda name: (name in INTERNAL_TOPICS, name))

    def topic(self, name: str) -> Topic:
        """Raises HttpError if the topic does not exist or the caller may not see it."""
        topic = self.image.topic_by_name(name) if self.shows(name) else None
        if topic is None:
            raise unknown_topic(name)
        return topic

    def partition(self, topic: str, index: int) -> PartitionState:
        """Raises HttpError: there is no such partition."""
        found = self.topic(topic).partition(index)
        if found is None:
            raise unknown_partition(topic, index)
        return found

    async def see(self, condition: Callable[[Image], bool]) -> None:
        """Wait until this node's image reflects a change that another node may have acknowledged."""
        await self.node.store.wait_for(condition, timeout_s=SEEN_S)


async def or_none(asked: Awaitable[_T]) -> _T | None:
    """Return the result, or None on failure. For optional figures in an overview."""
    try:
        return await asked
    except (RaftKafkaError, TimeoutError):
        return None
