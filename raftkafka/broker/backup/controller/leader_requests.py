"""The controller's requests to the leaders of partitions. Layer 3."""

from __future__ import annotations

import asyncio
from collections.abc import Iterable
from typing import Final, TypeVar

from raftkafka.broker.controller.context import ControllerContext
from raftkafka.broker.requests.services import Services
from raftkafka.metadata.image import Image
from raftkafka.model.api import Request
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.ids import NO_NODE, NodeId, TopicIdPartition
from raftkafka.model.kafka_types import fitted
from raftkafka.model.slices import sliced
from raftkafka.ports.consensus import NotLeaderError, OutcomeUnknownError
from raftkafka.ports.peer import PeerUnavailableError

STEP_TIMEOUT_S: Final = 180.0
"""A step waits for a store, which may need several attempts."""
JOBS_MAX: Final = 2_000

_T = TypeVar("_T")


async def ask(
    site: ControllerContext,
    node_id: NodeId,
    request: Request,
    kind: type[_T],
    purpose: str,
    *,
    timeout_s: float = STEP_TIMEOUT_S,
) -> _T:
    """Raises ApiError, at the latest when the node is fenced."""
    if node_id == NO_NODE:
        raise ApiError(ErrorCode.LEADER_NOT_AVAILABLE, "it has no leader")

    def is_gone(image: Image) -> bool:
        return node_id not in image.brokers or image.brokers[node_id].fenced

    answer = asyncio.ensure_future(site.peers.request(node_id, request, timeout_s=timeout_s, purpose=purpose))
    gone = asyncio.ensure_future(site.store.wait_for(is_gone, timeout_s=timeout_s))
    try:
        await asyncio.wait([answer, gone], return_when=asyncio.FIRST_COMPLETED)
        if not answer.done():
            raise PeerUnavailableError("no answer")
        response = answer.result()
    except PeerUnavailableError as error:
        raise ApiError(ErrorCode.BROKER_NOT_AVAILABLE, f"node {node_id} does not answer") from error
    except ApiError as error:
        raise ApiError(error.code, f"node {node_id}: {error.message}") from error
    finally:
        answer.cancel()
        gone.cancel()
        await asyncio.gather(answer, gone, return_exceptions=True)
    assert isinstance(response, kind)
    return response


async def confirm_office(services: Services) -> None:
    """Afterwards the image has all that any node has acted on. Raises ApiError unless this node is the controller."""
    try:
        await services.consensus.barrier(timeout_s=services.timeout_s)
    except (NotLeaderError, OutcomeUnknownError) as error:
        raise ApiError(ErrorCode.NOT_CONTROLLER, "Raft has no majority, or another controller") from error


def by_leader(image: Image, keys: Iterable[TopicIdPartition]) -> dict[NodeId, list[TopicIdPartition]]:
    """As many of the partitions as fit in one request for each node. May pause."""
    found: dict[NodeId, list[TopicIdPartition]] = {}
    for key in sliced(keys):
        state = image.partition(key)
        if len(led := found.setdefault(NO_NODE if state is None else state.leader, [])) < JOBS_MAX:
            led.append(key)
    return found


def text_of(error: Exception) -> str:
    return fitted(error.message if isinstance(error, ApiError) else str(error))


def named(image: Image, key: TopicIdPartition) -> str:
    topic = image.topics.get(key.topic_id)
    return "a deleted topic" if topic is None else f"{topic.name}-{key.partition}"
