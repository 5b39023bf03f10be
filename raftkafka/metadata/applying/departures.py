"""Applies the removal of brokers from the image.

Pure, total. Invariant: every replica is on a registered broker.
"""

from __future__ import annotations

from dataclasses import replace

from raftkafka.metadata.applying.draft import Draft
from raftkafka.metadata.znodes.kafka_znodes import broker_configs_path
from raftkafka.model.errors import ErrorCode
from raftkafka.model.features import UPKEEP
from raftkafka.model.ids import NodeId
from raftkafka.model.slices import sliced


def forget(draft: Draft, node_id: NodeId) -> ErrorCode:
    """Remove a registered broker, unless it holds a replica: a scan, O(partitions)."""
    for topic_id in sliced(draft.topics):
        if any(node_id in each.replicas for each in sliced(draft.partitions(topic_id))):
            return ErrorCode.INVALID_REQUEST
    draft.remove_broker(node_id)
    if node_id in draft.broker_configs:
        draft.configure_broker(node_id, {})
    draft.znodes.forget(broker_configs_path(node_id))

    def others(nodes: tuple[NodeId, ...]) -> tuple[NodeId, ...]:
        return tuple([each for each in nodes if each != node_id])

    goals = draft.upkeep
    draft.upkeep = replace(
        goals,
        draining=others(goals.draining),
        removing=others(goals.removing),
        sharing=others(goals.sharing),
        returning=tuple([each for each in goals.returning if each.node_id != node_id]),
    )
    return ErrorCode.NONE


def forget_retired(draft: Draft) -> None:
    """Remove the registrations that stand for unregistered brokers, if the feature level allows it.

    A controller of an earlier release may have given such a broker replicas. It is then listed again, as a broker that is
    down, because nothing could move the replicas of a hidden one.
    """
    if draft.feature_level >= UPKEEP:
        for broker in [each for each in draft.brokers.values() if each.retired]:
            if forget(draft, broker.node_id) is not ErrorCode.NONE:
                draft.set_broker(replace(broker, incarnation_id=bytes(len(broker.incarnation_id))))
