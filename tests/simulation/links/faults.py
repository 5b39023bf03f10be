"""The faults of `tests.simulation.faults` for one of two clusters. Network faults also hit the paths between them."""

from __future__ import annotations

from math import inf
from random import Random
from typing import Final

from tests.simulation.faults import Faults
from tests.simulation.world import SimNode, World

DESTROY_DATA: Final = ("failing_sync", "bit_flip", "new_disk", "lost_log")
"""These need a second replica that is in sync."""
SITES_CUT: Final = "sites_cut"


class SiteFaults(Faults):
    def __init__(
        self, world: World, other: World, random: Random, *, names: tuple[str, ...] | None, without: tuple[str, ...]
    ) -> None:
        super().__init__(world, random, names=names, without=without)
        self._other = other
        self._table[SITES_CUT] = self._sites_cut
        if names is None and SITES_CUT not in without and random.random() < 0.35:
            self.names += (SITES_CUT,)
            self.weights.append(3)
        self.mean_pause_s = random.choice([0.5, 1.0, 1.5])
        self.mean_repair_s = random.choice([0.3, 0.3, 1.0, 2.0])

    async def run(self) -> None:
        """Unlike in other scenarios, faults begin again after `heal`."""
        self._running = True
        await super().run()

    def hold_down(self, node: SimNode) -> None:
        """Kill a node, and do not restart it before `release` or `heal`."""
        if node.is_up:
            self.world.kill(node.node_id)
        self._down_until[node.node_id] = inf

    def release(self, node: SimNode) -> None:
        self._down_until[node.node_id] = self.world.loop.now

    def kill_one(self) -> None:
        self._kill()

    def end_site(self) -> None:
        """All nodes are killed or lose power, and the caller has stopped `run` and `supervise`."""
        for node in self.world.nodes.values():
            if node.is_up and self.random.random() < 0.5:
                self.world.cut_power(node.node_id, "none")
            elif node.is_up:
                self.world.kill(node.node_id)

    def _some(self) -> list[SimNode]:
        return super()._some() if len(self.world.nodes) > 1 else [self._one()]

    def _pair(self) -> tuple[str, str]:
        if len(self.world.nodes) > 1 and self.random.random() < 0.5:
            return super()._pair()
        return self._one().host, self.random.choice(list(self._other.nodes.values())).host

    def _bridge(self) -> None:
        if len(self.world.nodes) > 1:
            super()._bridge()

    def _sites_cut(self) -> None:
        """No node reaches the other site, in one direction or in both."""
        ways = [(own.host, other.host) for own in self.world.nodes.values() for other in self._other.nodes.values()]
        self._sever(SITES_CUT, ways + [(two, one) for one, two in ways] * self.random.randint(0, 1))
