"""How the controller sends the steps of backups and restores to the leaders of partitions."""

from __future__ import annotations

import asyncio
from collections.abc import Collection, Iterable
from typing import Any, Final

from raftkafka.broker.controller.context import ControllerContext
from raftkafka.broker.jobs import runner
from raftkafka.handlers.requests.services import Services
from raftkafka.metadata.image import Image
from raftkafka.model.api import Request, Response
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.ids import NO_NODE, NodeId, TopicIdPartition
from raftkafka.model.slices import sliced
from raftkafka.ports.consensus import NotLeaderError, OutcomeUnknownError
from raftkafka.ports.peer import PeerUnavailableError

STEP_TIMEOUT_S: Final = 180.0
"""A step waits for a store, which may need several attempts."""
JOBS_MAX: Final = 2_000
"""The most partitions in one request."""
PROGRESS_S: Final = 5.0
"""How often a wait for a throttled leader restarts the runner's alarm."""


async def ask[Reply: Response](
    context: ControllerContext,
    node_id: NodeId,
    request: Request[Reply],
    *,
    purpose: str,
    timeout_s: float = STEP_TIMEOUT_S,
    throttled_s: float = 0.0,
) -> Reply:
    """Send a request to a node, and return its response. Each `purpose` has its own connection.

    `throttled_s` is how long the node's rate limit may hold the response back. That much of the wait is no stall.

    Raises ApiError with a text for the operator. The wait ends as soon as the node is fenced, because the timeout is long.
    """
    if node_id == NO_NODE:
        raise ApiError(ErrorCode.LEADER_NOT_AVAILABLE, "it has no leader")

    def is_gone(image: Image) -> bool:
        return node_id not in image.brokers or image.brokers[node_id].fenced

    answer = asyncio.ensure_future(context.peers.request(node_id, request, timeout_s=timeout_s, purpose=purpose))
    gone = asyncio.ensure_future(context.store.wait_for(is_gone, timeout_s=timeout_s))
    try:
        await _wait_for_first([answer, gone], throttled_s=throttled_s)
        if not answer.done():
            raise PeerUnavailableError("no answer")
        return answer.result()
    except PeerUnavailableError as error:
        raise ApiError(ErrorCode.BROKER_NOT_AVAILABLE, f"node {node_id} does not answer") from error
    except ApiError as error:
        raise ApiError(error.code, f"node {node_id}: {error.message}") from error
    finally:
        answer.cancel()
        gone.cancel()
        await asyncio.gather(answer, gone, return_exceptions=True)


async def _wait_for_first(futures: Collection[asyncio.Future[Any]], *, throttled_s: float) -> None:
    """Wait until one of `futures` is done. The first `throttled_s` seconds count as progress of the current job.

    `runner.idle` would not do, because the requests to several leaders run in child tasks.
    """
    for _ in range(int(throttled_s / PROGRESS_S)):
        done, _ = await asyncio.wait(futures, timeout=PROGRESS_S, return_when=asyncio.FIRST_COMPLETED)
        if done:
            return
        runner.progressed()
    await asyncio.wait(futures, return_when=asyncio.FIRST_COMPLETED)


async def confirm_leadership(services: Services) -> None:
    """Raise ApiError unless this node still leads Raft. Afterwards its image has all that any node has acted on."""
    try:
        await services.consensus.barrier(timeout_s=services.timeout_s)
    except (NotLeaderError, OutcomeUnknownError) as error:
        raise ApiError(ErrorCode.NOT_CONTROLLER, "Raft has no majority, or another controller") from error


def by_leader(image: Image, keys: Iterable[TopicIdPartition]) -> dict[NodeId, list[TopicIdPartition]]:
    """For each leader, the first of its partitions that fit into one request. NO_NODE has those without one. May pause."""
    found: dict[NodeId, list[TopicIdPartition]] = {}
    for key in sliced(keys):
        state = image.partition(key)
        leader = NO_NODE if state is None else state.leader
        partitions = found.setdefault(leader, [])
        if len(partitions) < JOBS_MAX:
            partitions.append(key)
    return found


def partition_name(image: Image, key: TopicIdPartition) -> str:
    """The partition as a message names it."""
    topic = image.topics.get(key.topic_id)
    if topic is None:
        return "a deleted topic"
    return f"{topic.name}-{key.partition}"
