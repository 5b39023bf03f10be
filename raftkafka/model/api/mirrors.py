"""What the controller asks of other nodes for a link: DescribeMirrors and CopyOffsets. Only nodes may send them."""

from __future__ import annotations

from typing import Annotated, ClassVar

from raftkafka.model.api import Request, Response
from raftkafka.model.api.facts import Effect, Facts, SentBy, ServedBy
from raftkafka.model.encoding.fields import LAST_UNLESS_DEFAULT, AnyOffset, BrokerId, OrNone, Size
from raftkafka.model.errors import ErrorCode
from raftkafka.model.frozen import frozen
from raftkafka.model.ids import NO_OFFSET, GroupId, LeaderEpoch, Offset, PartitionIndex, ProducerId, TopicId


@frozen
class DescribeMirrors(Request["DescribeMirrorsResponse"]):
    """Asks a node about the partitions that it leads in these topics. A nonzero `throttled_rate` is the node's share of
    the link's rate. With `is_final`, every replica saves its log start, and the leader also reads its last batches and
    aborts the open transactions of topics that are being promoted by force.
    """

    api_key: ClassVar[int] = 10_017
    facts = Facts(effect=Effect.OVERLAPS, served_by=ServedBy.RECEIVER, sent_by=SentBy.NODES, rows=None)

    broker_id: BrokerId
    link: str
    topic_ids: tuple[TopicId, ...]
    throttled_rate: Size = 0
    is_final: bool = False


@frozen
class FinalState:
    """A partition `is_settled` if all its records are committed and no eligible replica has others. `last_batch` is the
    header of the last batch before any fillers, or empty. `aborted_transactions` counts those that this leader has aborted by force.
    """

    is_settled: bool
    last_batch: bytes
    open_transactions: int
    aborted_transactions: int
    highest_producer_id: ProducerId


@frozen
class LedMirror:
    """A leader's report on a mirrored partition. `mirror_epoch` is the version of the topic's mark that the leader acts
    on. `is_verified` means that the source is known to continue this log, and `divergence` says why it does not.
    `problem` is the last passing failure. Without `final`, `log_start_offset` is the lowest among the in-sync replicas.
    With `misses_tombstones`, the leader waits until the topic's mark says so too.
    """

    topic_id: TopicId
    partition: PartitionIndex
    leader_epoch: LeaderEpoch
    mirror_epoch: OrNone
    log_start_offset: Offset
    high_watermark: Offset
    source_end_offset: Offset = NO_OFFSET
    is_verified: bool = False
    divergence: str | None = None
    problem: str | None = None
    final: FinalState | None = None
    misses_tombstones: Annotated[bool, LAST_UNLESS_DEFAULT] = False


@frozen
class DescribeMirrorsResponse(Response):
    partitions: tuple[LedMirror, ...] = ()


@frozen
class CopiedOffset:
    partition: PartitionIndex
    offset: AnyOffset
    metadata: str = ""


@frozen
class CopiedTopic:
    topic_id: TopicId
    mirror_epoch: int
    partitions: tuple[CopiedOffset, ...]


@frozen
class CopiedGroup:
    """The offsets of a share group are its start offsets."""

    group_id: GroupId
    topics: tuple[CopiedTopic, ...]
    is_share_group: bool = False


@frozen
class CopyOffsets(Request["CopyOffsetsResponse"]):
    """Gives a coordinator the offsets that groups have at the source. A group is refused unless the marks of its topics
    have these epochs, so a delayed request cannot undo the last one of a promotion.
    """

    api_key: ClassVar[int] = 10_018
    facts = Facts(effect=Effect.OVERLAPS, served_by=ServedBy.RECEIVER, sent_by=SentBy.NODES, rows=None)

    broker_id: BrokerId
    groups: tuple[CopiedGroup, ...]


@frozen
class CopyOffsetsResponse(Response):
    """One code for each group. NON_EMPTY_GROUP: it has members here, or has already read further here."""

    error_codes: tuple[ErrorCode, ...] = ()
