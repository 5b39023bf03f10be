"""CreatePartitions, ElectLeaders and reassignments: accepted by any broker, decided by the controller.

The response waits until this broker's own image shows the change, so that the client can read its own write.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable
from functools import partial

from raftkafka.broker.membership.controller_channel import ControllerChannel
from raftkafka.broker.metadata_store import MetadataStore
from raftkafka.handlers.apis.forwarding import forward
from raftkafka.handlers.apis.metadata import APPLY_WAIT_S
from raftkafka.handlers.apis.metered_changes import forward_metered
from raftkafka.handlers.requests.services import Routes, Services
from raftkafka.metadata import reassignment
from raftkafka.metadata.image import Image, PartitionState
from raftkafka.model.api.elections import ElectionType, ElectLeaders, ElectLeadersResponse
from raftkafka.model.api.partitions import CreatePartitions, CreatePartitionsResponse
from raftkafka.model.api.reassignments import (
    AlterPartitionReassignments,
    AlterPartitionReassignmentsResponse,
    ListPartitionReassignments,
    ListPartitionReassignmentsResponse,
)
from raftkafka.model.context import RequestContext
from raftkafka.model.errors import ErrorCode
from raftkafka.model.ids import NO_NODE, NodeId, PartitionIndex


class PartitionsHandler:
    def __init__(self, *, channel: ControllerChannel, store: MetadataStore) -> None:
        self._channel = channel
        self._store = store

    async def create(self, context: RequestContext, request: CreatePartitions) -> CreatePartitionsResponse:
        answer = await forward_metered(
            self._channel, self._store.image, context, request, timeout_ms=request.timeout_ms
        )
        if not request.validate_only:
            done = {topic.name for topic in answer.topics if topic.error_code is ErrorCode.NONE}
            counts = {topic.name: topic.count for topic in request.topics if topic.name in done}
            await self._see(counts.items(), _has_grown)
        return answer

    async def alter_reassignments(
        self, context: RequestContext, request: AlterPartitionReassignments
    ) -> AlterPartitionReassignmentsResponse:
        answer = await forward(self._channel, context, request, timeout_ms=request.timeout_ms)
        if answer.error_code is not ErrorCode.NONE:
            return answer
        refused = {
            (topic.name, each.partition)
            for topic in answer.topics
            for each in topic.partitions
            if each.error_code is not ErrorCode.NONE
        }
        targets = [
            (topic.name, each.partition, each.replicas)
            for topic in request.topics
            for each in topic.partitions
            if each.replicas is not None and (topic.name, each.partition) not in refused
        ]
        await self._see(targets, _is_on_its_way)
        return answer

    async def list_reassignments(
        self, context: RequestContext, request: ListPartitionReassignments
    ) -> ListPartitionReassignmentsResponse:
        return await forward(self._channel, context, request, timeout_ms=request.timeout_ms)

    async def elect_leaders(self, context: RequestContext, request: ElectLeaders) -> ElectLeadersResponse:
        answer = await forward(self._channel, context, request, timeout_ms=request.timeout_ms)
        done = [
            (topic.name, each.partition)
            for topic in answer.topics
            for each in topic.partitions
            if each.error_code is ErrorCode.NONE
        ]
        preferred = request.election_type == ElectionType.PREFERRED
        await self._see(done, partial(_is_led, preferred=preferred))
        return answer

    async def _see(self, rows: Iterable[tuple[object, ...]], shows: Callable[..., bool]) -> None:
        await self._store.wait_for_each(rows, lambda image, row: shows(image, *row), timeout_s=APPLY_WAIT_S)


def _partition(image: Image, name: str, index: PartitionIndex) -> PartitionState | None:
    topic = image.topic_by_name(name)
    return None if topic is None else topic.partition(index)


def _has_grown(image: Image, name: str, count: int) -> bool:
    topic = image.topic_by_name(name)
    return topic is None or len(topic.partitions) >= count


def _is_on_its_way(image: Image, name: str, index: PartitionIndex, replicas: tuple[NodeId, ...]) -> bool:
    partition = _partition(image, name, index)
    return partition is None or reassignment.target(partition) == replicas


def _is_led(image: Image, name: str, index: PartitionIndex, *, preferred: bool) -> bool:
    partition = _partition(image, name, index)
    if partition is None:
        return True
    return partition.leader == partition.preferred_leader if preferred else partition.leader != NO_NODE


def routes(services: Services) -> Routes:
    handler = PartitionsHandler(channel=services.channel, store=services.store)
    return {
        CreatePartitions: handler.create,
        ElectLeaders: handler.elect_leaders,
        AlterPartitionReassignments: handler.alter_reassignments,
        ListPartitionReassignments: handler.list_reassignments,
    }
