"""Translates the records of Kafka's coordinators for the adopting cluster.

Reads only. Invariant: a transaction stays open only if this cluster's coordinators will know it, so none stays
open forever. No member of a consumer, share or Streams group is adopted: its partitions are named by Kafka's topic ids.
"""

from __future__ import annotations

import os
from collections.abc import Iterable, Iterator
from dataclasses import replace
from functools import cache, cached_property
from typing import Final

from raftkafka.coordinators.rules.groups.partition_of import partition_of
from raftkafka.coordinators.rules.transactions import records as transaction_records
from raftkafka.coordinators.rules.transactions.transaction import TopicPartitionTuple, Transaction, TransactionState
from raftkafka.model.encoding.kafka_types import Reader
from raftkafka.model.errors import ProtocolError, StartupError
from raftkafka.model.topics import OFFSETS_TOPIC, TRANSACTIONS_TOPIC
from raftkafka.operations.offline.kafka_batches import Found, batches
from raftkafka.operations.offline.kafka_files import KafkaLog, read_log
from raftkafka.operations.offline.kafka_transactions import producer_here
from raftkafka.record.build import encode_records
from raftkafka.record.header import COMPRESSION_MASK, read_header, stamp
from raftkafka.record.iterate import Record, decode_pairs, decode_records
from raftkafka.record.rewrite import raw_records, rebuild, section_of

_UNFINISHED = frozenset({TransactionState.ONGOING, TransactionState.PREPARE_COMMIT, TransactionState.PREPARE_ABORT})
_ADOPTED_GROUP_KEYS: Final = frozenset({0, 1, 2, 3, 6})
"""Offsets, classic groups, and the group epoch and assignment epoch of a consumer group, which thus arrives empty.

Each of these keys begins with the group id. A Streams group keeps only its offsets, so it arrives as an empty classic
group.
"""


def unfinished(log: KafkaLog) -> list[Transaction]:
    """Return the unfinished transactions in a partition of `__transaction_state`.

    Raises:
        StartupError: the log is damaged.
    """
    found: dict[str, Transaction | None] = {}
    for batch in batches(log.segments):
        try:
            for _, key, value in decode_pairs(batch.content, check_crc=False):
                record = transaction_records.decode(key or b"", value)
                if record is not None:
                    found[record.transactional_id] = record.value
        except ProtocolError as error:
            raise _unreadable(log, batch, error) from error
    return [each for each in found.values() if each is not None and each.state in _UNFINISHED]


class UnfinishedTransactions:
    """The unfinished transactions in the `__transaction_state` directories among `sources`, read on first use."""

    def __init__(self, sources: Iterable[str], partitions: int) -> None:
        """`partitions` is that topic's partition count in this cluster, or 0 if unknown."""
        self._sources = {each for each in sources if os.path.basename(each).rpartition("-")[0] == TRANSACTIONS_TOPIC}
        self._partitions = partitions

    def has(self, producer_id: int, place: TopicPartitionTuple) -> bool:
        """Whether a coordinator will end this Kafka producer's transaction in the partition `place`."""
        return (producer_id, place) in self._places

    @property
    def are_all(self) -> bool:
        """Whether the sources include every partition of the topic. If so, any other transaction was hanging in Kafka
        too.
        """
        return len({os.path.basename(each) for each in self._sources}) >= max(self._partitions, 1)

    @cached_property
    def _places(self) -> frozenset[tuple[int, TopicPartitionTuple]]:
        return frozenset(
            [
                (each.producer_id, place)
                for source in self._sources
                for each in unfinished(read_log(source))
                for place in each.partitions
            ]
        )


class CoordinatorRecords:
    """Translates records of `__consumer_offsets` and `__transaction_state`. Records of other topics pass unchanged."""

    def __init__(self, log: KafkaLog, partitions: int) -> None:
        """`partitions` is the topic's partition count in this cluster, or 0 if unknown."""
        self._log = log
        self._partitions = partitions
        self._place = cache(partition_of)

    def taken_over(self, found: Found) -> Iterator[Found]:
        """Yield what is adopted of the batch, with remapped producer ids.

        Raises:
            StartupError: its records belong to another partition in this cluster, or cannot be read.
        """
        try:
            if found.header.is_control:
                yield found
            elif self._log.topic == OFFSETS_TOPIC:
                yield from self._of_groups(found)
            elif self._log.topic == TRANSACTIONS_TOPIC:
                for each in decode_records(found.content, check_crc=False):
                    yield self._state(found, each)
            else:
                yield found
        except ProtocolError as error:
            raise _unreadable(self._log, found, error) from error

    def _of_groups(self, found: Found) -> Iterator[Found]:
        """The batch without the records that are not adopted. The others keep their offsets."""
        header = found.header
        section = section_of(found.content, header)
        kept = [each for each in raw_records(section, header) if self._is_adopted(each.key or b"")]
        if len(kept) == header.records_count:
            yield found
        elif kept:
            plain = header._replace(attributes=header.attributes & ~COMPRESSION_MASK)
            packed = b"".join([section[each.start : each.stop] for each in kept])
            batch = rebuild(plain, packed, len(kept), header.max_timestamp, None)
            yield found._replace(header=read_header(batch), content=memoryview(batch))

    def _is_adopted(self, key: bytes) -> bool:
        reader = Reader(key)
        if reader.version not in _ADOPTED_GROUP_KEYS:
            return False
        self._check_place(reader.string())
        return True

    def _state(self, found: Found, record: Record) -> Found:
        """Put each record in its own batch, because its size changes."""
        key, value = record.key or b"", record.value
        state = transaction_records.decode(key, value)
        if state is not None:
            self._check_place(state.transactional_id)
            if state.value is not None:
                key, value = transaction_records.encode(replace(state, value=_with_producers_here(state.value)))
        batch = encode_records([(key, value, record.timestamp_ms, record.headers)])
        stamp(batch, 0, record.offset, leader_epoch=0)
        return found._replace(header=read_header(batch), content=memoryview(batch))

    def _check_place(self, name: str) -> None:
        if self._partitions and self._place(name, self._partitions) != self._log.partition:
            raise StartupError(
                f"{self._log.name}: {name!r} does not belong to this partition where {self._log.topic} has {self._partitions}: let the "
                "topic have as many partitions as in Kafka"
            )


def _with_producers_here(state: Transaction) -> Transaction:
    return replace(
        state,
        producer_id=producer_here(state.producer_id),
        previous_producer_id=producer_here(state.previous_producer_id),
        next_producer_id=producer_here(state.next_producer_id),
    )


def _unreadable(log: KafkaLog, found: Found, error: ProtocolError) -> StartupError:
    return StartupError(f"{log.segments[found.segment].path}: the batch at offset {found.header.base_offset}: {error}")
