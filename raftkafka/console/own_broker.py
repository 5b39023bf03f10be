"""The questions that routes ask this node's broker in the name of their caller.

Every method raises ApiError if the broker refuses the caller.
"""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable, Iterable
from contextlib import suppress
from typing import Final

from raftkafka.console.api.errors import unknown_partition, unknown_topic
from raftkafka.model.api.acls import DescribeAcls
from raftkafka.model.api.cluster import (
    DescribeCluster,
    DescribedBroker,
    Metadata,
    PartitionMetadata,
    TopicMetadata,
)
from raftkafka.model.api.configs import (
    DescribeConfigs,
    DescribeConfigsResource,
    DescribedConfig,
    ResourceType,
)
from raftkafka.model.api.groups import DescribeGroups
from raftkafka.model.api.history import DescribePartitionHistory, DescribePartitionHistoryResponse
from raftkafka.model.api.producers import DescribeProducers, ProducersPartition
from raftkafka.model.api.transactions import DescribeTransactions
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.ids import NO_NODE, GroupId, PartitionIndex
from raftkafka.model.rights import AclBinding, AclFilter, AclOperation, AclResourceType
from raftkafka.ports.caller_view import CallerView

SEEN_S: Final = 2.0
"""How long a response waits for its change to reach this node, so that the next read sees it."""
_LOOK_S: Final = 0.02
DENIED: Final = frozenset(
    {
        ErrorCode.CLUSTER_AUTHORIZATION_FAILED,
        ErrorCode.TOPIC_AUTHORIZATION_FAILED,
        ErrorCode.GROUP_AUTHORIZATION_FAILED,
        ErrorCode.TRANSACTIONAL_ID_AUTHORIZATION_FAILED,
    }
)


class OwnBroker:
    def __init__(self, view: CallerView) -> None:
        self.view = view

    async def topics(self, part: str = "") -> list[TopicMetadata]:
        """The topics whose names contain `part`, ignoring case; by name, internal topics last."""
        wanted = part.lower()
        found = [each for each in (await self.view.ask(Metadata())).topics if wanted in each.name.lower()]
        return sorted(found, key=lambda each: (each.is_internal, each.name))

    async def known(self, names: Iterable[str]) -> list[TopicMetadata]:
        """Those of these topics that exist and that the caller may see."""
        response = await self.view.ask(Metadata(topics=tuple(names)))
        return [each for each in response.topics if each.error_code is ErrorCode.NONE]

    async def topic(self, name: str) -> TopicMetadata:
        """Raises HttpError if the topic does not exist or the caller may not see it."""
        for each in await self.known([name]):
            return each
        raise unknown_topic(name)

    async def partition(self, topic: str, index: int) -> PartitionMetadata:
        """Raises HttpError: there is no such partition."""
        return partition_of(await self.topic(topic), index)

    async def history(self, topic: str, index: int) -> DescribePartitionHistoryResponse | None:
        """None if the partition has just been deleted or hidden."""
        request = DescribePartitionHistory(topic=topic, partition=PartitionIndex(index))
        response = await self.view.ask(request)
        return response if response.error_code is ErrorCode.NONE else None

    async def brokers(self) -> tuple[DescribedBroker, ...]:
        """All registered brokers, by id."""
        return (await self.view.ask(DescribeCluster())).brokers

    async def has_controller(self) -> bool:
        """Without one, no failure reaches the metadata."""
        return (await self.view.ask(DescribeCluster())).controller_id != NO_NODE

    async def configs(
        self, name: str, names: tuple[str, ...] | None = None, *, kind: ResourceType = ResourceType.TOPIC
    ) -> tuple[DescribedConfig, ...] | None:
        """A topic's or group's configs with their synonyms. None if the caller may not see them, or the topic is gone."""
        if not self.view.offers(AclOperation.DESCRIBE_CONFIGS, AclResourceType[kind.name], name):
            return None
        asked = DescribeConfigsResource(resource_type=kind, resource_name=name, configuration_keys=names)
        request = DescribeConfigs(resources=(asked,), include_synonyms=True)
        [found] = (await self.view.ask(request)).resources
        return found.configs if found.error_code is ErrorCode.NONE else None

    async def has_acl(self, acl: AclBinding) -> bool:
        request = DescribeAcls(filter=AclFilter(resource_name=acl.resource_name, principal=acl.principal))
        response = await self.view.ask(request)
        _admit(response.error_code, "the ACLs may not be described")
        return acl in response.acls

    # Any broker judges a request before it sends the client on to a leader or a coordinator.

    async def admit_to_records(self, topic: TopicMetadata) -> None:
        """DescribeProducers needs the same right as Fetch, and reads no records."""
        asked = ProducersPartition(topic_id=topic.topic_id, partition=PartitionIndex(0))
        [found] = (await self.view.ask(DescribeProducers(partitions=(asked,)))).partitions
        _admit(found.error_code, f"not authorized to read topic {topic.name!r}")

    async def admit_to_group(self, name: str) -> None:
        [found] = (await self.view.ask(DescribeGroups(groups=(GroupId(name),)))).groups
        _admit(found.error_code, f"not authorized for group {name!r}")

    async def admit_to_transaction(self, name: str) -> None:
        request = DescribeTransactions(transactional_ids=(name,))
        [found] = (await self.view.ask(request)).transactions
        _admit(found.error_code, f"not authorized for transactional id {name!r}")


def partition_of(topic: TopicMetadata, index: int) -> PartitionMetadata:
    """Raises HttpError: there is no such partition."""
    if not 0 <= index < len(topic.partitions):
        raise unknown_partition(topic.name, index)
    return topic.partitions[index]


async def see(condition: Callable[[], Awaitable[bool]]) -> None:
    """Wait until this node shows a change that another node may have acknowledged, or refuses to show it."""
    with suppress(TimeoutError, ApiError):
        async with asyncio.timeout(SEEN_S):
            while not await condition():  # noqa: ASYNC110 - the wait is short, and most changes are there at once
                await asyncio.sleep(_LOOK_S)


def _admit(code: ErrorCode, message: str) -> None:
    if code in DENIED:
        raise ApiError(code, message)
