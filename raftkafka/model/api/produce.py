"""Produce (key 0): record batches for partitions that the receiving broker leads."""

from __future__ import annotations

from typing import Annotated, ClassVar

from raftkafka.model.api import Request, Response
from raftkafka.model.api.facts import BY_PARTITION, Effect, Facts, SentBy, ServedBy
from raftkafka.model.bad_records import BadRecords
from raftkafka.model.encoding.fields import COUNT, KAFKA_ONLY, LAST_IF_ANY, Int8
from raftkafka.model.errors import ErrorCode
from raftkafka.model.frozen import frozen
from raftkafka.model.ids import (
    NO_EPOCH,
    NO_NODE,
    NO_OFFSET,
    NO_TIMESTAMP,
    LeaderEpoch,
    NodeId,
    Offset,
    PartitionIndex,
    TimestampMs,
    TopicId,
)


@frozen
class ProducePartition:
    """Record batches (v2, one or more, back to back) for one partition."""

    topic_id: TopicId
    partition: PartitionIndex
    leader_epoch: LeaderEpoch = NO_EPOCH
    records: Annotated[memoryview, COUNT, "bytes, which follow the header"]
    """In a broker, a writable view of the receive buffer: offset and epoch are stamped in place. It is valid until the
    handler returns or suspends.
    """


@frozen
class Produce(Request["ProduceResponse"]):
    """Appends batches to partitions. `acks` is 0, 1 or -1 (all); `timeout_ms` bounds the wait for followers.

    Batches of a transaction need a fourth field, `transactional_id` string. The first batch in a partition adds the
    partition to the transaction (KIP-890). Kafka clients that use the older transaction protocol send
    AddPartitionsToTxn instead.
    """

    api_key: ClassVar[int] = 0
    facts = Facts(effect=Effect.OVERLAPS, served_by=ServedBy.RECEIVER, sent_by=SentBy.ANYONE, rows=BY_PARTITION)

    acks: Annotated[Int8, "-1, 0 or 1"]
    timeout_ms: int
    partitions: tuple[ProducePartition, ...]
    transactional_id: Annotated[str | None, LAST_IF_ANY] = None
    adds_partitions: Annotated[bool, KAFKA_ONLY] = False


@frozen
class ProducePartitionResponse:
    """The result of the append to one partition. `base_offset` is the offset of the first record. A leadership error
    names the leader that this broker knows (KIP-951).

    The batches of an idempotent producer are numbered. The broker checks all batches for one partition together, in
    their order, and appends none of them if it answers with one of these errors:

    OUT_OF_ORDER_SEQUENCE_NUMBER: a sequence number is missing, is older than the last five batches, or does not start a
    new epoch at 0. INVALID_PRODUCER_EPOCH: the epoch is older than the current one. DUPLICATE_SEQUENCE_NUMBER: the log
    already has some of the batches, but not all; send them one by one.

    Batches that are already in the log are not appended again. They get their original response; with `acks=all`, the
    broker responds once the batches are committed. A producer id that is new to the partition may start at any sequence
    number. But the batch behind one that got a retriable error on this connection gets that error too, once, unless the
    log has the earlier batch by then.
    """

    topic_id: TopicId
    partition: PartitionIndex
    error_code: ErrorCode = ErrorCode.NONE
    base_offset: Offset = NO_OFFSET
    log_append_time_ms: TimestampMs = NO_TIMESTAMP
    log_start_offset: Offset = NO_OFFSET
    current_leader: NodeId = NO_NODE
    current_leader_epoch: LeaderEpoch = NO_EPOCH
    error_message: str | None = None
    bad_records: Annotated[BadRecords | None, KAFKA_ONLY] = None


@frozen
class ProduceResponse(Response):
    """One entry per partition of the request, in its order."""

    partitions: tuple[ProducePartitionResponse, ...]
    throttle_time_ms: int = 0
