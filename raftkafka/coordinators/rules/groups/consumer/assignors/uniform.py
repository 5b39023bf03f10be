"""The `uniform` assignor: balance first, then move as few partitions as possible. Pure.

With equal subscriptions, the members' counts differ by at most one, and no balanced assignment moves fewer partitions.
Otherwise partitions move, as in Kafka, until none could go to a subscriber that has at least two fewer.

The partitions of a pool are interchangeable, so the assignor first decides how many of them each member gets, and only
then which ones.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Mapping, Sequence
from heapq import heapify, heappop, heapreplace
from typing import Final

from raftkafka.coordinators.rules.groups.consumer.assignors.pools import Candidate, Pool, pools_of
from raftkafka.coordinators.rules.groups.consumer.partitions import Partitions
from raftkafka.model.ids import PartitionIndex, TopicId
from raftkafka.model.slices import pause, sliced, sliced_sort, sliced_sparsely

ROUNDS_MAX: Final = 32
"""Bounds the work for long chains of overlapping subscriptions. Kafka stops after 16 rounds."""
_NO_OWNER: Final = -1

_Owners = dict[TopicId, list[int]]
"""The member that has each partition."""


class _Shares:
    """How many partitions of one pool each member had before (`kept`), and how many it gets (`due`)."""

    __slots__ = ("due", "kept", "pool")

    def __init__(self, pool: Pool) -> None:
        self.pool = pool
        self.kept: dict[int, int] = {}
        self.due: dict[int, int] = {}

    def fill(self, free: int, loads: list[int]) -> None:
        """Give each of `free` partitions to the subscriber that has the fewest partitions of all pools."""
        takers = self._takers(loads)
        for _ in sliced_sparsely(range(free)):
            self._give(takers, loads)

    def level(self, loads: list[int], *, spares_kept: bool) -> bool:
        """Move partitions from the fullest members to the emptiest, and return whether any moved.

        A member that gives never takes in the same call, nor the reverse, so its entry in the other heap may be stale.
        """
        due, spared = self.due, self.kept if spares_kept else {}
        too_many = min(map(loads.__getitem__, self.pool.subscribers())) + 2
        givers = [
            (-loads[each], not self._has_gained(each), each)
            for each in sliced_sparsely(list(due))
            if loads[each] >= too_many and due[each] > spared.get(each, 0)
        ]
        if not givers:
            return False
        heapify(givers)
        takers = self._takers(loads)
        while givers and -givers[0][0] >= takers[0][0] + 2:
            giver = givers[0][2]
            due[giver] -= 1
            loads[giver] -= 1
            if due[giver] > spared.get(giver, 0):
                heapreplace(givers, (-loads[giver], not self._has_gained(giver), giver))
            else:
                heappop(givers)
            self._give(takers, loads)
            pause()
        return True

    def _has_gained(self, member: int) -> bool:
        return self.due[member] > self.kept.get(member, 0)

    def _takers(self, loads: list[int]) -> list[tuple[int, int]]:
        takers = [(loads[each], each) for each in sliced_sparsely(self.pool.subscribers())]
        heapify(takers)
        return takers

    def _give(self, takers: list[tuple[int, int]], loads: list[int]) -> None:
        taker = takers[0][1]
        self.due[taker] = self.due.get(taker, 0) + 1
        loads[taker] += 1
        heapreplace(takers, (loads[taker], taker))


def assign_uniformly(members: Sequence[Candidate], counts: Mapping[TopicId, int]) -> list[Partitions]:
    """May pause."""
    pools, audience_of = pools_of(members)
    # Pools with few subscribers have little choice, so they go first.
    order = sliced_sort([(sum(map(len, pool.audiences.values())), at) for at, pool in enumerate(sliced(pools))])
    all_shares = [_Shares(pools[at]) for _, at in sliced_sparsely(order)]
    shares_of = {topic: shares for shares in sliced(all_shares) for topic in sliced_sparsely(shares.pool.topics)}
    owners = {topic: [_NO_OWNER] * counts[topic] for topic in sliced(shares_of)}
    loads = [0] * len(members)
    changed: set[int] = set()
    for at, member in enumerate(sliced(members)):
        for topic, indexes in sliced(member.target.items()):
            shares, kept = shares_of.get(topic), 0
            if shares is not None and audience_of[at] in shares.pool.audiences:
                kept = _keep(at, indexes, owners[topic])
                shares.kept[at] = shares.due[at] = shares.kept.get(at, 0) + kept
                loads[at] += kept
            if kept != len(indexes):
                changed.add(at)
    _balance(all_shares, counts, loads)
    for shares in sliced(all_shares):
        changed.update(_hand_over(shares, owners))
    return _targets(members, owners, changed)


def _keep(member: int, indexes: frozenset[PartitionIndex], owners: list[int]) -> int:
    """Record the member as the owner of the partitions that exist and are still free, and count those."""
    kept, count = 0, len(owners)
    for index in sliced_sparsely(tuple(indexes)):
        if 0 <= index < count and owners[index] == _NO_OWNER:
            owners[index] = member
            kept += 1
    return kept


def _balance(all_shares: Sequence[_Shares], counts: Mapping[TopicId, int], loads: list[int]) -> None:
    for shares in sliced(all_shares):
        if free := sum(map(counts.__getitem__, shares.pool.topics)) - sum(shares.kept.values()):
            shares.fill(free, loads)
    # Partitions that had no owner move at no cost, so they move first.
    for spares_kept in (True, False):
        for _ in range(ROUNDS_MAX):
            if not sum(shares.level(loads, spares_kept=spares_kept) for shares in sliced(all_shares)):
                break


def _hand_over(shares: _Shares, owners: _Owners) -> list[int]:
    """Change the owners so that each member has what is due. Returns the members whose partitions change.

    Members release at even steps and take in rotation. This spreads each topic, and its traffic, over many members.
    """
    kept, due = shares.kept, shares.due
    gains = {each: gain for each in sliced_sparsely(sorted(due)) if (gain := due[each] - kept.get(each, 0))}
    if not gains:
        return []
    takers = deque([each for each, gain in gains.items() if gain > 0])
    carried = {each: 0 for each, gain in gains.items() if gain < 0}
    for topic in sliced(shares.pool.topics):
        row = owners[topic]
        for index in sliced_sparsely(range(len(row))):
            if (owner := row[index]) != _NO_OWNER:
                if owner not in carried:
                    continue
                releases, carried[owner] = divmod(carried[owner] - gains[owner], kept[owner])
                if not releases:
                    continue
            taker = row[index] = takers.popleft()
            gains[taker] -= 1
            if gains[taker]:
                takers.append(taker)
    return list(gains)


def _targets(members: Sequence[Candidate], owners: _Owners, changed: set[int]) -> list[Partitions]:
    built: dict[int, dict[TopicId, frozenset[PartitionIndex]]] = {each: {} for each in changed}
    for topic, row in sliced(owners.items()):
        found: dict[int, list[PartitionIndex]] = {}
        for index in sliced_sparsely(range(len(row))):
            if row[index] in built:
                found.setdefault(row[index], []).append(PartitionIndex(index))
        for owner in sliced_sparsely(list(found)):
            built[owner][topic] = frozenset(found.pop(owner))
    return [built.get(at, member.target) for at, member in enumerate(members)]
