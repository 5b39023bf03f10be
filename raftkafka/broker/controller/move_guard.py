"""Watches the reassignments in progress: withdraws those that would fill a disk, and says why others cannot end.

Layer 3. It runs beside the `Mover`, whose steps can wait for a plan or a voter. An operator's own reassignments are not
withdrawn; their target stops copying before it is full (`logs/disk_space`).
"""

from __future__ import annotations

import asyncio
import logging
from asyncio.tasks import sleep
from collections.abc import Awaitable, Callable, Iterable
from typing import Final

from raftkafka.broker.controller.disk_watch import DiskWatch, pace
from raftkafka.broker.controller.queue import Decide
from raftkafka.broker.metadata_store import MetadataStore
from raftkafka.broker.turns import in_slices
from raftkafka.metadata import reassignment
from raftkafka.metadata.decide import upkeep
from raftkafka.metadata.disks.forecast import WITHDRAW_AHEAD_S, Copy, Forecast
from raftkafka.metadata.disks.obstacles import Obstacle, stuck_copies
from raftkafka.metadata.image import Image
from raftkafka.metadata.moves import Move, Sizes
from raftkafka.model.api import Response
from raftkafka.model.disk_room import size_text
from raftkafka.model.errors import ApiError
from raftkafka.model.ids import NodeId, TopicIdPartition
from raftkafka.model.slices import sliced

_log = logging.getLogger("raftkafka.controller")

LOOK_S: Final = 1.0
IDLE_S: Final = 3_600.0
BAR_MIN_S: Final = 10.0
BAR_MAX_S: Final = 600.0
"""After a withdrawal the broker gets no move for a time, which doubles up to this limit while withdrawals recur."""
REPEAT_S: Final = 300.0

_Targets = dict[TopicIdPartition, tuple[NodeId, ...]]


class Notice:
    """The current obstacle of a job. It is logged when it changes, and every REPEAT_S while it lasts."""

    def __init__(self) -> None:
        self.obstacle: Obstacle | None = None
        self._logged = ("", 0.0)

    def set(self, obstacle: Obstacle | None) -> None:
        self.obstacle, now = obstacle, asyncio.get_running_loop().time()
        if obstacle is not None and (obstacle.need != self._logged[0] or now >= self._logged[1] + REPEAT_S):
            self._logged = obstacle.need, now
            _log.warning("moves of replicas are waiting for %s", obstacle)


class MoveGuard:
    """For one term of office."""

    def __init__(
        self, *, store: MetadataStore, disks: DiskWatch, submit: Callable[[Decide], Awaitable[Response]]
    ) -> None:
        self._store = store
        self._disks = disks
        self._submit = submit
        self._now = asyncio.get_running_loop().time
        # The image does not say who began a move, so a new controller adopts all that run under its throttle.
        self._inherited = store.image if store.image.upkeep.throttled_rate else None
        self._own: _Targets = {}
        self._bars: dict[NodeId, tuple[float, float]] = {}
        """The end and the length of each broker's last bar."""
        self.notice = Notice()
        self.sizes: Sizes = {}

    def adopt(self, moves: Iterable[Move]) -> None:
        self._own.update({each.key: each.after for each in moves})

    def disown(self) -> None:
        """All of the controller's moves have ended."""
        self._own = {}

    def barred(self) -> set[NodeId]:
        return {node_id for node_id, (until, _) in self._bars.items() if self._now() < until}

    def lift_bars(self) -> None:
        self._bars.clear()

    async def run(self) -> None:
        """Watch until cancelled."""
        if self._inherited is not None:
            inherited = await in_slices(_targets, self._inherited)
            self._own, self._inherited = inherited | self._own, None
        while True:
            try:
                await self._look(self._store.image)
            except ApiError as error:
                _log.info("moves could not be withdrawn yet: %s", error)
            await sleep(LOOK_S * pace(self._store.image))

    async def _look(self, image: Image) -> None:
        if not (targets := await in_slices(_targets, image)):
            self.notice.set(None)
            self.sizes = {}
            await self._store.wait_for(lambda now: now.topics is not image.topics, timeout_s=IDLE_S)
            return
        reading = await self._disks.read()
        forecast = await in_slices(Forecast, self._store.image, reading, ahead_s=WITHDRAW_AHEAD_S)
        self.sizes = reading.sizes
        own = await in_slices(lambda: {key for key, each in sliced(targets.items()) if self._own.get(key) == each})
        if copies := await in_slices(forecast.overfilling, own):
            await self._withdraw(forecast, copies, targets)
        else:
            self.notice.set(await in_slices(stuck_copies, forecast))

    async def _withdraw(self, forecast: Forecast, copies: list[Copy], targets: _Targets) -> None:
        now = self._now()
        for node_id, disk in {each.node_id: forecast.disk_of(each) for each in copies}.items():
            until, length_s = self._bars.get(node_id, (float("-inf"), 0.0))
            if now >= until:
                length_s = min(2 * length_s, BAR_MAX_S) if now < until + 2 * BAR_MAX_S else BAR_MIN_S
                self._bars[node_id] = now + length_s, length_s
            _log.warning(
                "withdrawing %d move(s) to broker %d: its disk has %s free, and would not keep its reserve of %s",
                sum(each.node_id == node_id for each in copies),
                node_id,
                size_text(disk.free_bytes),
                size_text(disk.reserve_bytes),
            )
        withdrawn = {each.key: targets[each.key] for each in copies}
        await self._submit(lambda image: upkeep.decide_withdrawals(image, withdrawn))


def _targets(image: Image) -> _Targets:
    return {key: reassignment.target(each) for key, each in sliced(image.partitions()) if each.adding}
