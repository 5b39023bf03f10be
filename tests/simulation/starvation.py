"""Starves nodes of processor time, and records whether an otherwise healthy cluster makes progress meanwhile (I20)."""

from __future__ import annotations

import asyncio
from random import Random
from typing import TYPE_CHECKING

from tests.simulation.history import Starved

if TYPE_CHECKING:
    from tests.simulation.workload import Workload
    from tests.simulation.world import World

PERIODS_S = (0.1, 0.3, 0.5, 1.0, 2.0, 3.0)
SHARE = 0.1
WARM_UP_S = 1.0
TRIAL_S = 25.0
TRIAL_PERIODS = 20


class Starvation:
    """Each of the hosts runs for a tenth of every period, also after a restart, until `end`. Unless they run `together`,
    each has a phase of its own.
    """

    def __init__(
        self, world: World, random: Random, node_ids: list[int], period_s: float, *, together: bool = False
    ) -> None:
        self._world = world
        self._random = random
        self._node_ids = node_ids
        self._period_s = period_s
        self._ended = False
        world.tell(f"nodes {node_ids} run for a tenth of every {period_s:g} s")
        for node_id in node_ids:
            world.pause(node_id)
            world.loop.call_later(period_s * (1 - SHARE) * (1 if together else random.random()), self._resume, node_id)

    def end(self) -> None:
        self._ended = True
        for node_id in self._node_ids:
            self._world.resume(node_id)

    def _pause(self, node_id: int) -> None:
        if not self._ended:
            self._world.pause(node_id)
            paused_s = self._period_s * (1 - SHARE) * self._random.uniform(0.95, 1.05)
            self._world.loop.call_later(paused_s, self._resume, node_id)

    def _resume(self, node_id: int) -> None:
        if not self._ended:
            self._world.resume(node_id, timers_first=self._random.random() < 0.7)
            self._world.loop.call_later(self._period_s * SHARE, self._pause, node_id)


def term(world: World) -> int:
    started = [each.node for each in world.nodes.values() if each.node is not None and each.node._parts is not None]
    return max([each.parts.consensus.term for each in started], default=0)


async def trial(
    world: World, workload: Workload, random: Random, *, period_s: float | None = None, count: int | None = None
) -> None:
    """Starve some or all nodes while a patient producer writes. The period is one that the settings can outlast."""
    settings = world.nodes[1].settings
    longest_s = min(settings.controller.broker_session_timeout_ms, settings.replica.lag_time_max_ms) / 3_000
    if period_s is None:
        period_s = random.choice([each for each in PERIODS_S if each <= longest_s][-3:])
    count = count or random.choice([1, 2, len(world.nodes), len(world.nodes)])
    duration_s = max(TRIAL_S, TRIAL_PERIODS * period_s)
    writing = world.as_client(workload.write_patiently(WARM_UP_S + duration_s))
    await asyncio.sleep(WARM_UP_S)
    began, first_term = world.loop.now, term(world)
    starvation = Starvation(
        world, random, random.sample(sorted(world.nodes), count), period_s, together=world.seed % 4 == 0
    )
    await asyncio.sleep(duration_s)
    starvation.end()
    world.history.starved.append(Starved(began, world.loop.now, period_s, term(world) - first_term))
    await writing
