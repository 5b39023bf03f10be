"""Builds a node's service for backups and restores on its first use, so that other nodes load none of its code."""

from __future__ import annotations

from collections.abc import Callable
from typing import TYPE_CHECKING, get_args

from raftkafka.broker.controller.context import ControllerContext
from raftkafka.broker.controller.service import Routes, Served, Service, Submit
from raftkafka.handlers.requests.services import Services
from raftkafka.model.api import Response
from raftkafka.model.api.backup import BackupRequest, DescribeBackup, DescribeBackupResponse
from raftkafka.model.api.backup_steps import BackupStep, CutLogsResponse
from raftkafka.model.backup import NO_BACKUP

if TYPE_CHECKING:
    from raftkafka.broker.partitions.partition import Partition
    from raftkafka.services.backup.service import BackupService
    from raftkafka.services.tiering.service import Tiering


class BackupPart(Service):
    """Stands in for the `BackupService`, and builds it once a setting, the metadata or a request needs it."""

    def __init__(self, services: Services, context: ControllerContext, tiering: Tiering | None) -> None:
        self._services = services
        self._context = context
        self._tiering = tiering
        self._has_majority: Callable[[], bool] | None = None
        """It is set once an orderly stop has begun."""
        self.built: BackupService | None = None
        if services.settings.object_store.backup_enable:
            self._service()

    def _service(self) -> BackupService:
        if self.built is None:
            from raftkafka.node.parts.tiering import open_store
            from raftkafka.services.backup.service import BackupService

            object_store = None if self._tiering is None else self._tiering.store
            self.built = BackupService(self._services, self._context, object_store, open_store, self._begin_repair)
            if self._services.controller.active:
                self.built.begin()
        return self.built

    async def _begin_repair(self, partition: Partition) -> None:
        from raftkafka.services.tiering.repair_on_request import begin_repair

        assert self._tiering is not None, "only a node with a store uploads"
        await begin_repair(self._tiering, partition)

    def routes(self) -> Routes:
        return dict.fromkeys(get_args(BackupRequest), Served(serve=self.handle))

    def begin(self) -> None:
        """Even without `backup.enable`, a controller continues a restore, and lets an earlier backup expire."""
        if self.built is not None or self._services.store.image.backup != NO_BACKUP:
            self._service().begin()

    def end(self) -> None:
        if self.built is not None:
            self.built.end()

    async def save_last_point(self, *, has_majority: Callable[[], bool]) -> None:
        """Call this before an orderly stop, while the node still leads its partitions. It waits a few seconds at most."""
        if self._services.settings.object_store.backup_enable and self._services.has_started():
            from raftkafka.services.backup.last_point import save_last_point

            self._has_majority = has_majority
            await save_last_point(self._services, save_here=self._service().save_now, has_majority=has_majority)

    async def stop(self) -> None:
        """Call this once the node serves no clients."""
        has_majority, self._has_majority = self._has_majority, None
        if self.built is None:
            return
        if has_majority is not None:
            await self.built.log_unsaved(has_majority=has_majority())
        await self.built.stop()

    async def handle(self, request: BackupRequest, *, submit: Submit) -> Response:
        """Answer an operator's request on the controller."""
        if self.built is None and isinstance(request, DescribeBackup):
            return DescribeBackupResponse()  # Every status of the cluster asks this, so it must not load the code.
        return await self._service().handle(request, submit=submit)

    async def step(self, request: BackupStep) -> Response:
        """Take a step that the controller asks of this node, or save the restore point that a stopping node asks for."""
        from raftkafka.services.backup.last_point import asks_for_point

        if asks_for_point(request):
            await self._service().save_now()
            return CutLogsResponse()
        return await self._service().step(request)
