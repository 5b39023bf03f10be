"""Watches the reassignments in progress: withdraws those that would fill a disk, and says why others cannot end.

It runs beside the `Mover`, whose steps can wait for a plan or a voter. An operator's own reassignments are not
withdrawn; their target stops copying before it is full (`partitions/disk_space`).

The exception is a new controller that takes over while a goal moves replicas: it cannot tell the operator's moves from
those of its predecessor.
"""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Awaitable, Callable, Iterable
from operator import attrgetter
from typing import Final

from raftkafka.broker.controller.disk_watch import DiskWatch, pace
from raftkafka.broker.controller.queue import Decide
from raftkafka.broker.jobs import runner
from raftkafka.broker.jobs.problems import ProblemKey, node_problems
from raftkafka.broker.jobs.task_kinds import TaskKind
from raftkafka.broker.metadata_store import MetadataStore
from raftkafka.broker.turns import in_slices
from raftkafka.metadata import reassignment
from raftkafka.metadata.decide import upkeep
from raftkafka.metadata.disks.forecast import WITHDRAW_AHEAD_S, Copy, Forecast
from raftkafka.metadata.disks.obstacles import Obstacle, stuck_copies
from raftkafka.metadata.image import Image
from raftkafka.metadata.moves import Move, Sizes
from raftkafka.model.api import Response
from raftkafka.model.backoff import Backoff
from raftkafka.model.disk_room import size_text
from raftkafka.model.errors import ApiError
from raftkafka.model.ids import NodeId, TopicIdPartition
from raftkafka.model.slices import sliced

_log = logging.getLogger("raftkafka.controller")

LOOK_S: Final = 1.0
IDLE_S: Final = 3_600.0
BARS: Final = Backoff(first_s=10.0, max_s=600.0)
"""After a withdrawal the broker gets no move for a time, which doubles while withdrawals recur."""

_Targets = dict[TopicIdPartition, tuple[NodeId, ...]]


class Notice:
    """What the moves of one kind of task wait for. It is a problem of the node while it lasts."""

    def __init__(self, kind: TaskKind) -> None:
        self.obstacle: Obstacle | None = None
        self._key = ProblemKey(kind, "moves of replicas")
        self._problems = node_problems()

    def set(self, obstacle: Obstacle | None) -> None:
        """Note the obstacle that the latest look has found, if any."""
        self.obstacle = obstacle
        if obstacle is None:
            self._problems.solve(self._key)
            return
        self._problems.note(self._key, f"they are waiting for {obstacle}", grace_s=runner.GRACE_S)
        job = runner.current_job()
        if job is not None:
            runner.attach(job, self._key)


class MoveGuard:
    """Withdraws the moves that would fill a disk, for one Raft term."""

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
        self._bars: dict[NodeId, tuple[float, int]] = {}
        """The end of each broker's last bar, and how many bars it has had in a row."""
        self.notice = Notice(TaskKind.MOVE_GUARD)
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
        await runner.repeat(self._look, every_s=lambda: LOOK_S * pace(self._store.image), on=(ApiError,))

    async def _look(self) -> None:
        image = self._store.image
        if not (targets := await in_slices(_targets, image)):
            self.notice.set(None)
            self.sizes = {}
            runner.succeeded()
            await runner.idle(self._store.wait_for(lambda now: now.topics is not image.topics, timeout_s=IDLE_S))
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
            self._bar(node_id, now)
            _log.warning(
                "withdrawing %d move(s) to broker %d: its disk has %s free, and would not keep its reserve of %s",
                sum(each.node_id == node_id for each in copies),
                node_id,
                size_text(disk.free_bytes),
                size_text(disk.reserve_bytes),
            )
        withdrawn = {each.key: targets[each.key] for each in copies}
        await self._submit(lambda image: upkeep.decide_withdrawals(image, withdrawn))

    def _bar(self, node_id: NodeId, now: float) -> None:
        """Begin no move to this broker for a while, and for longer if its last bar was recent."""
        until, bars = self._bars.get(node_id, (float("-inf"), 0))
        if now < until:
            return
        if now >= until + 2 * BARS.max_s:
            bars = 0
        bars += 1
        self._bars[node_id] = now + BARS.delay_s(bars), bars


def _targets(image: Image) -> _Targets:
    return {key: reassignment.target(each) for key, each in image.partitions_where(attrgetter("adding"))}
