"""Places the replicas of new partitions, spreading leaders evenly and replicas across machines and racks.

Pure. The algorithm is Kafka's (AdminUtils.assignReplicasToBrokers, KIP-36): brokers are arranged so that racks
alternate, leaders go round this list from a random start, and the followers' distance to the leader grows with each
round, so that the followers of one leader are spread as well. A partition gets two replicas on one machine only if no
other machine is left. A broker with little free space is left out for some or all of the partitions.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from types import MappingProxyType
from typing import Final, NamedTuple, Protocol

from raftkafka.metadata.image import Broker
from raftkafka.model.ids import NodeId
from raftkafka.model.slices import sliced

Shares = Mapping[NodeId, float]
"""The part of its usual share that each broker with little free space gets, from 0 to 1."""
EQUAL_SHARES: Final[Shares] = MappingProxyType({})

_DRAWS: Final = 1_000


class RandomSource(Protocol):
    """The subset of `random.Random` that placement needs, passed in to keep it pure."""

    def randrange(self, stop: int, /) -> int: ...


class _Places(NamedTuple):
    """How many machines and racks have an active broker."""

    machines: int
    racks: int


class _Rings:
    """Chooses the active brokers over which each partition is spread."""

    def __init__(self, active: Sequence[Broker], shares: Shares, replication_factor: int, random: RandomSource) -> None:
        self.active = active
        self._random = random
        self._short = sorted((shares[each.node_id], each.node_id) for each in active if each.node_id in shares)
        self._rings = [(active, _places(active))]
        """Ring n lacks the n brokers with the smallest shares, except those needed to keep the replicas apart."""

        def spread(brokers: Sequence[Broker]) -> list[int]:
            return [min(replication_factor, each) for each in (len(brokers), *_places(brokers))]

        for _, node_id in self._short:
            fewer = _racks_alternating([each for each in self._rings[-1][0] if each.node_id != node_id])
            self._rings.append((fewer, _places(fewer)) if spread(fewer) == spread(active) else self._rings[-1])

    def draw(self) -> tuple[Sequence[Broker], _Places]:
        if not self._short:
            return self._rings[0]
        needed = (1 + self._random.randrange(_DRAWS)) / _DRAWS
        return self._rings[sum(share < needed for share, _ in self._short)]


def _places(brokers: Sequence[Broker]) -> _Places:
    return _Places(len({each.machine for each in brokers}), len({each.rack for each in brokers}))


def place(
    brokers: Sequence[Broker],
    *,
    partitions: int,
    replication_factor: int,
    random: RandomSource,
    shares: Shares = EQUAL_SHARES,
) -> tuple[tuple[NodeId, ...], ...]:
    """Replicas of each partition, the preferred leader first.

    Active brokers go first; the others fill up where there are too few of them. The caller has checked that one broker is
    active and that `replication_factor` brokers exist.
    """
    active = _racks_alternating([broker for broker in brokers if broker.active])
    idle = sorted((broker for broker in brokers if not broker.active), key=lambda each: each.node_id)
    start = random.randrange(len(active))
    shift = random.randrange(len(active))
    rings = _Rings(active, shares, replication_factor, random)
    return _round(rings, idle, range(partitions), start=start, shift=shift, replication_factor=replication_factor)


def place_after(
    brokers: Sequence[Broker],
    *,
    first: NodeId,
    there: int,
    partitions: int,
    replication_factor: int,
    random: RandomSource,
    shares: Shares = EQUAL_SHARES,
) -> tuple[tuple[NodeId, ...], ...]:
    """Replicas for partitions added to a topic that has `there` partitions and whose partition 0 prefers `first`.

    As in AdminUtils.addPartitions, the round-robin continues where it stopped, so leaders stay balanced while the
    brokers are unchanged. `random` is used only if `first` is no longer active, or there are `shares`.
    """
    active = _racks_alternating([broker for broker in brokers if broker.active])
    idle = sorted((broker for broker in brokers if not broker.active), key=lambda each: each.node_id)
    place_of = {broker.node_id: at for at, broker in enumerate(active)}
    start = place_of[first] if first in place_of else random.randrange(len(active))
    return _round(
        _Rings(active, shares, replication_factor, random),
        idle,
        range(there, there + partitions),
        start=start,
        shift=start + max(0, there - 1) // len(active),
        replication_factor=replication_factor,
    )


def _round(
    rings: _Rings, idle: Sequence[Broker], indexes: range, *, start: int, shift: int, replication_factor: int
) -> tuple[tuple[NodeId, ...], ...]:
    placed: list[tuple[NodeId, ...]] = []
    for index in sliced(indexes):
        if index and index % len(rings.active) == 0:
            shift += 1
        active, places = rings.draw()
        replicas = _spread(active, (start + index) % len(active), shift, min(replication_factor, len(active)), places)
        _fill_up(replicas, idle, start + index, replication_factor)
        placed.append(tuple([broker.node_id for broker in replicas]))
    return tuple(placed)


def _fill_up(replicas: list[Broker], idle: Sequence[Broker], start: int, count: int) -> None:
    """Fill the remaining slots with inactive brokers, preferring machines and then racks without a replica."""
    left = [idle[(start + each) % len(idle)] for each in range(len(idle))]
    while len(replicas) < count:
        machines, racks = {broker.machine for broker in replicas}, {broker.rack for broker in replicas}
        chosen = min(left, key=lambda broker: (broker.machine in machines, broker.rack in racks))
        left.remove(chosen)
        replicas.append(chosen)


def _racks_alternating(brokers: Sequence[Broker]) -> list[Broker]:
    """Brokers in an order in which the racks take turns, and the machines within each rack; otherwise by id."""
    racks: dict[str, dict[str, list[Broker]]] = {}
    for broker in sorted(brokers, key=lambda each: each.node_id):
        racks.setdefault(broker.rack or "", {}).setdefault(broker.machine, []).append(broker)
    return _in_turns([_in_turns(list(racks[rack].values())) for rack in sorted(racks)])


def _in_turns(groups: Sequence[Sequence[Broker]]) -> list[Broker]:
    return [group[turn] for turn in range(max(map(len, groups), default=0)) for group in groups if turn < len(group)]


def _spread(brokers: Sequence[Broker], first: int, shift: int, count: int, places: _Places) -> list[Broker]:
    """`count` distinct brokers beginning at `first`; no machine or rack twice before every one has a replica."""
    chosen = [brokers[first]]
    machines, racks = {brokers[first].machine}, {brokers[first].rack}
    others = len(brokers) - 1
    step = chosen_at = 0
    while len(chosen) < count:
        candidate = brokers[(first + 1 + (shift + step) % others) % len(brokers)]
        step += 1
        machine_is_free = candidate.machine not in machines or len(machines) == places.machines
        # If a whole pass over the ring finds no broker that satisfies both, the machine matters more.
        rack_is_free = candidate.rack not in racks or len(racks) == places.racks or step - chosen_at > others
        if candidate not in chosen and machine_is_free and rack_is_free:
            chosen.append(candidate)
            machines.add(candidate.machine)
            racks.add(candidate.rack)
            chosen_at = step
    return chosen
