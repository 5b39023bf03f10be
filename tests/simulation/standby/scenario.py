"""One seed: two sites fail over and back, or follow each other, while rights change and a link may stand still."""

from __future__ import annotations

from collections.abc import Callable
from random import Random
from typing import Final

from raftkafka.model.errors import ErrorCode
from tests.simulation.checkers import catalogue
from tests.simulation.links.feature import OF_A_CLUSTER
from tests.simulation.links.sites import insist
from tests.simulation.run import Feature, Run, Scenario, Tally
from tests.simulation.standby import checks
from tests.simulation.standby.load import Load
from tests.simulation.standby.rights import noting_changes
from tests.simulation.standby.runbook import Runbook
from tests.simulation.standby.sites import Link, Plot, Site, Sites, make_world
from tests.simulation.standby.standstills import ANYWHERE, AT_THE_SOURCE, AT_THE_TARGET, IDLE, Standstills
from tests.simulation.standby.warden import Warden
from tests.simulation.standby.watch import Watch
from tests.simulation.storm import form

MOVED: Final = "moved"
"""The topic that is promoted alone."""


def with_standstill(plot: Plot, cause: str | None) -> Plot:
    """The plot with the clusters that this cause needs."""
    return plot._replace(
        nodes=(1, 3) if cause in AT_THE_TARGET else (3, 1) if cause in AT_THE_SOURCE else plot.nodes,
        standstill=cause,
        replicas=1 if cause in ("no_leader_here", "no_leader_there") else 3,
        min_insync_replicas=3 if cause == "too_few_replicas" else 2,
    )


def some_plot(random: Random) -> Plot:
    """Nodes, standstills and switches all cost processor time, so a seed with more of one has less of the others."""
    cause = random.choice([*ANYWHERE, *AT_THE_TARGET, *AT_THE_SOURCE, IDLE]) if random.random() < 0.4 else None
    nodes = random.choices([(1, 1), (1, 3), (3, 1), (3, 3)], [20, 1, 1, 0] if cause else [26, 6, 6, 1])[0]
    plot = with_standstill(Plot(nodes=nodes, hands_over_a_topic=random.random() < 0.15), cause)
    rounds = 1 if cause else random.choice([2, 2, 3, 4]) if nodes == (1, 1) else 2
    return plot._replace(
        switches=() if random.random() < 0.2 else tuple([random.random() < 0.6 for _ in range(rounds)])
    )


class Standby(Feature):
    """It runs its own phases of faults, each for `Run.faults_s`."""

    def __init__(self, run: Run, plot: Plot) -> None:
        super().__init__(run)
        worlds = self.world, make_world(run.seed, plot, beside=self.world)
        east, west = Site(run, *worlds, self.new_random()), Site(run, *worlds[::-1], self.new_random())
        self._sites = sites = Sites(run=run, plot=plot, east=east, west=west, actions=self.actions)
        self.world.tell(str(plot))
        topics = {east: "orders"} if plot.switches else {east: "orders", west: "visits"}
        self._warden = Warden(sites, topics, self.new_random())
        self._watch = Watch(sites, self._warden, self.new_random())
        self._load = Load(sites, self._warden, topics, self.new_random())
        self._runbook = Runbook(sites, self._warden, self._watch, self._load, self.new_random())
        self._standstills = Standstills(sites, self._load, self.new_random())
        run.observers += [noting_changes(sites, self._warden.rights), self._standstills.spoiling_fetches()]

    async def boot(self) -> None:
        await self.run.client(form(*[each.world for each in self._sites.present]))
        for site in self._sites.present:
            self.run.client(site.faults.supervise())

    async def set_up(self) -> None:
        await self.run.client(self._set_up())

    async def _set_up(self) -> None:
        sites = self._sites
        async with sites.step("the setup"):
            for site in sites.present:
                await site.admin.start()
            for site, name in [*self._load.topics.items(), *[(sites.east, MOVED)] * sites.plot.hands_over_a_topic]:
                await self._create(site, name)
                await self._load.write(site, name)
            for _ in self._warden.rights:
                await self._warden.change_one()

    async def _create(self, site: Site, name: str) -> None:
        count = self.random.choice([1, 2])
        await insist(lambda: site.admin.create_topic(name, num_partitions=count), ErrorCode.TOPIC_ALREADY_EXISTS)

    async def strike(self) -> None:
        self.run.client(self._watch.keep_sampling())
        self.run.client(self._watch.keep_looking())
        self._story = self.run.client(self._change_roles() if self._sites.plot.switches else self._follow_each_other())

    async def recover(self) -> None:
        await self._story

    async def _begin(self, link: Link) -> None:
        """What happens to the first link only."""
        plot = self._sites.plot
        if plot.hands_over_a_topic:
            await self._runbook.review()
            await self._runbook.hand_over(link, MOVED)
        if plot.standstill is not None:
            await self._runbook.review()
            await self._standstills.run(link, plot.standstill)
            await self._runbook.review()

    async def _change_roles(self) -> None:
        sites, runbook = self._sites, self._runbook
        link = await runbook.link(sites.east, sites.west)
        await self._begin(link)
        for is_forced in sites.plot.switches:
            await runbook.weather()
            await (runbook.fail_over(link) if is_forced else runbook.switch(link))
            link = await runbook.link(link.target, link.source)
            await runbook.review()
            async with sites.step("settling differences"):
                await self._warden.settle(link.target)

    async def _follow_each_other(self) -> None:
        sites, runbook = self._sites, self._runbook
        link = await runbook.link(sites.east, sites.west, "orders", MOVED)
        self._load.start()
        await runbook.link(sites.west, sites.east, "visits")
        sites.did("pairs of links")
        await self._begin(link)
        for _ in range(1 if sites.plot.standstill else 2):
            await runbook.weather()
            await runbook.weather()
            await runbook.review()

    def violations(self) -> list[str]:
        west = self._sites.west.world.history
        self.run.history.unexpected += west.unexpected
        return checks.violations(self._sites.history) + catalogue.violations(west, OF_A_CLUSTER)

    def tally(self) -> Tally:
        return Tally(acknowledged=self._load.records)


def scenario_of(plot_of: Callable[[int], Plot]) -> Scenario:
    """`plot_of` takes the seed."""
    return Scenario(
        shape=lambda seed, _: make_world(seed, plot_of(seed)),
        features=(lambda run: Standby(run, plot_of(run.seed)),),
        faults_s=5.0,
        invariants=(*OF_A_CLUSTER, "I17"),
    )


SCENARIO = scenario_of(lambda seed: some_plot(Random(seed ^ 0x57A2D)))
