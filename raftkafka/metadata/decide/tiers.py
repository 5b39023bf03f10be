"""Decisions about the heads of tiered partitions. Layer 1, pure."""

from __future__ import annotations

from raftkafka.metadata.commands import ChangeHead
from raftkafka.metadata.decide import Decision
from raftkafka.metadata.image import Image
from raftkafka.model.api.tiers import AlterTiers, AlterTiersResponse
from raftkafka.model.errors import ErrorCode
from raftkafka.model.ids import TopicIdPartition
from raftkafka.model.slices import sliced


def decide_alter_tiers(image: Image, request: AlterTiers, *, why_not_owner: str | None) -> Decision:
    """Only the owner of the objects commits a manifest (O10). Deleting records needs no store."""
    commands, response = [], AlterTiersResponse()
    for change in sliced(request.changes):
        state = image.partition(TopicIdPartition(change.topic_id, change.partition))
        if change.head.manifest and why_not_owner is not None:
            response = AlterTiersResponse(error_code=ErrorCode.KAFKA_STORAGE_ERROR, error_message=why_not_owner)
        elif state is not None and state.leader == request.broker_id:
            commands.append(ChangeHead(change=change))
    return Decision(commands=tuple(commands), respond=lambda _: response)
