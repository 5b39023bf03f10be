"""Finds the outcomes of the transactions in a Kafka log, and translates them for the adopting cluster.

Reads only. This cluster assigns the same producer ids to other producers, and its coordinators have their own
epochs. Kafka's producer ids therefore move to a separate range, and its markers get coordinator epoch 0. Invariant: a
Kafka producer gets the same new id in every log, so that `__transaction_state` determines which transactions are open
in the other logs.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Iterator
from enum import Enum, auto
from typing import Final

from raftkafka.model.errors import StartupError
from raftkafka.model.ids import NO_PRODUCER_ID, ProducerId
from raftkafka.operations.offline.kafka_batches import Found, batches
from raftkafka.operations.offline.kafka_files import KafkaLog, aborted_transactions
from raftkafka.record.header import TRANSACTIONAL, read_header, set_attributes
from raftkafka.record.iterate import decode_pairs
from raftkafka.record.markers import read_marker

PRODUCER_IDS_FROM: Final = 1 << 52
"""Both clusters assign ids from 0 and never reach this. The remapped ids are still exact as JSON numbers."""

_EPOCH_IN_VALUE: Final = 2
"""The position of the coordinator epoch in the value of a marker."""


class Outcome(Enum):
    COMMITTED = auto()
    ABORTED = auto()
    OPEN = auto()
    """Kafka was stopped before the transaction had a marker here."""
    COMMITTED_UNMARKED = auto()
    ABORTED_UNMARKED = auto()
    """Kafka's auxiliary files show that the transaction has ended, but compaction has removed its marker."""


class Transactions:
    """Finds the outcome of a batch's transaction by scanning ahead for its marker. It scans only when it meets a
    transaction.
    """

    def __init__(self, log: KafkaLog) -> None:
        self._log = log
        self._ahead: Iterator[Found] | None = None
        self._reached = 0
        self._end = log.segments[-1].base_offset
        self._ends: dict[int, deque[tuple[int, bool]]] = {}
        """The markers found ahead of the reader, by producer id: the offset, and whether it is a commit."""

    def outcome(self, found: Found) -> Outcome:
        """Return the outcome of the transaction that contains `found`. Call this in log order."""
        header = found.header
        self._reached = header.base_offset
        ends = self._ends_of(header.producer_id)
        if self._ahead is None:
            self._ahead = batches(self._log.segments, first=found.segment)
        while not ends:
            marker = next(self._ahead, None)
            if marker is None:
                return self._without_marker(header.producer_id, header.base_offset)
            self._end = max(self._end, marker.header.next_offset)
            if marker.header.is_control and marker.header.base_offset > self._reached:
                self._note(marker)
        return Outcome.COMMITTED if ends[0][1] else Outcome.ABORTED

    def _without_marker(self, producer_id: int, offset: int) -> Outcome:
        producers = self._log.producers
        if producers is None or producers.end != self._end:
            return Outcome.OPEN
        entry = producers.entries.get(producer_id)
        if entry is not None and 0 <= entry.open_from <= offset:
            return Outcome.OPEN
        is_aborted = any(
            each.producer_id == producer_id and each.first_offset <= offset <= each.last_offset
            for each in aborted_transactions(self._log)
        )
        return Outcome.ABORTED_UNMARKED if is_aborted else Outcome.COMMITTED_UNMARKED

    def _ends_of(self, producer_id: int) -> deque[tuple[int, bool]]:
        ends = self._ends.setdefault(producer_id, deque())
        while ends and ends[0][0] < self._reached:
            ends.popleft()
        return ends

    def _note(self, found: Found) -> None:
        if not found.header.records_count:
            return  # Kafka's cleaner empties a marker when no record of its transaction is left
        marker = read_marker(found.content)
        if marker is None:
            raise StartupError(
                f"{self._log.segments[found.segment].path}: at {found.position}: a control record of an unknown type"
            )
        self._ends_of(found.header.producer_id).append((found.header.base_offset, marker.commits))


def producer_here(producer_id: int) -> ProducerId:
    """Map a Kafka producer id to its id in this cluster. An absent id stays absent."""
    return NO_PRODUCER_ID if producer_id == NO_PRODUCER_ID else ProducerId(PRODUCER_IDS_FROM + producer_id)


def of_any_coordinator(marker: Found) -> Found:
    """Return the marker with coordinator epoch 0, so that it does not fence this cluster's coordinators."""
    before = read_marker(marker.content)
    if before is None:
        raise StartupError(f"the control record at offset {marker.header.base_offset} is of an unknown type")
    ((_, _, value),) = decode_pairs(marker.content, check_crc=False)
    # The value is at the end of the batch, followed only by a header count of zero.
    epoch_at = len(marker.content) - 1 - len(value or b"") + _EPOCH_IN_VALUE
    changed = bytearray(marker.content)
    changed[epoch_at : epoch_at + 4] = bytes(4)
    set_attributes(changed, 0, marker.header.attributes)
    assert read_marker(changed) == before._replace(coordinator_epoch=0)
    return marker._replace(header=read_header(changed), content=memoryview(changed))


def without_transaction(found: Found) -> Found:
    """The batch as if it had been written outside of a transaction."""
    changed = bytearray(found.content)
    set_attributes(changed, 0, found.header.attributes & ~TRANSACTIONAL)
    return found._replace(header=read_header(changed), content=memoryview(changed))
