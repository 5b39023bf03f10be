"""The state of the cluster's backup, and its restore points.

The controller checks the caller's permissions. Invariant: no request names an object store, so only the nodes' own is read.
"""

from __future__ import annotations

from typing import Annotated, Final

from raftkafka.broker.turns import in_slices
from raftkafka.console.api.routes import Call, NoQuery, Routes
from raftkafka.console.api.schema import Says
from raftkafka.model.api.backup import BackupSource, ListedBackup
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.frozen import frozen
from raftkafka.model.slices import sliced


@frozen
class BackupState:
    enabled: bool
    url: Annotated[str, Says("where the backup is stored")]
    interval_ms: int
    retention_ms: int
    complete_age_ms: Annotated[int | None, Says("the age of the last complete restore point; null if there is none")]
    problem: Annotated[str | None, Says("why there is no newer one")]


@frozen
class RestorePoint:
    time_ms: int
    complete: Annotated[bool, Says("false: it lacks the newest records of some partitions")]
    prefix: Annotated[str, Says("that of its backup in the object store")]


@frozen
class RestorePoints:
    points: Annotated[tuple[RestorePoint, ...], Says("the newest first")]


ROUTES: Final = Routes()


@ROUTES.add("GET", "/backup", "The settings and the age of the backup")
async def get_backup(call: Call[NoQuery, None]) -> BackupState:
    """Needs DESCRIBE on the cluster."""
    admin = await call.context.admin()
    found = await admin.describe_backup()
    return BackupState(
        enabled=found.is_enabled,
        url=found.url,
        interval_ms=found.interval_ms,
        retention_ms=found.retention_ms,
        complete_age_ms=None if found.complete_age_ms < 0 else found.complete_age_ms,
        problem=found.problem,
    )


@ROUTES.add("GET", "/backup/points", "The restore points of this cluster, read from the object store")
async def list_restore_points(call: Call[NoQuery, None]) -> RestorePoints:
    """Needs ALTER on the cluster. Each request reads the object store, so poll `/backup` instead."""
    admin = await call.context.admin()
    try:
        backups = await admin.list_backups(BackupSource(cluster=call.context.node.cluster_id()))
    except ApiError as error:
        if error.code is not ErrorCode.RESOURCE_NOT_FOUND:
            raise
        backups = ()
    return RestorePoints(points=await in_slices(_newest_first, backups))


def _newest_first(backups: tuple[ListedBackup, ...]) -> tuple[RestorePoint, ...]:
    """May pause."""
    points = [
        RestorePoint(time_ms=each.time_ms, complete=each.is_complete, prefix=backup.prefix)
        for backup in backups
        for each in sliced(backup.points)
    ]
    return tuple(sorted(points, key=lambda each: -each.time_ms))
