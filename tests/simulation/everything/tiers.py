"""A tiered topic among the other features. The link copies it, and in half of the runs the target tiers its copy."""

from __future__ import annotations

from raftkafka.model.ids import TopicIdPartition
from tests.simulation.links.feature import Link
from tests.simulation.run import Feature, Run, configure
from tests.simulation.tiers.archive import Archive
from tests.simulation.tiers.clients import TOPIC
from tests.simulation.tiers.faults import DISK_TIGHT
from tests.simulation.tiers.feature import Store
from tests.simulation.tiers.lines import Line
from tests.simulation.transactions.client import Links


class SourceStore(Store):
    """The checks of balancing expect disks with room."""

    without = (DISK_TIGHT,)

    def __init__(self, run: Run) -> None:
        super().__init__(run, (TOPIC,))
        configure(self.world.nodes.values(), "log", retention_check_interval_ms=500)

    async def finish(self) -> None:
        await self.until_swept()


class TargetStore(Store):
    without = (DISK_TIGHT,)

    def __init__(self, run: Run) -> None:
        super().__init__(run, (TOPIC,), run.world.neighbors[0])

    async def set_up(self) -> None:
        deleted_below = self.run.feature(Link).sites.history.deleted_below

        def at_the_source(line: Line) -> int:
            return deleted_below.get((TOPIC, int(line.name.rpartition("-")[2])), 0)

        self.watch.also_deletable = at_the_source
        self.watch.knows_producers = False

    async def inspect(self) -> None:
        await super().inspect()
        self.actions["heads of mirrors committed"] = self.actions["heads committed"]


def target_store(run: Run) -> Feature:
    return TargetStore(run) if run.choices.random() < 0.5 else Feature(run)


class LinkedArchive(Archive):
    """The link's checks need a topic that loses records only by a deletion that they know."""

    changes = ("pause",)
    pause_s = 0.25

    async def delete_below(self, links: Links, key: TopicIdPartition, offset: int) -> None:
        deleted_below, place = self.run.feature(Link).sites.history.deleted_below, (TOPIC, int(key.partition))
        deleted_below[place] = max(offset, deleted_below.get(place, 0))
        await super().delete_below(links, key, offset)
