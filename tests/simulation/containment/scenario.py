"""One run per seed: the upkeep scenario on small disks, a test of what they still take, and perhaps a wiped majority."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import replace

from raftkafka.metadata.image import Image, PartitionState
from tests.simulation.containment.clients import BulkApplications
from tests.simulation.containment.cluster import TightCluster
from tests.simulation.containment.copies import Copies
from tests.simulation.containment.faults import ContainmentFaults
from tests.simulation.containment.space import Space
from tests.simulation.containment.wipe import WIPED_MAJORITY, Wipe
from tests.simulation.health import left_over
from tests.simulation.history import ClientPartition
from tests.simulation.run import Run
from tests.simulation.upkeep import rest
from tests.simulation.upkeep.scenario import REST_S, Upkeep
from tests.simulation.upkeep.scenario import SCENARIO as UPKEEP

WIPE_CHANCE = 0.25
STILL_S = 3.0
"""A working controller withdraws a move within this time."""
SLACK_BYTES = 10_000
"""The last writes leave this much to batch headers, indexes and Raft."""


class Containment(Upkeep):
    cluster: TightCluster
    applications: BulkApplications
    applications_type = BulkApplications
    faults_type = ContainmentFaults
    foreign_faults = (WIPED_MAJORITY,)

    def __init__(self, run: Run) -> None:
        super().__init__(run)
        cluster, faults = self.cluster, run.faults
        is_chosen = self.random.random() < WIPE_CHANCE if faults is None else WIPED_MAJORITY in faults
        self._wipes = is_chosen and WIPED_MAJORITY not in run.without
        self.operator.working = self.random.random() < 0.4
        self._spaces = {node_id: Space(cluster, node) for node_id, node in cluster.nodes.items()}
        self._copies = Copies(cluster)
        self._found: list[str] = []
        self._changed_at = 0.0
        self.observer.on_commit = self._on_commit

    def _on_commit(self, before: Image, after: Image) -> None:
        self._changed_at = self.cluster.loop.now
        for key, state in after.partitions():
            partition, old = (after.topics[key.topic_id].name, int(key.partition)), before.partition(key) or state
            for node_id in set(state.replicas) - set(old.replicas):
                self._spaces[node_id].move_begun(partition)
            for node_id in state.isr:
                self._spaces[node_id].in_sync(partition)

    async def inspect(self) -> None:
        await super().inspect()
        self.observer.hosts.clear()  # U1 to U8 do not hold across two histories
        if self._wipes and self.history.healed:
            self._found += await Wipe(self.cluster, self.new_random()).run()
        self.cluster.upkeep.actions["segment with acknowledged records deleted"] += self._copies.deletions

    async def fill(self) -> bool:
        sizes = {each: self.random.choice([25_000, 100_000, 250_000]) for each in self.applications.partitions}
        failed = await self.cluster.as_client(self.applications.write(sizes))
        self.cluster.limit_disks(self.random)
        return not failed

    async def after_faults(self) -> None:
        """C1 for clients: once the controller has done what it wants, they write what the disks owe them."""
        cluster = self.cluster
        self._changed_at = cluster.loop.now
        await cluster.until(lambda: not self._can_work() or self._stands_still(), timeout_s=REST_S)
        if self._can_work():
            if waiting := list(rest.repairs_left(cluster)):
                cluster.note_action("repair or drain waits for space", waiting)
            for node in cluster.present():
                self._spaces[node.node_id].check_reserve()
            sizes = dict(self._owed_writes())
            cluster.note_action("owed space written", sizes)
            for partition in await cluster.as_client(self.applications.write(sizes)):
                self._found.append(f"C1: {partition} does not take {sizes[partition]} bytes after the faults")
        cluster.enlarge_disks()

    def _can_work(self) -> bool:
        return rest.has_majority(self.cluster) and not any(each.has_refused for each in self._spaces.values())

    def _stands_still(self) -> bool:
        cluster = self.cluster
        if any(rest.brokers_unsettled(cluster)):
            self._changed_at = cluster.loop.now
            return False
        if not any(rest.work_left(cluster)) and not left_over(cluster.present()):
            return True
        last_at = max(self._changed_at, *(each.copied_at for each in self._spaces.values()))
        return cluster.loop.now - last_at > max(STILL_S, cluster.upkeep.absence_s + 1 if cluster.away else 0)

    def _owed_writes(self) -> Iterator[tuple[ClientPartition, int]]:
        """Every partition with enough replicas gets a record. Together they take up to a tenth of each disk."""
        left = {
            node_id: min(each.owed_bytes(), self.cluster.nodes[node_id].disk.capacity_bytes // 10) - SLACK_BYTES
            for node_id, each in self._spaces.items()
        }
        for partition, state in self.cluster.partitions().items():
            holders = set(state.replicas) - self.cluster.away
            if self._has_replicas(state) and (size := min(left[each] for each in holders)) >= 0:
                # An unfinished copy need not take the record, so it must not use up what its disk owes.
                for each in holders - (set(state.adding) - set(state.isr)):
                    left[each] -= size
                yield partition, max(1, size)

    def _has_replicas(self, state: PartitionState) -> bool:
        """Whether the partition would take writes without its move. An absent node may be its only possible leader."""
        origin = set(state.replicas) - set(state.adding)
        present = origin - self.cluster.away
        if state.leader < 0 and self.cluster.away.intersection(state.replicas):
            return False
        return len(present) >= min(len(origin), self.history.min_insync_replicas)

    def violations(self) -> list[str]:
        unexplained = [
            f"C1: a write to {each.partition} fails at {each.at:.3f}, before any fault: {each.error}"
            for each in self.history.unacknowledged
            if each.at < self.cluster.disturbed_at
        ]
        refusals = [violation for each in self._spaces.values() for violation in each.violations]
        return [*refusals, *unexplained[:3], *self._copies.violations[:3], *self._found[:3], *super().violations()]


SCENARIO = replace(UPKEEP, shape=TightCluster, features=(Containment,), faults_s=6.0)
