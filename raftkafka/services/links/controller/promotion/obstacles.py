"""Why topics that are sealed by force cannot open, and whether waiting helps. Pure."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final, NamedTuple

from raftkafka.metadata.image import PartitionState, Topic
from raftkafka.metadata.reassignment import replication_factor
from raftkafka.model.api.mirrors import LedMirror
from raftkafka.model.ids import NO_NODE, NodeId, TopicId
from raftkafka.model.slices import sliced
from raftkafka.services.links.controller.status.lag import Led
from raftkafka.settings.values import LogSettings

NAMED_MAX: Final = 20
"""With the longest names, the text still fits into a response."""


class Obstacle(NamedTuple):
    """Why a topic cannot open. One that `lasts` needs an operator. The others end with an election or a change of the ISR."""

    topic: str
    reason: str
    lasts: bool = False


def obstacles_of(sealed: Sequence[Topic], led: Led, defaults: LogSettings) -> dict[TopicId, Obstacle]:
    """One for each topic that cannot open, if possible one that lasts. May pause."""
    found: dict[TopicId, Obstacle] = {}
    for topic in sliced(sealed):
        rows = [(each, led.get((topic.topic_id, each.index))) for each in sliced(topic.partitions)]
        least = int(topic.configs.get("min.insync.replicas", defaults.min_insync_replicas))
        of_partitions = [_obstacle(topic, state, row, least) for state, row in sliced(rows)]
        obstacles = [each for each in of_partitions if each is not None]
        if obstacles:
            found[topic.topic_id] = max(obstacles, key=lambda each: each.lasts)
    return found


def _obstacle(topic: Topic, state: PartitionState, row: LedMirror | None, min_insync_replicas: int) -> Obstacle | None:
    assert topic.mirror is not None
    final = row.final if row is not None and row.mirror_epoch == topic.mirror.epoch else None
    if final is not None and final.is_settled and not final.open_transactions:
        return None
    least = min(min_insync_replicas, replication_factor(state))
    lasts = True
    if state.leader == NO_NODE:
        why = f"has no leader, and needs {_nodes(state.elr or state.replicas)}"
    elif len(state.isr) < least:
        # A replica that is away could still be elected, with records or open transactions that the leader lacks.
        away = [each for each in state.replicas if each not in state.isr]
        why = f"has {len(state.isr)} of {least} in-sync replicas (min.insync.replicas), and needs {_nodes(away)}"
    elif final is not None and final.open_transactions:
        why = f"cannot write the markers that abort its transactions, and needs disk space on node {state.leader}"
        lasts = len(state.isr) == 1
    elif final is not None:
        why = "has an in-sync replica that lacks its last records"
        lasts = False
    elif row is not None:
        why = "has not reported its final end"
        lasts = False
    else:
        why = f"is led by node {state.leader}, which does not answer"
        lasts = False
    return Obstacle(topic=topic.name, reason=f"partition {state.index} {why}", lasts=lasts)


def _nodes(node_ids: Sequence[NodeId]) -> str:
    return "node " + " or ".join(map(str, sorted(node_ids)))


def explained(obstacles: Sequence[Obstacle]) -> str:
    """One text for the operator, which begins with the obstacles that last."""
    named = sorted(obstacles, key=lambda each: (not each.lasts, each.topic))[:NAMED_MAX]
    parts = [f"topic {each.topic!r} is not open: {each.reason}" for each in named]
    more = len(obstacles) - len(named)
    if more:
        parts.append(f"{more} more topics are not open")
    return "; ".join(parts)
