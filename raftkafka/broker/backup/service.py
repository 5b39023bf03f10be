"""Joins the parts of backups and restores in one node: the controller's work, and the steps that it asks for. Layer 3."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable
from dataclasses import replace
from typing import Any, Final, cast

from raftkafka.broker.backup.controller import choosing
from raftkafka.broker.backup.controller.restore import Restorer, begin_restore, describe
from raftkafka.broker.backup.controller.rounds import Rounds
from raftkafka.broker.backup.controller.verification import Verifications
from raftkafka.broker.backup.group_offsets import store_positions
from raftkafka.broker.backup.leader.cut import Cutter
from raftkafka.broker.backup.leader.fill import fill
from raftkafka.broker.backup.leader.upload import Saver
from raftkafka.broker.backup.sources import OpenStore, Sources
from raftkafka.broker.controller.context import ControllerContext
from raftkafka.broker.controller.queue import Decide
from raftkafka.broker.jobs import background
from raftkafka.broker.jobs.task_kinds import TaskKind
from raftkafka.broker.object_store.service import StoreService
from raftkafka.broker.requests.services import Services
from raftkafka.broker.turns import in_slices
from raftkafka.metadata.decide import restores
from raftkafka.metadata.image import Image
from raftkafka.model.api import Response, response_of
from raftkafka.model.api import backup as api
from raftkafka.model.api.backup_steps import BackupStep, CutLogs, FillLogs, RestoreGroups
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.kafka_types import fitted
from raftkafka.ports.object_store import StoreError

_OFF: Final = "the controller has backup.enable=false, and deletes the last point after its backup.retention.ms"


class Backups:
    def __init__(
        self, services: Services, site: ControllerContext, object_store: StoreService | None, open_store: OpenStore
    ) -> None:
        self._services, self._site, self._object_store = services, site, object_store
        self._sources = Sources(site, None if object_store is None else object_store.objects.store, open_store)
        self._cutter = Cutter(services)
        self._saver = None if object_store is None else Saver(services, object_store, self._cutter)
        self._tasks = background.Tasks()
        self._is_active = False
        self._rounds: Rounds | None = None
        self._restorer: Restorer | None = None
        self._restoring = background.Tasks()
        self._verifications = Verifications(site, self._sources)
        site.store.subscribe(lambda image, changes: self._follow(image) if changes.backup else None)

    def begin(self) -> None:
        """This node is the controller."""
        if not self._is_active:
            self._is_active = True
            if self._object_store is not None:
                reader = self._sources.reader(api.BackupSource())
                self._rounds = Rounds(self._site, self._services, self._object_store, reader)
                self._object_store.garbage_collector.ask_backup = self._rounds.kept
                self._tasks.start(TaskKind.BACKUP_ROUNDS, self._rounds.run)
            self._follow(self._site.store.image)

    def end(self) -> None:
        self._is_active, self._rounds, self._restorer = False, None, None
        self._tasks.cancel()
        self._restoring.cancel()
        self._verifications.cancel()

    async def stop(self) -> None:
        self.end()
        stopping = self._tasks.stop(), self._restoring.stop(), *self._verifications.cancel()
        await asyncio.gather(*stopping, return_exceptions=True)
        await self._sources.close()

    def _follow(self, image: Image) -> None:
        running = image.backup.running if self._is_active else None
        if running != (self._restorer and self._restorer.restore):
            self._restoring.cancel()
            self._restorer = None if running is None else Restorer(self._site, self._sources, running)
            if self._restorer is not None:
                self._restoring.start(TaskKind.RESTORE, self._restorer.run)
        if image.backup.running is None:
            self._sources.forget_restore()

    async def step(self, request: BackupStep) -> Response:
        """Raises ApiError."""
        match request:
            case CutLogs():
                return await self._cutter.step(request)
            case RestoreGroups():
                return await store_positions(self._services, request)
            case FillLogs():
                running = self._site.store.image.backup.running
                if running is None or running.restore_id != request.restore_id:
                    raise ApiError(ErrorCode.NOT_LEADER_OR_FOLLOWER, "it does not know this restore yet")
                return await fill(self._services, self._sources.of_restore(running), request)
        if self._saver is None:
            raise ApiError(ErrorCode.KAFKA_STORAGE_ERROR, "it has no object.store.url")
        return await self._saver.save(request)

    async def handle(self, request: api.BackupRequest, *, submit: Callable[[Decide], Awaitable[Response]]) -> Response:
        """`submit` checks the caller's rights when a change is decided. Raises ApiError (NOT_CONTROLLER)."""
        try:
            return await self._serve(replace(self._site, submit=submit), request)
        except (ApiError, StoreError) as error:
            if not self._is_active:
                raise ApiError(ErrorCode.NOT_CONTROLLER, "this node is no longer the controller") from error
            refusal = error if isinstance(error, ApiError) else ApiError(ErrorCode.KAFKA_STORAGE_ERROR, str(error))
            kind: Any = response_of(type(request))
            return cast("Response", kind(error_code=refusal.code, error_message=fitted(refusal.message)))

    async def _serve(self, site: ControllerContext, request: api.BackupRequest) -> Response:
        match request:
            case api.DescribeBackup():
                return await in_slices(self._describe)
            case api.ListBackups():
                async with self._sources.opened(request.source) as reader:
                    return await choosing.listed(reader, request.source.cluster)
            case api.VerifyBackup():
                return await self._verifications.progress(request, self._rounds)
            case api.CancelRestore():
                await site.commit(lambda image: restores.cancelled(image, request.restore_id))
                return api.CancelRestoreResponse()
        return await begin_restore(site, self._sources, request)

    def _describe(self) -> api.DescribeBackupResponse:
        backup, settings = self._site.store.image.backup, self._site.live.file.object_store
        saved, now_ms = backup.saved, self._services.clock.now_ms()
        last = None if backup.restore is None else describe(backup.restore)
        problem = None if self._rounds is None else self._rounds.why_behind()
        return api.DescribeBackupResponse(
            is_enabled=settings.backup_enable,
            url=settings.url if settings.is_enabled else "",
            interval_ms=settings.backup_interval_ms,
            retention_ms=settings.backup_retention_ms,
            age_ms=max(0, now_ms - saved.time_ms) if saved.point else -1,
            complete_age_ms=max(0, now_ms - saved.complete_ms) if saved.complete_ms else -1,
            problem=_OFF if saved.point and not settings.backup_enable else problem,
            restore=last if self._restorer is None else self._restorer.described(),
        )
