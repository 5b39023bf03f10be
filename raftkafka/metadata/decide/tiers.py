"""Decides AlterTiers, with which leaders change the heads of their tiered partitions.

Pure. A partition's *head* says which offsets the object store has, and names the manifest object that lists them.
`metadata/applying/tiers.py` checks the leader epoch and the generation of each change.
"""

from __future__ import annotations

from raftkafka.metadata.commands import ChangeHead
from raftkafka.metadata.decide import Decision
from raftkafka.metadata.image import Image
from raftkafka.model.api.tiers import AlterTiers, AlterTiersResponse
from raftkafka.model.errors import ErrorCode
from raftkafka.model.ids import TopicIdPartition
from raftkafka.model.slices import sliced


def decide_alter_tiers(image: Image, request: AlterTiers, *, why_not_owner: str | None) -> Decision:
    """One command for each change of a partition that the sender leads. Other changes are dropped. May pause.

    `why_not_owner` is None if the cluster owns its objects. Only then is a new manifest committed (O10). A change without
    a manifest only deletes records, which needs no store.
    """
    commands: list[ChangeHead] = []
    response = AlterTiersResponse()
    for change in sliced(request.changes):
        if change.head.manifest and why_not_owner is not None:
            response = AlterTiersResponse(error_code=ErrorCode.KAFKA_STORAGE_ERROR, error_message=why_not_owner)
            continue
        state = image.partition(TopicIdPartition(change.topic_id, change.partition))
        if state is not None and state.leader == request.broker_id:
            commands.append(ChangeHead(change=change))
    return Decision(commands=tuple(commands), respond=lambda _: response)
