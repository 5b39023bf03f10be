"""What the metadata knows of the cluster's backup and of its last restore. Layer 0."""

from __future__ import annotations

from dataclasses import field
from enum import IntEnum
from typing import Final

from raftkafka.model.fields import Size
from raftkafka.model.frozen import frozen

RESTORE_MARK: Final = "<backup>"
"""Stands for the link in the `Mirror` of a topic that is being restored. No link can have this name."""


@frozen
class Saved:
    """The newest point, and the times of that one and of the newest complete one. `point` is empty if none is kept."""

    number: Size = 0
    point: str = ""
    time_ms: Size = 0
    complete_ms: Size = 0


class RestoreState(IntEnum):
    RUNNING = 0
    DONE = 1
    CANCELLED = 2


@frozen
class RestoreReport:
    """What a restore brings back. A plan has no `groups`, because they are read later."""

    cluster_id: str = ""
    time_ms: Size = 0
    is_complete: bool = True
    topics: int = 0
    partitions: int = 0
    size_bytes: Size = 0
    groups: int = 0
    users: int = 0
    acls: int = 0
    notes: tuple[str, ...] = ()


@frozen
class Restore:
    """A restore of `topic` under the name `new_name`, or of everything if they are empty. `point` names the object, and
    `sealed_source` is an encrypted `BackupSource`.
    """

    restore_id: str
    point: str
    sealed_source: bytes = field(repr=False)
    topic: str
    new_name: str
    report: RestoreReport
    state: RestoreState = RestoreState.RUNNING


@frozen
class Backup:
    saved: Saved = Saved()
    restore: Restore | None = None

    @property
    def running(self) -> Restore | None:
        return self.restore if self.restore is not None and self.restore.state is RestoreState.RUNNING else None


NO_BACKUP: Final = Backup()
