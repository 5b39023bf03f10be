"""Plans the moves that put a partition's replicas on different machines and racks. Pure."""

from __future__ import annotations

from raftkafka.metadata.balancing.layout import Layout
from raftkafka.model.ids import NodeId
from raftkafka.model.slices import sliced


def separate(layout: Layout) -> None:
    """Move replicas that share a machine or a rack, where another broker avoids that."""
    # Thousands of partitions have the same replicas.
    separated: set[tuple[NodeId, ...]] = set()
    for at in sliced(layout.movable):
        while layout.replicas[at] not in separated and _separate_one(layout, at):
            pass
        # A smaller partition may fit where this one does not.
        if layout.replicas[at] not in separated and all(layout.has_room(at, each) for each in layout.takers):
            separated.add(layout.replicas[at])


def _separate_one(layout: Layout, at: int) -> bool:
    """Make the move that separates best, from the fullest broker. False if no move helps."""
    replicas = layout.replicas[at]
    choices = []
    for source in replicas:
        others = [each for each in replicas if each != source]
        taker = layout.best_taker(at, others)
        if taker is not None and (new := layout.crowding(taker, others)) < (old := layout.crowding(source, others)):
            choices.append((new[0] - old[0], new[1] - old[1], -layout.counts[source], source, taker))
    if choices:
        *_, source, taker = min(choices)
        layout.move(at, source, taker)
    return bool(choices)
