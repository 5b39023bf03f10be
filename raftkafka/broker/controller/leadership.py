"""Begins the controller's services when this node wins a Raft election, and ends them when it loses the leadership.

Invariant: the services work only between a barrier in this node's own term and the end of that term, and only
after the cluster's migration.
"""

from __future__ import annotations

import asyncio
import logging
from functools import partial
from typing import Final

from raftkafka.broker.controller.queue import ControllerQueue
from raftkafka.broker.controller.service import Service
from raftkafka.broker.jobs import runner
from raftkafka.broker.jobs.background import Tasks
from raftkafka.broker.jobs.task_kinds import TaskKind
from raftkafka.broker.metadata_store import MetadataStore
from raftkafka.model.backoff import Backoff
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.ids import NodeId, Term
from raftkafka.ports.consensus import Consensus, NotLeaderError, OutcomeUnknownError
from raftkafka.settings.values import ControllerSettings

_log = logging.getLogger("raftkafka.controller")

BARRIER_RETRIES: Final = Backoff(first_s=0.02, max_s=0.02)
"""The cluster has no controller meanwhile, so the pause does not grow."""
BARRIER_MIN_S: Final = 30.0
"""A new attempt waits for a sync of its own. With a timeout below the time of a sync, none would ever succeed."""
MIGRATION_LOOK_S: Final = 5.0
"""How long the wait for the migration may outlast its term."""


class Leadership:
    """This node's role as the controller. The attributes are read-only."""

    def __init__(
        self, *, settings: ControllerSettings, consensus: Consensus, queue: ControllerQueue, store: MetadataStore
    ) -> None:
        self._timeout_s = max(settings.request_timeout_ms / 1000, BARRIER_MIN_S)
        self.node_id = consensus.node_id
        """Errors name the node, because other nodes and clients show them."""
        self._consensus = consensus
        self._queue = queue
        self._store = store
        self.services: list[Service] = []
        """They begin and end in this order."""
        self.tasks = Tasks()
        """Work that may outlast a term, such as the wait for a commit. It ends when the node stops."""
        self.term: Term | None = None
        """The term in which this node leads Raft, if it does."""
        self.is_active = False
        self.is_migrating = False
        """True while this node leads Raft with current metadata, but the services wait for the migration."""
        self.active_since = 0.0
        """By the event loop's clock."""
        consensus.on_leader_change(self._leader_changed)

    def restart(self) -> None:
        """End all services and begin them again, in the same term."""
        term = self.term
        self._resign()
        self.term = term
        self._activate()

    async def stop(self) -> None:
        """End all services for good."""
        self._resign()
        await self.tasks.stop()

    def _leader_changed(self, leader: NodeId | None, term: Term) -> None:
        is_elected = leader == self._consensus.node_id
        if is_elected and term == self.term:
            return
        if self.term is not None:
            _log.info("no longer the controller of term %d", self.term)
            self._resign()
        if is_elected:
            self.term = term
            self.tasks.start(TaskKind.TAKING_OFFICE, partial(self._catch_up_and_activate, term))

    async def _catch_up_and_activate(self, term: Term) -> None:
        """Activate the controller once its image includes everything that earlier leaders committed."""

        async def catch_up() -> None:
            if self.term == term:
                await self._consensus.barrier(timeout_s=self._timeout_s)

        await runner.retry(catch_up, on=(NotLeaderError, OutcomeUnknownError), backoff=BARRIER_RETRIES)
        while self.term == term and self._store.image.awaits_migration:
            self.is_migrating = True
            await runner.idle(self._store.wait_for(lambda image: image.is_served, timeout_s=MIGRATION_LOOK_S))
        if self.term == term:
            self._activate()

    def _activate(self) -> None:
        _log.info("this node is the controller, term %d", self.term)
        self.is_active, self.is_migrating = True, False
        self.active_since = asyncio.get_running_loop().time()
        for service in self.services:
            service.begin()

    def _resign(self) -> None:
        self.is_active = self.is_migrating = False
        self.term = None
        for service in self.services:
            service.end()
        self._queue.fail_all(ApiError(ErrorCode.NOT_CONTROLLER, f"node {self.node_id} is no longer the controller"))
