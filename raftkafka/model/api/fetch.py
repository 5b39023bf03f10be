"""Fetch (key 1): record batches from partitions, for consumers and for followers."""

from __future__ import annotations

from dataclasses import field
from typing import Annotated, ClassVar, Final

from raftkafka.model.api import Request, Response
from raftkafka.model.api.facts import BY_PARTITION, Effect, Facts, SentBy, ServedBy
from raftkafka.model.encoding.fields import COUNT, KAFKA_ONLY, Int8, OrNone
from raftkafka.model.errors import ErrorCode
from raftkafka.model.fetch_memory import Reserved
from raftkafka.model.frozen import frozen
from raftkafka.model.ids import (
    NO_BROKER_EPOCH,
    NO_EPOCH,
    NO_NODE,
    NO_OFFSET,
    BrokerEpoch,
    LeaderEpoch,
    NodeId,
    Offset,
    PartitionIndex,
    ProducerId,
    TopicId,
)

READ_COMMITTED: Final = 1
"""The isolation level of consumers that see only committed transactions."""


@frozen
class FetchPartition:
    """The fetch position in one partition.

    Only followers set `flushed_offset`: all records below it are synced to the follower's disk. With
    `log.flush.policy=group`, the leader measures the follower's progress by `flushed_offset`. With `os` and `interval`,
    it uses `fetch_offset`.
    """

    topic_id: TopicId
    partition: PartitionIndex
    current_leader_epoch: LeaderEpoch = NO_EPOCH
    fetch_offset: Offset
    last_fetched_epoch: LeaderEpoch = NO_EPOCH
    log_start_offset: Offset = NO_OFFSET
    flushed_offset: Offset = NO_OFFSET
    max_bytes: int = 1 << 20


@frozen
class ForgottenPartition:
    """A partition that leaves the fetch session."""

    topic_id: TopicId
    partition: PartitionIndex


@frozen
class Fetch(Request["FetchResponse"]):
    """Reads records. `replica_id` is -1 for consumers. A follower sends its node id and broker epoch (KIP-903).

    The broker responds when `min_bytes` are available or `max_wait_ms` have passed.

    A fetch session (KIP-227) lets both sides omit unchanged partitions. It is not bound to a connection. With
    `session_epoch` -1, the request uses no session and lists all partitions. With 0, it lists all partitions and opens
    a new session; the session named by a nonzero `session_id` is closed. With 1, 2, ... (wrapping from 2147483647 to
    1), the request is incremental: `partitions` lists new or changed partitions, `forgotten` lists removed ones, and
    the rest are fetched as before.

    `rack_id` is the consumer's rack (KIP-392). Only consumers that set it can read from a follower, up to the
    follower's high watermark. A follower returns OFFSET_NOT_AVAILABLE above its high watermark and OFFSET_OUT_OF_RANGE
    above its log end. In both cases, fetch from the leader.
    """

    api_key: ClassVar[int] = 1
    facts = Facts(effect=Effect.READS, served_by=ServedBy.RECEIVER, sent_by=SentBy.ANYONE, rows=BY_PARTITION)

    replica_id: NodeId = NO_NODE
    replica_epoch: BrokerEpoch = NO_BROKER_EPOCH
    max_wait_ms: int = 500
    min_bytes: int = 1
    max_bytes: int = 50 << 20
    isolation_level: Int8 = 0
    session_id: int = 0
    session_epoch: OrNone = -1
    partitions: tuple[FetchPartition, ...]
    forgotten: tuple[ForgottenPartition, ...] = ()
    rack_id: str = ""


@frozen
class EpochEndOffset:
    """The end offset of the largest epoch that does not exceed the requested one (KIP-320)."""

    epoch: LeaderEpoch
    end_offset: Offset


START_AGAIN: Final = EpochEndOffset(epoch=NO_EPOCH, end_offset=NO_OFFSET)
"""Tells a follower to drop its records and to copy the log again. Every release does so for logs without a common epoch."""


@frozen
class AbortedTransaction:
    """The consumer skips the records of `producer_id` from `first_offset` to that producer's next marker."""

    producer_id: ProducerId
    first_offset: Offset


@frozen
class FetchPartitionResponse:
    """`records` holds whole record batches, back to back. The first batch may begin before `fetch_offset`.

    If `diverging_epoch` is set, the logs differ: the follower truncates to that point and fetches again (KIP-595). If
    `preferred_read_replica` is set, there are no records: the consumer should fetch from that replica, which is closer
    (KIP-392).
    """

    topic_id: TopicId
    partition: PartitionIndex
    error_code: ErrorCode = ErrorCode.NONE
    high_watermark: Offset = NO_OFFSET
    last_stable_offset: Offset = NO_OFFSET
    log_start_offset: Offset = NO_OFFSET
    diverging_epoch: EpochEndOffset | None = None
    current_leader: NodeId = NO_NODE
    current_leader_epoch: LeaderEpoch = NO_EPOCH
    preferred_read_replica: NodeId = NO_NODE
    records: Annotated[memoryview | bytes, COUNT, "bytes, which follow the header"] = b""
    aborted_transactions: Annotated[tuple[AbortedTransaction, ...], KAFKA_ONLY] = ()


@frozen
class FetchResponse(Response):
    """A full request gets one entry per partition, in request order. An incremental request gets entries only for
    partitions that have changed.

    The next request must be a full one after FETCH_SESSION_ID_NOT_FOUND (the broker restarted or evicted the session),
    after INVALID_FETCH_SESSION_EPOCH (a request was lost), and if `session_id` is 0 (there is no session).
    """

    partitions: tuple[FetchPartitionResponse, ...]
    error_code: ErrorCode = ErrorCode.NONE
    throttle_time_ms: int = 0
    session_id: int = 0
    reserved: Annotated[Reserved | None, KAFKA_ONLY] = field(default=None, compare=False, repr=False)
    """In no protocol: the node's memory for the records, which the connection releases when it has sent them."""
