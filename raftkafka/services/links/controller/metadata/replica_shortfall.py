"""Notes the mirrored topics that have fewer replicas than at the source.

A link does not add them, because an operator may have chosen fewer.
"""

from __future__ import annotations

from collections.abc import Sequence

from raftkafka.broker.controller.context import ControllerContext
from raftkafka.metadata.decide import links as decide
from raftkafka.metadata.decide import mirror_replicas
from raftkafka.metadata.image import Topic
from raftkafka.model.listing import counted
from raftkafka.model.slices import sliced
from raftkafka.ports.source import SourceCluster


def shortages(context: ControllerContext, cluster: SourceCluster, mirrors: Sequence[Topic]) -> dict[str, list[str]]:
    """The notes by topic. May pause."""
    brokers = mirror_replicas.broker_count(context.store.image)
    notes = {}
    for ours in sliced(mirrors):
        theirs = cluster.topics.get(ours.name)
        if theirs is None or theirs.error_code or not decide.is_of(ours, theirs.topic_id):
            continue
        count = mirror_replicas.fewest_replicas(ours)
        if count >= theirs.replication_factor:
            continue
        text = f"{counted(count, 'replica')} here and {theirs.replication_factor} at the source"
        text += ", because this cluster has no more brokers" if count >= brokers else "; see rk cluster replicate"
        least = int(ours.configs.get("min.insync.replicas", context.live.log.min_insync_replicas))
        if least > count:
            text += f"; min.insync.replicas={least} counts as {count}"
        notes[ours.name] = [text]
    return notes
