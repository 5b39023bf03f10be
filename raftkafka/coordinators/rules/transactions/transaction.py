"""One transactional id as its coordinator knows it.

Pure. The states and their numbers are those of Apache Kafka, because they are stored in the records of
`__transaction_state`.
"""

from __future__ import annotations

from collections.abc import Collection
from enum import IntEnum
from typing import Final

from raftkafka.model.features import EPOCH_PER_TRANSACTION
from raftkafka.model.frozen import frozen
from raftkafka.model.ids import NO_PRODUCER_ID, NO_TIMESTAMP, PartitionIndex, ProducerId, TimestampMs
from raftkafka.model.slices import sliced_rows

TopicPartitionTuple = tuple[str, PartitionIndex]
"""A topic's name and one of its partitions."""


def by_topic(places: Collection[TopicPartitionTuple]) -> list[tuple[str, tuple[PartitionIndex, ...]]]:
    """The topics with their partitions, both sorted. May pause."""
    topics: dict[str, list[PartitionIndex]] = {}
    for topic, partition in sliced_rows(list(places)):
        topics.setdefault(topic, []).append(partition)
    return [(topic, tuple(sorted(topics[topic]))) for topic in sliced_rows(sorted(topics))]


class TransactionState(IntEnum):
    EMPTY = 0
    ONGOING = 1
    PREPARE_COMMIT = 2
    PREPARE_ABORT = 3
    COMPLETE_COMMIT = 4
    COMPLETE_ABORT = 5
    DEAD = 6

    @property
    def told(self) -> str:
        """Kafka's name of the state, such as PrepareCommit."""
        return "".join([part.capitalize() for part in self.name.split("_")])

    @property
    def is_decided(self) -> bool:
        """The outcome is known, and not every partition has its marker yet."""
        return self in _DECIDED


_DECIDED: Final = (TransactionState.PREPARE_COMMIT, TransactionState.PREPARE_ABORT)


@frozen
class Transaction:
    """`last_epoch` is the previous epoch, which a client that has missed an answer still has (KIP-360); -1 for none.

    `client_version` is 2 in a decided or complete transaction if its end raised the epoch (KIP-890). At the last epoch the
    producer gets another id: `next_producer_id` until the transaction is complete, `previous_producer_id` afterwards.
    """

    transactional_id: str
    producer_id: ProducerId
    producer_epoch: int
    last_epoch: int = -1
    previous_producer_id: ProducerId = NO_PRODUCER_ID
    next_producer_id: ProducerId = NO_PRODUCER_ID
    client_version: int = 0
    timeout_ms: int
    state: TransactionState = TransactionState.EMPTY
    partitions: frozenset[TopicPartitionTuple] = frozenset()
    started_ms: TimestampMs = NO_TIMESTAMP
    updated_ms: TimestampMs

    @property
    def raises_epoch(self) -> bool:
        """Whether the end of the transaction raised the epoch."""
        return self.client_version >= EPOCH_PER_TRANSACTION

    def in_state(
        self,
        state: TransactionState,
        now_ms: TimestampMs,
        *,
        partitions: frozenset[TopicPartitionTuple] | None = None,
        started_ms: TimestampMs | None = None,
        client_version: int | None = None,
    ) -> Transaction:
        """The next state of the same producer. None keeps a field. `dataclasses.replace` takes twice as long."""
        return Transaction(
            transactional_id=self.transactional_id,
            producer_id=self.producer_id,
            producer_epoch=self.producer_epoch,
            last_epoch=self.last_epoch,
            previous_producer_id=self.previous_producer_id,
            next_producer_id=self.next_producer_id,
            client_version=self.client_version if client_version is None else client_version,
            timeout_ms=self.timeout_ms,
            state=state,
            partitions=self.partitions if partitions is None else partitions,
            started_ms=self.started_ms if started_ms is None else started_ms,
            updated_ms=now_ms,
        )
