"""What the metadata knows of the cluster's backup and of its last restore.

A *restore point* is an object in the store from which the cluster can be brought back as it was at one moment.
"""

from __future__ import annotations

from dataclasses import field
from enum import IntEnum
from typing import Final

from raftkafka.model.encoding.fields import Size
from raftkafka.model.features import HELD_ELR
from raftkafka.model.frozen import frozen

RESTORE_MARK: Final = "<backup>"
"""The name of the link in the mirror state of a topic that is being restored. No real link can have it.

`metadata/decide/restoring_topics.py` has the functions for such topics.
"""
EMPTIED_NOTE: Final = "topics that retention will empty"
EXPIRING_NOTE: Final = "topics with records that retention may delete at once"
"""A plan's notes begin with these two texts if the request has fixed a limit of retention that deletes restored records."""
REVOKED_USERS_NOTE: Final = "users who were deleted or changed after this point, and return with their old passwords"
CHANGED_USERS_NOTE: Final = "users who return with the passwords that they got after this point"
USERS_NOTE: Final = "users who return with their saved passwords"
REVOKED_ACLS_NOTE: Final = "ACLs that were deleted after this point, and return"
ACLS_NOTE: Final = "ACLs that return"
RETURNING_ACCESS_NOTES: Final = (REVOKED_USERS_NOTE, CHANGED_USERS_NOTE, USERS_NOTE, REVOKED_ACLS_NOTE, ACLS_NOTE)
"""A plan's notes begin with these texts if the restore adds users or ACLs. `rk` asks before it accepts such a plan."""
SELECTIVE_RESTORES: Final = HELD_ELR
"""The first feature level whose restore points record which commits were held."""
GAP_TOO_SHORT: Final = "its gap has too few offsets to abort the open transactions"
"""A leader reports exactly this problem to ask the controller for a wider gap."""
UNUSED_OFFSETS_MIN: Final = 1_000_000_000
"""A restored partition leaves at least so many offsets unused, because running consumers may hold them."""
AT_NEWEST: Final = (1 << 63) - 1
"""The time with which a verification asks for the newest complete restore point, whichever time a clock has given it."""


@frozen
class Saved:
    """The newest restore point that a controller has committed."""

    number: Size = 0
    """It never goes back, even if no restore point is kept."""
    point: str = ""
    """The name of the object. It is empty if no restore point is kept."""
    time_ms: Size = 0
    complete_ms: Size = 0
    """The time of the newest complete restore point, or 0 if there is none."""


class RestoreState(IntEnum):
    """Whether a restore is running, or how it has ended."""

    RUNNING = 0
    DONE = 1
    CANCELLED = 2


@frozen
class RestoreReport:
    """What a restore brings back. A plan has no `groups`, because they are read later."""

    cluster_id: str = ""
    """The cluster that wrote the backup."""
    time_ms: Size = 0
    """The time of the restore point."""
    is_complete: bool = True
    """False if records or offsets may be missing, or transactions torn. A running restore then skips damaged offsets."""
    topics: int = 0
    partitions: int = 0
    size_bytes: Size = 0
    groups: int = 0
    users: int = 0
    acls: int = 0
    notes: tuple[str, ...] = ()
    """Sentences for the operator on how the result differs from the saved cluster."""


@frozen
class Restore:
    """A restore that is running or has ended. It has all that a new controller needs to continue."""

    restore_id: str
    """Chosen by the client, so that it can repeat its request."""
    point: str
    """The name of the restore point's object."""
    sealed_source: bytes = field(repr=False)
    """The encrypted `BackupSource`, which may have a key. It is erased when the restore ends."""
    topic: str
    """The one topic to restore. It is empty in a restore of the whole cluster."""
    new_name: str
    """The name that `topic` gets here, which may be its old one."""
    report: RestoreReport
    state: RestoreState = RestoreState.RUNNING


@frozen
class Backup:
    """The part of the metadata that concerns backups."""

    saved: Saved = Saved()
    restore: Restore | None = None
    """The last restore, if there has been one."""

    @property
    def running(self) -> Restore | None:
        """The restore that is running, if any."""
        if self.restore is not None and self.restore.state is RestoreState.RUNNING:
            return self.restore
        return None


NO_BACKUP: Final = Backup()
