"""C1 on a disk: it refuses no write because of the replicas that were moved to it (docs/internals/invariants.md).

Any copy brings forward the day on which a disk is full, so the rule needs a horizon. The shares below are the promise
to operators, and deliberately not imported from the code under test.

C1 has these limits:

- Every copy uses space that clients could have filled later, and a finished move is not undone. After the last
  copied byte, a disk still takes 5 % of its size, or 1 GiB if that is less. A working controller also withdraws its
  unfinished copies from the reserve.
- A client may have to retry while a leader changes.
"""

from __future__ import annotations

from collections.abc import Iterable

from tests.simulation.containment.cluster import TightCluster
from tests.simulation.history import ClientPartition
from tests.simulation.upkeep import disks
from tests.simulation.world import SimNode

MARGIN = 0.05
"""This share of a disk can still be written after the last copied byte, whatever has failed."""
RESERVE = 0.10
"""A working controller takes its unfinished copies out of this share."""
INDEX_BYTES = 2_000
"""What the index and the other small files of a copy may add to its records."""


class Space:
    """Watches the writes to one disk. The committed metadata only says which of them are copies."""

    def __init__(self, cluster: TightCluster, node: SimNode) -> None:
        self._cluster = cluster
        self._node = node
        self._disk = node.disk
        self._moved_here: set[ClientPartition] = set()
        self._unfinished: set[ClientPartition] = set()
        self._needed_after_copy = 0
        self.copied_at = 0.0
        self.has_refused = False
        self.violations: list[str] = []
        node.disk.on_write = self._on_write

    def move_begun(self, partition: ClientPartition) -> None:
        self._moved_here.add(partition)
        self._unfinished.add(partition)

    def in_sync(self, partition: ClientPartition) -> None:
        self._unfinished.discard(partition)

    def owed_bytes(self) -> int:
        """What the disk must still take: its free space, and the part of the margin that copies occupy."""
        size = self._disk.capacity_bytes
        free = size - self._needed_bytes()
        margin_left = int(size * MARGIN) - INDEX_BYTES - max(0, self._needed_bytes() - self._needed_after_copy)
        return max(free, min(free + self._bytes_of(self._moved_here), margin_left))

    def check_reserve(self) -> None:
        """Call it when a controller has had time to act. A copy of a partition without a leader may be the best one."""
        disk, states = self._disk, self._cluster.partitions()
        by_hand = {partition for partition, _ in self._cluster.wishes}
        held = self._bytes_of(each for each in self._unfinished - by_hand if states[each].leader >= 0)
        if held and (free := disk.capacity_bytes - disk.used_bytes) < disk.capacity_bytes * RESERVE:
            self.violations.append(
                f"C1: unfinished copies keep {held} bytes on {self._node.host} at {self._cluster.loop.now:.3f}, "
                f"and leave clients {free} of {disk.capacity_bytes}"
            )

    def _bytes_of(self, partitions: Iterable[ClientPartition]) -> int:
        return sum(disks.log_bytes(self._disk, each) for each in partitions)

    def _needed_bytes(self) -> int:
        """The used bytes, and those that the node's replicas lack after an absence or the loss of a disk."""
        needed, nodes = self._disk.used_bytes, self._cluster.nodes
        for partition, state in self._cluster.partitions().items():
            if self._node.node_id in state.replicas and partition not in self._unfinished:
                longest = max(disks.log_bytes(nodes[each].disk, partition) for each in state.replicas)
                needed += longest - disks.log_bytes(self._disk, partition)
        return needed

    def _on_write(self, path: str, count: int) -> None:
        if not count:
            return  # a reservation
        disk, now = self._disk, self._cluster.loop.now
        is_copy = path.endswith(".log") and disks.partition_of(path) in self._unfinished
        if disk.used_bytes + count <= disk.capacity_bytes:
            if is_copy:
                self._needed_after_copy, self.copied_at = self._needed_bytes() + count, now
        elif not self.has_refused:
            self.has_refused = self._node.disk_suspect = True
            self._cluster.note_fault("write refused by a full disk")
            # A node takes no records after a refusal, so the refusal of a copy stops clients' writes too.
            if is_copy or count <= self.owed_bytes():
                self.violations.append(
                    f"C1: {self._node.host} has no space for {count} bytes of {path} at {now:.3f}, and moves have put "
                    f"{self._bytes_of(self._moved_here)} bytes on its disk of {disk.capacity_bytes}"
                )
