"""One run per seed: nodes join, leave and lose their disks while the controller looks after the cluster."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Iterable

from tests.simulation import health, observers
from tests.simulation.health import FORM_S
from tests.simulation.run import Feature, Run, Scenario, StuckError
from tests.simulation.storm import DELAYS_S
from tests.simulation.upkeep import checks, rest
from tests.simulation.upkeep.clients import Applications
from tests.simulation.upkeep.cluster import SESSION_S, Cluster
from tests.simulation.upkeep.faults import UpkeepFaults
from tests.simulation.upkeep.observers import Observer
from tests.simulation.upkeep.operator import Operator

REST_S = 60.0
"""U8: the controller finishes its work within this time after the faults, apart from what a throttle adds."""


class Upkeep(Feature):
    """Starts a `Cluster`, and brings its faults, an operator and a steady producer. It takes the place of `Storm`."""

    applications_type = Applications
    faults_type = UpkeepFaults
    foreign_faults: tuple[str, ...] = ()
    """Those that a subclass or another feature injects."""

    def __init__(self, run: Run) -> None:
        super().__init__(run)
        self.cluster = cluster = self.world
        self.history, self.actions = run.history, cluster.upkeep.actions
        self.observer = Observer(cluster)
        self.applications = self.applications_type(cluster, self.new_random())
        self.operator = Operator(cluster, self.new_random())
        self.storm = self.faults_type(
            cluster, self.new_random(), names=run.faults, without=run.without + self.foreign_faults
        )
        run.observers.append(self.observer.observing())

    async def boot(self) -> None:
        cluster = self.cluster
        cluster.network.delay_s = self.random.choice(DELAYS_S)
        for node in cluster.present():
            cluster.boot(node.node_id)
        cluster.as_client(self.observer.watch_majorities())
        if not await cluster.until(lambda: _has_formed(cluster), timeout_s=FORM_S):
            raise StuckError("the cluster did not form")

    async def set_up(self) -> None:
        await self.run.client(self.applications.create_topics())
        if not await self.fill():
            raise StuckError("the first records are not acknowledged")

    async def fill(self) -> bool:
        """Write the first records; return whether all were acknowledged."""
        return await self.run.client(self.applications.fill(self.random.choice([1, 10, 25])))

    async def strike(self) -> None:
        run, storm = self.run, self.storm
        self._clients = [run.client(self.applications.produce()), run.client(self.operator.work())]
        names = ", ".join([*storm.lasting, *storm.names])
        self.cluster.tell(f"faults from here on: {names}, every {storm.mean_pause_s:g} s")
        self.observer.on_action = storm.notice
        self._striking = run.background(storm.strike(run.faults_s))
        run.background(storm.supervise())

    async def calm(self) -> None:
        self._striking.cancel()
        self.storm.heal()
        self.applications.producing = self.operator.working = False

    async def recover(self) -> None:
        await asyncio.gather(*self._clients)
        await asyncio.sleep(max(0.0, self.operator.unsure_until - self.cluster.loop.now))
        await self.after_faults()
        if not await _comes_to_rest(self.cluster, self.storm, self.operator):
            raise StuckError("the controller has work left")

    async def after_faults(self) -> None:
        """Runs before the cluster has to come to rest."""

    async def finish(self) -> None:
        cluster, applications = self.cluster, self.applications
        if not await self.run.client(applications.fill(1)):
            raise StuckError("records are not acknowledged")
        acknowledged = {each.partition: each.offset + 1 for each in self.history.acknowledged}
        await health.come_to_rest(cluster, cluster.present())
        ends = {each: acknowledged[each] for each in health.high_watermarks(cluster) if each in acknowledged}
        if not await self.run.client(applications.read_everything(ends, timeout_s=15)):
            raise StuckError("the last reader did not get to the end")
        observers.look_at_loads(cluster)

    async def inspect(self) -> None:
        await health.read_replicas(self.cluster)

    def violations(self) -> list[str]:
        return checks.violations(self.cluster.upkeep)


def _has_formed(cluster: Cluster) -> bool:
    """Whether the first nodes are ready and every voter knows the disks of the others."""
    return all(cluster.voter_sets[0][1].values()) and not any(rest.work_left(cluster))


async def _comes_to_rest(cluster: Cluster, storm: UpkeepFaults, operator: Operator) -> bool:
    """Check U8. A node that is gone returns only if the cluster needs its vote, its records or its space."""
    if cluster.away and rest.has_majority(cluster):
        left = lambda: rest.repairs_left(cluster) if rest.has_majority(cluster) else ()  # noqa: E731
        if not await _done(cluster, left, "with a node away"):
            return False
    if cluster.away and rest.needs_absent_nodes(cluster):
        for node_id in sorted(cluster.away):
            cluster.upkeep.actions["gone node needed again"] += 1
            storm.bring_back(node_id)
    elif cluster.away:
        cluster.upkeep.actions["gone node not needed"] += 1
    if not await _done(cluster, lambda: rest.repairs_left(cluster), "after the faults"):
        return False
    if len(rest.takers(cluster)) < 3:
        for node_id in sorted(cluster.newest_image.upkeep.leaving):
            await cluster.as_client(operator.keep(node_id))
    return await _stays_at_rest(cluster)


async def _stays_at_rest(cluster: Cluster) -> bool:
    """Wait until no work is left and nothing has moved for longer than the controller waits before it acts."""
    calm_s = SESSION_S + 1 + (cluster.upkeep.absence_s if _is_counting_absence(cluster) else 0)
    deadline = cluster.loop.now + _rest_s(cluster)
    while cluster.loop.now < deadline:
        if not await _done(cluster, lambda: rest.work_left(cluster), "after the faults"):
            return False
        actions = cluster.upkeep.actions.total()
        await asyncio.sleep(calm_s)
        if cluster.upkeep.actions.total() == actions and not any(rest.work_left(cluster)):
            return True
    cluster.upkeep.unfinished.append(f"the controller keeps acting: {cluster.upkeep.moved[-1:]}")
    return False


def _is_counting_absence(cluster: Cluster) -> bool:
    return not cluster.away.isdisjoint(cluster.newest_image.brokers)


async def _done(cluster: Cluster, left: Callable[[], Iterable[str]], when: str) -> bool:
    rest_s = _rest_s(cluster)
    if await cluster.until(lambda: not any(left()), timeout_s=rest_s):
        return True
    cluster.upkeep.unfinished += [f"{rest_s:.0f} s {when}, {each}" for each in left()]
    return False


def _rest_s(cluster: Cluster) -> float:
    """At worst, one broker has to copy as much as the fullest disk holds."""
    rate = cluster.newest_image.upkeep.throttled_rate
    return REST_S + (max(node.disk.used_bytes for node in cluster.nodes.values()) / rate if rate > 0 else 0)


SCENARIO = Scenario(shape=Cluster, features=(Upkeep,), faults_s=12.0, salt=0xBA1A)
