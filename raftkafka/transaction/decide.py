"""Transaction state transitions: the next state to store, and the response once it is stored.

Layer 1, pure. Kafka's rules (TransactionCoordinator, TransactionMetadata; KIP-98, KIP-360). Invariants: a decided
outcome never changes (T4); an epoch rises whenever another producer takes over the id, so requests of the earlier one
are refused (T5).
"""

from __future__ import annotations

from dataclasses import replace
from typing import Final

from raftkafka.model.errors import ErrorCode
from raftkafka.model.features import EPOCH_PER_TRANSACTION
from raftkafka.model.frozen import frozen
from raftkafka.model.ids import NO_PRODUCER_ID, NO_TIMESTAMP, ProducerId, TimestampMs
from raftkafka.transaction.transaction import Place, Transaction, TransactionState

EPOCH_MAX: Final = (1 << 15) - 2
"""After this epoch the producer gets a new id. The highest int16 is reserved for fencing the producer."""

_E = ErrorCode
_S = TransactionState


@frozen
class Decision:
    """`error` is the response once `store`, if any, is committed. With `needs_id`, the caller must retry with a new
    producer id.
    """

    error: ErrorCode = ErrorCode.NONE
    store: Transaction | None = None
    needs_id: bool = False


_NEEDS_ID: Final = Decision(needs_id=True)


def begin(
    known: Transaction | None,
    *,
    transactional_id: str,
    timeout_ms: int,
    new_id: ProducerId | None,
    asked: tuple[int, int],
    now_ms: TimestampMs,
) -> Decision:
    """InitProducerId. `asked` are the producer id and epoch that the client has, -1 for none."""
    if known is None:
        if new_id is None:
            return _NEEDS_ID
        made = Transaction(
            transactional_id=transactional_id,
            producer_id=new_id,
            producer_epoch=0,
            timeout_ms=timeout_ms,
            updated_ms=now_ms,
        )
        return Decision(store=made)
    producer_id, epoch = asked
    if producer_id not in (NO_PRODUCER_ID, known.producer_id):
        return Decision(error=_E.PRODUCER_FENCED)
    if known.state.is_decided:
        return Decision(error=_E.CONCURRENT_TRANSACTIONS)
    if known.state is _S.ONGOING:
        if producer_id != NO_PRODUCER_ID and epoch != known.producer_epoch:
            return Decision(error=_E.PRODUCER_FENCED)
        # The current producer may reinitialize itself. After the abort, its last epoch identifies it.
        last = epoch if producer_id != NO_PRODUCER_ID else -1
        return Decision(error=_E.CONCURRENT_TRANSACTIONS, store=replace(fenced(known, now_ms=now_ms), last_epoch=last))
    if producer_id != NO_PRODUCER_ID and epoch != known.producer_epoch:
        # The response with the current epoch was lost: send it again.
        return Decision() if epoch == known.last_epoch else Decision(error=_E.PRODUCER_FENCED)
    if known.producer_epoch >= EPOCH_MAX:
        if new_id is None:
            return _NEEDS_ID
        fresh = replace(
            known, producer_id=new_id, producer_epoch=0, last_epoch=-1, previous_producer_id=known.producer_id
        )
    else:
        last = known.producer_epoch if producer_id != NO_PRODUCER_ID else -1
        fresh = replace(known, producer_epoch=known.producer_epoch + 1, last_epoch=last)
    return Decision(
        store=replace(
            fresh,
            timeout_ms=timeout_ms,
            state=_S.EMPTY,
            partitions=frozenset(),
            started_ms=NO_TIMESTAMP,
            updated_ms=now_ms,
        )
    )


def _why_not(known: Transaction | None, producer_id: int, epoch: int) -> ErrorCode:
    if known is None or known.producer_id != producer_id:
        return _E.INVALID_PRODUCER_ID_MAPPING
    return _E.NONE if known.producer_epoch == epoch else _E.PRODUCER_FENCED


def add(
    known: Transaction | None,
    *,
    producer_id: int,
    epoch: int,
    partitions: frozenset[Place],
    now_ms: TimestampMs,
    client_version: int = 0,
) -> Decision:
    """AddPartitionsToTxn, or the first batch of a client that does not send it: the producer is about to write there."""
    refusal = _why_not(known, producer_id, epoch)
    if known is None or refusal is not _E.NONE:
        return Decision(error=refusal)
    if known.state.is_decided:
        return Decision(error=_E.CONCURRENT_TRANSACTIONS)
    if known.state is _S.ONGOING:
        if partitions <= known.partitions:
            return Decision()
        return Decision(store=replace(known, partitions=known.partitions | partitions, updated_ms=now_ms))
    begun = replace(
        known,
        state=_S.ONGOING,
        partitions=partitions,
        started_ms=now_ms,
        updated_ms=now_ms,
        client_version=client_version,
    )
    return Decision(store=begun)


def verify(known: Transaction | None, *, producer_id: int, epoch: int, partitions: frozenset[Place]) -> ErrorCode:
    """Whether the producer may write there now: its transaction is open and has these partitions (KIP-890)."""
    refusal = _why_not(known, producer_id, epoch)
    if known is None or refusal is not _E.NONE:
        return refusal
    if known.state.is_decided:
        return _E.CONCURRENT_TRANSACTIONS
    return _E.NONE if known.state is _S.ONGOING and partitions <= known.partitions else _E.INVALID_TXN_STATE


def end(
    known: Transaction | None,
    *,
    producer_id: int,
    epoch: int,
    commits: bool,
    now_ms: TimestampMs,
    raises_epoch: bool = False,
    new_id: ProducerId | None = None,
) -> Decision:
    """EndTxn. A repeated request gets the same answer (T10). With `raises_epoch` the next transaction has a new epoch."""
    if raises_epoch and known is not None and _is_before(known, producer_id, epoch):
        return Decision(error=_once_more(known, commits=commits, otherwise=_E.PRODUCER_FENCED))
    refusal = _why_not(known, producer_id, epoch)
    if known is None or refusal is not _E.NONE:
        return Decision(error=refusal)
    prepared = replace(known, state=_S.PREPARE_COMMIT if commits else _S.PREPARE_ABORT, updated_ms=now_ms)
    if known.state is _S.ONGOING:
        return _raised(prepared, new_id) if raises_epoch else Decision(store=prepared)
    if not raises_epoch:
        return Decision(error=_once_more(known, commits=commits, otherwise=_E.INVALID_TXN_STATE))
    if commits or known.state.is_decided:
        return Decision(error=_E.INVALID_TXN_STATE)
    # The client cannot know whether its first batch has arrived: a late one must not open a transaction that it has aborted.
    return _raised(replace(prepared, client_version=EPOCH_PER_TRANSACTION), new_id)


def _is_before(known: Transaction, producer_id: int, epoch: int) -> bool:
    """Whether these were the producer's id and epoch until its last EndTxn."""
    if producer_id == known.producer_id:
        return epoch == known.last_epoch and epoch < known.producer_epoch
    return producer_id == known.previous_producer_id and known.producer_epoch == 0 and epoch >= EPOCH_MAX


def _once_more(known: Transaction, *, commits: bool, otherwise: ErrorCode) -> ErrorCode:
    """The answer to a repeated EndTxn."""
    if known.state is (_S.COMPLETE_COMMIT if commits else _S.COMPLETE_ABORT):
        return _E.NONE
    if known.state is (_S.PREPARE_COMMIT if commits else _S.PREPARE_ABORT):
        return _E.CONCURRENT_TRANSACTIONS
    return otherwise


def _raised(known: Transaction, new_id: ProducerId | None) -> Decision:
    raised = replace(known, producer_epoch=known.producer_epoch + 1, last_epoch=known.producer_epoch)
    if known.producer_epoch < EPOCH_MAX:
        return Decision(store=raised)
    return _NEEDS_ID if new_id is None else Decision(store=replace(raised, next_producer_id=new_id))


def fenced(known: Transaction, *, now_ms: TimestampMs) -> Transaction:
    """Abort the open transaction and fence its producer."""
    return replace(
        known, state=_S.PREPARE_ABORT, producer_epoch=known.producer_epoch + 1, last_epoch=-1, updated_ms=now_ms
    )


def left_ms(known: Transaction, *, now_ms: TimestampMs) -> int:
    """Time until the open transaction times out, capped at its timeout in case the clock was wrong."""
    assert known.state is _S.ONGOING
    return min(max(known.started_ms + known.timeout_ms - now_ms, 0), known.timeout_ms)


def is_expired(known: Transaction, *, now_ms: TimestampMs, expiration_ms: int) -> bool:
    """Whether the id has not been used for `transactional.id.expiration.ms`."""
    return (
        known.state not in (_S.ONGOING, _S.PREPARE_COMMIT, _S.PREPARE_ABORT)
        and now_ms - known.updated_ms >= expiration_ms
    )


def completed(known: Transaction, *, now_ms: TimestampMs) -> Transaction:
    """The state after every partition has its marker."""
    assert known.state.is_decided
    done = replace(
        known,
        state=_S.COMPLETE_COMMIT if known.state is _S.PREPARE_COMMIT else _S.COMPLETE_ABORT,
        partitions=frozenset(),
        started_ms=NO_TIMESTAMP,
        updated_ms=now_ms,
    )
    if known.next_producer_id == NO_PRODUCER_ID:
        return done
    return replace(
        done,
        producer_id=known.next_producer_id,
        producer_epoch=0,
        last_epoch=-1,
        previous_producer_id=known.producer_id,
        next_producer_id=NO_PRODUCER_ID,
    )


def next_producer(known: Transaction) -> tuple[ProducerId, int]:
    """Id and epoch with which the producer begins its next transaction."""
    if known.next_producer_id != NO_PRODUCER_ID:
        return known.next_producer_id, 0
    return known.producer_id, known.producer_epoch
