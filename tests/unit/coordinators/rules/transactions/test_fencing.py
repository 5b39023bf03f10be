"""Which earlier ids and epochs the coordinator still recognizes (T5, T10)."""

from __future__ import annotations

from dataclasses import replace

from raftkafka.coordinators.rules.transactions import decide
from raftkafka.coordinators.rules.transactions.decide import EPOCH_MAX, Decision
from raftkafka.coordinators.rules.transactions.transaction import TransactionState
from raftkafka.model.errors import ErrorCode
from tests.unit.coordinators.rules.transactions.requests import KNOWN, ORDERS, begin, end, end_and_raise, stored

E, S = ErrorCode, TransactionState
ONGOING = replace(KNOWN, state=S.ONGOING, partitions=frozenset({ORDERS}), started_ms=10)


def completed(decision):
    return decide.completed(decision.store, now_ms=60)


def test_a_replaced_producer_cannot_come_back_after_its_transaction_is_aborted():
    aborted = completed(begin(ONGOING))
    assert begin(aborted, (7, 4)) == Decision(error=E.PRODUCER_FENCED)
    assert end_and_raise(aborted, commits=False) == Decision(error=E.PRODUCER_FENCED)


def test_an_open_transaction_in_the_last_epoch_is_aborted_only_with_a_new_id():
    last = replace(ONGOING, producer_epoch=EPOCH_MAX)
    assert begin(last) == Decision(needs_id=True)
    assert decide.next_producer(begin(last, new_id=9).store) == (9, 0)


def test_the_previous_epoch_is_recognized_only_with_the_id_that_had_it():
    raised = stored(begin(KNOWN, (7, 4)))
    renewed = stored(begin(replace(KNOWN, producer_epoch=EPOCH_MAX), (7, EPOCH_MAX), new_id=9))
    for known, asked in ((raised, (8, 4)), (renewed, (9, EPOCH_MAX)), (KNOWN, (7, -1))):
        assert begin(known, asked) == Decision(error=E.PRODUCER_FENCED), asked


def test_an_end_that_keeps_the_epoch_is_no_repetition_of_one_that_raised_it():
    assert end(completed(end_and_raise(ONGOING, commits=True)), commits=True) == Decision(error=E.PRODUCER_FENCED)


def test_an_unknown_id_can_neither_write_nor_end_a_transaction():
    assert decide.verify(None, producer_id=7, epoch=4, partitions=frozenset()) is E.INVALID_PRODUCER_ID_MAPPING
    for ends in (end, end_and_raise):
        assert ends(None, commits=False) == Decision(error=E.INVALID_PRODUCER_ID_MAPPING)


def test_a_negative_version_is_refused_because_it_could_not_be_stored():
    decision = decide.add(KNOWN, producer_id=7, epoch=4, partitions=frozenset({ORDERS}), now_ms=1, client_version=-1)
    assert decision == Decision(error=E.INVALID_REQUEST)
