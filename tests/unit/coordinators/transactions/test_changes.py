"""Requests that wait for their transaction, and batches that are verified without a wait."""

from __future__ import annotations

import asyncio
from dataclasses import replace

import pytest

from raftkafka.coordinators.rules.transactions.decide import EPOCH_MAX
from raftkafka.coordinators.transactions.changes import CONCURRENT_WAIT_S, STORE_TIMEOUT_S
from raftkafka.model.api.transactions import AddPartitionsToTxn, EndTxn
from raftkafka.model.errors import ApiError, ErrorCode
from tests.unit.coordinators.transactions.shop import shop as shop  # noqa: PLC0414 - the fixture

E = ErrorCode


def add(shop, partition=0):
    return shop.shard.add(AddPartitionsToTxn(**shop.ids, topics=()), frozenset({("orders", partition)}))


def end(shop):
    return shop.shard.end(EndTxn(**shop.ids, committed=True, transaction_version=2))


def is_admitted(shop, *, epochs_ahead=0):
    producer = shop.producer_id, shop.epoch + epochs_ahead
    return shop.world.verifier.admit_at_once([shop.orders], shop.name, producer)


def hold_commits(shop, monkeypatch):
    """No record of the shard is committed until the test calls its entry in the result."""
    held = []
    monkeypatch.setattr(shop.shard.log, "append", lambda _, settle, **__: held.append(settle))
    return held


async def test_only_a_partition_of_the_open_transaction_is_admitted_at_once(shop):
    assert not is_admitted(shop)
    assert await add(shop, 1) is E.NONE
    assert not is_admitted(shop)
    assert await add(shop) is E.NONE
    assert not is_admitted(shop, epochs_ahead=1)
    shop.world.lease = False
    assert not is_admitted(shop)
    shop.world.lease = True
    assert is_admitted(shop)


async def test_no_batch_is_admitted_at_once_while_the_decision_is_stored(shop):
    await add(shop)
    ended = end(shop)
    assert not is_admitted(shop)
    await ended


async def test_a_verification_serves_only_its_own_request(shop):
    await add(shop)
    damaged = shop.row(0)
    damaged.records[-1] ^= 1
    assert await shop.send(damaged, adds=False) == [E.CORRUPT_MESSAGE]
    assert not shop.world.produce.producing._waits.queued
    with pytest.raises(ApiError, match="no open transaction"):
        shop.orders.log.producers.check_transaction(shop.producer_id, shop.epoch)


async def test_requests_of_one_id_are_decided_in_turn(shop):
    assert await asyncio.gather(*[add(shop, each) for each in range(3)]) == [E.NONE] * 3
    assert len(shop.shard.get(shop.name).partitions) == 3
    assert not shop.shard.waiting
    assert not shop.shard.timeouts.deadlines


async def test_waits_end_and_a_late_commit_still_takes_effect(shop, monkeypatch):
    held = hold_commits(shop, monkeypatch)
    first, second = add(shop), add(shop, 1)
    await asyncio.sleep(CONCURRENT_WAIT_S + 0.1)
    assert (first.done(), second.result()) == (False, E.CONCURRENT_TRANSACTIONS)
    assert not shop.shard.waiting
    await asyncio.sleep(STORE_TIMEOUT_S)
    assert first.result() is E.COORDINATOR_NOT_AVAILABLE
    held.pop()(E.NONE)
    assert shop.shard.get(shop.name).partitions == {("orders", 0)}


async def test_a_closed_shard_refuses_the_requests_that_wait(shop, monkeypatch):
    hold_commits(shop, monkeypatch)
    answers = add(shop), add(shop, 1)
    shop.world.transactions.stop()
    assert await asyncio.gather(*answers) == [E.NOT_COORDINATOR] * 2


async def test_a_request_without_a_new_producer_id_fails_alone(shop, monkeypatch):
    async def refuse():
        raise ApiError(E.COORDINATOR_LOAD_IN_PROGRESS, "no ids")

    await add(shop)
    shard, shop.epoch = shop.shard, EPOCH_MAX
    shard._transactions[shop.name] = replace(shard.get(shop.name), producer_epoch=EPOCH_MAX)
    with monkeypatch.context() as patch:
        patch.setattr(shard, "take_id", refuse)
        assert await end(shop) == (E.COORDINATOR_LOAD_IN_PROGRESS, None)
        with pytest.raises(ApiError, match="no ids"):
            await shard.begin("other", timeout_ms=1_000, asked=(-1, -1))
    assert (await end(shop))[0] is E.NONE


async def test_a_transaction_that_outgrows_a_batch_is_refused_as_in_kafka(shop, monkeypatch):
    with monkeypatch.context() as patch:
        patch.setattr(type(shop.shard.log), "batch_max_bytes", 70)
        assert await add(shop) is E.UNKNOWN_SERVER_ERROR
    assert await add(shop) is E.NONE
