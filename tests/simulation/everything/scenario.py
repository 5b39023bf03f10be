"""One seed with all features. They share the compacted topic `ledger`, which is balanced, linked and guarded by ACLs.

A new feature joins with a subclass of `Feature` and a line in `SCENARIO`.
"""

from __future__ import annotations

from functools import partial
from random import Random

from raftkafka.model.ids import GroupId
from tests.simulation.consumer_groups.scenario import ConsumerGroup
from tests.simulation.consumer_groups.topics import LASTING
from tests.simulation.everything.compaction import Compaction
from tests.simulation.everything.link import LinkFromBusySource
from tests.simulation.everything.rights import Rights
from tests.simulation.everything.tiers import LinkedArchive, SourceStore, target_store
from tests.simulation.groups import ClassicGroup
from tests.simulation.links.faults import SITES_CUT
from tests.simulation.links.sites import LEDGER
from tests.simulation.run import Scenario, configure
from tests.simulation.shares.scenario import ShareGroup
from tests.simulation.task_failures import TASK_FAILURE
from tests.simulation.tiers import faults as of_tiers
from tests.simulation.transactions.client import PARTITIONS
from tests.simulation.transactions.scenario import Transactions
from tests.simulation.upkeep.clients import Applications
from tests.simulation.upkeep.cluster import Cluster
from tests.simulation.upkeep.faults import UpkeepFaults
from tests.simulation.upkeep.scenario import Upkeep


def make_world(seed: int, random: Random) -> Cluster:
    """Three voters, and a fourth node that mostly joins during the faults. All groups have one coordinator."""
    cluster = Cluster(seed, random, voters=3, observers=1)
    configure(cluster.nodes.values(), auto_create_topics_enable=False)
    configure(
        cluster.nodes.values(),
        "groups",
        offsets_topic_num_partitions=1,
        offsets_topic_segment_bytes=random.choice([8, 64]) << 10,
        offsets_commit_timeout_ms=random.choice([500, 2_000]),
    )
    return cluster


class SharedTransactions(Transactions):
    """The link's producers have the other ids, and its checks cover their records."""

    names = ("bank", "till")
    ghost = "kiosk"

    async def calm(self) -> None:
        self.going_on = False

    def violations(self) -> list[str]:
        history, own = self.history, tuple([f"{each}/".encode() for each in (*self.names, self.ghost)])
        history.seen = [each for each in history.seen if each.value.startswith(own)]
        for values in (history.final or {}).values():
            values[:] = [each for each in values if each.startswith(own)]
        return super().violations()


class MoreFaults(UpkeepFaults):
    short = (*UpkeepFaults.short, TASK_FAILURE, "clients_cut", "crash_loop", "lag")
    mean_pauses_s = (1.0, 2.0, 4.0)


class Balancing(Upkeep):
    """Its producer writes to the shared topic, and to those of the consumer group."""

    applications_type = staticmethod(  # from Python 3.14 on, a `partial` in a class becomes a method
        partial(Applications, topics={LEDGER: (PARTITIONS, 3), **dict.fromkeys(LASTING, (1, 2))})
    )
    faults_type = MoreFaults
    foreign_faults = (SITES_CUT, *of_tiers.NAMES)

    async def inspect(self) -> None:
        await super().inspect()
        self.history.shared = self.cluster.newest_image.topic_ids.keys() - set(LASTING)


# The last phases go upwards: the share group finishes the last records, and then the link copies them.
SCENARIO = Scenario(
    shape=make_world,
    features=(
        Compaction,
        Rights,
        LinkFromBusySource,
        SourceStore,
        target_store,
        LinkedArchive,
        SharedTransactions,
        partial(ClassicGroup, topic=LEDGER, partitions=PARTITIONS, group_id=GroupId("classic")),
        partial(ConsumerGroup, are_own=False),
        partial(ShareGroup, is_compacted=True, moves_leaders=False),
        Balancing,
    ),
    faults_s=5.0,
    salt=0xA11,
)
