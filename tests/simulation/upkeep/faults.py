"""The faults of the upkeep scenario: those of processes and the network, long absences, empty disks, and faults that
hit the controller just after it has acted."""

from __future__ import annotations

import asyncio
import math
from random import Random

from tests.simulation.faults import POWER_MODES, Faults
from tests.simulation.upkeep import disks
from tests.simulation.upkeep.cluster import Cluster
from tests.simulation.world import SimNode

SHORT = ("kill", "kill_several", "stop", "pause", "crash_at_step", "power", "blackout", "cut", "one_way", "isolate")
SHORT += ("bridge", "reset", "slow_link", "slow_disk", "clock_jump", "no_majority")
SHORT_CHANCE = 0.25
LASTING = {"absence": 0.4, "gone": 0.3, "empty_disk": 0.5, "ambush": 0.6}
"""With the probability that a run has them. They need time to have an effect, so each happens early, and once or twice."""
AMBUSH_CHANCES = {
    "move to balance": 0.15,
    "move to repair": 0.15,
    "move to drain": 0.15,
    "removal begun": 0.3,
    "vote taken": 0.7,
    "vote of a lost disk taken": 0.7,
    "vote returned": 0.3,
}


class UpkeepFaults(Faults):
    """`names` chooses the faults; None lets the seed choose, from all but those in `without`."""

    short = SHORT
    lasting_chances = LASTING
    mean_pauses_s = (1.5, 3.0, 6.0)

    def __init__(
        self, cluster: Cluster, random: Random, *, names: tuple[str, ...] | None, without: tuple[str, ...]
    ) -> None:
        if names is None:
            chances = dict.fromkeys(self.short, SHORT_CHANCE) | self.lasting_chances
            names = tuple(name for name, chance in chances.items() if random.random() < chance)
        self.lasting = [name for name in names if name in self.lasting_chances and name not in without]
        super().__init__(cluster, random, names=names, without=(*without, *self.lasting_chances))
        self.cluster = cluster
        self.mean_pause_s = random.choice(self.mean_pauses_s)
        self._table["no_majority"] = self._no_majority
        self._action: asyncio.Future[str] | None = None
        self._keep_away()

    async def strike(self, duration_s: float) -> None:
        """Inject faults and start the new nodes, until cancelled."""
        plans = [self.run(), *[self._join(each, duration_s) for each in self.cluster.newcomers]]
        await asyncio.gather(*plans, *[self._last(name, duration_s) for name in self.lasting])

    async def _last(self, name: str, duration_s: float) -> None:
        lasting = {
            "absence": self._absence,
            "gone": self._gone,
            "empty_disk": self._empty_disks,
            "ambush": self._ambush,
        }
        await lasting[name](duration_s)

    def heal(self) -> None:
        """Revert all faults, except that a node that is gone stays away."""
        super().heal()
        self._keep_away()

    def bring_back(self, node_id: int) -> None:
        self.cluster.away.discard(node_id)
        self._down_until.pop(node_id, None)

    def _keep_away(self) -> None:
        self._down_until.update(dict.fromkeys(sorted(self.cluster.away), math.inf))

    def _one(self) -> SimNode:
        """A random node, biased towards the controller."""
        controller = self.cluster.controller()
        if controller is not None and self.random.random() < 0.3:
            return controller
        return self.random.choice(self.cluster.present())

    # Nodes come and go

    async def _join(self, node_id: int, duration_s: float) -> None:
        await asyncio.sleep(self.random.uniform(0, duration_s / 2))
        self._count("join")
        self.bring_back(node_id)

    def _send_away(self, name: str) -> SimNode:
        node = self._one()
        self._count(name)
        self.cluster.tell(f"{name}: {node.host}")
        if self.random.random() < 0.5:
            self._kill_one(node)
        else:
            self._power_one(node)
        self.cluster.away.add(node.node_id)
        self._keep_away()
        return node

    async def _gone(self, duration_s: float) -> None:
        await asyncio.sleep(self.random.uniform(0, duration_s * 0.7))
        self._send_away("gone")

    async def _absence(self, duration_s: float) -> None:
        """A node returns shortly before its replicas are rebuilt, meanwhile, or afterwards."""
        await asyncio.sleep(self.random.uniform(0, duration_s / 2))
        node = self._send_away("absence")
        at_least_s = self.cluster.upkeep.absence_s * self.random.uniform(0.5, 1.8)
        self._later(lambda: self.bring_back(node.node_id), at_least_s=at_least_s)

    async def _empty_disks(self, duration_s: float) -> None:
        await asyncio.sleep(self.random.uniform(0, duration_s / 2))
        for _ in range(self.random.choice([1, 1, 2])):
            while not self._empty_disk(self._one()):
                await asyncio.sleep(0.2)
            await asyncio.sleep(self.random.expovariate(1 / 2))

    def _empty_disk(self, node: SimNode) -> bool:
        """Restart a node with a new disk, if the cluster can survive that."""
        cluster = self.cluster
        alone = any(
            node.node_id in each.replicas and len(each.replicas) - max(len(each.adding), len(each.removing)) < 2
            for each in cluster.partitions().values()
        )
        if alone or not cluster.keeps_majority(losing=node.node_id) or not self._may_lose(node):
            return False
        node.disk_suspect = False  # the new disk is sound, so the node has no reason to exit
        self._count("empty_disk")
        self._kill_one(node)
        cluster.lost_directories[disks.directory_id(node.disk)] = disks.raft_directory(node.disk)
        cluster.tell(f"{node.host} gets an empty disk")
        node.disk.wipe(disks.METADATA)
        node.disk.wipe(disks.DATA)
        return True

    # The controller

    def _no_majority(self) -> None:
        """No two nodes reach each other, for longer than a node may be absent."""
        hosts = [node.host for node in self.cluster.nodes.values()]
        ways = [(one, two) for one in hosts for two in hosts if one != two]
        self._count("no_majority")
        self.cluster.tell("all links between nodes are cut")
        self.cluster.network.sever(ways)
        self._later(lambda: self.cluster.network.heal(ways), at_least_s=self.cluster.upkeep.absence_s)

    def notice(self, action: str) -> None:
        """See `Observer.on_action`."""
        if (
            self._action is not None
            and not self._action.done()
            and self.random.random() < AMBUSH_CHANCES.get(action, 0)
        ):
            self._action.set_result(action)

    async def _ambush(self, _: float) -> None:
        """Hit the controller before its entry is synced, before it is committed, or just after that."""
        for _ in range(3):
            self._action = self.cluster.loop.create_future()
            action = await self._action
            await asyncio.sleep(self.random.choice([0, 0.002, 0.005, 0.02]))
            node = self.cluster.controller()
            if node is None:
                continue
            self._count(f"ambush after {action}")
            dice = self.random.random()
            if dice < 0.5:
                self._kill_one(node)
            elif dice < 0.75:
                self.cluster.cut_power(node.node_id, self.random.choice(POWER_MODES))
            else:
                others = [each.host for each in self.cluster.nodes.values() if each is not node]
                self._sever("isolate", [way for each in others for way in ((node.host, each), (each, node.host))])

    def _stay_down(self, node: SimNode) -> None:
        if node.node_id not in self.cluster.away:
            super()._stay_down(node)
