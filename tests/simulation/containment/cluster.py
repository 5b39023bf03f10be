"""The cluster of the upkeep scenario, with a configured cluster id and disks that can fill up."""

from __future__ import annotations

from dataclasses import replace
from math import inf
from random import Random

from raftkafka.model.errors import ForeignHistoryError, RaftKafkaError
from tests.simulation.task_failures import TASK_FAILURE
from tests.simulation.upkeep.cluster import Cluster
from tests.simulation.world import SimNode

DISK_MIN_BYTES = 500_000
"""A twentieth of this holds what Raft and the steady producer write in a run."""
DUTIES_MS = 4_000
HARMLESS = ("join", "disk_fills", TASK_FAILURE)
"""These faults explain no failed write. An exception counts when it is raised, and a full disk when it refuses."""


class TightCluster(Cluster):
    """Partitions are larger than in the upkeep scenario, and rare background tasks run every few seconds."""

    has_room_to_spread = False

    def __init__(self, seed: int, choices: Random) -> None:
        super().__init__(seed, choices)
        random = Random(seed ^ 0xD15C)
        rate, fetch_bytes = random.choice([100_000, 300_000, 50 << 20]), random.choice([32 << 10, 1 << 20])
        segment_bytes = random.choice([100_000, 1 << 20])
        for node in self.nodes.values():
            given = node.settings
            node.settings = replace(
                given,
                initial_cluster_id="configured",
                controller=replace(given.controller, balance_throttled_rate=rate),
                replica=replace(given.replica, fetch_max_bytes=fetch_bytes),
                groups=replace(given.groups, offsets_retention_check_interval_ms=DUTIES_MS),
                log=replace(
                    given.log,
                    segment_bytes=segment_bytes,
                    retention_check_interval_ms=DUTIES_MS,
                    producer_id_expiration_check_interval_ms=DUTIES_MS,
                    cleaner_backoff_ms=DUTIES_MS,
                ),
            )
        self.disturbed_at = inf
        """When the first fault happened that may fail a write."""
        self.has_two_histories = False

    def limit_disks(self, random: Random) -> None:
        """Choose a size for each disk, so that it is 30 to 88 % full. An empty disk may be far smaller than the rest."""
        most = max(node.disk.used_bytes for node in self.nodes.values())
        least_full = random.choice([0.3, 0.3, 0.5, 0.75])
        for node in self.nodes.values():
            disk = node.disk
            size = disk.used_bytes / random.uniform(least_full, 0.88) or most * random.choice([0.3, 0.6, 1.2, 3])
            disk.capacity_bytes = max(DISK_MIN_BYTES, int(size))
            self.tell(f"{node.host} uses {disk.used_bytes} of {disk.capacity_bytes} bytes")

    def enlarge_disks(self) -> None:
        self.tell("the operator enlarges the disks")
        for node in self.nodes.values():
            node.disk.capacity_bytes = 1 << 40

    def note_fault(self, name: str) -> None:
        super().note_fault(name)
        if name not in HARMLESS:
            self.disturbed_at = min(self.disturbed_at, self.loop.now)

    def excuses_exit(self, node: SimNode, error: RaftKafkaError) -> bool:
        if self.has_two_histories and isinstance(error, ForeignHistoryError):
            self.note_action("other history refused", node.host)
            return True
        return super().excuses_exit(node, error)
