"""Asks the brokers for the sizes of their partitions, which the metadata does not hold. Layer 3."""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Iterable
from typing import Final

from raftkafka.broker.membership.metadata_store import MetadataStore
from raftkafka.broker.turns import in_slices
from raftkafka.metadata.image import Image
from raftkafka.metadata.moves import Sizes
from raftkafka.model.api.log_dirs import DescribeLogDirs, DescribeLogDirsResponse
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.ids import NodeId, TopicIdPartition
from raftkafka.model.slices import sliced
from raftkafka.ports.peer import SIZES, Peers, PeerUnavailableError

_log = logging.getLogger("raftkafka.controller")

TIMEOUT_S: Final = 10.0


async def partition_sizes(peers: Peers, store: MetadataStore, *, needs_all: bool) -> Sizes:
    """The size of each partition's largest replica on an active broker.

    Raises:
        ApiError: BROKER_NOT_AVAILABLE if `needs_all` and a broker does not answer.
    """

    async def ask(node_id: NodeId) -> DescribeLogDirsResponse | None:
        try:
            answer = await peers.request(node_id, DescribeLogDirs(), timeout_s=TIMEOUT_S, purpose=SIZES)
        except (PeerUnavailableError, ApiError) as error:
            _log.info("broker %d has not told the sizes of its partitions: %s", node_id, error)
            return None
        assert isinstance(answer, DescribeLogDirsResponse)
        return answer

    async def ask_while_active(node_id: NodeId) -> DescribeLogDirsResponse | None:
        """A machine that has lost its power closes no connection, but it is fenced long before the request times out."""
        asking = asyncio.ensure_future(ask(node_id))
        fenced = asyncio.ensure_future(store.wait_for(lambda now: not now.is_active(node_id), timeout_s=TIMEOUT_S))
        try:
            await asyncio.wait([asking, fenced], return_when=asyncio.FIRST_COMPLETED)
            return asking.result() if asking.done() else None
        finally:
            asking.cancel()
            fenced.cancel()

    image = store.image
    nodes = sorted(image.active())
    answers = await asyncio.gather(*map(ask_while_active, nodes))
    silent = [node_id for node_id, answer in zip(nodes, answers, strict=True) if answer is None]
    if silent and needs_all:
        raise ApiError(ErrorCode.BROKER_NOT_AVAILABLE, f"Broker {silent[0]} does not answer the controller.")
    return await in_slices(_largest, image, [each for each in answers if each is not None])


def _largest(image: Image, answers: Iterable[DescribeLogDirsResponse]) -> Sizes:
    sizes: dict[TopicIdPartition, int] = {}
    for directory in [each for answer in answers for each in answer.log_dirs]:
        for replica in sliced(directory.partitions):
            if (topic_id := image.topic_ids.get(replica.topic)) is not None:
                key = TopicIdPartition(topic_id, replica.partition)
                sizes[key] = max(sizes.get(key, 0), replica.size_bytes)
    return sizes
