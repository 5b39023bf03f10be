"""Evens out the preferred leaders by reordering replicas, which copies nothing. Pure."""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Callable, Sequence

from raftkafka.metadata.balancing.layout import TOLERANCE, Layout
from raftkafka.model.ids import NodeId
from raftkafka.model.slices import sliced


def even_out(layout: Layout, positions: Sequence[int]) -> None:
    """Change the preferred leaders of these partitions, so that each broker leads its share of all partitions."""
    takers = set(layout.takers)
    leads: Counter[NodeId] = Counter()
    by_topic: defaultdict[str, Counter[NodeId]] = defaultdict(Counter)
    for each, replicas in sliced(zip(layout.placed, layout.replicas, strict=True)):
        leads[replicas[0]] += 1
        by_topic[each.topic][replicas[0]] += 1
    share = sum(leads[each] for each in takers) / max(1, len(takers))
    if all(abs(leads[each] - share) <= TOLERANCE * share for each in takers):
        return

    def sweep(helps: Callable[[Counter[NodeId], NodeId, NodeId], bool]) -> bool:
        """Hand over each leadership that evens out the counts and for which `helps` is true. True if there was one."""
        handed = False
        for at in sliced(positions):
            old, *followers = layout.replicas[at]
            topic = by_topic[layout.placed[at].topic]
            able = [each for each in followers if each in takers and leads[old] - leads[each] > 1]
            new = min((each for each in able if helps(topic, old, each)), key=leads.__getitem__, default=None)
            if new is not None:
                layout.replicas[at] = (new, *[old if each == new else each for each in followers])
                for counts in (leads, topic):
                    counts.update({old: -1, new: 1})
                handed = True
        return handed

    # First the changes that also even out a topic, then those that are needed anyway, then any.
    sweep(lambda topic, old, new: leads[old] > share > leads[new] and topic[old] - topic[new] > 1)
    sweep(lambda topic, old, new: leads[old] > share > leads[new])
    while sweep(lambda topic, old, new: True):
        pass
