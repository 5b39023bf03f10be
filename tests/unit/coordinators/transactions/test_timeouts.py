"""An open transaction is aborted at its timeout, and neither earlier nor after its producer has ended it."""

from __future__ import annotations

import asyncio
import weakref

import pytest

from raftkafka.broker.jobs.task_kinds import TaskKind
from raftkafka.coordinators.rules.transactions.decide import EPOCH_MAX
from raftkafka.coordinators.rules.transactions.transaction import TransactionState
from raftkafka.coordinators.transactions import timeouts
from raftkafka.coordinators.transactions.timeouts import AGAIN_S, Deadlines
from raftkafka.model.errors import ApiError, ErrorCode
from tests.unit.coordinators.transactions.shards import NOW_MS, settled, transaction
from tests.unit.coordinators.transactions.shards import coordinator as coordinator  # noqa: PLC0414 - the fixture

E, S = ErrorCode, TransactionState


async def test_deadlines_ring_in_their_order_and_again_while_one_is_overdue(failed_tasks):
    time, rung = asyncio.get_running_loop().time, []
    began = time()
    deadlines = Deadlines(lambda: rung.append((round(time() - began, 3), deadlines.due())))

    def note(name, timeout_s, state=S.ONGOING):
        deadlines.note(transaction(name, state, timeout_ms=timeout_s * 1_000), NOW_MS)

    for name, timeout_s in (("late", 8), ("ended", 1), ("first", 2), ("second", 4)):
        note(name, timeout_s)
    note("ended", 1, S.PREPARE_COMMIT)
    await asyncio.sleep(2.25)
    assert [deadlines.is_due(each) for each in ("first", "second", "ended")] == [True, False, False]
    note("first", 2, S.PREPARE_ABORT)
    note("second", 4)  # a further partition does not extend the timeout
    await asyncio.sleep(1.875)
    assert rung == [(2, ["first"]), (2 + AGAIN_S, ["first"]), (4, ["second"])]
    deadlines.stop()
    await asyncio.sleep(10)
    assert (len(rung), deadlines.due(), failed_tasks) == (3, [], [])


async def test_a_deadline_is_due_from_its_very_moment_and_rings_once_per_retry():
    rung = []
    deadlines = Deadlines(lambda: rung.append(None))
    deadlines.note(transaction("later", timeout_ms=100), NOW_MS)
    deadlines.note(transaction(timeout_ms=0), NOW_MS)
    assert (deadlines.is_due("shop"), deadlines.due()) == (True, ["shop"])
    await asyncio.sleep(2.75 * AGAIN_S)
    deadlines.stop()
    freed = weakref.ref(deadlines)
    del deadlines
    assert (len(rung), freed()) == (3, None)


async def test_a_new_coordinator_aborts_each_transaction_when_its_time_is_over(coordinator):
    """The wall clock stands still here. The stored times must still show the timeout."""
    await coordinator.load(transaction("older", started_ms=NOW_MS - 6_000), transaction())
    for seconds, aborted in ((3.9, []), (0.4, ["older"]), (5.6, ["older"]), (0.4, ["older", "shop"])):
        await asyncio.sleep(seconds)
        assert [each.name for each in coordinator.markers] == aborted
    decided = coordinator.log.appended[0].value
    assert (decided.state, decided.producer_epoch, decided.updated_ms) == (S.PREPARE_ABORT, 5, NOW_MS + 4_000)


@pytest.mark.parametrize("epoch", [4, EPOCH_MAX])
@pytest.mark.parametrize("obstacle", ["no lease", "loading", "refused"])
async def test_an_abort_is_made_up_for_when_it_becomes_possible(coordinator, epoch, obstacle):
    await coordinator.load(transaction(producer_epoch=epoch))
    coordinator.log.is_led = obstacle != "no lease"
    coordinator.shard.is_loaded = obstacle != "loading"
    if obstacle == "refused":
        coordinator.log.code, coordinator.id_error = E.NOT_COORDINATOR, ApiError(E.COORDINATOR_LOAD_IN_PROGRESS)
    await asyncio.sleep(10.5)
    assert coordinator.state() is S.ONGOING
    coordinator.log.is_led = coordinator.shard.is_loaded = True
    coordinator.log.code, coordinator.id_error = E.NONE, None
    await asyncio.sleep(0.5)
    ended = coordinator.shard.get("shop")
    assert ended.state is S.COMPLETE_ABORT
    assert (ended.producer_id, ended.producer_epoch) == ((7, 5) if epoch == 4 else (9, 0))


async def test_a_timeout_does_not_overwrite_a_commit_that_is_being_stored(coordinator):
    await coordinator.load(transaction(timeout_ms=1_000))
    coordinator.log.code = None
    coordinator.end()
    await asyncio.sleep(2)
    coordinator.log.release()
    await asyncio.sleep(1)
    assert [each.value.state for each in coordinator.log.appended] == [S.PREPARE_COMMIT, S.COMPLETE_COMMIT]


@pytest.mark.parametrize("meanwhile", [None, "committed", "no lease", "closed"])
async def test_aborts_are_stored_a_few_at_a_time_and_each_is_checked_in_its_turn(coordinator, monkeypatch, meanwhile):
    monkeypatch.setattr(timeouts, "ABORTS_MAX", 1)
    await coordinator.load(transaction("first"), transaction())
    log, log.code = coordinator.log, None
    await asyncio.sleep(11)
    assert [each.transactional_id for each in log.appended] == ["first"]
    first, log.code = log.held.pop(), E.NONE
    log.is_led = meanwhile != "no lease"
    if meanwhile == "committed":
        await coordinator.end()
        await settled()
    if meanwhile == "closed":
        coordinator.shard.close()
    log.held.append(first)
    log.release()
    await settled()
    assert coordinator.state() is {None: S.COMPLETE_ABORT, "committed": S.COMPLETE_COMMIT}.get(meanwhile, S.ONGOING)


async def test_an_abort_that_raises_does_not_keep_the_others_open(coordinator, monkeypatch, failed_tasks):
    def abort(known, **more):
        return plain(known, **more) if known.transactional_id == "shop" else 1 / 0

    plain = timeouts.decide.abort
    monkeypatch.setattr(timeouts.decide, "abort", abort)
    await coordinator.load(transaction("broken"), transaction())
    await asyncio.sleep(10.5)
    assert (coordinator.state(), set(failed_tasks)) == (S.COMPLETE_ABORT, {TaskKind.TRANSACTION_TIMEOUTS})
    failed_tasks.clear()


async def test_a_pass_that_raises_is_followed_by_another(coordinator, monkeypatch, failed_tasks):
    await coordinator.load(transaction())
    with monkeypatch.context() as patch:
        patch.setattr(timeouts.Aborts, "run", lambda _: 1 / 0)
        await asyncio.sleep(10.3)
    await asyncio.sleep(AGAIN_S)
    assert (coordinator.state(), set(failed_tasks)) == (S.COMPLETE_ABORT, {TaskKind.TRANSACTION_TIMEOUTS})
    failed_tasks.clear()
