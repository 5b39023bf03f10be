"""Backups in test clusters: settings that make moments of seconds, and waiting for points and restores."""

from __future__ import annotations

import time
from pathlib import Path

from raftkafka.client import Admin
from raftkafka.model.api.backup import BackupSource
from raftkafka.model.backup import RestoreReport
from tests.clusters import eventually
from tests.tiers import with_store


def with_backup(directory: Path) -> dict[str, str]:
    return {**with_store(directory), "backup.enable": "true", "backup.interval.ms": "200"}


def source_in(directory: Path) -> BackupSource:
    return BackupSource(url=f"file://{directory}")


async def until_saved(admin: Admin) -> int:
    """Wait for a complete point that has all that was confirmed before the call. Return a time at which it is the newest."""
    began, times = time.time() * 1000, set()

    async def has_two_points() -> bool:
        """The first one may have been cut before the call."""
        found, now_ms = await admin.describe_backup(), time.time() * 1000
        if found.complete_age_ms >= 0 and now_ms - found.complete_age_ms > began:
            points = (await admin.list_backups(BackupSource(cluster=(await admin.describe_cluster()).cluster_id)))[
                0
            ].points
            times.update(each.time_ms for each in points if each.is_complete and each.time_ms > began)
        return len(times) > 1

    await eventually(has_two_points, "the backup has a complete point")
    return max(times)


async def restore(admin: Admin, source: BackupSource | None = None, **options) -> RestoreReport:
    return await admin.wait_for_restore(await admin.restore_backup(source or BackupSource(), **options))
