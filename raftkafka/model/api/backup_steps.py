"""What the controller asks of the nodes for a backup or a restore. Only nodes may send these requests.

A backup takes a *cut*, which is an end for each log such that transactions are whole (`CutLogs`), and then has the batches up
to these ends uploaded (`SaveLogs`). A restore sends the groups' offsets (`RestoreGroups`), and has the logs filled (`FillLogs`).
"""

from __future__ import annotations

from enum import IntEnum
from typing import Annotated, ClassVar

from raftkafka.model.api import Request, Response
from raftkafka.model.api.facts import Effect, Facts, SentBy, ServedBy
from raftkafka.model.encoding.fields import LAST_UNLESS_DEFAULT, AnyOffset, BrokerId, Int64, Size
from raftkafka.model.errors import ErrorCode
from raftkafka.model.frozen import frozen
from raftkafka.model.ids import GroupId, LeaderEpoch, Offset, PartitionIndex, ProducerId, TopicId


class CutStep(IntEnum):
    """The steps of a cut, in order.

    A node shows that it answers, holds back the commits of transactions, notes the ends of `__consumer_offsets`, notes the
    ends of the other logs, and releases the commits.
    """

    READY = 0
    HOLD = 1
    OFFSETS = 2
    LOGS = 3
    RELEASE = 4


@frozen
class CutLogs(Request["CutLogsResponse"]):
    """One step of the cut `cut_id`. All nodes finish a step before the next one begins. A hold ends after `hold_ms`."""

    api_key: ClassVar[int] = 10_030
    facts = Facts(effect=Effect.OVERLAPS, served_by=ServedBy.RECEIVER, sent_by=SentBy.NODES, rows=None)

    broker_id: BrokerId
    cut_id: Int64
    step: CutStep
    hold_ms: int


@frozen
class CutLog:
    """A partition in a cut: it had the records from `start` to `end`, the last of them from `last_epoch`.

    Compaction may have changed those below `reach`. For `__transaction_state`, the row only says that the commits were held.
    """

    topic_id: TopicId
    partition: PartitionIndex
    leader_epoch: LeaderEpoch
    start: Offset
    end: Offset
    last_epoch: LeaderEpoch
    reach: Offset
    size_bytes: Size


@frozen
class CutLogsResponse(Response):
    """Only the last step has rows. The transactions of the `committing` producers are committed, but may lack markers."""

    logs: tuple[CutLog, ...] = ()
    committing: tuple[ProducerId, ...] = ()


@frozen
class SaveJob:
    """One partition's batches to upload: those from `offset` to `end`, of which the last must be from `last_epoch`.

    Unless `is_first`, they follow a batch from `epoch` that was saved `age_ms` ago. If a request's only job has -1 for
    both offsets, the leader instead repairs what the store has lost of that partition's remote log.
    """

    topic_id: TopicId
    partition: PartitionIndex
    offset: Offset
    end: Offset
    epoch: LeaderEpoch
    last_epoch: LeaderEpoch
    age_ms: Size
    is_first: bool


@frozen
class SaveLogs(Request["SaveLogsResponse"]):
    """A leader uploads batches for some seconds, in objects that have this `generation` in their names."""

    api_key: ClassVar[int] = 10_031
    facts = Facts(effect=Effect.OVERLAPS, served_by=ServedBy.RECEIVER, sent_by=SentBy.NODES, rows=None)

    broker_id: BrokerId
    generation: Size
    jobs: tuple[SaveJob, ...]


@frozen
class SavedLog:
    """The result of one upload. `extents` says where the batches are now, in the rows of `storage.backup.trail`.

    If `valid_until` is not -1, nothing was uploaded, because the log does not continue what is saved beyond that offset.
    Compaction may have changed the records below `reach`.
    """

    extents: bytes = b""
    reach: Offset = Offset(0)
    valid_until: Offset = Offset(-1)
    problem: str | None = None


@frozen
class SaveLogsResponse(Response):
    """One row for each of the first jobs, or none and the `problem` of the store."""

    logs: tuple[SavedLog, ...] = ()
    problem: str | None = None


@frozen
class Piece:
    """A range of an object's bytes. It has whole batches, with the offsets from `start` to `end`."""

    name: str
    position: int
    size: int
    crc: Size
    start: Offset
    end: Offset


@frozen
class FillJob:
    """One partition's batches to download. In the end, its log is to have the offsets from `start` to `end`.

    `pieces` continue the log if it has the offsets below `offset`. With `is_last`, no further pieces follow.
    The open transactions at its end are aborted, except for the request's `committing` producers if it `is_whole`.
    """

    topic_id: TopicId
    partition: PartitionIndex
    start: Offset
    end: Offset
    is_whole: bool
    offset: Offset
    pieces: tuple[Piece, ...]
    is_last: bool


@frozen
class FillLogs(Request["FillLogsResponse"]):
    """A leader downloads and appends batches for some seconds."""

    api_key: ClassVar[int] = 10_032
    facts = Facts(effect=Effect.OVERLAPS, served_by=ServedBy.RECEIVER, sent_by=SentBy.NODES, rows=None)

    broker_id: BrokerId
    restore_id: str
    jobs: tuple[FillJob, ...]
    committing: tuple[ProducerId, ...]


@frozen
class FilledLog:
    """How far one log is filled. `end` is -1 unless the node leads it.

    A log `is_done` once every replica that could be elected has all of it. `is_damaged` means that the `problem` is a missing
    or damaged object.
    """

    end: Offset = Offset(-1)
    leader_epoch: LeaderEpoch = LeaderEpoch(-1)
    is_done: bool = False
    problem: str | None = None
    is_damaged: bool = False


@frozen
class FillLogsResponse(Response):
    """One row for each job."""

    logs: tuple[FilledLog, ...] = ()


@frozen
class Position:
    """A group's committed offset in a partition, or a share group's `snapshot` of it."""

    topic_id: TopicId
    partition: PartitionIndex
    offset: AnyOffset = Offset(-1)
    metadata: str = ""
    snapshot: bytes = b""
    retention_ms: Annotated[Size, LAST_UNLESS_DEFAULT] = 0
    """The retention that the offset's commit has asked for, if any."""


@frozen
class GroupPositions:
    """Some or all of one group's positions, which its coordinator writes together."""

    group_id: GroupId
    is_share_group: bool
    positions: tuple[Position, ...]


@frozen
class RestoreGroups(Request["RestoreGroupsResponse"]):
    """Gives a coordinator the positions of groups in topics that are still being restored."""

    api_key: ClassVar[int] = 10_033
    facts = Facts(effect=Effect.OVERLAPS, served_by=ServedBy.RECEIVER, sent_by=SentBy.NODES, rows=None)

    broker_id: BrokerId
    groups: tuple[GroupPositions, ...]


@frozen
class RestoreGroupsResponse(Response):
    """One code for each group. GROUP_ID_NOT_FOUND: a group of another kind has its name."""

    error_codes: tuple[ErrorCode, ...] = ()


BackupStep = CutLogs | SaveLogs | FillLogs | RestoreGroups
