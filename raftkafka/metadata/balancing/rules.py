"""The moves that are needed whatever the load: off leaving brokers, and apart from each other. Layer 1, pure."""

from __future__ import annotations

from collections.abc import Sequence
from collections.abc import Set as AbstractSet

from raftkafka.metadata.balancing.layout import Layout
from raftkafka.model.ids import NodeId
from raftkafka.model.slices import sliced, sliced_sort


def evacuate(layout: Layout, leaving: AbstractSet[NodeId]) -> None:
    """Replace the replicas on leaving brokers, the largest first. One without a successor stays."""
    held = [
        (-each.size_bytes, at) for at, each in sliced(enumerate(layout.placed)) if not leaving.isdisjoint(each.replicas)
    ]
    for _, at in sliced(sliced_sort(held)):
        for source in [each for each in layout.replicas[at] if each in leaving]:
            taker = _best_taker(layout, at, [each for each in layout.replicas[at] if each not in leaving])
            if taker is not None:
                layout.move(at, source, taker)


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
        taker = _best_taker(layout, at, others)
        if taker is not None and (new := layout.crowding(taker, others)) < (old := layout.crowding(source, others)):
            choices.append((new[0] - old[0], new[1] - old[1], -layout.counts[source], source, taker))
    if choices:
        *_, source, taker = min(choices)
        layout.move(at, source, taker)
    return bool(choices)


def _best_taker(layout: Layout, at: int, others: Sequence[NodeId]) -> NodeId | None:
    return min(
        (each for each in layout.takers if each not in others and layout.has_room(at, each)),
        key=lambda each: (
            layout.crowding(each, others),
            layout.overloads(at, each),
            layout.counts[each],
            layout.sizes[each],
        ),
        default=None,
    )
