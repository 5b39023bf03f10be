"""Kafka's rules for transactional ids, request by request."""

from __future__ import annotations

from dataclasses import fields, replace
from typing import Any

import pytest

from raftkafka.coordinators.rules.transactions import decide
from raftkafka.coordinators.rules.transactions.decide import EPOCH_MAX
from raftkafka.coordinators.rules.transactions.transaction import Transaction
from tests.unit.coordinators.rules.transactions.requests import (
    BILLS,
    KNOWN,
    ORDERS,
    E,
    S,
    begin,
    end,
    end_and_raise,
    stored,
)


def add(known: Transaction | None, *places: tuple[str, int], producer: tuple[int, int] = (7, 4)) -> decide.Decision:
    given: Any = frozenset(places)
    return decide.add(known, producer_id=producer[0], epoch=producer[1], partitions=given, now_ms=50)  # type: ignore[arg-type]


def test_a_transaction_from_its_beginning_to_its_end() -> None:
    made = stored(begin(None, new_id=7))
    assert (made.producer_id, made.producer_epoch, made.state) == (7, 0, S.EMPTY)
    ongoing = stored(add(made, ORDERS, producer=(7, 0)))
    assert (ongoing.state, ongoing.started_ms) == (S.ONGOING, 50)
    assert add(ongoing, ORDERS, producer=(7, 0)) == decide.Decision(), "it has the partition already"
    both = stored(add(ongoing, BILLS, producer=(7, 0)))
    assert both.partitions == {ORDERS, BILLS}
    for commits, decided, complete in (
        (True, S.PREPARE_COMMIT, S.COMPLETE_COMMIT),
        (False, S.PREPARE_ABORT, S.COMPLETE_ABORT),
    ):
        prepared = stored(end(both, commits=commits, producer=(7, 0)))
        assert (prepared.state, prepared.partitions) == (decided, both.partitions)
        assert end(prepared, commits=commits, producer=(7, 0)).error is E.CONCURRENT_TRANSACTIONS
        assert end(prepared, commits=not commits, producer=(7, 0)).error is E.CONCURRENT_TRANSACTIONS
        assert add(prepared, ORDERS, producer=(7, 0)).error is E.CONCURRENT_TRANSACTIONS
        done = decide.completed(prepared, now_ms=60)  # type: ignore[arg-type]
        assert (done.state, done.partitions) == (complete, frozenset())
        assert end(done, commits=commits, producer=(7, 0)) == decide.Decision(), "a repeated request"
        assert end(done, commits=not commits, producer=(7, 0)).error is E.INVALID_TXN_STATE
        assert stored(add(done, ORDERS, producer=(7, 0))).partitions == {ORDERS}


def test_each_producer_has_an_epoch_of_its_own() -> None:
    assert stored(begin(KNOWN)).producer_epoch == 5
    assert end(KNOWN, commits=True, producer=(7, 3)).error is E.PRODUCER_FENCED
    assert end(KNOWN, commits=True, producer=(8, 4)).error is E.INVALID_PRODUCER_ID_MAPPING
    assert add(None, ORDERS).error is E.INVALID_PRODUCER_ID_MAPPING
    assert end(KNOWN, commits=True).error is E.INVALID_TXN_STATE, "nothing was begun"


def test_a_client_that_missed_the_answer_gets_it_again() -> None:
    raised = stored(begin(KNOWN, (7, 4)))
    assert (raised.producer_epoch, raised.last_epoch) == (5, 4)
    assert decide.next_producer(stored(begin(raised, (7, 4)))) == (7, 5)
    assert begin(raised, (7, 3)).error is E.PRODUCER_FENCED
    assert begin(raised, (9, 5)).error is E.PRODUCER_FENCED


def test_another_producer_aborts_the_open_transaction_first() -> None:
    ongoing = replace(KNOWN, state=S.ONGOING, partitions=frozenset({ORDERS}), started_ms=10)  # type: ignore[arg-type]
    decision = begin(ongoing)
    assert decision.error is E.CONCURRENT_TRANSACTIONS
    assert decision.store is not None
    assert (decision.store.state, decision.store.producer_epoch) == (S.PREPARE_ABORT, 5)
    assert begin(ongoing, (7, 3)) == decide.Decision(error=E.PRODUCER_FENCED)
    assert begin(decision.store).error is E.CONCURRENT_TRANSACTIONS


def test_after_the_last_epoch_comes_another_id() -> None:
    last = replace(KNOWN, producer_epoch=EPOCH_MAX)
    assert begin(last) == decide.Decision(needs_id=True)
    renewed = stored(begin(last, new_id=9))
    assert (renewed.producer_id, renewed.producer_epoch) == (9, 0)
    assert begin(renewed, (7, EPOCH_MAX)).error is E.PRODUCER_FENCED, "the producer that was replaced"
    own = stored(begin(last, (7, EPOCH_MAX), new_id=9))
    assert decide.next_producer(stored(begin(own, (7, EPOCH_MAX)))) == (9, 0), "the response was lost"


@pytest.mark.parametrize("commits", [True, False])
def test_each_transaction_has_an_epoch_of_its_own(commits: bool) -> None:
    ongoing = replace(KNOWN, state=S.ONGOING, partitions=frozenset({ORDERS}), started_ms=10)  # type: ignore[arg-type]
    prepared = stored(end_and_raise(ongoing, commits=commits))
    assert decide.next_producer(prepared) == (7, 5)
    assert end_and_raise(prepared, commits=commits).error is E.CONCURRENT_TRANSACTIONS, "repeated too early"
    done = decide.completed(prepared, now_ms=60)  # type: ignore[arg-type]
    assert end_and_raise(done, commits=commits) == decide.Decision(), "repeated"
    assert end_and_raise(done, commits=not commits).error is E.INVALID_TXN_STATE
    assert add(done, ORDERS, producer=(7, 4)).error is E.PRODUCER_FENCED, "a late batch"
    following = stored(add(done, ORDERS, producer=(7, 5)))
    assert end_and_raise(following, commits=commits).error is E.PRODUCER_FENCED, "a late end"


def test_an_abort_without_records_raises_the_epoch_too() -> None:
    aborted = stored(end_and_raise(KNOWN, commits=False))
    assert (aborted.state, aborted.producer_epoch, aborted.partitions) == (S.PREPARE_ABORT, 5, frozenset())
    assert end_and_raise(KNOWN, commits=True).error is E.INVALID_TXN_STATE


def test_the_last_epoch_ends_with_another_id() -> None:
    ongoing = replace(KNOWN, producer_epoch=EPOCH_MAX, state=S.ONGOING, partitions=frozenset({ORDERS}))  # type: ignore[arg-type]
    assert end_and_raise(ongoing, commits=True, producer=(7, EPOCH_MAX)) == decide.Decision(needs_id=True)
    prepared = stored(end_and_raise(ongoing, commits=True, producer=(7, EPOCH_MAX), new_id=9))
    assert (prepared.producer_id, prepared.producer_epoch) == (7, EPOCH_MAX + 1), "of the markers"
    assert decide.next_producer(prepared) == (9, 0)
    assert add(prepared, ORDERS, producer=(9, 0)).error is E.CONCURRENT_TRANSACTIONS, "the new id is not refused"
    done = decide.completed(prepared, now_ms=60)  # type: ignore[arg-type]
    assert (done.producer_id, done.producer_epoch, done.previous_producer_id) == (9, 0, 7)
    assert end_and_raise(done, commits=True, producer=(7, EPOCH_MAX)) == decide.Decision(), "repeated"


def test_a_producer_that_reinitializes_within_its_transaction_is_recognized() -> None:
    ongoing = replace(KNOWN, state=S.ONGOING, partitions=frozenset({ORDERS}))  # type: ignore[arg-type]
    fenced = begin(ongoing, (7, 4)).store
    assert fenced is not None
    aborted = decide.completed(fenced, now_ms=60)  # type: ignore[arg-type]
    assert decide.next_producer(stored(begin(aborted, (7, 4)))) == (7, 5)


@pytest.mark.parametrize("begun_with", [0, 2])
@pytest.mark.parametrize("commits", [True, False])
def test_the_end_alone_decides_whether_the_epoch_rises(begun_with: int, commits: bool) -> None:
    ongoing = replace(KNOWN, state=S.ONGOING, partitions=frozenset({ORDERS}), client_version=begun_with)
    kept, raised = stored(end(ongoing, commits=commits)), stored(end_and_raise(ongoing, commits=commits))
    assert (kept.producer_epoch, kept.raises_epoch) == (4, False)
    assert (raised.producer_epoch, raised.raises_epoch) == (5, True)


@pytest.mark.parametrize(("epoch", "following"), [(4, (7, 5)), (EPOCH_MAX, (9, 0))])
def test_a_producer_goes_on_after_its_transaction_timed_out(epoch: int, following: tuple[int, int]) -> None:
    ongoing = replace(KNOWN, producer_epoch=epoch, state=S.ONGOING, partitions=frozenset({ORDERS}))
    aborted = decide.completed(stored(decide.abort(ongoing, new_id=9, now_ms=60)), now_ms=70)
    assert decide.next_producer(aborted) == following
    assert end_and_raise(aborted, commits=False, producer=(7, epoch)) == decide.Decision()
    assert end_and_raise(aborted, commits=True, producer=(7, epoch)).error is E.INVALID_TXN_STATE
    assert decide.next_producer(stored(begin(aborted, (7, epoch)))) == following


def test_a_late_commit_does_not_get_the_outcome_of_another_transaction() -> None:
    ongoing = replace(KNOWN, state=S.ONGOING, partitions=frozenset({ORDERS}))
    aborted = decide.completed(stored(decide.abort(ongoing, new_id=None, now_ms=60)), now_ms=70)
    following = stored(add(aborted, ORDERS, producer=(7, 5)))
    committed = decide.completed(stored(end(following, commits=True, producer=(7, 5))), now_ms=80)
    assert end_and_raise(committed, commits=True, producer=(7, 4)).error is E.PRODUCER_FENCED


def test_an_abort_waits_for_the_previous_commit() -> None:
    prepared = stored(end_and_raise(replace(KNOWN, state=S.ONGOING, partitions=frozenset({ORDERS})), commits=True))
    assert end_and_raise(prepared, commits=False, producer=(7, 5)).error is E.CONCURRENT_TRANSACTIONS


def test_time_outs() -> None:
    """A partition that is added later does not extend the timeout."""
    ongoing = replace(KNOWN, state=S.ONGOING, started_ms=100, updated_ms=700)  # type: ignore[arg-type]
    left = [(1_100, 59_000), (60_100, 0), (99_000, 0), (50, 60_000)]
    assert [(now_ms, decide.left_ms(ongoing, now_ms=now_ms)) for now_ms, _ in left] == left  # type: ignore[arg-type]
    assert not decide.is_expired(ongoing, now_ms=1 << 40, expiration_ms=5)  # type: ignore[arg-type]
    assert decide.is_expired(KNOWN, now_ms=6, expiration_ms=5)  # type: ignore[arg-type]
    assert not decide.is_expired(KNOWN, now_ms=5, expiration_ms=5)  # type: ignore[arg-type]


@pytest.mark.parametrize(
    ("state", "place", "code"),
    [
        (S.ONGOING, ORDERS, E.NONE),
        (S.ONGOING, BILLS, E.INVALID_TXN_STATE),
        (S.PREPARE_ABORT, ORDERS, E.CONCURRENT_TRANSACTIONS),
        (S.COMPLETE_ABORT, ORDERS, E.INVALID_TXN_STATE),
    ],
)
def test_only_an_open_transaction_may_be_written_to(state: S, place: tuple[str, int], code: E) -> None:
    known = replace(KNOWN, state=state, partitions=frozenset({ORDERS}))  # type: ignore[arg-type]
    given: Any = frozenset({place})
    assert decide.verify(known, producer_id=7, epoch=4, partitions=given) is code
    stale = E.CONCURRENT_TRANSACTIONS if state.is_decided else E.PRODUCER_FENCED
    assert decide.verify(known, producer_id=7, epoch=3, partitions=given) is stale


def test_the_next_state_keeps_every_other_field() -> None:
    known = Transaction(**{each.name: at for at, each in enumerate(fields(Transaction), 100)})
    assert known.in_state(S.ONGOING, 50) == replace(known, state=S.ONGOING, updated_ms=50)
    changed = {"partitions": frozenset(), "started_ms": 0, "client_version": 0}
    assert known.in_state(S.EMPTY, 0, **changed) == replace(known, state=S.EMPTY, updated_ms=0, **changed)
