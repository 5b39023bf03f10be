"""Backups and restores, for administrators. The nodes read the store, so the client needs no access to it."""

from __future__ import annotations

import asyncio
from asyncio.tasks import sleep
from collections.abc import Callable, Mapping
from dataclasses import replace
from secrets import token_hex
from typing import Final

from raftkafka.client.admin.controller_calls import ControllerCalls
from raftkafka.model.api import backup as api
from raftkafka.model.backup import REVOKED_ACLS_NOTE, REVOKED_USERS_NOTE, RestoreReport, RestoreState
from raftkafka.model.errors import ApiError, ErrorCode

_STORE_S: Final = 30.0
"""The time that the controller may spend on the store for one request."""
_POLL_S: Final = 0.1
_OUTAGES: Final = (ErrorCode.NOT_CONTROLLER, ErrorCode.REQUEST_TIMED_OUT, ErrorCode.BROKER_NOT_AVAILABLE)
_OWN: Final = api.BackupSource()
_SAVED_LIMITS: Final = {"retention.ms": "saved", "retention.bytes": "saved"}
"""The controller raises no limit that a request sets. This value sets it to what each topic had."""
_REVOKED_NOTES: Final = (REVOKED_USERS_NOTE, REVOKED_ACLS_NOTE)
_CANNOT_LEAVE_OUT: Final = (
    "The controller's release would bring back revoked users or ACLs; upgrade the nodes, "
    "or give --include-revoked, --skip-users or --skip-acls"
)


class BackupAdministration(ControllerCalls):
    """The `Admin` methods for backups. `describe_backup` and `wait_for_restore` need Describe on the cluster, and the others
    Alter. `model.api.backup` describes the arguments and the errors.
    """

    _timeout_s: float

    async def describe_backup(self) -> api.DescribeBackupResponse:
        """The age of the newest point, and the state of the last restore."""
        return await self._ask_controller(api.DescribeBackup(), right="Describe")

    async def save_backup(self, *, waits_for_uploads: bool = True) -> api.ListedPoint:
        """Have a complete point saved, and return it. It has all that was acknowledged with `acks=all` before this call.

        With `waits_for_uploads`, the timeout begins again as long as the cluster is uploading without a failure.

        Raises:
            ApiError: INVALID_CONFIG if the backup is off. KAFKA_STORAGE_ERROR if the store fails, another cluster owns it,
                or the points have been partial for a while. REQUEST_TIMED_OUT after `default_api_timeout_ms`.
        """
        now = asyncio.get_running_loop().time
        deadline = now() + self._timeout_s
        request = api.SaveBackup()
        while True:
            found = await self._ask_controller(request, right="Alter")
            if found.time_ms >= 0:
                return api.ListedPoint(time_ms=found.time_ms, is_complete=True)
            if waits_for_uploads and found.problem is None:
                deadline = now() + self._timeout_s
            elif now() >= deadline:
                cause = found.problem or "the uploads are still running"
                text = f"No complete restore point was saved within {self._timeout_s:g} s: {cause}"
                raise ApiError(ErrorCode.REQUEST_TIMED_OUT, text)
            request = api.SaveBackup(controller_epoch=found.controller_epoch, first_round=found.first_round)
            await sleep(_POLL_S)

    async def list_backups(self, source: api.BackupSource = _OWN) -> tuple[api.ListedBackup, ...]:
        request = api.ListBackups(source=source)
        return (await self._ask_controller(request, right="Alter", work_s=_STORE_S)).backups

    async def verify_backup(
        self,
        source: api.BackupSource = _OWN,
        *,
        at_ms: int = -1,
        on_progress: Callable[[api.VerifyBackupResponse], object] = lambda _: None,
    ) -> api.VerifyBackupResponse:
        """Have the controller read all that the points need, and wait for the result."""
        request = api.VerifyBackup(verify_id=token_hex(16), source=source, at_ms=at_ms)
        while not (found := await self._ask_controller(request, right="Alter", work_s=2)).is_done:
            on_progress(found)
        return found

    async def restore_backup(
        self,
        source: api.BackupSource = _OWN,
        *,
        at_ms: int = -1,
        topic: str = "",
        new_name: str = "",
        allows_partial: bool = False,
        configs: Mapping[str, str] | None = None,
        accepts_expiry: bool = False,
        skips_users: bool = False,
        skips_acls: bool = False,
        includes_revoked: bool = False,
        on_plan: Callable[[RestoreReport], bool] = lambda _: True,
    ) -> str | None:
        """Begin a restore and return its id, unless `on_plan` returns False. The cluster carries it out by itself.

        `configs` replace those of the restored topics. A topic whose retention would delete restored records within an hour
        gets a longer one, unless `configs` set it or the caller `accepts_expiry`. `allows_partial` accepts a partial
        restore point, and the loss of what damaged objects have. Such a call also replaces a restore of the same topics
        that is stuck at such an object. The report's notes name each raised retention and each gap. A restore of
        everything adds the saved users and ACLs that the plan's notes name, unless it `skips_users` or `skips_acls`.
        Those that were revoked after the restore point return only if it `includes_revoked`.
        """
        if accepts_expiry:
            configs = {**_SAVED_LIMITS, **(configs or {})}
        request = api.RestoreBackup(
            restore_id=token_hex(16),
            source=source,
            at_ms=at_ms,
            topic=topic,
            new_name=new_name,
            allows_partial=allows_partial,
            is_plan=True,
            configs=tuple((configs or {}).items()),
            skips_users=skips_users,
            skips_acls=skips_acls,
            includes_revoked=includes_revoked,
        )
        planned = await self._ask_controller(request, right="Alter", work_s=_STORE_S)
        if not on_plan(planned.plan):
            return None
        if not includes_revoked and any(note.startswith(_REVOKED_NOTES) for note in planned.plan.notes):
            raise ApiError(ErrorCode.UNSUPPORTED_VERSION, _CANNOT_LEAVE_OUT)
        request = replace(
            request, source=replace(source, cluster=planned.prefix), at_ms=planned.plan.time_ms, is_plan=False
        )
        await self._ask_controller(request, right="Alter", work_s=_STORE_S)
        return request.restore_id

    async def wait_for_restore(
        self,
        restore_id: str,
        on_progress: Callable[[api.DescribedRestore], object] = lambda _: None,
        on_outage: Callable[[ApiError], object] = lambda _: None,
    ) -> RestoreReport:
        """Wait until the restore is done, also while no controller answers. `on_outage` may raise to end that wait.

        Raises:
            ApiError: KAFKA_STORAGE_ERROR if it needs a damaged object, RESOURCE_NOT_FOUND if it was cancelled.
        """
        while True:
            await sleep(_POLL_S)
            try:
                found = (await self.describe_backup()).restore
            except ApiError as error:
                if error.code not in _OUTAGES:
                    raise
                on_outage(error)
                continue
            if found is None or found.restore_id != restore_id or found.state is RestoreState.CANCELLED:
                raise ApiError(ErrorCode.RESOURCE_NOT_FOUND, "The restore was cancelled, or another has followed it.")
            if found.state is RestoreState.DONE:
                return found.report
            if found.is_stuck:
                raise ApiError(ErrorCode.KAFKA_STORAGE_ERROR, found.problem or "")
            on_progress(found)

    async def cancel_restore(self, restore_id: str) -> None:
        """End the restore, and delete the topics that it has not opened."""
        request = api.CancelRestore(restore_id=restore_id)
        await self._ask_controller(request, right="Alter")
