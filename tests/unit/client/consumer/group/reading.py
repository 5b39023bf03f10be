"""What the tests of commits look at, and how they make outputs fail."""

from __future__ import annotations

from raftkafka.client import ApiError, ErrorCode, TopicPartition
from raftkafka.model.api.produce import Produce

T0 = TopicPartition("t", 0)


def committed(coordinator, partition=T0) -> int | None:
    return coordinator.group().offsets.get(partition, (None,))[0]


async def read_three(consumer) -> None:
    """The record at offset 2 is left undone."""
    async for record in consumer:
        if record.offset == 2:
            break


def refuse_outputs(cluster, coordinator) -> None:
    refusal = ApiError(ErrorCode.TOPIC_AUTHORIZATION_FAILED)
    cluster.script = lambda node, request: (
        refusal if isinstance(request, Produce) else coordinator.answer(node, request)
    )
