"""Evens out the replicas and the bytes of the brokers.

Pure. The counts decide how many replicas move between which brokers. Topics and sizes decide which replicas
these are, so they cost no further move. Only bytes that are still uneven afterwards cause exchanges.
"""

from __future__ import annotations

from bisect import bisect_left
from collections import Counter, defaultdict
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from typing import Final

from raftkafka.metadata.balancing.layout import TOLERANCE, Layout
from raftkafka.model.ids import NodeId
from raftkafka.model.slices import pause, sliced, sliced_sort

BYTES_IGNORED: Final = 64 << 10
"""A smaller difference between two brokers is not worth a move."""
COPIED_PER_GAIN_MAX: Final = 10
"""An exchange must bring two brokers closer by a tenth of what it copies."""
EXCHANGES_PER_GAP_MAX: Final = 200
"""An exchange is not made if it would take more of its kind to close the gap."""


class _Offers:
    """The replicas of some partitions that one broker can give to another, by size. Each is offered until it moves."""

    def __init__(self, layout: Layout, positions: Iterable[int]) -> None:
        self._layout = layout
        self._held: defaultdict[NodeId, list[tuple[int, int]]] = defaultdict(list)
        self._for_rack: dict[tuple[NodeId, str | None], list[tuple[int, int]]] = {}
        self._offered: dict[tuple[NodeId, NodeId], list[tuple[int, int]]] = {}
        for row in sliced(sliced_sort([(layout.placed[at].size_bytes, at) for at in sliced(positions)])):
            for node in layout.replicas[row[1]]:
                self._held[node].append(row)

    def nearest(self, source: NodeId, taker: NodeId, size_bytes: float, *, in_return: bool = False) -> int | None:
        """The partition whose size is nearest to `size_bytes`, among those that may move from `source` to `taker`.

        A replica that goes `in_return` for a larger one cannot overload the taker.
        """
        rows = self._offered.get((source, taker))
        if rows is None:
            rows = self._offered[source, taker] = self._may_enter(source, self._layout.rack(taker)).copy()
        while rows:
            pause()
            place = bisect_left(rows, (size_bytes, -1))
            if place == len(rows) or (place and size_bytes - rows[place - 1][0] < rows[place][0] - size_bytes):
                place -= 1
            at = rows[place][1]
            if (in_return or not self._layout.overloads(at, taker)) and self._layout.may_move(at, source, taker):
                return at
            del rows[place]
        return None

    def _may_enter(self, source: NodeId, rack: str | None) -> list[tuple[int, int]]:
        """Racks rule out most moves. Finding those once for each rack is much faster than for each of its brokers."""
        if (source, rack) not in self._for_rack:
            rows = sliced(self._held[source])
            self._for_rack[source, rack] = [row for row in rows if self._layout.may_enter(row[1], source, rack)]
        return self._for_rack[source, rack]


def even_out_replicas(layout: Layout) -> None:
    """Give each broker its share of the replicas, and as far as that goes its share of each topic."""
    # Racks and machines can make shares unequal. A trial finds them.
    trial = layout.trial()
    _even_out(trial, trial.movable, trial.counts, trial.sizes)
    shares, counts = trial.counts, layout.counts
    if all(abs(counts[each] - shares[each]) <= TOLERANCE * shares[each] for each in layout.takers):
        return

    def is_needed(source: NodeId, taker: NodeId) -> bool:
        return counts[source] > shares[source] and counts[taker] < shares[taker]

    for positions in sliced(_topics_largest_first(layout)):
        own_counts: Counter[NodeId] = Counter()
        own_sizes: Counter[NodeId] = Counter()
        for at in sliced(positions):
            for node in layout.replicas[at]:
                own_counts[node] += 1
                own_sizes[node] += layout.placed[at].size_bytes
        _even_out(layout, positions, own_counts, own_sizes, is_needed)
    _even_out(layout, layout.movable, counts, layout.sizes)


def _topics_largest_first(layout: Layout) -> list[list[int]]:
    """The movable partitions of each topic that has several."""
    topics: defaultdict[str, list[int]] = defaultdict(list)
    sizes: Counter[str] = Counter()
    for at in sliced(layout.movable):
        topics[layout.placed[at].topic].append(at)
        sizes[layout.placed[at].topic] += layout.placed[at].size_bytes
    order = [(-sizes[name] // len(each), name) for name, each in sliced(topics.items()) if len(each) > 1]
    return [topics[name] for _, name in sliced(sliced_sort(order))]


def _even_out(
    layout: Layout,
    positions: Sequence[int],
    counts: Counter[NodeId],
    sizes: Counter[NodeId],
    is_needed: Callable[[NodeId, NodeId], bool] = lambda source, taker: True,
) -> None:
    """Move replicas of these partitions until `counts` are as even as possible. The two counters are kept current."""
    offers = _Offers(layout, positions)
    while True:
        for source, taker in _pairs(layout, counts, gap_min=2):
            if not is_needed(source, taker):
                continue
            # Replicas of this size would even out both the counts and the bytes of the two brokers.
            ideal = (sizes[source] - sizes[taker]) / (counts[source] - counts[taker])
            if (at := offers.nearest(source, taker, ideal)) is not None:
                break
        else:
            return
        layout.move(at, source, taker)
        if counts is not layout.counts:
            counts.update({source: -1, taker: 1})
            sizes.update({source: -layout.placed[at].size_bytes, taker: layout.placed[at].size_bytes})


def even_out_bytes(layout: Layout) -> None:
    """Exchange large replicas for small ones, which leaves the counts as even as they are."""
    sizes = [layout.sizes[each] for each in layout.takers]
    mean = sum(sizes) / max(1, len(sizes))
    tolerated = max(BYTES_IGNORED, TOLERANCE * mean)
    if all(abs(each - mean) <= tolerated for each in sizes):
        return
    offers = _Offers(layout, layout.movable)
    while any(_exchange(layout, offers, *pair) for pair in _pairs(layout, layout.sizes, gap_min=tolerated)):
        pass


def _exchange(layout: Layout, offers: _Offers, heavy: NodeId, light: NodeId) -> bool:
    """Bring the bytes of two brokers closer together. False if no exchange is worth its cost."""
    gap = layout.sizes[heavy] - layout.sizes[light]
    small = None
    if (
        layout.counts[heavy] <= layout.counts[light]
        and (small := offers.nearest(light, heavy, 0, in_return=True)) is None
    ):
        return False
    returned = 0 if small is None else layout.placed[small].size_bytes
    large = offers.nearest(heavy, light, returned + gap / 2)
    if large is None:
        return False
    given = layout.placed[large].size_bytes
    gain = gap - abs(gap - 2 * (given - returned))
    if gain * COPIED_PER_GAIN_MAX < given + returned or gain * EXCHANGES_PER_GAP_MAX < gap:
        return False
    layout.move(large, heavy, light)
    if small is not None:
        layout.move(small, light, heavy)
    return True


def relieve_disks(layout: Layout) -> None:
    """Move replicas off the brokers that are above their ceilings, even if that makes the counts uneven."""

    def excess(node: NodeId) -> int:
        return layout.sizes[node] - layout.ceilings[node]

    overloaded = [each for each in layout.ceilings if excess(each) > max(BYTES_IGNORED, TOLERANCE * layout.sizes[each])]
    if not overloaded:
        return
    offers = _Offers(layout, [at for at in sliced(layout.movable) if layout.placed[at].size_bytes])
    for source in overloaded:
        while excess(source) > 0:
            for taker in sorted(layout.ceilings, key=excess):
                if (at := offers.nearest(source, taker, excess(source))) is not None:
                    layout.move(at, source, taker)
                    break
            else:
                break


def _pairs(layout: Layout, loads: Mapping[NodeId, int], *, gap_min: float) -> Iterator[tuple[NodeId, NodeId]]:
    """Pairs of a fuller and an emptier broker, the fullest and the emptiest first."""
    order = sorted(layout.takers, key=lambda each: (loads[each], layout.counts[each], layout.sizes[each]))
    for source in sliced(order[::-1]):
        for taker in order:
            if loads[source] - loads[taker] < gap_min:
                break
            yield source, taker
