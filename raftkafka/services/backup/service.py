"""The entry to backups and restores on one node.

On the controller, it answers the operator's requests, and runs the backup's rounds and the current restore. On every node,
it passes the steps that the controller asks for to the modules in `leader/`.
"""

from __future__ import annotations

import asyncio
from dataclasses import replace
from typing import Any, Final, cast

from raftkafka.broker.controller.context import ControllerContext
from raftkafka.broker.controller.service import Submit
from raftkafka.broker.jobs import background
from raftkafka.broker.jobs.task_kinds import TaskKind
from raftkafka.broker.turns import in_slices
from raftkafka.handlers.requests.services import Services
from raftkafka.metadata.changes import Changes
from raftkafka.metadata.decide import restores
from raftkafka.metadata.image import Image
from raftkafka.model.api import Response, response_of
from raftkafka.model.api import backup as api
from raftkafka.model.api.backup_steps import BackupStep, CutLogs, FillLogs, RestoreGroups, SaveLogs
from raftkafka.model.encoding.kafka_types import fitted
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.ports.object_store import ObjectStore, StoreError
from raftkafka.services.backup.controller.backup_rounds import Rounds
from raftkafka.services.backup.controller.list_backups import list_backups
from raftkafka.services.backup.controller.restore import Restorer, describe_stored
from raftkafka.services.backup.controller.restore_start import begin_restore
from raftkafka.services.backup.controller.verification import Verifications
from raftkafka.services.backup.leader.compaction_brake import Brakes
from raftkafka.services.backup.leader.consistent_cut import Cutter
from raftkafka.services.backup.leader.group_offsets import store_positions
from raftkafka.services.backup.leader.restore_fill import fill_logs
from raftkafka.services.backup.leader.upload import Uploader
from raftkafka.services.backup.repair_requests import BeginRepair
from raftkafka.services.backup.sources import BackupSources, OpenStore
from raftkafka.services.backup.unsaved import log_unsaved
from raftkafka.services.object_store.service import StoreService

_SWITCHED_OFF: Final = (
    "the controller has backup.enable=false, and deletes the last point after its backup.retention.ms"
)


class BackupService:
    """One node's part in backups and restores. Without an `object_store`, it can still restore from another store."""

    def __init__(
        self,
        services: Services,
        context: ControllerContext,
        object_store: StoreService | None,
        open_store: OpenStore,
        begin_repair: BeginRepair,
    ) -> None:
        self._services = services
        self._context = context
        self._object_store = object_store

        brakes = Brakes(interval_ms=services.settings.object_store.backup_interval_ms)
        self._cutter = Cutter(services, brakes)
        self._uploader: Uploader | None = None
        own_store: ObjectStore | None = None
        if object_store is not None:
            self._uploader = Uploader(services, object_store, brakes, begin_repair)
            own_store = object_store.objects.store
        self._sources = BackupSources(context, own_store, open_store)

        self._is_controller = False
        self._rounds: Rounds | None = None
        self._rounds_task = background.Tasks()
        self._restorer: Restorer | None = None
        self._restore_task = background.Tasks()
        self._verifications = Verifications(context, self._sources)
        context.store.subscribe(self._on_change)

    # The controller's background work

    def begin(self) -> None:
        """This node has become the controller: start the rounds, and continue a running restore."""
        if self._is_controller:
            return
        self._is_controller = True
        if self._object_store is not None:
            own_backup = self._sources.reader(api.BackupSource())
            self._rounds = Rounds(self._context, self._services, self._object_store, own_backup)
            self._object_store.garbage_collector.ask_backup = self._rounds.live_objects
            self._rounds_task.start(TaskKind.BACKUP_ROUNDS, self._rounds.run)
        self._follow_restore(self._context.store.image)

    def end(self) -> None:
        """This node is not the controller: cancel the work, which the next one takes up from the metadata."""
        self._is_controller = False
        self._rounds = None
        self._restorer = None
        self._rounds_task.cancel()
        self._restore_task.cancel()
        self._verifications.cancel()

    async def stop(self) -> None:
        """End the work, and wait for its tasks."""
        self.end()
        verifications = self._verifications.cancel()
        await asyncio.gather(
            self._rounds_task.stop(), self._restore_task.stop(), *verifications, return_exceptions=True
        )
        await self._sources.close()

    async def save_now(self) -> None:
        """Return once a round that begins after this call has written a complete restore point. Raises ApiError."""
        await self._saving_rounds().requests.wait_for_round()

    async def log_unsaved(self, *, has_majority: bool) -> None:
        """Say which of this stopping node's records the backup lacks."""
        async with self._sources.opened(api.BackupSource()) as reader:
            await log_unsaved(self._services, reader, has_majority=has_majority)

    def _saving_rounds(self) -> Rounds:
        """Raises ApiError unless this node's rounds write restore points."""
        if not self._is_controller:
            raise ApiError(ErrorCode.NOT_CONTROLLER, "only the controller runs the backup")
        if self._rounds is None or not self._context.live.file.object_store.backup_enable:
            raise ApiError(ErrorCode.INVALID_CONFIG, "the backup is off: the controller has backup.enable=false")
        return self._rounds

    def _on_change(self, image: Image, changes: Changes) -> None:
        if changes.backup:
            self._follow_restore(image)

    def _follow_restore(self, image: Image) -> None:
        """Make the controller work on the restore that the metadata calls running, and on no other."""
        wanted = image.backup.running if self._is_controller else None
        current = None if self._restorer is None else self._restorer.restore
        if wanted != current:
            self._restore_task.cancel()
            self._restorer = None
            if wanted is not None:
                self._restorer = Restorer(self._context, self._sources, wanted, self._services.clock)
                self._restore_task.start(TaskKind.RESTORE, self._restorer.run)
        if image.backup.running is None:
            self._sources.forget_restore()

    # The controller's requests to this node

    async def step(self, request: BackupStep) -> Response:
        """Take one step of a backup or a restore for the partitions that this node leads. Raises ApiError."""
        match request:
            case CutLogs():
                return await self._cutter.step(request)
            case SaveLogs():
                if self._uploader is None:
                    raise ApiError(ErrorCode.KAFKA_STORAGE_ERROR, "it has no object.store.url")
                return await self._uploader.save(request)
            case RestoreGroups():
                return await store_positions(self._services, request)
            case FillLogs():
                running = self._context.store.image.backup.running
                if running is None or running.restore_id != request.restore_id:
                    raise ApiError(ErrorCode.NOT_LEADER_OR_FOLLOWER, "it does not know this restore yet")
                return await fill_logs(self._services, self._sources.of_restore(running), request)

    # The operator's requests to the controller

    async def handle(self, request: api.BackupRequest, *, submit: Submit) -> Response:
        """Answer a request. `submit` checks the caller's ACLs when a change is decided.

        A failure becomes the response's error code. Only NOT_CONTROLLER is raised, so that the next controller is asked.
        """
        try:
            return await self._serve(replace(self._context, submit=submit), request)
        except (ApiError, StoreError) as error:
            if not self._is_controller:
                raise ApiError(ErrorCode.NOT_CONTROLLER, "the controller has stepped down") from error
            return _refusal(request, error)

    async def _serve(self, context: ControllerContext, request: api.BackupRequest) -> Response:
        match request:
            case api.DescribeBackup():
                return await in_slices(self._describe)
            case api.SaveBackup():
                return self._save(request)
            case api.ListBackups():
                async with self._sources.opened(request.source) as reader:
                    return await list_backups(reader, request.source.cluster)
            case api.VerifyBackup():
                return await self._verifications.progress(request, self._rounds)
            case api.RestoreBackup():
                return await begin_restore(context, self._sources, request, now_ms=self._services.clock.now_ms())
            case api.CancelRestore():
                await context.commit(lambda image: restores.cancel(image, request.restore_id))
                return api.CancelRestoreResponse()

    def _save(self, request: api.SaveBackup) -> api.SaveBackupResponse:
        rounds = self._saving_rounds()
        epoch = self._context.store.image.controller_epoch
        first_round = rounds.requests.next_round
        if request.controller_epoch == epoch and 0 < request.first_round < first_round:
            first_round = request.first_round  # This controller has answered the caller before.
        outcome = rounds.requests.poll(first_round)
        if outcome.is_lasting:
            raise ApiError(ErrorCode.KAFKA_STORAGE_ERROR, f"no complete restore point was saved: {outcome.problem}")

        problem = None
        if outcome.time_ms < 0 and not rounds.is_worth_waiting_for():
            problem = (
                outcome.problem
                or rounds.why_behind()
                or "the controller still waits for the object store or for a node"
            )
        return api.SaveBackupResponse(
            controller_epoch=epoch, first_round=first_round, time_ms=outcome.time_ms, problem=problem
        )

    def _describe(self) -> api.DescribeBackupResponse:
        """May pause."""
        settings = self._context.live.file.object_store
        backup = self._context.store.image.backup
        saved = backup.saved
        now_ms = self._services.clock.now_ms()

        problem = None
        if saved.point and not settings.backup_enable:
            problem = _SWITCHED_OFF
        elif self._rounds is not None:
            problem = self._rounds.why_behind()

        restore = None
        if self._restorer is not None:
            restore = self._restorer.describe()
        elif backup.restore is not None:
            restore = describe_stored(backup.restore)

        return api.DescribeBackupResponse(
            is_enabled=settings.backup_enable,
            url=settings.url if settings.is_enabled else "",
            interval_ms=settings.backup_interval_ms,
            retention_ms=settings.backup_retention_ms,
            age_ms=max(0, now_ms - saved.time_ms) if saved.point else -1,
            complete_age_ms=max(0, now_ms - saved.complete_ms) if saved.complete_ms else -1,
            problem=problem,
            restore=restore,
        )


def _refusal(request: api.BackupRequest, error: ApiError | StoreError) -> Response:
    """The response of the request's own class that carries this error."""
    if not isinstance(error, ApiError):
        error = ApiError(ErrorCode.KAFKA_STORAGE_ERROR, str(error))
    response_class: Any = response_of(type(request))
    return cast("Response", response_class(error_code=error.code, error_message=fitted(error.message)))
