"""Drains brokers: plans the moves that take every replica off those that leave. Pure."""

from __future__ import annotations

from collections.abc import Set as AbstractSet

from raftkafka.metadata.balancing.layout import Layout
from raftkafka.model.ids import NodeId
from raftkafka.model.slices import sliced, sliced_sort


def drain(layout: Layout, leaving: AbstractSet[NodeId]) -> None:
    """Replace the replicas on leaving brokers, the largest first. One without a successor stays."""
    held = [
        (-each.size_bytes, at) for at, each in sliced(enumerate(layout.placed)) if not leaving.isdisjoint(each.replicas)
    ]
    for _, at in sliced(sliced_sort(held)):
        for source in [each for each in layout.replicas[at] if each in leaving]:
            taker = layout.best_taker(at, [each for each in layout.replicas[at] if each not in leaving])
            if taker is not None:
                layout.move(at, source, taker)
