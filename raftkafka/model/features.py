"""The feature level of the metadata, which limits a cluster to the commands that all its nodes support.

A node supports a range of levels. A new cluster starts at the highest level of its first controller. An
operator can later raise it to any level that every registered broker supports (KIP-584, `metadata.version`). A cluster
below `LOWEST_SERVED` migrates to that level when all its nodes have started with this release.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Final, NamedTuple

from raftkafka.model.frozen import frozen

METADATA_VERSION: Final = "metadata.version"
"""Kafka's name of the feature."""


@frozen
class FeatureRange:
    """Levels from `lowest` to `highest`, both included."""

    lowest: int
    highest: int

    def __contains__(self, level: int) -> bool:
        return self.lowest <= level <= self.highest

    def __str__(self) -> str:
        return f"{self.lowest} to {self.highest}"


SUPPORTED: Final = FeatureRange(lowest=1, highest=18)
"""The levels of this version. A new command raises `highest` and names the level in `since_level`."""

LOWEST_SERVED: Final = 17
"""Below this level, a node only replays the metadata and waits for the migration. It opens no log and serves no client."""

NO_ROLLING_UPGRADE: Final = (
    f"the cluster runs an earlier release below feature level {LOWEST_SERVED}, so a rolling upgrade is not possible. "
    "Either upgrade all nodes to release 0.6.0 and run `rk cluster upgrade` first, "
    "or stop all nodes, copy their disks, and start them all with this release"
)
"""The refusal of nodes and tools that meet such a cluster, with both ways on."""

TRANSACTION_VERSION: Final = "transaction.version"
EPOCH_PER_TRANSACTION: Final = 2
"""The level of Kafka's feature `transaction.version` at which EndTxn starts to increment the producer epoch (KIP-890)."""

TRANSACTIONS: Final = 4
"""The first level with transactions. An older node lacks the index of aborted transactions and would expose aborted
records.
"""

UPKEEP: Final = 5
"""The first level at which the controller balances, drains and removes brokers."""

CONSUMER_GROUPS: Final = 6
"""The first level with group configs and the consumer protocol (KIP-848). An older coordinator would skip the records of
such a group, and hand out partitions that are already owned.
"""

SHARE_GROUPS: Final = 7
"""The first level with share groups (KIP-932). An older coordinator would skip their records."""

LINK_MEMORY: Final = 11
"""The first level at which the metadata has the origins of copied rights, the topics that a link has handed over, and
the doubts about missed tombstones. An older node could not read them.
"""

BACKUP: Final = 13
"""The first level with backups and restores. An older leader would serve a topic that is half restored."""

LOG_STATE: Final = 14
"""The first level at which a log directory keeps checksummed state for its logs. An older node would change the logs
without it, and the next start would take these changes for damage.
"""

HELD_ELR: Final = 15
"""The first level at which a replica that steps back from its disk stays eligible. An older node would apply the same
commands to another ELR.
"""

DYNAMIC_LIMITS: Final = 16
"""The first level at which the connection limits and the dead-letter settings change at run time, and a quota limits
changes to topics. An older node would refuse these keys, and its metadata would diverge.
"""

QUEUES: Final = 18
"""The first level with the topic configs of `model/queues.py`. An older node would refuse them, and its retention would
delete unfinished records.
"""


def needs_level(what: str, needed: int, level: int) -> str:
    """The refusal of something that the cluster's level does not allow yet."""
    return (
        f"{what} needs feature level {needed}, the cluster's metadata has {level}: "
        "upgrade all nodes, and then run `rk cluster upgrade`"
    )


class KafkaFeature(NamedTuple):
    """A feature of Kafka that follows the feature level: it is 0 below the level `since`, and then `highest`."""

    since: int
    highest: int

    def at(self, level: int) -> int:
        return self.highest if level >= self.since else 0


GROUP_VERSION: Final = "group.version"
SHARE_VERSION: Final = "share.version"

KAFKA_FEATURES: Final[Mapping[str, KafkaFeature]] = {
    TRANSACTION_VERSION: KafkaFeature(since=TRANSACTIONS, highest=EPOCH_PER_TRANSACTION),
    GROUP_VERSION: KafkaFeature(since=CONSUMER_GROUPS, highest=1),
    SHARE_VERSION: KafkaFeature(since=SHARE_GROUPS, highest=2),
}
