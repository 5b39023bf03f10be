"""Transactions together with each way to read: each input has exactly one committed output."""

from __future__ import annotations

import asyncio
from contextlib import AsyncExitStack, aclosing, nullcontext, suppress
from contextvars import Context
from functools import partial

import pytest

from raftkafka.client import CommitUnknownError, Consumer, Producer, TopicPartition, TransactionAbortedError
from raftkafka.testing import Cluster
from tests.support.waiting import eventually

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


@pytest.mark.parametrize("turns_out", ["committed", "aborted"])
async def test_a_commit_whose_answer_is_late_counts_until_the_producer_gives_up(cluster, consumer, producer, turns_out):
    async def step() -> None:
        async with consumer.batch(30_000) as orders:
            await bill(producer, consumer, orders)

    async def is_committing() -> bool:
        return producer._transactions._undecided

    if turns_out == "committed":
        await cluster.delay("EndTxn", 30_000, times=1)
    else:
        await cluster.fail("EndTxn", "COORDINATOR_LOAD_IN_PROGRESS", times=None)
    billing = asyncio.create_task(step())
    await eventually(is_committing, "EndTxn is sent")
    if turns_out == "committed":
        await cluster.records("bills", at_least=3)
    billing.cancel()
    await asyncio.wait([billing])
    await cluster.heal()
    with pytest.raises(CommitUnknownError):
        await step()
    assert await consumer.position(FIRST) == 3
    if turns_out == "aborted":
        await cluster.fail("EndTxn", "TRANSACTION_ABORTABLE")
    with pytest.raises(CommitUnknownError) if turns_out == "aborted" else nullcontext():
        await producer.commit_transaction()
    async with Producer(cluster.bootstrap, transactional_id="billing") as successor:
        await bill_the_rest(successor, consumer)
    await assert_billed_once(cluster)


@pytest.mark.parametrize("awaits", [False, True])
async def test_the_abort_of_a_transaction_around_run_has_its_records_read_again(cluster, consumer, producer, awaits):
    async def handle(order) -> None:
        if order.offset == 3 and failures:
            consumer.seek(FIRST, 3)
            raise failures.pop()
        await producer.send_and_wait("bills", order.value) if awaits else producer.send("bills", order.value)
        if order.value == ORDERS[-1]:
            consumer.drain()

    failures = [KeyError()]
    for _ in range(2):
        with suppress(KeyError):
            async with producer.transaction() as transaction:
                await consumer.run(handle)
                await transaction.send_positions(consumer)
    await assert_billed_once(cluster)


@pytest.fixture(params=["run", "batch", "async for", "poll"])
def read(request, consumer):
    """`await read(handle)` passes lists of orders to `handle`, until the last order is done."""

    async def is_over() -> bool:
        return (await consumer.committed([FIRST]))[FIRST] is not None and await consumer.position(FIRST) == len(ORDERS)

    async def handle_and_drain(handle, order) -> None:
        await handle([order])
        if order.value == ORDERS[-1]:
            consumer.drain()

    async def read(handle) -> None:
        if request.param == "run":
            await consumer.run(partial(handle_and_drain, handle))
        elif request.param == "async for":
            async for order in consumer:
                await handle([order])
                if order.value == ORDERS[-1]:
                    break
        while request.param in ("batch", "poll") and not await is_over():
            if request.param == "poll":
                await handle((await consumer.poll(30_000))[FIRST])
                continue
            async with consumer.batch(30_000) as orders:
                await handle(orders)

    return read


@pytest.mark.parametrize(
    "then", ["goes on", "commits", "commits offsets", "sends only positions", "repeats", "repeats with offsets first"]
)
async def test_an_abort_that_the_receiver_catches_skips_nothing(cluster, consumer, producer, read, then):
    async def handle(orders) -> None:
        try:
            async with producer.transaction() as transaction:
                for order in orders:
                    producer.send("bills", order.value)
                await transaction.send_positions(consumer)
                if failures:
                    raise failures.pop()
        except KeyError:
            if then == "repeats":
                await bill(producer, consumer, orders)
            elif then == "repeats with offsets first":
                async with producer.transaction() as transaction:
                    await transaction.send_positions(consumer)
                    for order in orders:
                        producer.send("bills", order.value)
        else:
            return
        if then == "sends only positions":
            await bill(producer, consumer, [])
        elif "commits" in then:
            await consumer.commit({FIRST: orders[-1].offset + 1} if "offsets" in then else None)

    failures = [KeyError()]
    await read(handle)
    await assert_billed_once(cluster)


@pytest.mark.parametrize("repeats", [False, True, "in an except block"])
@pytest.mark.parametrize("collects_with", ["batch", "async for"])
async def test_the_abort_of_a_transaction_for_collected_records_skips_none(
    cluster, consumer, producer, collects_with, repeats
):
    orders = []
    while len(orders) < 4:
        if collects_with == "batch":
            async with consumer.batch(30_000, 2) as some:
                orders += some
        else:
            orders.append(await anext(consumer))
    async with producer.transaction() as transaction:
        producer.send("bills", orders[0].value)
        await transaction.abort()
    if repeats == "in an except block":
        try:
            raise KeyError
        except KeyError:
            await bill(producer, consumer, orders)
        if collects_with == "async for":
            await consumer.commit()
    elif repeats:
        await bill(producer, consumer, orders)
    async with consumer.batch(30_000, 1) as orders:
        await bill(producer, consumer, orders)
    await bill_the_rest(producer, consumer)
    await assert_billed_once(cluster)


async def test_a_transaction_in_a_finally_block_does_not_pass_the_records_of_an_abort(cluster, consumer, producer):
    with suppress(KeyError):
        async with consumer.batch(30_000) as orders:
            try:
                async with producer.transaction():
                    producer.send("bills", b"dropped")
                    raise KeyError
            finally:
                await bill(producer, consumer, orders[:1])
    assert (await consumer.position(FIRST), (await cluster.committed("billing")).get(FIRST, 0)) == (0, 0)


async def test_an_abort_does_not_go_behind_a_committed_transaction_without_offsets(consumer, producer):
    for aborts in (False, True):
        async with consumer.batch(30_000, 2), producer.transaction() as transaction:
            producer.send("bills", b"x")
            if aborts:
                await transaction.abort()
    assert await consumer.position(FIRST) == 2


async def test_a_transaction_has_the_offset_of_a_record_that_a_generator_has_passed_on(cluster, consumer, producer):
    async def each_order():
        async for order in consumer:
            yield order

    async with aclosing(each_order()) as orders:
        await bill(producer, consumer, [await asyncio.ensure_future(anext(orders))])
    assert (await cluster.committed("billing"))[FIRST] == 1


async def test_a_seek_skips_the_records_of_an_aborted_transaction(consumer, producer):
    async with consumer.batch(30_000), producer.transaction() as transaction:
        producer.send("bills", b"dropped")
        await transaction.abort()
        consumer.seek(FIRST, 3)
    assert await consumer.position(FIRST) == 3


@pytest.mark.parametrize("commit", ["at the end", "of positions", "of offsets"])
@pytest.mark.parametrize("is_committed", [False, True])
async def test_no_commit_passes_the_records_of_an_open_transaction(cluster, producer, commit, is_committed):
    async def copy_three() -> None:
        async with consumer.batch(30_000, 3) as orders:
            for order in orders:
                producer.send("bills", order.value)

    settings = {"auto_offset_reset": "earliest", "enable_auto_commit": commit == "at the end"}
    async with Consumer(cluster.bootstrap, group_id="billing", **settings) as consumer:
        consumer.subscribe(["orders"])
        async with producer.transaction():
            await copy_three()
        await consumer.commit()
        await producer.begin_transaction()
        await copy_three()
        if commit != "at the end":
            await consumer.commit({FIRST: 6} if commit == "of offsets" else None)
        assert (await cluster.committed("billing"))[FIRST] == 3
        if is_committed:
            await producer.commit_transaction()
    assert (await cluster.committed("billing"))[FIRST] == (6 if is_committed else 3)


async def test_the_abort_of_another_threads_transaction_has_the_records_read_again(cluster, consumer):
    async def bill_and_abort() -> None:
        async with Producer(cluster.bootstrap, transactional_id="thread") as own, own.transaction() as transaction:
            await own.send_and_wait("bills", b"dropped")
            await transaction.abort()

    async with consumer.batch(30_000):
        await asyncio.get_running_loop().run_in_executor(None, asyncio.run, bill_and_abort())
        await consumer.commit()
    assert (await consumer.position(FIRST), (await cluster.committed("billing"))[FIRST]) == (0, 0)


@pytest.mark.parametrize("is_aborted_first", [False, True])
async def test_an_unrelated_transaction_repeats_no_output(cluster, consumer, producer, is_aborted_first):
    async def serve_a_request() -> None:
        async with Producer(cluster.bootstrap, transactional_id="web") as own, own.transaction() as transaction:
            own.send("bills", b"dropped")
            has_sent.set()
            await may_abort.wait()
            await transaction.abort()

    has_sent, may_abort = asyncio.Event(), asyncio.Event()
    async with producer.transaction() as transaction:
        for is_first in (True, False):
            async with consumer.batch(30_000, 2) as orders:
                for order in orders:
                    producer.send("bills", order.value)
                if is_first:
                    serving = asyncio.create_task(serve_a_request(), context=Context())
                    await has_sent.wait()
        if is_aborted_first:
            may_abort.set()
            await serving
        await transaction.send_positions(consumer)
    assert (await cluster.committed("billing"))[FIRST] == 4
    may_abort.set()
    await serving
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


async def test_given_offsets_undo_the_rewind_of_a_failed_block(cluster, consumer, producer):
    try:
        async with consumer.batch(30_000) as orders:
            raise KeyError
    except KeyError:
        async with producer.transaction() as transaction:
            for order in orders:
                producer.send("bills", order.value)
            await transaction.send_offsets({FIRST: 3}, consumer)
    await bill_the_rest(producer, consumer)
    await assert_billed_once(cluster)


async def test_a_transaction_that_is_overtaken_does_not_unsettle_the_later_commit(cluster, consumer, producer):
    async with consumer.batch(30_000, 1):
        pass
    async with producer.transaction() as transaction:
        await transaction.send_positions(consumer)
        with suppress(KeyError):
            async with consumer.batch(30_000, 2):
                await consumer.commit()
                await producer.commit_transaction()
                raise KeyError
    assert (await consumer.position(FIRST), (await cluster.committed("billing"))[FIRST]) == (3, 3)


@pytest.mark.parametrize(("has_sent", "position"), [(True, 0), (False, 1)])
async def test_an_abort_in_a_handler_rewinds_only_the_other_handlers_that_have_sent_in_it(
    cluster, consumer, producer, has_sent, position
):
    async def handle(order) -> None:
        if order.partition == 1:
            await is_open.wait()
            if has_sent:
                producer.send("bills", b"of the other handler")
            is_done.set()
            return
        async with producer.transaction() as transaction:
            await producer.partitions_for("bills")
            producer.send("bills", order.value)
            is_open.set()
            await is_done.wait()
            consumer.seek(FIRST, order.offset)
            consumer.drain()
            await transaction.abort()

    is_open, is_done = asyncio.Event(), asyncio.Event()
    async with Producer(cluster.bootstrap) as shop:
        await shop.send_and_wait("orders", b"x", partition=1)
    await consumer.run(handle, concurrency=2)
    assert await consumer.position(TopicPartition("orders", 1)) == position
