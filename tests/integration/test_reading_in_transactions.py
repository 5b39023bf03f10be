"""Transactions together with `poll`, `run` and `batch`: each input has exactly one committed output."""

from __future__ import annotations

import asyncio
from contextlib import AsyncExitStack, suppress

import pytest

from raftkafka.client import CommitUnknownError, Consumer, Producer, TopicPartition, TransactionAbortedError
from raftkafka.testing import Cluster

pytestmark = pytest.mark.integration

ORDERS = [b"%d" % number for number in range(6)]
FIRST = TopicPartition("orders", 0)


@pytest.fixture
async def cluster():
    async with Cluster(topics={"orders": 2, "bills": 1}) as made:
        async with Producer(made.bootstrap) as shop:
            await (await shop.send_batch("orders", ORDERS, partition=0))
        yield made


@pytest.fixture
async def consumer(cluster):
    settings = {"enable_auto_commit": False, "auto_offset_reset": "earliest", "max_poll_records": 3}
    async with Consumer(cluster.bootstrap, group_id="billing", **settings) as made:
        made.subscribe(["orders"])
        yield made


@pytest.fixture
async def producer(cluster):
    async with Producer(cluster.bootstrap, transactional_id="billing") as made:
        yield made


async def bill(producer, consumer, orders) -> None:
    async with producer.transaction() as transaction:
        for order in orders:
            producer.send("bills", order.value)
        await transaction.send_positions(consumer)


async def bill_the_rest(producer, consumer) -> None:
    while await consumer.position(FIRST) < len(ORDERS):
        async with consumer.batch() as orders:
            await bill(producer, consumer, orders)


async def assert_billed_once(cluster) -> None:
    bills = await cluster.records("bills", at_least=len(ORDERS))
    assert ([each.value for each in bills], (await cluster.committed("billing"))[FIRST]) == (ORDERS, len(ORDERS))


@pytest.mark.parametrize("read", ["poll", "batch", "run"])
async def test_an_exception_after_the_commit_repeats_nothing(cluster, consumer, producer, read):
    async def bill_and_fail(*orders) -> None:
        await bill(producer, consumer, orders)
        raise KeyError

    async def step() -> None:
        if read == "poll":
            await bill_and_fail(*(await consumer.poll(30_000))[FIRST])
        elif read == "run":
            await consumer.run(bill_and_fail)
        else:
            async with consumer.batch(30_000) as orders:
                await bill_and_fail(*orders)

    with pytest.raises(KeyError):
        await step()
    await bill_the_rest(producer, consumer)
    await assert_billed_once(cluster)


@pytest.mark.parametrize("outer", ["batch", "transaction"])
@pytest.mark.parametrize("api", ["Produce", "TxnOffsetCommit", "EndTxn"])
async def test_the_batch_of_an_aborted_transaction_is_read_again(cluster, consumer, producer, outer, api):
    async def step() -> None:
        if outer == "batch":
            async with consumer.batch(30_000) as orders:
                await bill(producer, consumer, orders)
            return
        async with producer.transaction() as transaction:
            async with consumer.batch(30_000) as orders:
                for order in orders:
                    producer.send("bills", order.value)
            await transaction.send_positions(consumer)

    await cluster.fail(api, "TRANSACTION_ABORTABLE", topic="bills" if api == "Produce" else None)
    with pytest.raises(TransactionAbortedError):
        await step()
    await step()
    await step()
    await assert_billed_once(cluster)


async def test_a_commit_that_is_confirmed_after_the_block_has_failed_moves_the_consumer_on(cluster, consumer, producer):
    await cluster.delay("EndTxn", 30_000, times=1)
    with suppress(TimeoutError):
        async with consumer.batch(30_000) as orders:
            billing = asyncio.create_task(bill(producer, consumer, orders))
            await cluster.records("bills", at_least=3)
            billing.cancel()
            await asyncio.wait([billing])
            raise TimeoutError
    await cluster.heal()
    assert await consumer.position(FIRST) == 0
    with pytest.raises(CommitUnknownError):
        await producer.begin_transaction()
    await producer.commit_transaction()
    await bill_the_rest(producer, consumer)
    await assert_billed_once(cluster)


async def test_the_transaction_of_a_handler_leaves_the_partition_of_another_handler_alone(cluster, consumer):
    """The first handler chooses its offsets while the second has a later one in a transaction."""

    async def handle(order) -> None:
        await both_run.wait()
        async with producers[order.partition].transaction() as transaction:
            if order.partition == 0:
                await has_sent.wait()
            await transaction.send_positions(consumer)
            has_sent.set()
            await both_run.wait()
        consumer.drain()

    both_run, has_sent = asyncio.Barrier(2), asyncio.Event()
    async with AsyncExitStack() as stack:
        shop, *producers = [
            await stack.enter_async_context(Producer(cluster.bootstrap, transactional_id=name))
            for name in (None, "a", "b")
        ]
        await shop.send_and_wait("orders", b"x", partition=1)
        await consumer.run(handle, concurrency=2)
    assert [each.offset for each in (await consumer.committed(consumer.assignment())).values()] == [1, 1]
