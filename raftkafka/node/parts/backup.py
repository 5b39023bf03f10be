"""Builds backups and restores on their first use, so that other nodes load none of them. Layer 5."""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from typing import TYPE_CHECKING, get_args

from raftkafka.broker.controller.context import ControllerContext
from raftkafka.broker.controller.queue import Decide
from raftkafka.broker.controller.service import Routes, Served, Service
from raftkafka.broker.requests.services import Services
from raftkafka.model.api import Response
from raftkafka.model.api.backup import BackupRequest, DescribeBackup, DescribeBackupResponse
from raftkafka.model.api.backup_steps import BackupStep
from raftkafka.model.backup import NO_BACKUP

if TYPE_CHECKING:
    from raftkafka.broker.backup.service import Backups
    from raftkafka.broker.object_store.service import StoreService


class BackupPart(Service):
    def __init__(self, services: Services, site: ControllerContext, object_store: StoreService | None) -> None:
        self._services, self._site, self._object_store = services, site, object_store
        self.built: Backups | None = None
        if services.settings.object_store.backup_enable:
            self._backups()

    def _backups(self) -> Backups:
        if self.built is None:
            from raftkafka.broker.backup.service import Backups
            from raftkafka.node.parts.tiering import open_store

            self.built = Backups(self._services, self._site, self._object_store, open_store)
            if self._services.controller.active:
                self.built.begin()
        return self.built

    def routes(self) -> Routes:
        return dict.fromkeys(get_args(BackupRequest), Served(serve=self.handle))

    def begin(self) -> None:
        if self.built is not None or self._services.store.image.backup != NO_BACKUP:
            self._backups().begin()

    def end(self) -> None:
        if self.built is not None:
            self.built.end()

    async def stop(self) -> None:
        if self.built is not None:
            await self.built.stop()

    async def handle(self, request: BackupRequest, *, submit: Callable[[Decide], Awaitable[Response]]) -> Response:
        if self.built is None and isinstance(request, DescribeBackup):
            return DescribeBackupResponse()
        return await self._backups().handle(request, submit=submit)

    async def step(self, request: BackupStep) -> Response:
        return await self._backups().step(request)
