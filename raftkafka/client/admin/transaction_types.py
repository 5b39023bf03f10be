"""Transactions as administrators see them. Pure."""

from __future__ import annotations

from raftkafka.client.types import TopicPartition
from raftkafka.model.frozen import frozen
from raftkafka.model.ids import NodeId


@frozen
class TransactionListing:
    """A listed transaction. `state`: Empty, Ongoing, PrepareCommit, PrepareAbort, CompleteCommit or CompleteAbort."""

    transactional_id: str
    coordinator_id: NodeId
    producer_id: int
    state: str


@frozen
class TransactionDescription:
    """`transaction_start_time_ms` is in milliseconds since the epoch, UTC; None where no transaction is open.

    `topic_partitions` are those that have no marker yet.
    """

    coordinator_id: NodeId
    state: str
    producer_id: int
    producer_epoch: int
    transaction_timeout_ms: int
    transaction_start_time_ms: int | None
    topic_partitions: tuple[TopicPartition, ...]


@frozen
class AbortTransactionSpec:
    """The open transaction of a producer in a partition, as `describe_producers` shows it. `coordinator_epoch` -1 (no marker yet) counts as 0."""

    topic_partition: TopicPartition
    producer_id: int
    producer_epoch: int
    coordinator_epoch: int = -1


@frozen
class FencedProducer:
    """The producer id and epoch of a transactional id after fencing."""

    producer_id: int
    producer_epoch: int
