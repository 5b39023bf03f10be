"""The moves that the controller has planned and not yet begun, and what keeps it from planning more.

Invariant: a move that copies leaves the queue only if a current reading shows room for it.
"""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Callable
from typing import Final

from raftkafka.broker.controller.disk_watch import DiskWatch, pace, require_reports
from raftkafka.broker.controller.move_guard import MoveGuard, Notice
from raftkafka.broker.jobs.task_kinds import TaskKind
from raftkafka.broker.metadata_store import MetadataStore
from raftkafka.broker.turns import in_slices
from raftkafka.metadata import moves
from raftkafka.metadata.disks import obstacles
from raftkafka.metadata.disks.forecast import PLAN_AHEAD_S, Forecast
from raftkafka.metadata.disks.obstacles import Obstacle
from raftkafka.metadata.disks.readings import Reading
from raftkafka.metadata.moves import Aim, Move, Sizes, Survey
from raftkafka.model.slices import sliced

_log = logging.getLogger("raftkafka.controller")

PLAN_AGAIN_S: Final = 30.0
"""A new plan waits for the moves of the last one, but not longer than this."""
RETRY_S: Final = 2.0
"""The pause after nothing could begin."""
SILENCE_MAX_S: Final = 10.0
"""How long a drain or a repair waits for a silent broker, which may be the best place, before it plans without it."""
COPIES_PER_BROKER_MAX: Final = 64
MOVES_PER_STEP_MAX: Final = 400


class MoveQueue:
    def __init__(self, *, store: MetadataStore, disks: DiskWatch, guard: MoveGuard) -> None:
        self._store = store
        self._disks = disks
        self._guard = guard
        self._now = asyncio.get_running_loop().time
        self._plan_again_at = self._retry_at = 0.0
        self._silent_since: float | None = None
        self.moves: list[Move] = []
        self.sizes: Sizes = {}
        self.notice = Notice(TaskKind.UPKEEP)
        self.unevenness: str | None = None
        """Why the last balance has not given every broker its share."""

    def clear(self) -> None:
        self.moves, self.sizes, self._silent_since = [], {}, None
        self._plan_again_at = self._retry_at = 0.0
        self.notice.set(None)

    def needs_plan(self, found: Survey) -> bool:
        now = self._now()
        return not self.moves and now >= self._retry_at and (not found.flowing or now >= self._plan_again_at)

    async def plan(self, aim: Aim) -> bool:
        """Fill the queue. Returns True if the aim is a balance, and the disks allow no better one. Raises ApiError."""
        reading = await self._read_for(aim)
        image, barred = self._store.image, self._guard.barred()
        forecast = await in_slices(Forecast, image, reading, ahead_s=PLAN_AHEAD_S)
        self.sizes, self.unevenness = reading.sizes, None
        self.moves = await in_slices(moves.plan, image, aim, self.sizes, forecast.space(barred=barred))
        self._plan_again_at = self._now() + PLAN_AGAIN_S
        obstacle = await in_slices(obstacles.left_behind, image, aim, reading, self.moves)
        is_balanced = False
        if self.moves:
            _log.info("moving %d partitions among the brokers %s", len(self.moves), sorted(aim.takers))
        elif aim.balance:
            # A burst of writes, a withdrawal or a silent broker only delays a balance.
            calm = await in_slices(Forecast, image, reading, ahead_s=0)
            delayed = await in_slices(moves.plan, image, aim, self.sizes, calm.space())
            awaited = {node for each in delayed for node in each.added} | (aim.takers - reading.reports.keys())
            if is_balanced := not awaited:
                self.unevenness = await in_slices(obstacles.unevenness, calm, aim, ())
            else:
                obstacle = obstacle or obstacles.no_room(reading, awaited, "for the balance")
        if obstacle is not None and not self.moves:
            self._rest()
        self._explain(obstacle)
        return is_balanced

    async def _read_for(self, aim: Aim) -> Reading:
        """A silent broker would distort a balance, but must not prevent a repair."""
        began = self._now()
        reading = await self._disks.measure(is_patient=True)
        if aim.takers <= reading.reports.keys():
            self._silent_since = None
            return reading
        if self._silent_since is None:
            self._silent_since = began
        if not aim.leaving or self._now() < self._silent_since + SILENCE_MAX_S:
            require_reports(reading, aim.takers)
        return reading

    async def take(self, found: Survey) -> list[Move]:
        """Remove and return the moves that may begin now."""
        if self._now() < self._retry_at:
            return []
        due, _ = await in_slices(_split, self.moves, found, lambda _: True)
        if not due:
            return []
        reading = await self._disks.measure(is_patient=self._silent_since is None)
        forecast = await in_slices(Forecast, self._store.image, reading, ahead_s=PLAN_AHEAD_S)
        barred = self._guard.barred()
        begun, self.moves = await in_slices(
            _split, self.moves, found, lambda move: barred.isdisjoint(move.added) and forecast.admit(move)
        )
        if not begun:
            self._rest()
            if not found.flowing or self._now() >= self._plan_again_at:
                self.moves = []
            partition = forecast.image.partition(due[0].key)
            if not found.flowing and partition is not None and forecast.image.is_active(partition.leader):
                silent = {partition.leader} - reading.reports.keys()
                self._explain(obstacles.no_room(reading, silent or due[0].added, "for the next move"))
        return begun

    def _rest(self) -> None:
        self._retry_at = self._now() + RETRY_S * pace(self._store.image)

    def _explain(self, obstacle: Obstacle | None) -> None:
        if obstacle is not None and (barred := self._guard.barred()):
            pause = f"moves to broker {min(barred)} were withdrawn as its disk filled up, and are tried again later"
            obstacle = obstacle._replace(detail=f"{obstacle.detail} ({pause})")
        self.notice.set(obstacle)


def _split(queued: list[Move], found: Survey, admit: Callable[[Move], bool]) -> tuple[list[Move], list[Move]]:
    """The moves that may begin now, and those that must wait."""
    receiving = found.receiving.copy()
    begun: list[Move] = []
    waiting: list[Move] = []
    for move in sliced(queued):
        has_turn = len(begun) < MOVES_PER_STEP_MAX and all(
            receiving[each] < COPIES_PER_BROKER_MAX for each in move.added
        )
        if has_turn and admit(move):
            receiving.update(move.added)
            begun.append(move)
        else:
            waiting.append(move)
    return begun, waiting
