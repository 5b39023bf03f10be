"""Plans where replicas and preferred leaders should be, with as few copies as possible (docs/design/replication.md).

Pure; may pause. Invariants: a plan keeps the number of replicas of every partition, and adds replicas only to
available brokers that have room. It makes two replicas share a machine or a rack only to empty a leaving broker that has
no better successor.

The planner starts from the current placement and works in this order:

1. It moves replicas off leaving brokers.
2. It separates replicas that share a machine, and then those that share a rack. No later step undoes this.
3. It evens out the replica counts.
4. It exchanges large replicas for small ones if the bytes are still uneven.
5. It moves replicas off disks that are much fuller than the others. No step adds a replica to a disk without room.
6. It reorders replicas to even out the preferred leaders, which copies nothing.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from collections.abc import Set as AbstractSet
from typing import Final

from raftkafka.metadata.balancing import draining, evenness, leaders, separation
from raftkafka.metadata.balancing.layout import Layout, Placed, Room, Seat
from raftkafka.model.ids import NodeId
from raftkafka.model.slices import sliced

__all__ = ["Placed", "Room", "Seat", "plan", "short_of_space"]

ROUNDS_MAX: Final = 4
"""A round moves each replica at most once, so it can enable moves that only the next round finds."""


def plan(
    seats: Iterable[Seat], placed: Sequence[Placed], *, leaving: AbstractSet[NodeId] = frozenset(), balance: bool = True
) -> dict[int, tuple[NodeId, ...]]:
    """The new replicas of the partitions that change, by their position in `placed`.

    The `leaving` brokers give up every replica that another broker can take. With `balance`, the plan also separates
    replicas that share a machine or rack, and evens out replicas, bytes and leaders.
    """
    layout = Layout(seats, placed, leaving)
    draining.drain(layout, leaving)
    if not balance:
        leaders.even_out(layout, list(layout.changed()))
        return layout.changed()
    separation.separate(layout)
    for _ in range(ROUNDS_MAX):
        before = layout.moves
        evenness.even_out_replicas(layout)
        evenness.even_out_bytes(layout)
        evenness.relieve_disks(layout)
        if layout.moves == before:
            break
    leaders.even_out(layout, layout.movable)
    return layout.changed()


def short_of_space(
    seats: Sequence[Seat], placed: Sequence[Placed], changed: Mapping[int, tuple[NodeId, ...]]
) -> set[NodeId]:
    """The brokers that a balance would give more than the plan `changed` does, if their disks were larger."""
    layout, short = Layout(seats, placed, frozenset()), set()

    def follow(changes: Mapping[int, tuple[NodeId, ...]], *, is_checked: bool) -> None:
        for at, after in sliced(changes.items()):
            before = set(layout.replicas[at])
            for source, taker in zip(sorted(before - set(after)), sorted(set(after) - before), strict=False):
                if is_checked and (layout.overloads(at, taker) or not layout.has_room(at, taker)):
                    short.add(taker)
                layout.move(at, source, taker)

    follow(changed, is_checked=False)
    reached = [each._replace(replicas=changed[at]) if at in changed else each for at, each in sliced(enumerate(placed))]
    follow(plan([each._replace(room=None) for each in seats], reached), is_checked=True)
    return short
