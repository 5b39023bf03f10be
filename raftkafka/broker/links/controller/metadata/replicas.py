"""Notes the mirrored topics that have fewer replicas than at the source. Layer 3.

A link does not add them, because an operator may have chosen fewer.
"""

from __future__ import annotations

from collections.abc import Sequence

from raftkafka.broker.controller.context import ControllerContext
from raftkafka.metadata.decide import links as decide
from raftkafka.metadata.decide import mirror_replicas
from raftkafka.metadata.image import Topic
from raftkafka.model.slices import sliced
from raftkafka.ports.source import SourceCluster


def shortages(context: ControllerContext, cluster: SourceCluster, mirrors: Sequence[Topic]) -> dict[str, list[str]]:
    """The remarks by topic. May pause."""
    brokers, remarks = mirror_replicas.broker_count(context.store.image), {}
    for ours in sliced(mirrors):
        theirs = cluster.topics.get(ours.name)
        if theirs is None or theirs.error_code or not decide.is_of(ours, theirs.topic_id):
            continue
        if (count := mirror_replicas.fewest_replicas(ours)) < theirs.replication_factor:
            text = f"{count} replica{'s' * (count > 1)} here and {theirs.replication_factor} at the source"
            text += ", because this cluster has no more brokers" if count >= brokers else "; see rk cluster replicate"
            least = int(ours.configs.get("min.insync.replicas", context.live.log.min_insync_replicas))
            remarks[ours.name] = [f"{text}; min.insync.replicas={least} counts as {count}" if least > count else text]
    return remarks
