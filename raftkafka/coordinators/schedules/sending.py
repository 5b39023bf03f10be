"""Sends the batches of schedules to the leaders of their targets."""

from __future__ import annotations

from collections.abc import Sequence
from functools import partial
from typing import Final

from raftkafka.broker.metadata_store import MetadataStore
from raftkafka.broker.partitions.leader_watch import LeaderWatch
from raftkafka.broker.partitions.partition import Partition
from raftkafka.broker.produce.shrinking import send_smaller
from raftkafka.coordinators.schedules.picking import Body
from raftkafka.coordinators.schedules.receiving import COMMIT_TIMEOUT_S, Receiver
from raftkafka.metadata.image import Topic
from raftkafka.model.api.schedules import DeliverScheduled, DeliverScheduledResponse
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.ids import NO_NODE, NO_OFFSET, NodeId, Offset, PartitionIndex, TopicIdPartition
from raftkafka.ports.peer import Peers, PeerUnavailableError
from raftkafka.record.build import encode_bodies

SENT_BYTES_MAX: Final = 8 << 20
"""A larger record is sent only compressed."""


class Sender:
    def __init__(self, *, node_id: NodeId, store: MetadataStore, peers: Peers, receiver: Receiver) -> None:
        self._node_id = node_id
        self._store = store
        self._peers = peers
        self._receiver = receiver
        self._watch = LeaderWatch(store)

    def target_of(self, schedule: Partition) -> Topic:
        """Raises ApiError if it does not exist."""
        image, name = self._store.image, schedule.log.config.schedule_target
        if schedule.topic_partition.topic_id not in image.topics:
            # The metadata is ahead of this replica, and may already have a later topic of the target's name (D9).
            raise ApiError(ErrorCode.UNKNOWN_TOPIC_ID, f"the schedule {schedule.topic} is deleted")
        topic = image.topic_by_name(name)
        if topic is None:
            raise ApiError(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, f"the target topic {name} does not exist")
        return topic

    async def send(
        self,
        target: Topic,
        index: PartitionIndex,
        bodies: Sequence[Body],
        *,
        now_ms: int,
        producer: tuple[int, int] = (-1, -1),
        since: Offset = NO_OFFSET,
    ) -> Offset:
        """Send one batch with a producer id and a sequence, or only let it be checked. Return the high watermark.

        The records get the present as their time, so that the target's retention counts from their delivery.

        Raises:
            ApiError: the target's error, with a message that names it.
        """
        batch = encode_bodies([each.content for each in bodies], timestamp_ms=now_ms, producer=producer)
        request = partial(self._request, target, index, since=since)
        response = DeliverScheduledResponse(error_code=ErrorCode.MESSAGE_TOO_LARGE)
        if len(bodies[0].content) <= SENT_BYTES_MAX:
            response = await request(batch)
        if len(bodies) == 1:
            # The record may have fitted the schedule only because its producer had compressed it.
            response = await send_smaller(request, batch, bodies[0].codec, response)
        if response.error_code is not ErrorCode.NONE:
            why = response.error_message or response.error_code.name
            raise ApiError(response.error_code, f"{target.name}-{index} refuses the delivery: {why}")
        return response.high_watermark

    async def _request(
        self, target: Topic, index: PartitionIndex, batch: bytearray, since: Offset
    ) -> DeliverScheduledResponse:
        key = TopicIdPartition(target.topic_id, index)
        state = self._store.image.partition(key)
        if state is None or state.leader == NO_NODE:
            raise ApiError(ErrorCode.LEADER_NOT_AVAILABLE, f"{target.name}-{index} has no leader")
        request = DeliverScheduled(
            broker_id=self._node_id, topic_id=target.topic_id, partition=index, since=since, records=bytes(batch)
        )
        if state.leader == self._node_id:
            return await self._receiver.receive(request)
        response = self._peers.request(state.leader, request, timeout_s=COMMIT_TIMEOUT_S + 1, purpose="deliveries")
        try:
            return await self._watch.during({key: state.leader_epoch}, response)
        except PeerUnavailableError as error:
            raise ApiError(ErrorCode.BROKER_NOT_AVAILABLE, f"{target.name}-{index} is unreachable: {error}") from None
