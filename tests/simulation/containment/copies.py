"""C2: no node deletes the last copy of an acknowledged record (docs/internals/invariants.md).

The check runs whenever a process removes, shortens or replaces a segment. It knows only what producers were told and
what the disks have synced. No client of the scenario deletes anything, and no record is old enough for retention.

Retention, compaction, deletion by a client and unclean elections are asked for, so C2 allows them. A log that a node
has set aside still counts as a copy.
"""

from __future__ import annotations

from functools import partial

from tests.simulation.durable import durable_segments
from tests.simulation.upkeep.disks import contains
from tests.simulation.world import World
from tests.support.simulated.disk import Inode


class Copies:
    """Watches the records of the world's current history."""

    def __init__(self, world: World) -> None:
        self._world = world
        self._acknowledged = world.history.acknowledged
        self.deletions = 0
        self.violations: list[str] = []
        for node in world.nodes.values():
            node.disk.on_delete = partial(self._on_delete, node.host)

    def _on_delete(self, host: str, path: str, deleted: bytes) -> None:
        records = [each for each in self._acknowledged if path.endswith(".log") and contains(deleted, each.value)]
        if not records:
            return
        self.deletions += 1
        topic, number = records[0].partition
        # A log that was set aside counts. The synced bytes behind a truncation that is not synced yet do not.
        left = [
            _until_cut(content, node.disk.inode(name))
            for node in self._world.nodes.values()
            for name, content in durable_segments(node.disk).items()
            if f"/{topic}-{number}" in name
        ]
        if lost := [each.offset for each in records if not any(contains(segment, each.value) for segment in left)]:
            self.violations.append(
                f"C2: {host} deletes the last copy of {len(lost)} records from offset {min(lost)} on, "
                f"in {path} at {self._world.loop.now:.3f}"
            )


def _until_cut(durable: bytes | bytearray, inode: Inode) -> bytes | bytearray:
    """Without a truncation, the journal may continue the file with bytes that are in the write cache."""
    is_cut = any(isinstance(each, int) for each in inode.pending)
    return durable[: len(inode.content)] if is_cut else durable
