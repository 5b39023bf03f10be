"""The rules for each batch of an idempotent producer, and the state that they use. `producers.py` states the rules.

Pure. Compiled, each field also stands in `sequences.pxd`.
"""

from collections import deque
from collections.abc import Iterable
from typing import Final

from raftkafka.model.compiled import objects
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.storage.replica import producer_entry
from raftkafka.storage.replica.producer_entry import Written

Ahead = dict[int, tuple[int, int]]
"""By producer id, the epoch and the last sequence of the earlier batches of one append."""

_SEQUENCE_MAX: Final = producer_entry.SEQUENCE_MAX


class Sequences:
    """The base of `ProducerTable`. All batches below the offset `end` have been applied."""

    def __init__(self, end: int, packed: Iterable[tuple[int, bytes]], *, undo_max: int, capacity: int) -> None:
        self.end = end
        self.packed = dict(packed)
        self.undo: deque[tuple[int, int, bytes | None]] = deque(maxlen=undo_max + 1)
        """The latest changes: the base offset of the batch, the producer id and its entry before."""
        self.capacity = capacity
        """With more producers than this, one is evicted."""
        self.until_checkpoint = 0
        self.undecided: dict[int, int] = {}
        """First offsets of open transactions by producer id, in ascending order."""
        self.decided: deque[tuple[int, int]] = deque()
        """The first offset and marker offset of each transaction whose marker the last seen high watermark had not
        passed.
        """
        self.had_transactions = False
        """While this is False, `undecided` and `decided` are empty. It saves each row of a fetch the visit to both."""
        self._may_open: dict[int, int] = {}
        """Maps producer ids to the epoch in which the coordinator confirmed a new transaction. Only leaders have this."""
        self._first: dict[int, tuple[int, int]] = {}
        """The epoch and lowest sequence that unknown transactional producers have sent. Only leaders have this."""

    def check_batch(  # noqa: PLR0917 - compiled calls are positional
        self, producer_id: int, epoch: int, sequence: int, last_delta: int, is_transactional: bool, ahead: Ahead | None
    ) -> Written | None:
        """Check that a batch with a producer id is its producer's next one. For a retry, return the original.

        Raises:
            ApiError: OUT_OF_ORDER_SEQUENCE_NUMBER, INVALID_PRODUCER_EPOCH, INVALID_TXN_STATE, or as `check_transaction`.
        """
        entry = self.packed.get(producer_id)
        earlier = ahead.get(producer_id) if ahead else None
        if earlier is not None:
            known_epoch, last_sequence = earlier
        elif entry is not None:
            known_epoch, last_sequence = producer_entry.epoch_of(entry), producer_entry.last_sequence_of(entry)
        else:
            known_epoch, last_sequence = epoch, sequence - 1  # an unknown producer may begin anywhere
        if epoch < known_epoch:
            text = f"producer {producer_id} has epoch {known_epoch} here, the batch has the older epoch {epoch}"
            raise ApiError(ErrorCode.INVALID_PRODUCER_EPOCH, text)
        if epoch > known_epoch and sequence != 0:
            raise _out_of_order(producer_id, epoch, sequence, "where a new epoch begins with 0")
        if epoch == known_epoch and sequence != (last_sequence + 1) & _SEQUENCE_MAX:
            if earlier is None and entry and (written := producer_entry.find(entry, sequence, last_delta)):
                return written
            raise _out_of_order(producer_id, epoch, sequence, f"after {last_sequence}")
        if earlier is not None:
            return None
        if is_transactional:
            self.check_transaction(producer_id, epoch)
            if entry is None and (first := self._first.get(producer_id)) and first[0] == epoch and sequence > first[1]:
                raise _out_of_order(producer_id, epoch, sequence, f"before sequence {first[1]}")
        elif entry is not None and producer_entry.open_from_of(entry) >= 0:
            text = f"producer {producer_id} has an open transaction, the batch is outside of it"
            raise ApiError(ErrorCode.INVALID_TXN_STATE, text)
        return None

    def note(  # noqa: PLR0917 - compiled calls are positional
        self,
        producer_id: int,
        epoch: int,
        base_sequence: int,
        base_offset: int,
        last_offset: int,
        timestamp_ms: int,
        transactional: bool = False,
    ) -> None:
        """Apply the log's next batch that has a producer id. The batch has already been validated."""
        before = self.packed.pop(producer_id, None)  # keeps the most recent producers last
        coordinator_epoch = -1 if before is None else producer_entry.coordinator_epoch_of(before)
        open_from = -1 if before is None else producer_entry.open_from_of(before)
        if transactional and open_from < 0:
            open_from = self.undecided[producer_id] = base_offset
            self.had_transactions = True
            self._first.pop(producer_id, None)
        self.packed[producer_id] = producer_entry.with_batch(
            before, epoch, coordinator_epoch, open_from, base_sequence, base_offset, last_offset, timestamp_ms
        )
        Sequences._noted(self, base_offset, last_offset, producer_id, before)
        if before is None and len(self.packed) > self.capacity:
            self._forget_one(base_offset)

    def _noted(self, base_offset: int, last_offset: int, producer_id: int, before: bytes | None) -> None:
        if self.until_checkpoint <= 0:
            self._take_checkpoint(producer_id, before)
        self.until_checkpoint -= 1
        self.undo.append(objects.untracked((base_offset, producer_id, before)))
        self.end = last_offset + 1

    def _take_checkpoint(self, producer_id: int, before: bytes | None) -> None:
        raise NotImplementedError

    def _forget_one(self, base_offset: int) -> None:
        """Evict the longest-idle producer that has no open transaction, for the batch at `base_offset`."""
        for producer_id, entry in self.packed.items():
            if producer_entry.open_from_of(entry) < 0:
                self.undo.append((base_offset, producer_id, self.packed.pop(producer_id)))
                return

    # Transactions

    def is_open(self, producer_id: int, epoch: int) -> bool:
        """Whether the log contains records of the producer's current transaction."""
        return producer_id in self.undecided and self.epoch_of(producer_id) == epoch

    def epoch_of(self, producer_id: int) -> int | None:
        entry = self.packed.get(producer_id)
        return None if entry is None else producer_entry.epoch_of(entry)

    def check_epoch(self, producer_id: int, epoch: int) -> None:
        """Raise ApiError (INVALID_PRODUCER_EPOCH) if the producer has written here with a newer epoch."""
        known = self.epoch_of(producer_id)
        if known is not None and epoch < known:
            text = f"producer {producer_id} has epoch {known} here, not the older epoch {epoch}"
            raise ApiError(ErrorCode.INVALID_PRODUCER_EPOCH, text)

    def check_transaction(self, producer_id: int, epoch: int) -> None:
        """Raise ApiError (TRANSACTION_ABORTABLE) unless the producer's transaction is open, or may be opened."""
        if not self.is_open(producer_id, epoch) and self._may_open.get(producer_id) != epoch:
            text = f"producer {producer_id} epoch {epoch} has no open transaction with this partition"
            raise ApiError(ErrorCode.TRANSACTION_ABORTABLE, text)

    def stable_below(self, high_watermark: int) -> int:
        """The last stable offset: the high watermark, or the first offset of the earliest transaction without a marker below it.

        The watermark of one log does not go back between calls.
        """
        if not self.had_transactions or not (self.undecided or self.decided):
            return high_watermark
        self.forget_below(high_watermark)
        first_open = next(iter(self.undecided.values()), high_watermark)
        return min(high_watermark, first_open, *[first for first, _ in self.decided])

    def forget_below(self, high_watermark: int) -> None:
        """Forget the transactions whose markers the high watermark has passed."""
        while self.decided and self.decided[0][1] < high_watermark:
            self.decided.popleft()


def _out_of_order(producer_id: int, epoch: int, sequence: int, place: str) -> ApiError:
    text = f"sequence {sequence} of producer {producer_id} epoch {epoch} {place}"
    return ApiError(ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER, text)
