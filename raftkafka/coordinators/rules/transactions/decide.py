"""Transaction state transitions: the next state to store, and the response once it is stored.

Pure. Kafka's rules (TransactionCoordinator, TransactionMetadata; KIP-98, KIP-360). Invariants: a decided
outcome never changes (T4); an epoch rises whenever another producer takes over the id, so requests of the earlier one
are refused (T5).
"""

from __future__ import annotations

from dataclasses import replace
from typing import Final

from raftkafka.coordinators.rules.transactions.transaction import TopicPartitionTuple, Transaction, TransactionState
from raftkafka.model.errors import ErrorCode
from raftkafka.model.features import EPOCH_PER_TRANSACTION
from raftkafka.model.frozen import frozen
from raftkafka.model.ids import NO_PRODUCER_ID, NO_TIMESTAMP, ProducerId, TimestampMs

EPOCH_MAX: Final = (1 << 15) - 2
"""After this epoch the producer gets a new id. The highest int16 is reserved for fencing the producer."""

_E = ErrorCode
_S = TransactionState


@frozen
class Decision:
    """What the coordinator does about one request. `error` is the response once `store`, if any, is committed. With
    `needs_id`, the caller must retry with a new producer id.
    """

    error: ErrorCode = ErrorCode.NONE
    store: Transaction | None = None
    needs_id: bool = False


_NEEDS_ID: Final = Decision(needs_id=True)
_BUSY: Final = Decision(error=_E.CONCURRENT_TRANSACTIONS)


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
    if known.state.is_decided:
        return _BUSY
    is_new = asked[0] == NO_PRODUCER_ID
    is_current = asked == (known.producer_id, known.producer_epoch)
    if known.state is _S.ONGOING:
        if not is_new and not is_current:
            return Decision(error=_E.PRODUCER_FENCED)
        aborted = abort(known, new_id=new_id, now_ms=now_ms).store
        if aborted is None:
            return _NEEDS_ID
        # A producer that reinitializes itself is recognized by its last epoch. A replaced producer is not.
        return Decision(error=_E.CONCURRENT_TRANSACTIONS, store=replace(aborted, last_epoch=-1) if is_new else aborted)
    last = -1 if is_new else known.producer_epoch
    if not is_new and not is_current:
        if not _is_before(known, *asked):
            return Decision(error=_E.PRODUCER_FENCED)
        fresh = known  # the producer has missed the response with the current epoch, or its transaction has timed out
    elif known.producer_epoch < EPOCH_MAX:
        fresh = replace(known, producer_epoch=known.producer_epoch + 1, last_epoch=last)
    elif new_id is None:
        return _NEEDS_ID
    else:
        fresh = replace(
            known, producer_id=new_id, producer_epoch=0, last_epoch=last, previous_producer_id=known.producer_id
        )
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
    # Check this first: until the transaction is complete, the producer may be ahead of `known` by a new id.
    if known is not None and known.state.is_decided:
        return _E.CONCURRENT_TRANSACTIONS
    if known is None or known.producer_id != producer_id:
        return _E.INVALID_PRODUCER_ID_MAPPING
    return _E.NONE if known.producer_epoch == epoch else _E.PRODUCER_FENCED


def add(
    known: Transaction | None,
    *,
    producer_id: int,
    epoch: int,
    partitions: frozenset[TopicPartitionTuple],
    now_ms: TimestampMs,
    client_version: int = 0,
) -> Decision:
    """AddPartitionsToTxn, or the first batch of a client that does not send it: the producer is about to write there."""
    refusal = _E.INVALID_REQUEST if client_version < 0 else _why_not(known, producer_id, epoch)
    if known is None or refusal is not _E.NONE:
        return Decision(error=refusal)
    if known.state is _S.ONGOING:
        if partitions <= known.partitions:
            return Decision()
        return Decision(store=known.in_state(_S.ONGOING, now_ms, partitions=known.partitions | partitions))
    begun = known.in_state(_S.ONGOING, now_ms, partitions=partitions, started_ms=now_ms, client_version=client_version)
    return Decision(store=begun)


def verify(
    known: Transaction | None, *, producer_id: int, epoch: int, partitions: frozenset[TopicPartitionTuple]
) -> ErrorCode:
    """Whether the producer may write there now: its transaction is open and has these partitions (KIP-890)."""
    refusal = _why_not(known, producer_id, epoch)
    if known is None or refusal is not _E.NONE:
        return refusal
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
    """EndTxn. A repeated request gets the same answer (T10). With `raises_epoch` the next transaction has a new epoch.

    This request alone decides whether the epoch rises. The transaction may have begun under the other protocol: after a
    restore, Flink commits it through a new client.
    """
    if raises_epoch and known is not None and _was_ended_by(known, producer_id, epoch):
        return _once_more(known, commits=commits)
    refusal = _why_not(known, producer_id, epoch)
    if known is None or refusal is not _E.NONE:
        return Decision(error=refusal)
    if known.state is not _S.ONGOING and not raises_epoch:
        return _once_more(known, commits=commits)
    if not commits and raises_epoch:
        # Also without an open transaction: a late first batch must not open one that the client has aborted.
        return abort(known, new_id=new_id, now_ms=now_ms)
    if known.state is not _S.ONGOING:
        return Decision(error=_E.INVALID_TXN_STATE)
    prepared = known.in_state(_S.PREPARE_COMMIT if commits else _S.PREPARE_ABORT, now_ms, client_version=0)
    return _raised(prepared, new_id) if raises_epoch else Decision(store=prepared)


def abort(known: Transaction, *, new_id: ProducerId | None, now_ms: TimestampMs) -> Decision:
    """Abort and raise the epoch, which fences the producer's requests in flight.

    After a timeout the producer can go on: EndTxn (an abort that raises the epoch) and InitProducerId tell it the new epoch.
    """
    return _raised(known.in_state(_S.PREPARE_ABORT, now_ms), new_id)


def _is_before(known: Transaction, producer_id: int, epoch: int) -> bool:
    """Whether these were the producer's id and epoch until the epoch last rose."""
    same_id = known.last_epoch < known.producer_epoch
    return epoch == known.last_epoch >= 0 and producer_id == (
        known.producer_id if same_id else known.previous_producer_id
    )


def _was_ended_by(known: Transaction, producer_id: int, epoch: int) -> bool:
    """Whether the last complete transaction had this id and epoch, and raised the epoch at its end."""
    is_complete = known.state in (_S.COMPLETE_COMMIT, _S.COMPLETE_ABORT)
    return is_complete and known.raises_epoch and _is_before(known, producer_id, epoch)


def _once_more(known: Transaction, *, commits: bool) -> Decision:
    """The answer to a repeated EndTxn."""
    is_same = known.state is (_S.COMPLETE_COMMIT if commits else _S.COMPLETE_ABORT)
    return Decision(error=_E.NONE if is_same else _E.INVALID_TXN_STATE)


def _raised(known: Transaction, new_id: ProducerId | None) -> Decision:
    raised = replace(
        known,
        producer_epoch=min(known.producer_epoch, EPOCH_MAX) + 1,
        last_epoch=known.producer_epoch,
        client_version=EPOCH_PER_TRANSACTION,
    )
    if known.producer_epoch < EPOCH_MAX:
        return Decision(store=raised)
    return _NEEDS_ID if new_id is None else Decision(store=replace(raised, next_producer_id=new_id))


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
    state = _S.COMPLETE_COMMIT if known.state is _S.PREPARE_COMMIT else _S.COMPLETE_ABORT
    done = known.in_state(state, now_ms, partitions=frozenset(), started_ms=NO_TIMESTAMP)
    if known.next_producer_id == NO_PRODUCER_ID:
        return done
    return replace(
        done,
        producer_id=known.next_producer_id,
        producer_epoch=0,
        previous_producer_id=known.producer_id,
        next_producer_id=NO_PRODUCER_ID,
    )


def next_producer(known: Transaction) -> tuple[ProducerId, int]:
    """Id and epoch with which the producer begins its next transaction."""
    if known.next_producer_id != NO_PRODUCER_ID:
        return known.next_producer_id, 0
    return known.producer_id, known.producer_epoch
