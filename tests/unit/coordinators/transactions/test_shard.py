"""A shard serves what its log has committed, finishes each decision once, and forgets only idle ids."""

from __future__ import annotations

import asyncio
import contextvars
import gc
import weakref

import pytest

from raftkafka.broker.jobs import background
from raftkafka.broker.jobs.problems import node_problems
from raftkafka.broker.jobs.runner import GRACE_S
from raftkafka.broker.jobs.task_kinds import TaskKind
from raftkafka.coordinators.rules.transactions.decide import EPOCH_MAX
from raftkafka.coordinators.rules.transactions.records import TransactionRecord
from raftkafka.coordinators.rules.transactions.transaction import TransactionState
from raftkafka.coordinators.transactions import shard
from raftkafka.coordinators.transactions.changes import CONCURRENT_WAIT_S, STORE_TIMEOUT_S, wake
from raftkafka.model.errors import ErrorCode
from raftkafka.model.slices import FEW_ROWS, PAUSE
from tests.unit.coordinators.transactions.shards import EXPIRATION_MS, NOW_MS, Coordinator, settled, transaction
from tests.unit.coordinators.transactions.shards import coordinator as coordinator  # noqa: PLC0414 - the fixture

E, S = ErrorCode, TransactionState


def fail_once(monkeypatch, failing):
    """The first task of this kind raises when it has ended, or after a second."""
    left = [failing]

    async def attempt(kind, work):
        if kind not in left:
            return await work()
        left.clear()
        async with asyncio.timeout(1):
            await work()
        raise RuntimeError

    monkeypatch.setattr(background, "attempt", attempt)


# Loading


@pytest.mark.parametrize("obstacle", [None, "not committed", "closed", "damaged"])
async def test_only_a_committed_and_sound_log_is_loaded(coordinator, obstacle):
    coordinator.shard.start()
    await settled()
    assert not coordinator.shard.is_loaded
    coordinator.log.is_damaged = obstacle == "damaged"
    if obstacle == "closed":
        coordinator.shard.close()
    coordinator.log.commit_earlier_records(E.NOT_LEADER_OR_FOLLOWER if obstacle == "not committed" else E.NONE)
    await settled()
    assert coordinator.shard.is_loaded == (obstacle is None)


async def test_a_new_coordinator_finishes_the_decided_transactions_and_no_others(coordinator):
    await coordinator.load(*[transaction(each.name, each, client_version=2) for each in S])
    sent = [(each.state, each.coordinator_epoch, each.raises_epoch) for each in coordinator.markers]
    assert sent == [(S.PREPARE_COMMIT, 3, False), (S.PREPARE_ABORT, 3, False)]
    completed = {S.PREPARE_COMMIT: S.COMPLETE_COMMIT, S.PREPARE_ABORT: S.COMPLETE_ABORT}
    assert [coordinator.state(each.name) for each in S] == [completed.get(each, each) for each in S]


async def test_a_load_that_restarts_sends_no_outcome_twice(coordinator, monkeypatch, failed_tasks):
    fail_once(monkeypatch, TaskKind.TRANSACTION_LOAD)
    coordinator.delivery.clear()
    await coordinator.load(transaction(state=S.PREPARE_COMMIT))
    await asyncio.sleep(2)
    assert failed_tasks.pop() is TaskKind.TRANSACTION_LOAD
    assert len(coordinator.markers) == 1


async def test_a_transaction_that_raises_holds_up_neither_the_load_nor_the_sweep(
    coordinator, monkeypatch, failed_tasks
):
    monkeypatch.setattr("raftkafka.coordinators.transactions.timeouts.left_ms", lambda *_, **__: 1 / 0)
    monkeypatch.setattr(shard.decide, "is_expired", lambda known, **_: known.state is S.EMPTY or 1 / 0)
    await coordinator.load(transaction(), transaction("idle", S.EMPTY))
    coordinator.shard.sweep()
    await settled()
    assert [each.transactional_id for each in coordinator.shard] == ["shop"]
    assert failed_tasks == [TaskKind.TRANSACTION_TIMEOUTS, TaskKind.TRANSACTION_EXPIRY]
    failed_tasks.clear()


async def test_a_closed_shard_is_freed_at_once_although_a_transaction_is_open():
    coordinator = Coordinator()
    await coordinator.load(transaction())
    freed = weakref.ref(coordinator.shard)
    coordinator.shard.close()
    del coordinator.shard, coordinator.log.commit_earlier_records
    assert freed() is None


async def test_an_answered_init_producer_id_leaves_no_cycle_that_holds_the_shard():
    coordinator = Coordinator()
    await coordinator.load()
    freed = weakref.ref(coordinator.shard)
    gc.disable()
    try:
        assert (await coordinator.begin())[0] is E.NONE
        coordinator.shard.close()
        await settled()
        del coordinator.shard, coordinator.log.commit_earlier_records
        assert freed() is None
    finally:
        gc.enable()


# Requests


async def test_a_full_shard_refuses_only_new_ids(coordinator, monkeypatch):
    monkeypatch.setattr(shard, "TRANSACTIONS_MAX", 2)
    await coordinator.load()
    codes = [(await coordinator.begin(name))[0] for name in ("a", "b", "c", "a")]
    assert codes == [E.NONE, E.NONE, E.COORDINATOR_NOT_AVAILABLE, E.NONE]


async def test_a_producer_is_not_fenced_by_its_own_earlier_request(coordinator):
    await coordinator.load()
    late_id, take_id = asyncio.Future(), coordinator.shard.take_id
    coordinator.shard.take_id = lambda: late_id
    abandoned = coordinator.begin()
    await settled()
    coordinator.shard.take_id = take_id
    code, made = await coordinator.begin()
    late_id.set_result(10)
    assert (code, await abandoned) == (E.NONE, (E.CONCURRENT_TRANSACTIONS, None))
    assert coordinator.shard.get("shop") == made


async def test_a_zombie_that_asks_last_is_fenced_and_only_delays_its_successor(coordinator):
    await coordinator.load(transaction())
    coordinator.delivery.clear()
    successor = coordinator.begin()
    await settled()
    zombie = coordinator.begin(asked=(7, 4))
    await settled()
    coordinator.delivery.set()
    assert [(await each)[0] for each in (zombie, successor)] == [E.PRODUCER_FENCED, E.CONCURRENT_TRANSACTIONS]
    code, made = await coordinator.begin()
    assert (code, made.producer_epoch) == (E.NONE, 6)


async def test_a_decision_that_is_not_committed_has_no_effect(coordinator):
    await coordinator.load(transaction())
    coordinator.log.code = E.COORDINATOR_NOT_AVAILABLE
    assert (await coordinator.end())[0] is E.COORDINATOR_NOT_AVAILABLE
    assert (await coordinator.begin())[0] is E.COORDINATOR_NOT_AVAILABLE
    assert (coordinator.shard.get("shop"), coordinator.markers) == (transaction(), [])
    assert len(coordinator.log.appended) == 2


async def test_a_closed_shard_appends_nothing_and_admits_no_batch(coordinator):
    await coordinator.load(transaction())
    asked = "shop", (7, 4), frozenset({("orders", 0)})
    assert coordinator.shard.has(*asked)
    early = coordinator.end()
    coordinator.shard.close()
    assert (await early)[0] is E.NOT_COORDINATOR
    assert await coordinator.add(partition=0) is E.NOT_COORDINATOR
    assert not coordinator.shard.has(*asked)
    assert not coordinator.log.appended


@pytest.mark.parametrize("code", [E.NONE, E.NOT_COORDINATOR])
async def test_an_addition_in_flight_admits_batches_only_for_the_stored_partitions(coordinator, code):
    def admitted():
        return [each for each in (0, 1) if coordinator.shard.has("shop", (7, 4), frozenset({("orders", each)}))]

    await coordinator.load(transaction())
    coordinator.log.code = None
    added = coordinator.add(partition=1)
    await settled()
    assert admitted() == [0]
    coordinator.log.release(code)
    assert (await added, admitted()) == (code, [0, 1] if code is E.NONE else [0])


@pytest.mark.parametrize("ending", ["end", "begin"])
async def test_a_record_in_flight_that_ends_the_transaction_admits_no_batch(coordinator, ending):
    await coordinator.load(transaction())
    coordinator.log.code = None
    ended = getattr(coordinator, ending)()
    await settled()
    assert coordinator.state() is S.ONGOING
    assert not coordinator.shard.has("shop", (7, 4), frozenset({("orders", 0)}))
    coordinator.log.release()
    await ended


async def test_a_closed_shard_leaves_all_decisions_to_its_successor(coordinator):
    coordinator.delivery.clear()
    await coordinator.load(transaction("earlier", S.PREPARE_COMMIT), transaction())
    coordinator.log.code = None
    coordinator.end()
    waiting = [coordinator.add("earlier"), coordinator.add()]
    await settled()
    coordinator.shard.close()
    await settled()
    assert [each.result() for each in waiting] == [E.NOT_COORDINATOR] * 2
    coordinator.log.release()
    coordinator.delivery.set()
    await settled()
    assert [each.name for each in coordinator.markers] == ["earlier"]
    assert [each.value.state for each in coordinator.log.appended] == [S.PREPARE_COMMIT]


async def test_a_new_producer_gets_its_epoch_once_the_open_transaction_is_aborted(coordinator):
    await coordinator.load(transaction())
    coordinator.delivery.clear()
    begun = coordinator.begin()
    await settled()
    assert (begun.done(), coordinator.state()) == (False, S.PREPARE_ABORT)
    coordinator.delivery.set()
    code, made = await begun
    assert (code, made.state, made.producer_epoch) == (E.NONE, S.EMPTY, 6)


async def test_each_request_waits_for_the_previous_transaction_for_its_own_second(coordinator):
    await coordinator.load(transaction())
    coordinator.delivery.clear()
    first = coordinator.begin()
    await asyncio.sleep(CONCURRENT_WAIT_S / 2)
    second = coordinator.add(epoch=5)
    assert await first == (E.CONCURRENT_TRANSACTIONS, None)
    assert not second.done()
    coordinator.delivery.set()
    assert await second is E.NONE


async def test_a_request_that_has_waited_is_answered_once(coordinator):
    await coordinator.load(transaction(timeout_ms=60_000))
    assert await asyncio.gather(coordinator.add(), coordinator.add()) == [E.NONE] * 2
    coordinator.log.code = None
    assert await coordinator.add(partition=2) is E.COORDINATOR_NOT_AVAILABLE
    following = coordinator.add(partition=2)
    coordinator.log.release()
    assert await following is E.NONE
    assert len(coordinator.shard.get("shop").partitions) == 3
    await asyncio.sleep(STORE_TIMEOUT_S)  # no timer of theirs may fail later


async def test_a_request_that_expires_while_others_are_woken_is_not_decided(coordinator):
    coordinator.delivery.clear()
    await coordinator.load(transaction(state=S.PREPARE_COMMIT))
    answers = [coordinator.add() for _ in range(FEW_ROWS + 1)]
    changes = coordinator.shard.waiting.pop("shop")
    last = list(changes)[-1]
    context = contextvars.copy_context()
    context.run(PAUSE.set, lambda: last.answer.done() or last.expire())
    context.run(wake, coordinator.shard, changes)
    coordinator.delivery.set()
    assert await asyncio.gather(*answers) == [E.NONE] * FEW_ROWS + [E.CONCURRENT_TRANSACTIONS]


async def test_a_failure_while_deciding_reaches_only_its_request(coordinator, monkeypatch):
    await coordinator.load(transaction(producer_epoch=EPOCH_MAX))
    coordinator.id_error = KeyError()
    with pytest.raises(KeyError):
        await coordinator.end(epoch=EPOCH_MAX, version=2)
    coordinator.id_error = asyncio.CancelledError()
    ended = coordinator.end(epoch=EPOCH_MAX, version=2)
    await settled()
    assert ended.cancelled()
    monkeypatch.setattr(shard.decide, "add", lambda *_, **__: 1 / 0)
    with pytest.raises(ZeroDivisionError):
        await coordinator.add()
    assert (await coordinator.end(epoch=EPOCH_MAX))[0] is E.NONE


# Finishing


async def test_markers_are_numbered_and_raise_the_epoch_only_if_the_end_did(coordinator):
    await coordinator.load(transaction("old"), transaction("new"))
    await coordinator.end("old", version=1)
    await coordinator.end("new", version=2)
    await settled()
    old, new = coordinator.markers
    assert 0 <= old.number < new.number
    assert (old.raises_epoch, new.raises_epoch) == (False, True)
    assert [each.producer_epoch for each in coordinator.shard] == [4, 5]


async def test_a_backup_learns_of_a_commit_exactly_while_its_markers_are_written(coordinator):
    await coordinator.load(transaction(), transaction("aborted"))
    coordinator.delivery.clear()
    await asyncio.gather(coordinator.end(), coordinator.end("aborted", commits=False))
    assert coordinator.shard.committing == {"shop": 7}
    coordinator.delivery.set()
    await settled()
    assert coordinator.shard.committing == {}


async def test_a_hold_delays_a_stored_commit_but_no_refusal(coordinator):
    await coordinator.load(transaction())
    coordinator.hold.begin(5)
    coordinator.log.code = E.NOT_COORDINATOR
    refused = coordinator.end()
    await settled()
    assert refused.result()[0] is E.NOT_COORDINATOR
    coordinator.log.code = E.NONE
    ended = coordinator.end()
    await settled()
    assert (ended.done(), coordinator.state(), coordinator.markers) == (False, S.ONGOING, [])
    coordinator.hold.end()
    assert (await ended)[0] is E.NONE


async def test_a_completion_is_repeated_each_second_until_it_is_stored(coordinator):
    coordinator.log.code = E.NOT_COORDINATOR
    await coordinator.load(transaction(state=S.PREPARE_COMMIT))
    await asyncio.sleep(GRACE_S + 0.5)
    assert len(coordinator.log.appended) == GRACE_S + 1
    (problem,) = node_problems().current(TaskKind.TRANSACTION_END)
    assert "cannot store that the transaction is complete" in problem.causes[0]
    coordinator.log.code = E.NONE
    await asyncio.sleep(1)
    assert (coordinator.state(), len(coordinator.markers), node_problems().current()) == (S.COMPLETE_COMMIT, 1, [])


@pytest.mark.parametrize(("code", "markers"), [(E.NONE, 1), (E.NOT_COORDINATOR, 2)])
async def test_an_end_that_restarts_sends_markers_only_if_it_has_not_completed(
    coordinator, monkeypatch, failed_tasks, code, markers
):
    """Another marker could end the producer's next transaction (I10)."""
    fail_once(monkeypatch, TaskKind.TRANSACTION_END)
    coordinator.log.code = None
    await coordinator.load(transaction(state=S.PREPARE_COMMIT))
    await asyncio.sleep(3)
    assert failed_tasks.pop() is TaskKind.TRANSACTION_END
    assert len(coordinator.markers) == 1
    coordinator.log.release(code)
    await asyncio.sleep(3)
    assert len(coordinator.markers) == markers


# Expiry


async def test_only_ids_without_a_transaction_expire_and_their_records_are_deleted(coordinator):
    coordinator.delivery.clear()
    await coordinator.load(*[transaction(each.name, each) for each in S])
    coordinator.now_ms = NOW_MS + EXPIRATION_MS - 1
    coordinator.shard.sweep()
    assert not coordinator.log.appended
    coordinator.now_ms += 1
    coordinator.shard.sweep()
    await settled()
    kept = [S.ONGOING, S.PREPARE_COMMIT, S.PREPARE_ABORT]
    assert [each.state for each in coordinator.shard] == kept
    tombstones = [TransactionRecord(transactional_id=each.name, value=None) for each in S if each not in kept]
    assert coordinator.log.appended == tombstones


@pytest.mark.parametrize("obstacle", ["closed", "no lease", "loading", "in use"])
async def test_no_id_expires_unless_the_shard_knows_its_latest_state(coordinator, obstacle):
    await coordinator.load(transaction(state=S.EMPTY, updated_ms=0))
    coordinator.log.is_led = obstacle != "no lease"
    coordinator.shard.is_loaded = obstacle != "loading"
    if obstacle == "closed":
        coordinator.shard.close()
    if obstacle == "in use":
        coordinator.add()
    coordinator.shard.sweep()
    await settled()
    assert all(each.value is not None for each in coordinator.log.appended)


@pytest.mark.parametrize(("code", "answer"), [(E.NONE, E.INVALID_PRODUCER_ID_MAPPING), (E.NOT_COORDINATOR, E.NONE)])
async def test_a_request_waits_for_the_outcome_of_an_expiry(coordinator, code, answer):
    await coordinator.load(transaction(state=S.EMPTY, updated_ms=0))
    coordinator.log.code = None
    coordinator.shard.sweep()
    added = coordinator.add()
    await settled()
    assert len(coordinator.log.appended) == 1
    coordinator.log.release(code)
    coordinator.log.code = E.NONE
    assert await added is answer
