"""Transactions: AddPartitionsToTxn (key 24), AddOffsetsToTxn (25), EndTxn (26), WriteTxnMarkers (27) and TxnOffsetCommit (28).

The first three go to the coordinator of the transactional id, which FindCoordinator names.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import ClassVar

from raftkafka.model.api import Request, Response
from raftkafka.model.api.committed_offsets import OffsetCommitTopic, OffsetCommitTopicResponse
from raftkafka.model.api.facts import BY_TOPIC, Effect, Facts, Rows, SentBy, ServedBy
from raftkafka.model.encoding.fields import Int16, OrNone
from raftkafka.model.errors import ErrorCode
from raftkafka.model.frozen import frozen
from raftkafka.model.ids import (
    NO_EPOCH,
    NO_GENERATION,
    NO_MEMBER,
    NO_OFFSET,
    NO_PRODUCER_ID,
    NO_TIMESTAMP,
    GenerationId,
    GroupId,
    LeaderEpoch,
    MemberId,
    Offset,
    PartitionIndex,
    ProducerId,
    TimestampMs,
    TopicId,
)
from raftkafka.model.slices import sliced


@frozen
class TxnTopic:
    name: str
    partitions: tuple[PartitionIndex, ...]


@frozen
class AddPartitionsToTxn(Request["AddPartitionsToTxnResponse"]):
    """The producer is about to write to these partitions.

    INVALID_PRODUCER_ID_MAPPING: the transactional id maps to a different producer id. PRODUCER_FENCED: another producer
    has taken the id over. CONCURRENT_TRANSACTIONS: the last transaction is not complete yet; retry.

    Partition leaders also send this request (KIP-890). With `verify_only`, the coordinator only checks that the
    partitions belong to the transaction, and returns INVALID_TXN_STATE if they do not. With `transaction_version` 2,
    the leaders add partitions on behalf of the client, and each EndTxn increments the producer epoch.
    """

    api_key: ClassVar[int] = 24
    facts = Facts(effect=Effect.WRITES, served_by=ServedBy.RECEIVER, sent_by=SentBy.ANYONE, rows=BY_TOPIC)

    transactional_id: str
    producer_id: ProducerId
    producer_epoch: Int16
    topics: tuple[TxnTopic, ...]
    verify_only: bool = False
    transaction_version: Int16 = 0

    def answered(self, code_of: Callable[[str, PartitionIndex], ErrorCode]) -> AddPartitionsToTxnResponse:
        """`code_of` takes a topic's name and a partition. May pause."""
        topics: list[TxnTopicResult] = []
        for topic in sliced(self.topics):
            rows = [
                TxnPartitionResult(partition=each, error_code=code_of(topic.name, each))
                for each in sliced(topic.partitions)
            ]
            topics.append(TxnTopicResult(name=topic.name, partitions=tuple(rows)))
        return AddPartitionsToTxnResponse(topics=tuple(topics))


@frozen
class TxnPartitionResult:
    partition: PartitionIndex
    error_code: ErrorCode = ErrorCode.NONE


@frozen
class TxnTopicResult:
    name: str
    partitions: tuple[TxnPartitionResult, ...]


@frozen
class AddPartitionsToTxnResponse(Response):
    topics: tuple[TxnTopicResult, ...]
    throttle_time_ms: int = 0


@frozen
class AddOffsetsToTxn(Request["AddOffsetsToTxnResponse"]):
    """The producer is about to commit offsets of this group within the transaction."""

    api_key: ClassVar[int] = 25
    facts = Facts(effect=Effect.WRITES, served_by=ServedBy.RECEIVER, sent_by=SentBy.ANYONE, rows=None)

    transactional_id: str
    producer_id: ProducerId
    producer_epoch: Int16
    group_id: GroupId


@frozen
class AddOffsetsToTxnResponse(Response):
    error_code: ErrorCode = ErrorCode.NONE
    throttle_time_ms: int = 0


@frozen
class EndTxn(Request["EndTxnResponse"]):
    """Commits or aborts a transaction. Success means that the outcome is final; consumers see it shortly afterwards.

    With `transaction_version` 2, the response has the producer id and epoch for the next transaction (KIP-890).
    """

    api_key: ClassVar[int] = 26
    facts = Facts(effect=Effect.WRITES, served_by=ServedBy.RECEIVER, sent_by=SentBy.ANYONE, rows=None)

    transactional_id: str
    producer_id: ProducerId
    producer_epoch: Int16
    committed: bool
    transaction_version: Int16 = 0


@frozen
class EndTxnResponse(Response):
    error_code: ErrorCode = ErrorCode.NONE
    throttle_time_ms: int = 0
    producer_id: ProducerId = NO_PRODUCER_ID
    producer_epoch: Int16 = -1


@frozen
class TxnOffsetCommit(Request["TxnOffsetCommitResponse"]):
    """Sent to the group coordinator. The offsets take effect when the transaction commits (KIP-447).

    The producer sends AddOffsetsToTxn first. With `transaction_version` 2 it skips that step, and the group coordinator
    adds the group's `__consumer_offsets` partition to the transaction.
    """

    api_key: ClassVar[int] = 28
    facts = Facts(effect=Effect.WRITES, served_by=ServedBy.RECEIVER, sent_by=SentBy.ANYONE, rows=BY_TOPIC)

    transactional_id: str
    group_id: GroupId
    producer_id: ProducerId
    producer_epoch: Int16
    generation_id: GenerationId = NO_GENERATION
    member_id: MemberId = NO_MEMBER
    group_instance_id: str | None = None
    topics: tuple[OffsetCommitTopic, ...]
    transaction_version: Int16 = 0


@frozen
class TxnOffsetCommitResponse(Response):
    topics: tuple[OffsetCommitTopicResponse, ...]
    throttle_time_ms: int = 0


@frozen
class ListTransactions(Request["ListTransactionsResponse"]):
    """Sent to every broker; each lists the transactions that it coordinates. An empty filter, or a duration of -1,
    matches all transactions.
    """

    api_key: ClassVar[int] = 66
    facts = Facts(effect=Effect.READS, served_by=ServedBy.RECEIVER, sent_by=SentBy.ANYONE, rows=None)

    state_filters: tuple[str, ...] = ()
    producer_id_filters: tuple[ProducerId, ...] = ()
    duration_filter_ms: OrNone = -1


@frozen
class ListedTransaction:
    """One transaction in a listing. `transaction_state` uses Kafka's names: Empty, Ongoing, PrepareCommit,
    PrepareAbort, CompleteCommit, CompleteAbort.

    In the native protocol, a producer of the filter whose id the caller may not describe has an empty id and state.
    """

    transactional_id: str
    producer_id: ProducerId
    transaction_state: str


@frozen
class ListTransactionsResponse(Response):
    error_code: ErrorCode = ErrorCode.NONE
    unknown_state_filters: tuple[str, ...] = ()
    transactions: tuple[ListedTransaction, ...] = ()
    throttle_time_ms: int = 0


@frozen
class DescribeTransactions(Request["DescribeTransactionsResponse"]):
    """Sent to the coordinator of these transactional ids."""

    api_key: ClassVar[int] = 65
    facts = Facts(
        effect=Effect.READS,
        served_by=ServedBy.RECEIVER,
        sent_by=SentBy.ANYONE,
        rows=Rows(asked="transactional_ids", answered="transactions"),
    )

    transactional_ids: tuple[str, ...]


@frozen
class DescribedTransaction:
    """TRANSACTIONAL_ID_NOT_FOUND: no producer has used the id within `transactional.id.expiration.ms`. The start time
    is -1 if no transaction is open.
    """

    transactional_id: str
    error_code: ErrorCode = ErrorCode.NONE
    transaction_state: str = ""
    transaction_timeout_ms: int = 0
    transaction_start_time_ms: TimestampMs = NO_TIMESTAMP
    producer_id: ProducerId = NO_PRODUCER_ID
    producer_epoch: Int16 = -1
    topics: tuple[TxnTopic, ...] = ()


@frozen
class DescribeTransactionsResponse(Response):
    transactions: tuple[DescribedTransaction, ...]
    throttle_time_ms: int = 0


@frozen
class MarkedPartition:
    """`leader_epoch` is the epoch in which the receiving broker must lead the partition; -1 accepts any epoch."""

    topic_id: TopicId
    partition: PartitionIndex
    leader_epoch: LeaderEpoch = NO_EPOCH


@frozen
class TxnMarker:
    """Ends a producer's transaction in partitions that the receiving broker leads.

    `number` orders a coordinator's decisions within its epoch, so that a delayed request cannot end the producer's next
    transaction. Operators send -1. With `transaction_version` 2, the marker has a higher epoch than the records of the
    transaction (KIP-1228).
    """

    producer_id: ProducerId
    producer_epoch: Int16
    committed: bool
    coordinator_epoch: LeaderEpoch
    partitions: tuple[MarkedPartition, ...]
    transaction_version: Int16 = 0
    number: Offset = NO_OFFSET


@frozen
class WriteTxnMarkers(Request["WriteTxnMarkersResponse"]):
    """Sent by coordinators, and by operators who abort a hanging transaction (KIP-664)."""

    api_key: ClassVar[int] = 27
    facts = Facts(effect=Effect.OVERLAPS, served_by=ServedBy.RECEIVER, sent_by=SentBy.ANYONE, rows=None)

    markers: tuple[TxnMarker, ...]

    def refusal(
        self, code: ErrorCode, message: str | None = None, *, in_every_row: bool = False
    ) -> WriteTxnMarkersResponse:
        results = [TxnMarkerResult(error_codes=(code,) * len(each.partitions)) for each in sliced(self.markers)]
        return WriteTxnMarkersResponse(markers=tuple(results))


@frozen
class TxnMarkerResult:
    """One error code per partition of the marker, in the same order."""

    error_codes: tuple[ErrorCode, ...]


@frozen
class WriteTxnMarkersResponse(Response):
    """One entry per marker, in the order of the request."""

    markers: tuple[TxnMarkerResult, ...]
