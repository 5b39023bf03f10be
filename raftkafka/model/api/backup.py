"""Requests for a cluster's backup and for restores. Any node forwards them to the controller.

A *restore point* is one moment to which a backup can bring the cluster back. Times are milliseconds since the epoch.
"""

from __future__ import annotations

from dataclasses import field
from typing import Annotated, ClassVar

from raftkafka.model.api import Request, Response, purposes
from raftkafka.model.api.facts import Effect, Facts, SentBy, ServedBy
from raftkafka.model.backup import RestoreReport, RestoreState
from raftkafka.model.encoding.fields import LAST_UNLESS_DEFAULT, Size
from raftkafka.model.errors import ErrorCode
from raftkafka.model.frozen import frozen


@frozen
class StoreAccess:
    """The `object.store.*` settings of a source. `authorities` is the text of its `ca.file`."""

    endpoint: str = ""
    region: str = ""
    account: str = ""
    access_key: str = field(default="", repr=False)
    secret_key: str = field(default="", repr=False)
    authorities: str = ""


@frozen
class BackupSource:
    """Where a backup is. The nodes' own settings apply unless there is a `url` or an `access`. `cluster` is a cluster's id
    or prefix, and chooses among several backups at one URL.
    """

    url: str = ""
    cluster: str = ""
    access: StoreAccess | None = None


@frozen
class DescribeBackup(Request["DescribeBackupResponse"]):
    """Asks how the backup of this cluster and its last restore stand."""

    api_key: ClassVar[int] = 10_025
    facts = Facts(
        effect=Effect.READS,
        served_by=ServedBy.CONTROLLER,
        sent_by=SentBy.ANYONE,
        rows=None,
        purpose=purposes.BACKUP_STATE,
    )


@frozen
class DescribedRestore:
    """The progress or the result of a restore. `problem` says why it waits.

    `is_stuck` means that an object is missing or damaged, so the restore will not end by itself.
    """

    restore_id: str
    state: RestoreState
    topic: str
    new_name: str
    report: RestoreReport
    copied_bytes: Size = 0
    finished_partitions: int = 0
    problem: str | None = None
    is_stuck: bool = False


@frozen
class DescribeBackupResponse(Response):
    """The backup's settings and state, and the last restore.

    The ages are those of the newest restore point and the newest complete one, or -1. `problem` says why there is no newer one.
    """

    error_code: ErrorCode = ErrorCode.NONE
    error_message: str | None = None
    is_enabled: bool = False
    url: str = ""
    interval_ms: Size = 0
    retention_ms: Size = 0
    age_ms: Size = -1
    complete_age_ms: Size = -1
    problem: str | None = None
    restore: DescribedRestore | None = None


@frozen
class SaveBackup(Request["SaveBackupResponse"]):
    """Asks for a complete restore point that has all that was acknowledged before. The response does not wait for it.

    The client repeats the request with the `controller_epoch` and the `first_round` of the last response, until that has a
    time. A new controller begins again.
    """

    api_key: ClassVar[int] = 10_037
    facts = Facts(
        effect=Effect.OVERLAPS,
        served_by=ServedBy.CONTROLLER,
        sent_by=SentBy.ANYONE,
        rows=None,
        purpose=purposes.BACKUP_STATE,
    )

    controller_epoch: Size = -1
    first_round: Size = -1


@frozen
class SaveBackupResponse(Response):
    """`time_ms` is that of the restore point, or -1 while there is none. `problem` then says why, unless uploads are running.

    INVALID_CONFIG: the backup is off. KAFKA_STORAGE_ERROR: a round has failed for a cause that no election explains.
    """

    error_code: ErrorCode = ErrorCode.NONE
    error_message: str | None = None
    controller_epoch: Size = -1
    first_round: Size = -1
    time_ms: Size = -1
    problem: str | None = None


@frozen
class ListBackups(Request["ListBackupsResponse"]):
    """Lists the restore points of each cluster that has a backup at the source."""

    api_key: ClassVar[int] = 10_026
    facts = Facts(
        effect=Effect.READS,
        served_by=ServedBy.CONTROLLER,
        sent_by=SentBy.ANYONE,
        rows=None,
        purpose=purposes.BACKUPS,
    )

    source: BackupSource = BackupSource()


@frozen
class ListedPoint:
    """A restore point. A partial one lacks the newest records of some partitions, and may have parts of transactions."""

    time_ms: Size
    is_complete: bool


@frozen
class ListedBackup:
    """One cluster's backup. Its restore points are oldest first.

    The other fields describe the newest one. `size_bytes` is -1 if a damaged object hides it.
    """

    prefix: str
    cluster_id: str
    topics: int
    size_bytes: Size
    points: tuple[ListedPoint, ...]


@frozen
class ListBackupsResponse(Response):
    """KAFKA_STORAGE_ERROR: the store cannot be read. RESOURCE_NOT_FOUND: it has no backup."""

    error_code: ErrorCode = ErrorCode.NONE
    error_message: str | None = None
    backups: tuple[ListedBackup, ...] = ()


@frozen
class VerifyBackup(Request["VerifyBackupResponse"]):
    """Begins to read all that the restore points need. With `at_ms`, it goes from that time back to the first sound one.

    A repeated request tells the progress. A new controller begins again. The cluster's own backup uploads again what its next
    restore point would lack.
    """

    api_key: ClassVar[int] = 10_027
    facts = Facts(
        effect=Effect.OVERLAPS,
        served_by=ServedBy.CONTROLLER,
        sent_by=SentBy.ANYONE,
        rows=None,
        purpose=purposes.BACKUPS,
    )

    verify_id: str
    source: BackupSource = BackupSource()
    at_ms: Size = -1


@frozen
class DamagedObject:
    """An object that is missing or damaged, and the number of restore points that need it.

    `spared_ms` is the time of the newest complete restore point that does not, or -1.
    """

    problem: str
    points: int
    spared_ms: Size


@frozen
class VerifyBackupResponse(Response):
    """What a verification has found so far. At most 100 damaged objects are listed.

    `sound_ms` is the time of the newest complete restore point without any damage, or -1.
    """

    error_code: ErrorCode = ErrorCode.NONE
    error_message: str | None = None
    is_done: bool = False
    points: int = 0
    checked_points: int = 0
    checked_bytes: Size = 0
    sound_ms: Size = -1
    damaged_objects: int = 0
    damaged: tuple[DamagedObject, ...] = ()
    cluster_id: Annotated[str, LAST_UNLESS_DEFAULT] = ""


@frozen
class RestoreBackup(Request["RestoreBackupResponse"]):
    """Begins a restore from the newest restore point up to `at_ms`, or from the newest of all if that is -1.

    Without a `topic`, everything is restored into an empty cluster. A topic gets `new_name` if that is set. The client chooses
    `restore_id`, so the request may be repeated. With `is_plan`, nothing changes. `configs` replace those of the restored
    topics. `allows_partial` accepts a partial restore point, and the loss of what damaged objects have.
    `skips_users` and `skips_acls` leave these out of a restore of everything. What was revoked after
    the restore point is left out too, unless the request `includes_revoked`.
    """

    api_key: ClassVar[int] = 10_028
    facts = Facts(
        effect=Effect.OVERLAPS,
        served_by=ServedBy.CONTROLLER,
        sent_by=SentBy.ANYONE,
        rows=None,
        purpose=purposes.BACKUPS,
    )

    restore_id: str
    source: BackupSource = BackupSource()
    at_ms: Size = -1
    topic: str = ""
    new_name: str = ""
    allows_partial: bool = False
    is_plan: bool = False
    configs: Annotated[tuple[tuple[str, str], ...], LAST_UNLESS_DEFAULT] = ()
    skips_users: Annotated[bool, LAST_UNLESS_DEFAULT] = False
    skips_acls: Annotated[bool, LAST_UNLESS_DEFAULT] = False
    includes_revoked: Annotated[bool, LAST_UNLESS_DEFAULT] = False


@frozen
class RestoreBackupResponse(Response):
    """`prefix` and the plan's time select the same restore point again.

    TOPIC_ALREADY_EXISTS: the restore would overwrite something. RESOURCE_NOT_FOUND: there is no such restore point or topic.
    KAFKA_STORAGE_ERROR: the store cannot be read. POLICY_VIOLATION: another restore is running, or the disks are too small.
    """

    error_code: ErrorCode = ErrorCode.NONE
    error_message: str | None = None
    prefix: str = ""
    plan: RestoreReport = RestoreReport()


@frozen
class CancelRestore(Request["CancelRestoreResponse"]):
    """Ends this restore, and deletes the topics that it has not opened."""

    api_key: ClassVar[int] = 10_029
    facts = Facts(
        effect=Effect.OVERLAPS,
        served_by=ServedBy.CONTROLLER,
        sent_by=SentBy.ANYONE,
        rows=None,
        purpose=purposes.BACKUPS,
    )

    restore_id: str


@frozen
class CancelRestoreResponse(Response):
    """RESOURCE_NOT_FOUND: it is not running."""

    error_code: ErrorCode = ErrorCode.NONE
    error_message: str | None = None


BackupRequest = DescribeBackup | SaveBackup | ListBackups | VerifyBackup | RestoreBackup | CancelRestore
