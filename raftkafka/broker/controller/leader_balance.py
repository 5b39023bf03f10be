"""The controller restores preferred leaders every `leader.imbalance.check.interval.seconds`.

A broker that was down regains its leaderships only this way. The changes go through Raft a few at a time, each
decided on the current image, so that other requests pass between them and no entry moves a thousand leaders at once.
"""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Awaitable, Callable
from functools import partial
from typing import Final

from raftkafka.broker.controller.service import Service
from raftkafka.broker.jobs import background, runner
from raftkafka.broker.jobs.task_kinds import TaskKind
from raftkafka.broker.metadata_store import MetadataStore
from raftkafka.broker.turns import in_slices
from raftkafka.metadata.decide import Decision, elections
from raftkafka.metadata.image import Image
from raftkafka.model.api import Response
from raftkafka.model.api.elections import ElectLeadersResponse
from raftkafka.model.errors import ApiError
from raftkafka.model.ids import TopicIdPartition
from raftkafka.ports.probe import Probe
from raftkafka.settings.values import ControllerSettings

_log = logging.getLogger("raftkafka.controller")

CHANGES_PER_ENTRY: Final = 100
"""Leaders that move in one Raft entry."""


class LeaderBalance(Service):
    """Runs between `begin` and `end`, while this node is the controller."""

    def __init__(
        self,
        *,
        settings: ControllerSettings,
        store: MetadataStore,
        submit: Callable[[Callable[[Image], Decision]], Awaitable[Response]],
        probe: Probe,
    ) -> None:
        self._settings = settings
        self._store = store
        self._submit = submit
        self._probe = probe
        self._task: asyncio.Task[None] | None = None

    def begin(self) -> None:
        if self._task is None and self._settings.auto_leader_rebalance_enable:
            self._task = background.start(TaskKind.LEADER_BALANCE, self._repeat)

    def end(self) -> None:
        if self._task is not None:
            self._task.cancel()
            self._task = None

    async def _repeat(self) -> None:
        interval_s = self._settings.leader_imbalance_check_interval_s
        check = partial(self.restore, self._settings.leader_imbalance_per_broker_percentage)
        await runner.pause(interval_s)
        # The outcome of a failed entry does not matter: the next check starts from the current image.
        # So a failure is a problem only if that check has had its time too.
        await runner.repeat(check, every_s=interval_s, on=(ApiError,), grace_s=interval_s + runner.GRACE_S)

    async def restore(self, percentage: int = 0) -> None:
        """Return their preferred leaderships to the brokers that lack more than `percentage` of them.

        Raises:
            ApiError: as `ControllerQueue.submit`.
        """
        planned = await in_slices(list, elections.balance(self._store.image, percentage=percentage))
        for first in range(0, len(planned), CHANGES_PER_ENTRY):
            some = [
                TopicIdPartition(each.topic_id, each.partition) for each in planned[first : first + CHANGES_PER_ENTRY]
            ]
            moved = await self._restore_some(some)
            runner.progressed()
            if moved:
                _log.info("moved %d leaderships to their preferred replicas", moved)

    async def _restore_some(self, keys: list[TopicIdPartition]) -> int:
        """How many leaderships were moved."""
        moved = 0

        def decide(image: Image) -> Decision:
            nonlocal moved
            changes = tuple([change for key in keys for change in elections.returned(image, key)])
            moved = len(changes)
            return Decision(commands=changes, respond=lambda _: ElectLeadersResponse())

        await self._submit(decide)
        for _ in range(moved):
            self._probe.leader_election()
        return moved
