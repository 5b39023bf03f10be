"""The service that balances the cluster, and drains and removes brokers (docs/design/replication.md)."""

from __future__ import annotations

from collections.abc import Callable

from raftkafka.broker.controller.balancing_requests import UpkeepRequests
from raftkafka.broker.controller.disk_watch import DiskWatch
from raftkafka.broker.controller.replica_mover import Mover
from raftkafka.broker.controller.service import Decided, Routes, Served, Service, Submit
from raftkafka.broker.jobs.background import Tasks
from raftkafka.broker.jobs.task_kinds import TaskKind
from raftkafka.broker.metadata_store import MetadataStore
from raftkafka.metadata.decide import (
    Decision,
    upkeep,
)
from raftkafka.metadata.image import Image
from raftkafka.model.api import Response
from raftkafka.model.api.upkeep import AlterUpkeep, DescribeUpkeep, UnregisterBroker
from raftkafka.settings.values import ControllerSettings


class Balancing(Service):
    """Runs a new `Mover` in each term, because the plans and absences of an earlier term are out of date."""

    def __init__(
        self,
        *,
        settings: ControllerSettings,
        store: MetadataStore,
        disks: DiskWatch,
        new_mover: Callable[[], Mover],
    ) -> None:
        self._settings = settings
        self._store = store
        self._disks = disks
        self._new_mover = new_mover
        self._tasks = Tasks()
        self._requests = self._new_requests()

    def routes(self) -> Routes:
        return {
            AlterUpkeep: Served(serve=self._alter),
            DescribeUpkeep: Served(serve=self._describe),
            UnregisterBroker: Decided(decide=self._unregister),
        }

    def begin(self) -> None:
        self._requests = self._new_requests()
        mover = self._requests.mover
        self._tasks.start(TaskKind.UPKEEP, mover.run)
        self._tasks.start(TaskKind.MOVE_GUARD, mover.guard.run)

    def end(self) -> None:
        self._tasks.cancel()

    def _new_requests(self) -> UpkeepRequests:
        return UpkeepRequests(settings=self._settings, store=self._store, disks=self._disks, mover=self._new_mover())

    async def _alter(self, request: AlterUpkeep, *, submit: Submit) -> Response:
        return await self._requests.alter(request, submit)

    async def _describe(self, request: DescribeUpkeep, *, submit: Submit) -> Response:
        return await self._requests.describe()

    def _unregister(self, image: Image, request: UnregisterBroker) -> Decision:
        return upkeep.decide_unregister(image, request.broker_id, voters=self._requests.mover.voters())
