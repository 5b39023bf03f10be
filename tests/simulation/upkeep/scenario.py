"""One run per seed: nodes join, leave and lose their disks while the controller looks after the cluster."""

from __future__ import annotations

import asyncio
import time
from collections.abc import Callable, Iterable
from contextlib import ExitStack
from random import Random

from tests.simulation import observers, run
from tests.simulation.checkers.catalogue import violations
from tests.simulation.upkeep import checks, rest
from tests.simulation.upkeep.clients import Applications
from tests.simulation.upkeep.cluster import SESSION_S, Cluster
from tests.simulation.upkeep.faults import UpkeepFaults
from tests.simulation.upkeep.observers import Observer
from tests.simulation.upkeep.operator import Operator

FAULTS_S = 12.0
REST_S = 60.0
"""U8: the controller finishes its work within this time after the faults."""


class Scenario:
    """The containment scenario replaces the two types, and extends the public methods."""

    applications_type = Applications
    faults_type = UpkeepFaults

    def __init__(self, cluster: Cluster, *, faults: tuple[str, ...] | None, without: tuple[str, ...]) -> None:
        self.cluster = cluster
        self.history = cluster.history
        self.random = random = Random(cluster.random.getrandbits(64))
        self.observer = Observer(cluster)
        self.applications = self.applications_type(cluster, Random(random.getrandbits(64)))
        self.operator = Operator(cluster, Random(random.getrandbits(64)))
        self.storm = self.faults_type(cluster, Random(random.getrandbits(64)), names=faults, without=without)
        self._observing = ExitStack()

    def outcome(self, faults_s: float) -> run.Outcome:
        """Run the scenario and check everything."""
        began, cluster, history = time.perf_counter(), self.cluster, self.history
        with self._observing:
            self._observing.enter_context(self.observer.observing())
            cluster.run(self.run(faults_s))
        return run.Outcome(
            seed=cluster.seed,
            violations=self.violations(),
            hash=cluster.hash,
            story=cluster.story,
            faults=cluster.faults_injected,
            acknowledged=len(history.acknowledged),
            unacknowledged=len(history.unacknowledged),
            read=len(history.reads),
            stranded=False,
            virtual_s=cluster.loop.now - 1_000,
            real_s=time.perf_counter() - began,
            actions=dict(cluster.upkeep.actions),
        )

    def violations(self) -> list[str]:
        return checks.violations(self.cluster.upkeep) + violations(self.history)

    async def run(self, faults_s: float) -> None:
        cluster, applications, operator, storm = self.cluster, self.applications, self.operator, self.storm
        cluster.network.delay_s = self.random.choice([0.0001, 0.0005, 0.005])
        for node in cluster.present():
            cluster.boot(node.node_id)
        cluster.as_client(self.observer.watch_majorities())
        if not await cluster.until(lambda: _has_formed(cluster), timeout_s=run.FORM_S):
            cluster.history.not_healed = "the cluster did not form"
            return
        await cluster.as_client(applications.create_topics())
        if not await self.fill():
            cluster.history.not_healed = "the first records are not acknowledged"
            return
        clients = [cluster.as_client(applications.produce()), cluster.as_client(operator.work())]
        cluster.tell(
            f"faults from here on: {', '.join([*storm.lasting, *storm.names])}, every {storm.mean_pause_s:g} s"
        )
        self.observer.on_action = storm.notice
        striking = cluster.loop.create_task(storm.strike(faults_s))
        supervising = cluster.loop.create_task(storm.supervise())
        await asyncio.sleep(faults_s)
        striking.cancel()
        storm.heal()
        applications.producing = operator.working = False
        await asyncio.gather(*clients)
        await asyncio.sleep(max(0.0, operator.unsure_until - cluster.loop.now))
        await self.after_faults()
        if await _comes_to_rest(cluster, storm, operator):
            await _read_everything(cluster, applications)
        else:
            cluster.history.not_healed = "the controller has work left"
        supervising.cancel()
        await run.read_replicas(cluster)
        self._observing.close()

    async def fill(self) -> bool:
        """Write the first records; return whether all were acknowledged."""
        return await self.cluster.as_client(self.applications.fill(self.random.choice([1, 10, 25])))

    async def after_faults(self) -> None:
        """Runs before the cluster has to come to rest."""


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
    deadline = cluster.loop.now + REST_S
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
    if await cluster.until(lambda: not any(left()), timeout_s=REST_S):
        return True
    cluster.upkeep.unfinished += [f"{REST_S:g} s {when}, {each}" for each in left()]
    return False


async def _read_everything(cluster: Cluster, applications: Applications) -> None:
    history = cluster.history
    if not await cluster.as_client(applications.fill(1)):
        history.not_healed = "records are not acknowledged"
    elif not await cluster.until(lambda: not run.unsettled(cluster), timeout_s=10):
        history.not_healed = f"replicas do not come to rest: {run.unsettled(cluster)}"
    elif not await cluster.until(lambda: not run.left_over(cluster.present()), timeout_s=10):
        history.not_healed = f"logs are left where no replica is any more: {run.left_over(cluster.present())}"
    elif not await cluster.as_client(applications.read_everything(run.high_watermarks(cluster), timeout_s=15)):
        history.not_healed = "the last reader did not get to the end"
    else:
        observers.look_at_loads(cluster)
        history.healed = True


def simulate(
    seed: int,
    *,
    readable: bool = False,
    faults_s: float = FAULTS_S,
    faults: tuple[str, ...] | None = None,
    without: tuple[str, ...] = (),
) -> run.Outcome:
    """Run one seed and check everything."""
    return Scenario(Cluster(seed, readable=readable), faults=faults, without=without).outcome(faults_s)
