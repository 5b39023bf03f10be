"""Builds a node's service for backups and restores on its first use, so that other nodes load none of its code. Layer 5."""

from __future__ import annotations

from collections.abc import Callable
from typing import TYPE_CHECKING, get_args

from raftkafka.broker.controller.context import ControllerContext
from raftkafka.broker.controller.service import Routes, Served, Service, Submit
from raftkafka.broker.requests.services import Services
from raftkafka.model.api import Response
from raftkafka.model.api.backup import BackupRequest, DescribeBackup, DescribeBackupResponse
from raftkafka.model.api.backup_steps import BackupStep, CutLogsResponse
from raftkafka.model.backup import NO_BACKUP

if TYPE_CHECKING:
    from raftkafka.broker.backup.service import BackupService
    from raftkafka.broker.object_store.service import StoreService


class BackupPart(Service):
    """Stands in for the `BackupService`, and builds it once a setting, the metadata or a request needs it."""

    def __init__(self, services: Services, context: ControllerContext, object_store: StoreService | None) -> None:
        self._services = services
        self._context = context
        self._object_store = object_store
        self.built: BackupService | None = None
        if services.settings.object_store.backup_enable:
            self._service()

    def _service(self) -> BackupService:
        if self.built is None:
            from raftkafka.broker.backup.service import BackupService
            from raftkafka.node.parts.tiering import open_store

            self.built = BackupService(self._services, self._context, self._object_store, open_store)
            if self._services.controller.active:
                self.built.begin()
        return self.built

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
            from raftkafka.broker.backup.last_point import save_last_point

            await save_last_point(self._services, save_here=self._service().save_now, has_majority=has_majority)

    async def stop(self) -> None:
        if self.built is not None:
            await self.built.stop()

    async def handle(self, request: BackupRequest, *, submit: Submit) -> Response:
        """Answer an operator's request on the controller."""
        if self.built is None and isinstance(request, DescribeBackup):
            return DescribeBackupResponse()  # Every status of the cluster asks this, so it must not load the code.
        return await self._service().handle(request, submit=submit)

    async def step(self, request: BackupStep) -> Response:
        """Take a step that the controller asks of this node, or save the restore point that a stopping node asks for."""
        from raftkafka.broker.backup.last_point import asks_for_point

        if asks_for_point(request):
            await self._service().save_now()
            return CutLogsResponse()
        return await self._service().step(request)
