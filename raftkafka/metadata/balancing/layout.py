"""The placement of all replicas while a plan is made. Pure."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Sequence
from collections.abc import Set as AbstractSet
from copy import copy
from typing import Final, NamedTuple

from raftkafka.model.ids import NodeId
from raftkafka.model.slices import sliced

TOLERANCE: Final = 0.04
"""A broker that is this close to its share causes no move."""
FILL_IGNORED: Final = 0.5
"""Up to this fill, disks of any size get equal shares, which spreads the traffic evenly."""
FILL_SPREAD: Final = 0.1
"""Above it, a balance makes no broker fuller than the whole cluster by more than this."""


class Room(NamedTuple):
    """The disks of a broker. Its logs have or can get `usable_bytes`, and should stay below `limit_bytes`.

    A plan may add `spare_bytes` in all, and `replica_max_bytes` with one replica, which must fit into one directory.
    """

    usable_bytes: int
    limit_bytes: int
    spare_bytes: int
    replica_max_bytes: int


class Seat(NamedTuple):
    """A broker. One that is not `available` keeps its replicas, unless it is leaving, and gets no new ones."""

    node_id: NodeId
    rack: str | None
    machine: str
    available: bool = True
    room: Room | None = None
    """None for no limit."""


class Placed(NamedTuple):
    """A partition, its preferred leader first. A `pinned` one changes only if it has a replica on a leaving broker."""

    topic: str
    partition: int
    replicas: tuple[NodeId, ...]
    size_bytes: int = 0
    pinned: bool = False
    growth_bytes: int = 0
    """What a new replica needs beyond its present size."""


class Layout:
    """Partitions are known by their position in `placed`. `takers` are the brokers that may get replicas."""

    def __init__(self, seats: Iterable[Seat], placed: Sequence[Placed], leaving: AbstractSet[NodeId]) -> None:
        self._seats = {each.node_id: each for each in seats}
        self.takers = sorted(node for node, each in self._seats.items() if each.available and node not in leaving)
        self.placed = placed
        self.replicas = [each.replicas for each in sliced(placed)]
        self.movable = [at for at, each in sliced(enumerate(placed)) if not each.pinned]
        self.counts: Counter[NodeId] = Counter()
        self.sizes: Counter[NodeId] = Counter()
        self.moves = 0
        for each in sliced(placed):
            for node in each.replicas:
                self.counts[node] += 1
                self.sizes[node] += each.size_bytes
        self._rooms = {node: room for node in self.takers if (room := self._seats[node].room) is not None}
        self._added: Counter[NodeId] = Counter()
        known = {node: room for node, room in self._rooms.items() if room.usable_bytes}
        usable = sum(each.usable_bytes for each in known.values())
        fill = max(FILL_IGNORED, sum(self.sizes[each] for each in {*known, *leaving}) / max(1, usable) + FILL_SPREAD)
        self.ceilings = {node: min(room.limit_bytes, int(fill * room.usable_bytes)) for node, room in known.items()}
        """The bytes up to which a balance fills each broker."""

    def trial(self) -> Layout:
        """A copy whose moves do not affect this layout."""
        other = copy(self)
        other.replicas, other.counts, other.sizes = self.replicas.copy(), self.counts.copy(), self.sizes.copy()
        other._added = self._added.copy()
        return other

    def best_taker(self, at: int, others: Sequence[NodeId]) -> NodeId | None:
        return min(
            (each for each in self.takers if each not in others and self.has_room(at, each)),
            key=lambda each: (
                self.crowding(each, others),
                self.overloads(at, each),
                self.counts[each],
                self.sizes[each],
            ),
            default=None,
        )

    def has_room(self, at: int, taker: NodeId) -> bool:
        """Replicas that leave the broker do not make room, because their moves may end last."""
        room, placed = self._rooms.get(taker), self.placed[at]
        if room is None or taker in placed.replicas:
            return True
        needed = placed.size_bytes + placed.growth_bytes
        return needed <= min(room.replica_max_bytes, room.spare_bytes - self._added[taker])

    def overloads(self, at: int, taker: NodeId) -> bool:
        """Whether the replica would take the broker above its ceiling."""
        return taker in self.ceilings and self.sizes[taker] + self.placed[at].size_bytes > self.ceilings[taker]

    def crowding(self, node: NodeId, others: Iterable[NodeId]) -> tuple[int, int]:
        """How many of `others` share the machine of `node`, and how many its rack. Less is better, in this order."""
        machines = racks = 0
        if (seat := self._seats.get(node)) is not None:
            for each in others:
                if (other := self._seats.get(each)) is not None:
                    machines += other.machine == seat.machine
                    racks += other.rack == seat.rack
        return machines, racks

    def rack(self, node: NodeId) -> str | None:
        return self._seats[node].rack

    def may_enter(self, at: int, source: NodeId, rack: str | None) -> bool:
        """False if `may_move` is false for every broker of this rack."""
        others = [each for each in self.replicas[at] if each != source and each in self._seats]
        machines, racks = self.crowding(source, others)
        return machines > 0 or sum(self.rack(each) == rack for each in others) <= racks

    def may_move(self, at: int, source: NodeId, taker: NodeId) -> bool:
        """Whether the replica fits, and can move without bringing the replicas of its partition closer together."""
        replicas = self.replicas[at]
        if source not in replicas or taker in replicas or not self.has_room(at, taker):
            return False
        others = [each for each in replicas if each != source]
        return self.crowding(taker, others) <= self.crowding(source, others)

    def move(self, at: int, source: NodeId, taker: NodeId) -> None:
        self.replicas[at] = tuple([taker if each == source else each for each in self.replicas[at]])
        placed = self.placed[at]
        size = placed.size_bytes
        if source not in placed.replicas:
            self._added[source] -= size + placed.growth_bytes
        if taker not in placed.replicas:
            self._added[taker] += size + placed.growth_bytes
        self.counts[source] -= 1
        self.counts[taker] += 1
        self.sizes[source] -= size
        self.sizes[taker] += size
        self.moves += 1

    def changed(self) -> dict[int, tuple[NodeId, ...]]:
        return {at: each for at, each in sliced(enumerate(self.replicas)) if each != self.placed[at].replicas}
