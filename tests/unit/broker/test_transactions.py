"""Transactions within one broker: what is acknowledged takes effect, under every mix of protocol versions."""

from __future__ import annotations

import asyncio
from dataclasses import replace

import pytest

from raftkafka.broker.jobs.problems import node_problems
from raftkafka.broker.jobs.runner import GRACE_S
from raftkafka.coordinators.common.log import CoordinatorLog
from raftkafka.coordinators.rules.transactions.records import TransactionRecord
from raftkafka.coordinators.rules.transactions.transaction import TransactionState
from raftkafka.handlers.apis.transaction_reports import TransactionReports
from raftkafka.model.api.transactions import DescribeTransactions, ListTransactions
from raftkafka.model.context import RequestContext
from raftkafka.model.errors import ApiError, ErrorCode
from tests.unit.broker.pausing import STEP_MAX, largest_step, pause_often
from tests.unit.coordinators.transactions.shop import Shop, shop

__all__ = ["shop"]  # fixtures

E, S = ErrorCode, TransactionState


@pytest.mark.long
@pytest.mark.parametrize("adds", [True, False])
@pytest.mark.parametrize("version", [0, 2])
@pytest.mark.parametrize("commits", [True, False])
async def test_every_mix_of_versions_writes_the_marker(shop, adds, version, commits):
    assert adds or await shop.add() is E.NONE
    assert await shop.write(adds=adds) is E.NONE
    assert await shop.end(commits=commits, version=version) is E.NONE
    await shop.reaches(S.COMPLETE_COMMIT if commits else S.COMPLETE_ABORT)
    assert (shop.orders.last_stable_offset, len(shop.orders.log.aborted)) == (2, not commits)


@pytest.mark.parametrize("is_open", [True, False])
async def test_a_request_cannot_write_into_the_transaction_of_another_producer(shop, is_open):
    other = await Shop(shop.world, shop.orders, "other").init()
    assert await shop.write() is E.NONE
    assert not is_open or await other.write() is E.NONE
    end = shop.orders.log.log_end_offset
    assert await shop.send(shop.row(1), other.row(int(is_open))) == [E.INVALID_PRODUCER_ID_MAPPING] * 2
    assert shop.orders.log.log_end_offset == end
    assert await shop.send(shop.row(1), shop.row(2)) == [E.NONE] * 2


async def test_a_decision_of_release_0_2_0_is_finished(shop):
    """That release stored the transaction's version although the epoch had not risen."""
    await shop.write()
    shard = shop.shard
    decided = replace(shard.get("shop"), state=S.PREPARE_COMMIT, client_version=2)
    shard.log.append([TransactionRecord(transactional_id="shop", value=decided)], lambda _: None)
    shop.world.transactions.stop()
    shop.world.transactions.role_changed(shard.log.partition)
    await shop.world.until(lambda: shop.is_stable)
    assert not len(shop.orders.log.aborted)


@pytest.mark.parametrize("recovers", [True, False])
async def test_an_undelivered_marker_is_a_problem_until_it_arrives_or_the_coordinator_moves(shop, recovers):
    await shop.mark(coordinator_epoch=99)
    await shop.write()
    await shop.end()
    await asyncio.sleep(1)
    (problem,) = node_problems().current()
    assert str(problem.key) == "end of a transaction (shop)"
    assert "orders-0 refuses the marker" in problem.causes[0]
    if recovers:
        await shop.mark(coordinator_epoch=99)
    else:
        shop.world.transactions.stop()
    await asyncio.sleep(1)
    assert node_problems().current() == []


async def test_a_shard_that_cannot_load_is_a_problem_until_it_has_loaded(shop, monkeypatch):
    async def refuse(self, into):
        raise ApiError(E.OFFSET_OUT_OF_RANGE, "the log start has moved")

    partition = shop.shard.log.partition
    shop.world.transactions.stop()
    with monkeypatch.context() as patch:
        patch.setattr(CoordinatorLog, "load", refuse)
        shop.world.transactions.role_changed(partition)
        await asyncio.sleep(GRACE_S + 1)
        (problem,) = node_problems().current()
    assert (str(problem.key), problem.causes) == (
        f"loading of transactions ({partition})",
        ("the log start has moved",),
    )
    await asyncio.sleep(2)
    assert node_problems().current() == []
    assert shop.shard.get("shop") is not None


async def test_a_refused_marker_keeps_the_transaction_from_completing(shop, caplog):
    assert await shop.mark(coordinator_epoch=99) is E.NONE
    await shop.write()
    assert await shop.end() is E.NONE
    await asyncio.sleep(2)
    assert shop.shard.get("shop").state is S.PREPARE_COMMIT
    assert caplog.text.count("orders-0 refuses the marker with TRANSACTION_COORDINATOR_FENCED") == 1
    assert await shop.write() is E.CONCURRENT_TRANSACTIONS
    assert await shop.write(adds=False) is E.NOT_ENOUGH_REPLICAS, "older clients retry only this error"
    assert await shop.mark(coordinator_epoch=99) is E.NONE
    await shop.reaches(S.COMPLETE_COMMIT)


async def test_a_repeated_marker_does_not_end_the_next_transaction(shop, monkeypatch):
    await shop.write()
    await shop.end(version=0)
    await shop.reaches(S.COMPLETE_COMMIT)
    await shop.write(1)
    ended = []
    monkeypatch.setattr(shop.world.transactions.writer, "_on_marked", lambda *given, **_: ended.append(given))
    assert await shop.mark(number=1, coordinator_epoch=shop.shard.log.epoch) is E.NONE
    assert (shop.is_stable, ended) == (False, [])


async def test_a_marker_is_written_again_in_a_later_leader_epoch(shop):
    """Another leader may have truncated it in between."""
    world, orders = shop.world, shop.orders
    assert await shop.mark(number=7) is E.NONE
    before = orders.leader_epoch
    world.restart(1)
    await world.until(lambda: orders.is_leader and orders.leader_epoch > before)
    assert await shop.mark(number=7) is E.NONE
    assert orders.log.log_end_offset == 2


@pytest.mark.parametrize("adds", [True, False])
async def test_the_second_batch_does_not_open_the_transaction(shop, adds):
    if not adds:
        assert await shop.write(0, adds=False) is E.TRANSACTION_ABORTABLE
        await shop.add()
    assert [await shop.write(each, adds=adds) for each in (1, 0, 1)] == [E.OUT_OF_ORDER_SEQUENCE_NUMBER, E.NONE, E.NONE]


async def test_a_producer_aborts_after_the_timeout_and_goes_on(shop):
    await shop.write()
    await asyncio.sleep(60)
    await shop.reaches(S.COMPLETE_ABORT)
    assert await shop.write(1) is E.INVALID_PRODUCER_EPOCH
    assert await shop.end() is E.INVALID_TXN_STATE
    assert [await shop.end(commits=False), await shop.write(), await shop.end()] == [E.NONE] * 3


async def test_a_timeout_does_not_abort_what_was_committed_meanwhile(shop, monkeypatch):
    other = await Shop(shop.world, shop.orders, "other").init()
    await shop.write()
    await other.write()
    deadlines = shop.shard._deadlines
    monkeypatch.setattr(deadlines, "due", lambda: ["shop", "other"])
    assert await other.end() is E.NONE
    await asyncio.sleep(60)
    await shop.reaches(S.COMPLETE_ABORT)
    assert shop.shard.get("other").state is S.COMPLETE_COMMIT


async def test_replicas_forget_ended_transactions(shop):
    decided = shop.orders.log.producers.decided
    for _ in range(5):
        await shop.write()
        await shop.end()
    await shop.reaches(S.COMPLETE_COMMIT)
    assert len(decided) == 1, "on the leader"
    shop.orders.appender.high_watermark -= 1  # a follower learns of the last marker's commit later
    shop.orders.set_follower_watermark(shop.orders.log.log_end_offset)
    assert not decided, "on a follower"


async def test_a_leader_without_a_lease_sends_a_new_transaction_elsewhere(shop):
    """NOT_ENOUGH_REPLICAS would make the client retry here for ever."""
    shop.world.lease = False
    assert await shop.write() is E.NOT_LEADER_OR_FOLLOWER


@pytest.mark.long
async def test_transactions_that_time_out_together_are_aborted_in_slices(shop):
    many = [await Shop(shop.world, shop.orders, f"shop-{each}").init() for each in range(150)]
    await asyncio.gather(*[each.add() for each in many])
    pause_often()
    await asyncio.sleep(59.9)
    aborted = lambda: sum(each.state is S.COMPLETE_ABORT for each in shop.shard)  # noqa: E731
    assert await largest_step(aborted, len(many)) < STEP_MAX
    assert shop.orders.log.log_end_offset == len(many)


async def test_a_description_does_not_grow_with_how_often_a_transaction_is_named(shop, monkeypatch):
    monkeypatch.setattr("raftkafka.handlers.apis.transaction_reports.ANSWER_MAX_BYTES", 20)
    await shop.add()
    reports = TransactionReports(node_id=1, transactions=shop.world.transactions, clock=shop.world.clock)
    answer = reports.describe(None, DescribeTransactions(transactional_ids=("shop",) * 3))
    assert [each.error_code for each in answer.transactions] == [E.NONE, E.NONE, E.MESSAGE_TOO_LARGE]


async def test_a_coordinator_without_its_lease_does_not_claim_to_have_no_transactions(shop):
    reports = TransactionReports(node_id=1, transactions=shop.world.transactions, clock=shop.world.clock)
    context = RequestContext(listener="PLAINTEXT", client_address="test")
    assert len(reports.list_transactions(context, ListTransactions()).transactions) == 1
    shop.world.lease = False
    assert reports.list_transactions(context, ListTransactions()).error_code is E.COORDINATOR_LOAD_IN_PROGRESS
