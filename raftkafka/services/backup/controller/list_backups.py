"""Answers `rk backup list`: the backups in a store, each with its restore points and its size. Runs on the controller."""

from __future__ import annotations

from raftkafka.broker.turns import in_slices
from raftkafka.metadata.decide.restores import restorable
from raftkafka.model.api.backup import ListBackupsResponse, ListedBackup, ListedPoint
from raftkafka.ports.object_store import BadObjectError
from raftkafka.services.backup.controller.point_choice import find_backups
from raftkafka.services.backup.controller.restore_plan import size_of
from raftkafka.services.backup.reader import BackupReader, Catalog


async def list_backups(reader: BackupReader, cluster: str) -> ListBackupsResponse:
    """The backups of the cluster with this id or prefix, or of all if it is empty. Raises StoreError or ApiError."""
    backups = [await _listed(reader, each) for each in await find_backups(reader, cluster)]
    return ListBackupsResponse(backups=tuple(backups))


async def _listed(reader: BackupReader, backup: Catalog) -> ListedBackup:
    topics = await in_slices(restorable, backup.newest_readable.image)
    try:
        newest = await reader.point(backup.prefix, backup.newest_readable.id)
    except BadObjectError:
        size_bytes = -1  # Its ledger is missing or damaged. Older restore points may be sound, so the backup is listed.
    else:
        size_bytes = await in_slices(size_of, newest, topics)
    return ListedBackup(
        prefix=backup.prefix,
        cluster_id=backup.newest_readable.image.cluster_id,
        topics=len(topics),
        size_bytes=size_bytes,
        points=tuple([ListedPoint(time_ms=each.time_ms, is_complete=each.is_complete) for each in backup.ids]),
    )
