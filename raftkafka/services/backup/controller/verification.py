"""Answers `rk backup verify`: runs a check of a backup's objects in the background, and reports on it.

Runs on the controller. A check may take hours, so the client repeats its request until the response is the last one.
If the cluster's own backup is damaged, its next round uploads again what the damaged objects held.
"""

from __future__ import annotations

import asyncio
from functools import partial
from typing import Final, NamedTuple

from raftkafka.broker.controller.context import ControllerContext
from raftkafka.broker.jobs import background
from raftkafka.broker.jobs.task_kinds import TaskKind
from raftkafka.broker.turns import in_slices
from raftkafka.model.api.backup import DamagedObject, VerifyBackup, VerifyBackupResponse
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.slices import sliced
from raftkafka.ports.object_store import StoreError
from raftkafka.services.backup.controller import point_choice
from raftkafka.services.backup.controller.backup_rounds import Rounds
from raftkafka.services.backup.controller.damage_check import DamageCheck, Findings
from raftkafka.services.backup.reader import BackupReader
from raftkafka.services.backup.sources import BackupSources

LISTED_MAX: Final = 100
"""The most damaged objects that a response lists."""
VERIFICATIONS_MAX: Final = 4
"""A further verification ends the oldest."""
WAIT_S: Final = 1.0
"""How long a request waits for the end of its verification before it reports the progress."""


class _Verification:
    """One verification. Its failure goes to the client that has asked for it, and is no problem of the node."""

    def __init__(self, context: ControllerContext, request: VerifyBackup) -> None:
        self.failure: Exception | None = None
        self._context = context
        self._request = request
        self._findings = Findings()
        self._cluster_id = ""
        self._expected_points = 0

    def fail(self, text: str) -> None:
        """The task has raised an unexpected exception."""
        self.failure = ApiError(ErrorCode.UNKNOWN_SERVER_ERROR, text)

    async def run(self, sources: BackupSources, rounds: Rounds | None) -> None:
        """`rounds` are those of this cluster's own backup, if it has a store."""
        try:
            async with sources.opened(self._request.source) as reader:
                prefix = await self._check(reader)
                if not self._findings.has_damage():
                    return
                await self._forgive_dropped_points(reader, prefix)
                is_own_backup = reader.is_own and prefix == self._context.store.image.claim.prefix
                if is_own_backup and rounds is not None:
                    rounds.replace_damaged(prefix, self._findings.replaceable_objects)
        except (ApiError, StoreError) as error:
            self.failure = error

    async def _check(self, reader: BackupReader) -> str:
        """Check all restore points, or those from the request's time back to a sound one. Return the backup's prefix."""
        source, at_ms = self._request.source, self._request.at_ms
        backups = await point_choice.find_backups(reader, source.cluster)
        own_prefix, store = self._context.store.image.claim.prefix, reader.store.describe("")
        backup = await in_slices(
            point_choice.backup_for_verification, backups, source, store=store, own_prefix=own_prefix, at_ms=at_ms
        )
        self._cluster_id = backup.newest_readable.image.cluster_id

        if at_ms < 0:
            newest = backup.ids[-1]
            self._expected_points = len(backup.ids)
        else:
            newest = point_choice.choose_point(backup.ids, at_ms)
            self._expected_points = 1
        ids = [each for each in backup.ids if each <= newest]
        await DamageCheck(reader, backup.prefix, self._findings).run(ids, until_sound=at_ms >= 0)
        return backup.prefix

    async def _forgive_dropped_points(self, reader: BackupReader, prefix: str) -> None:
        """The objects of a restore point that the backup has dropped during the check are rightly missing."""
        backups = await point_choice.find_backups(reader, prefix)
        kept = set(backups[0].ids)
        findings = self._findings
        findings.damage = {point: damage for point, damage in findings.damage.items() if point in kept or not damage}

    def response(self, *, is_done: bool) -> VerifyBackupResponse:
        """What is known so far. May pause."""
        checked = list(self._findings.damage.items())  # A copy, because the check goes on during a pause.

        def newest_without(avoided: set[str]) -> int:
            for point, damage in sliced(checked):
                if point.is_complete and damage.isdisjoint(avoided):
                    return point.time_ms
            return -1

        # Each text comes once, and those of the newest restore points come first.
        all_damage = list(dict.fromkeys([text for _, damage in sliced(checked) for text in sorted(damage)]))
        listed = []
        for text in all_damage[:LISTED_MAX]:
            spoiled_points = sum([text in damage for _, damage in checked])
            listed.append(DamagedObject(problem=text, points=spoiled_points, spared_ms=newest_without({text})))

        return VerifyBackupResponse(
            is_done=is_done,
            points=len(checked) if is_done else max(self._expected_points, len(checked)),
            checked_points=len(checked),
            checked_bytes=self._findings.checked_bytes,
            sound_ms=newest_without(set(all_damage)),
            damaged_objects=len(all_damage),
            damaged=tuple(listed),
            cluster_id=self._cluster_id,
        )


class _Started(NamedTuple):
    verification: _Verification
    task: asyncio.Task[None]


class Verifications:
    """The verifications whose results no client has fetched yet, by the ids that their clients have chosen."""

    def __init__(self, context: ControllerContext, sources: BackupSources) -> None:
        self._context = context
        self._sources = sources
        self._started: dict[str, _Started] = {}

    def cancel(self) -> list[asyncio.Task[None]]:
        """Cancel the running verifications, and return their tasks."""
        running = [each.task for each in self._started.values() if not each.task.done()]
        for task in running:
            task.cancel()
        return running

    async def progress(self, request: VerifyBackup, rounds: Rounds | None) -> VerifyBackupResponse:
        """Start the request's verification if it is new, and report on it. Raises ApiError or StoreError."""
        if request.verify_id not in self._started:
            self._start(request, rounds)
        verification, task = self._started[request.verify_id]
        await asyncio.wait([task], timeout=WAIT_S)
        is_done = task.done()
        if is_done:
            self._started.pop(request.verify_id, None)
        if task.cancelled():
            raise ApiError(ErrorCode.REQUEST_TIMED_OUT, "the verification was interrupted")
        if verification.failure is not None:
            raise verification.failure
        return await in_slices(verification.response, is_done=is_done)

    def _start(self, request: VerifyBackup, rounds: Rounds | None) -> None:
        if len(self._started) >= VERIFICATIONS_MAX:
            oldest_id = next(iter(self._started))
            self._started.pop(oldest_id).task.cancel()
        verification = _Verification(self._context, request)
        work = partial(verification.run, self._sources, rounds)
        task = background.start(TaskKind.BACKUP_VERIFICATION, work, on_failure=verification.fail)
        self._started[request.verify_id] = _Started(verification=verification, task=task)
