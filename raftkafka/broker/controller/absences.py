"""Which brokers have stayed away so long that their replicas should be rebuilt. Pure; `now` is the loop's clock.

This state is not replicated. A new controller starts to count again: a late repair is harmless, and a repair
by the clock of another node is not.
"""

from __future__ import annotations

from raftkafka.metadata.image import Image
from raftkafka.model.ids import NodeId


class Absences:
    def __init__(self, *, absence_s: float) -> None:
        self._absence_s = absence_s
        self._away: dict[tuple[NodeId, object], float] = {}

    def absent(self, image: Image, now: float) -> frozenset[NodeId]:
        """Empty unless most brokers are active: the rest of a split cluster could not hold all replicas."""
        members = image.members()
        # The stamp tells two absences apart, even if the broker was back only between two calls.
        away = [(node_id, (each.epoch, each.unfenced)) for node_id, each in members.items() if not each.active]
        self._away = {each: self._away.get(each, now) for each in away}
        if 2 * len(away) >= len(members):
            return frozenset()
        return frozenset([node_id for (node_id, _), since in self._away.items() if now - since >= self._absence_s])
