"""The faults of the upkeep scenario, with more failing tasks, and with other programs' files that fill a disk."""

from __future__ import annotations

import asyncio

from tests.simulation.task_failures import TASK_FAILURE
from tests.simulation.upkeep.faults import LASTING, UpkeepFaults

QUIET_CHANCE = 0.25


class ContainmentFaults(UpkeepFaults):
    """Some runs have no short faults, so that the cluster alone is to blame for a failed write."""

    lasting_chances = LASTING | {"gone": 0.4, "absence": 0.2, "empty_disk": 0.25, "ambush": 0.3}
    lasting_chances |= {"disk_fills": 0.5, TASK_FAILURE: 0.6}

    async def run(self) -> None:
        if self.random.random() >= QUIET_CHANCE:
            await super().run()

    async def _last(self, name: str, duration_s: float) -> None:
        if name == TASK_FAILURE:
            for _ in range(2):
                await asyncio.sleep(self.random.uniform(0, duration_s / 2))
                self._task_failure()
        elif name == "disk_fills":
            await self._disk_fills(duration_s)
        else:
            await super()._last(name, duration_s)

    async def _disk_fills(self, duration_s: float) -> None:
        """Other files take most of the free space of a disk, if possible while a replica moves to it."""
        cluster, random = self.cluster, self.random
        await cluster.until(lambda: bool(self._targets()), timeout_s=duration_s * 0.8)
        await asyncio.sleep(random.choice([0, 0.3, 1.0]))
        node = cluster.nodes[random.choice(self._targets() or list(cluster.nodes))]
        left_bytes = int(node.disk.capacity_bytes * random.choice([0, 0.03, 0.03, 0.06, 0.06, 0.08, 0.12, 0.2]))
        self._count("disk_fills")
        cluster.tell(f"other files leave at most {left_bytes} bytes free on {node.host}")
        node.disk.fill(left_bytes=left_bytes)

    def _targets(self) -> list[int]:
        return [node_id for state in self.cluster.partitions().values() for node_id in state.adding]
