"""A hold defers commits and nothing else, and ends by itself (O11)."""

import asyncio

from raftkafka.coordinators.rules.transactions.transaction import Transaction, TransactionState
from raftkafka.coordinators.transactions.backup_hold import CommitHold

LONG_S = 3_600


def stored(state=TransactionState.PREPARE_COMMIT):
    return Transaction(transactional_id="x", producer_id=1, producer_epoch=0, timeout_ms=1, updated_ms=0, state=state)


async def test_only_the_decision_and_the_completion_of_a_commit_wait():
    hold, resumed = CommitHold(), []

    def deferred():
        return {it for it in TransactionState if hold.defers(stored(it), lambda it=it: resumed.append(it))}

    assert not deferred()
    hold.begin(LONG_S)
    assert deferred() == {TransactionState.PREPARE_COMMIT, TransactionState.COMPLETE_COMMIT}
    assert not resumed
    assert hold.end()
    assert not deferred()
    assert not hold.end()
    assert sorted(resumed) == sorted([TransactionState.PREPARE_COMMIT, TransactionState.COMPLETE_COMMIT])


async def test_a_hold_that_has_ended_by_itself_says_so():
    hold, resumed = CommitHold(), asyncio.Event()
    hold.begin(0)
    assert hold.defers(stored(), resumed.set)
    await resumed.wait()
    assert not hold.end()


async def test_a_new_hold_ends_the_old_one_and_has_its_own_limit():
    hold, resumed = CommitHold(), asyncio.Event()
    hold.begin(0)
    hold.defers(stored(), resumed.set)
    hold.begin(LONG_S)
    assert resumed.is_set()
    await asyncio.sleep(0.001)
    assert hold.end()
