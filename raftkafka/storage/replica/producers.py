"""Tracks the idempotent producers of a partition: their next sequence numbers and their recent batches.

Pure. The rules are Kafka's (ProducerStateManager, ProducerAppendInfo, KIP-98, KIP-360):
- The table holds the epoch and the last five batches of each producer id.
- A retry of one of these batches gets the original offset and is not appended.
- An older epoch is refused. A new epoch begins with sequence 0, and sequences within an epoch have no gaps.
- An unknown or expired producer id may begin with any sequence, as in Kafka since 2.5, unless the leader knows that an
  earlier batch of its transaction is still to come.
- A producer's first transactional batch opens a transaction, and a marker ends it.

Invariants (I8, T12): the table derives only from the batch headers below `end`, in log order, so leaders, followers and
restarted nodes agree on it. Truncating the log restores the table as of the new end.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Iterable, Sequence
from itertools import pairwise
from typing import Final, NamedTuple, Protocol

from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.storage.replica.aborted import Aborted
from raftkafka.storage.replica.producer_entry import (
    HEAD,
    Entries,
    Written,
    batches_of,
    newest_of,
    open_from_of,
    pack,
    sequence_after,
    unpack,
)
from raftkafka.storage.replica.sequences import Ahead, Sequences

PRODUCERS_MAX: Final = 10_000
"""The most producer ids per partition. The longest-idle producer is evicted first."""

UNDO_MAX: Final = 128
"""The number of appends that can be undone without reading the log. A leader change rarely truncates more."""

CHECKPOINT_BATCHES_MIN: Final = 1024
"""The table is copied after this many batches, or two for each producer. A deeper truncation replays from such a copy."""

CHECKPOINT_ENTRIES_MAX: Final = 30_000
"""The most entries in all copies of one table. The oldest copies are dropped first."""


class BatchHeader(Protocol):
    """The fields of `record.header.BatchHeader` that this module reads."""

    @property
    def producer_id(self) -> int: ...

    @property
    def producer_epoch(self) -> int: ...

    @property
    def base_sequence(self) -> int: ...

    @property
    def last_offset_delta(self) -> int: ...

    @property
    def is_transactional(self) -> bool: ...


class Duplicate(NamedTuple):
    """The offsets at which the batches of a retried request were first written."""

    first_offset: int
    last_offset: int
    timestamp_ms: int


class ProducerTable(Sequences):
    """The producers of one log, by id. All batches below the offset `end` have been applied."""

    __slots__ = ("_checkpoints", "_heard_from", "_undo_from")

    def __init__(self, end: int, packed: Iterable[tuple[int, bytes]] = ()) -> None:
        """`packed` has the entries in the order of their last batches, as of `end`."""
        super().__init__(end, packed, undo_max=UNDO_MAX, capacity=PRODUCERS_MAX)
        self._undo_from = end
        self._checkpoints: tuple[tuple[int, dict[int, bytes]], ...] = ()
        """Earlier values of `end` and `packed`, oldest first."""
        self.until_checkpoint = CHECKPOINT_BATCHES_MIN
        self._find_open()
        self._heard_from = 0
        """A producer with a batch at or after this offset has written since the last call of `expire`."""

    @property
    def entries(self) -> Entries:
        return Entries(self.packed)

    # Checking

    def check(self, headers: Sequence[BatchHeader]) -> Duplicate | None:
        """Validate the batches of one append in order. If all are duplicates, return their original offsets.

        Raises:
            ApiError: OUT_OF_ORDER_SEQUENCE_NUMBER or INVALID_PRODUCER_EPOCH. DUPLICATE_SEQUENCE_NUMBER if only some
                batches are duplicates or they are not adjacent in the log: one response cannot give their offsets, so
                the client must send them one by one. TRANSACTION_ABORTABLE if a batch would open a transaction that its
                coordinator has not confirmed.
        """
        repeated: list[Written] = []
        ahead: Ahead = {}
        for header in headers:
            producer_id, epoch, sequence = header.producer_id, header.producer_epoch, header.base_sequence
            if producer_id < 0:
                continue
            last_delta = header.last_offset_delta
            if written := self.check_batch(producer_id, epoch, sequence, last_delta, header.is_transactional, ahead):
                repeated.append(written)
            else:
                ahead[producer_id] = (epoch, sequence_after(sequence, last_delta))
        return _duplicate(repeated, len(headers) - len(repeated)) if repeated else None

    def lacks_batch_before(self, producer_id: int, epoch: int, sequence: int) -> bool:
        """Whether a batch at `sequence` would leave a gap, for all that the table knows. That of an older epoch leaves none."""
        entry = self.entries.get(producer_id)
        if entry is None or entry.epoch != epoch:
            return entry is None or entry.epoch < epoch
        repeated = [each.base_sequence for each in entry.batches]
        return sequence != sequence_after(entry.last_sequence, 1) and sequence not in repeated

    def next_batches(self, offset: int) -> set[tuple[int, int, int]]:
        """The producer id, the epoch and the sequence that follow each remembered batch at or above `offset`."""
        return {
            (producer_id, HEAD.unpack_from(entry)[0], sequence_after(each.last_sequence, 1))
            for producer_id, entry in self.packed.items()
            if (newest := newest_of(entry)) is not None and newest[3] >= offset
            for each in unpack(entry).batches
            if each.last_offset >= offset
        }

    # Applying the log's batches

    def note_marker(
        self, producer_id: int, epoch: int, offset: int, timestamp_ms: int, *, commits: bool, coordinator_epoch: int
    ) -> Aborted | None:
        """Apply the log's next batch, a marker. Return the transaction that it aborts, if any."""
        before = self.packed.pop(producer_id, None)
        self.packed[producer_id] = HEAD.pack(epoch, coordinator_epoch, -1, timestamp_ms) + batches_of(before, epoch)
        self._noted(offset, offset, producer_id, before)
        first = self.undecided.pop(producer_id, None)
        self._may_open.pop(producer_id, None)
        if first is None:
            return None
        self.decided.append((first, offset))
        return None if commits else Aborted(producer_id, first, offset, next(iter(self.undecided.values()), offset + 1))

    def _take_checkpoint(self, producer_id: int, before: bytes | None) -> None:
        """Copy the table as it was before the current batch.

        The copies thin out with their age, so a replay is at most a few times as long as the truncation is deep.
        """
        entries = self.packed.copy()
        if before is None:
            del entries[producer_id]
        else:
            entries[producer_id] = before
        kept = [*self._checkpoints, (self.end, entries)]
        for at in range(len(kept) - 2, 0, -1):
            if kept[at + 1][0] - kept[at - 1][0] <= 3 * (self.end - kept[at + 1][0]):
                del kept[at]
        while len(kept) > 1 and sum([len(each) for _, each in kept]) > CHECKPOINT_ENTRIES_MAX:
            del kept[0]
        self._checkpoints = tuple(kept)
        self.until_checkpoint = max(CHECKPOINT_BATCHES_MIN, 2 * len(entries))

    def _find_open(self) -> None:
        found = sorted([(first, key) for key, entry in self.packed.items() if (first := open_from_of(entry)) >= 0])
        self.undecided = {producer_id: first for first, producer_id in found}
        self.had_transactions |= bool(found)

    # Transactions

    def has_open(self, producer_id: int) -> bool:
        """Whether records of the producer, in any epoch, wait for a marker."""
        return producer_id in self.undecided

    def expect(self, producer_id: int, epoch: int, sequence: int) -> None:
        """If the producer is unknown here, its transaction must not begin after `sequence`.

        The first batch may fail verification with a retriable error. If the second then opened the transaction, the
        retry of the first would be out of order for ever.
        """
        if producer_id in self.packed:
            return
        before = self._first.pop(producer_id, (-1, 0))
        self._first[producer_id] = (
            (epoch, min(sequence, before[1])) if before[0] == epoch else max(before, (epoch, sequence))
        )
        if len(self._first) > PRODUCERS_MAX:
            del self._first[next(iter(self._first))]

    def allow(self, producer_id: int, epoch: int) -> None:
        """The next batch of the producer may open a transaction here, unless a marker comes before it."""
        self._may_open[producer_id] = epoch

    def disallow(self, producer_id: int) -> None:
        self._may_open.pop(producer_id, None)

    def check_marker(self, producer_id: int, epoch: int, coordinator_epoch: int, *, raises_epoch: bool = False) -> None:
        """Check that the coordinator may end the producer's transaction.

        With `raises_epoch`, the transaction's records have an earlier epoch than the marker. Open records with the
        marker's epoch belong to the next transaction (KIP-1228).

        Raises:
            ApiError: TRANSACTION_COORDINATOR_FENCED, INVALID_PRODUCER_EPOCH.
        """
        entry = self.packed.get(producer_id)
        if entry is None:
            return
        _, marked_by, open_from, _ = HEAD.unpack_from(entry)
        self.check_epoch(producer_id, epoch - (raises_epoch and open_from >= 0))
        if coordinator_epoch < marked_by:
            raise ApiError(
                ErrorCode.TRANSACTION_COORDINATOR_FENCED,
                f"a marker of coordinator epoch {coordinator_epoch} after one of {marked_by}",
            )

    def can_undo(self, end: int) -> bool:
        return end >= self._earliest_undone()

    def _earliest_undone(self) -> int:
        # A full queue may have dropped changes, up to some of the same batch as its oldest one.
        undo = self.undo
        return max(self._undo_from, undo[0][0] + 1) if len(undo) == undo.maxlen else self._undo_from

    def checkpoint(self, start: int, end: int) -> ProducerTable | None:
        """A new table as of the latest checkpoint from `start` to `end`, if there is one."""
        for offset, entries in reversed(self._checkpoints):
            if start <= offset <= end:
                return ProducerTable(offset, entries.items())
        return None

    def truncate(self, end: int) -> bool:
        """Undo the batches from `end` on. Return False if that is too far back, and the caller must rebuild the table."""
        undo = self.undo
        self._checkpoints = tuple([each for each in self._checkpoints if each[0] <= end])
        if not self.can_undo(end):
            return False
        self._undo_from = self._earliest_undone()
        while undo and undo[-1][0] >= end:
            _, producer_id, before = undo.pop()
            if before is None:
                self.packed.pop(producer_id, None)
            else:
                self.packed[producer_id] = before
        self._find_open()
        self.decided = deque([each for each in self.decided if each[1] < end])
        self.end = min(self.end, end)
        self._heard_from = min(self._heard_from, end)
        return True

    def without_transactions(self) -> ProducerTable:
        """A copy in which none is open. Those of an uploaded chunk are decided, but an election may lose their markers."""
        closed = {each: pack(unpack(self.packed[each])._replace(open_from=-1)) for each in self.undecided}
        return ProducerTable(self.end, (self.packed | closed).items())

    def clear(self, end: int) -> None:
        """Reset the table for an empty log that starts at `end`."""
        self._checkpoints = ()
        self.decided.clear()
        self.restore(ProducerTable(end))

    def restore(self, other: ProducerTable) -> None:
        """Replace the state of this table with that of `other`, which was rebuilt for a truncated log."""
        self.end, self.packed = other.end, other.packed
        self.undo, self._undo_from = other.undo, other._undo_from
        self.undecided = other.undecided
        self.had_transactions |= other.had_transactions
        self.decided = deque([each for each in self.decided if each[1] < other.end])
        if other._checkpoints:
            earlier = [each for each in self._checkpoints if each[0] < other._checkpoints[0][0]]
            self._checkpoints = (*earlier, *other._checkpoints)
        self._heard_from = min(self._heard_from, other.end)

    def forget_batches(self, *, below: int, ids_below: int) -> None:
        """Forget what the producers with an id below `ids_below` have written below the offset `below`.

        An entry has no offset for its marker, so all markers of these producers are forgotten, as if they had expired.
        """
        for producer_id in [each for each in self.packed if each < ids_below]:
            entry = unpack(self.packed[producer_id])
            kept = tuple([each for each in entry.batches if each.base_offset >= below])
            if kept or entry.open_from >= 0:
                self.packed[producer_id] = pack(entry._replace(batches=kept, coordinator_epoch=-1))
            else:
                del self.packed[producer_id]

    def open_producers(self) -> list[int]:
        """The producers whose records wait for a marker."""
        return list(self.undecided)

    def is_active(self, producer_id: int, epoch: int, cutoff_ms: int) -> bool:
        """Whether this is the producer's epoch, and it has an open transaction or has written after `cutoff_ms`."""
        return self.epoch_of(producer_id) == epoch and not _is_idle(self.packed[producer_id], cutoff_ms, self.end)

    def expire(self, *, now_ms: int, expiration_ms: int) -> int:
        """Remove the producers whose newest batch is older than `producer.id.expiration.ms`. Return their number.

        The age comes from record timestamps, which may be old or missing. A producer that has written since the last
        call is therefore kept, so its retries are recognized regardless of their timestamps.
        """
        heard_from, self._heard_from = self._heard_from, self.end
        old = [key for key, entry in self.packed.items() if _is_idle(entry, now_ms - expiration_ms, heard_from)]
        for producer_id in old:
            del self.packed[producer_id]
        return len(old)


def _is_idle(entry: bytes, until_ms: int, below_offset: int) -> bool:
    _, _, open_from, marked_ms = HEAD.unpack_from(entry)
    _, _, _, last_offset, timestamp_ms = newest_of(entry) or (-1, -1, -1, -1, marked_ms)
    return bool(timestamp_ms <= until_ms and marked_ms <= until_ms and open_from < 0 and last_offset < below_offset)


def _duplicate(repeated: list[Written], new: int) -> Duplicate:
    together = all(one.last_offset + 1 == two.base_offset for one, two in pairwise(repeated))
    if new or not together:
        raise ApiError(
            ErrorCode.DUPLICATE_SEQUENCE_NUMBER,
            f"{len(repeated)} of {len(repeated) + new} batches have been written before; send them one by one",
        )
    newest = repeated[-1]
    return Duplicate(repeated[0].base_offset, newest.last_offset, newest.timestamp_ms)
