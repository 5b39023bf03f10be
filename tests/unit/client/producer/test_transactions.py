"""Transactions on the client's side: what reaches the coordinator, and what the application is told."""

from __future__ import annotations

import asyncio
import gc
from random import Random

import pytest

from raftkafka.client import (
    ApiError,
    CommitUnknownError,
    FatalProducerError,
    Producer,
    ProducerFencedError,
    TransactionAbortedError,
    TransactionStateError,
)
from raftkafka.client.types import NotRunningError
from raftkafka.coordinators.rules.transactions import decide
from raftkafka.model.api.groups import KEY_TYPE_TRANSACTION, Coordinator, FindCoordinator, FindCoordinatorResponse
from raftkafka.model.api.produce import Produce, ProduceResponse
from raftkafka.model.api.producers import InitProducerId, InitProducerIdResponse
from raftkafka.model.api.transactions import EndTxn, EndTxnResponse
from raftkafka.model.errors import ConfigurationError, ErrorCode
from raftkafka.record.header import iter_headers


class Transactions:
    """Node 1 coordinates "shop" by the broker's rules. `faults` apply to the next EndTxn requests.

    "lost": the request is executed and the connection breaks. An error code: it is returned and nothing is done.
    """

    def __init__(self, cluster) -> None:
        self.cluster = cluster
        self.known = None
        self.faults: list[str | ErrorCode] = []
        self.ends: list[tuple[int, bool]] = []
        """The epoch and requested outcome of each EndTxn."""
        self.outcomes: list[bool] = []
        self.refuse_produce: ErrorCode | None = None
        cluster.script = self

    def __call__(self, node, request):
        if isinstance(request, FindCoordinator):
            assert request.key_type == KEY_TYPE_TRANSACTION
            return FindCoordinatorResponse(coordinators=(Coordinator(key="shop", node_id=1, host="b1", port=9092),))
        if isinstance(request, InitProducerId):
            return self.begin(request)
        if isinstance(request, EndTxn):
            return self.end(request)
        return self.produce(request) if isinstance(request, Produce) else NotImplemented

    def begin(self, request):
        for _ in range(3):
            decision = decide.begin(
                self.known,
                transactional_id="shop",
                timeout_ms=request.transaction_timeout_ms,
                new_id=41,
                asked=(request.producer_id, request.producer_epoch),
                now_ms=0,
            )
            self.store(decision)
            if decision.error is not ErrorCode.CONCURRENT_TRANSACTIONS:
                return InitProducerIdResponse(
                    producer_id=self.known.producer_id, producer_epoch=self.known.producer_epoch
                )
        raise AssertionError("the transaction does not end")

    def end(self, request):
        self.ends.append((request.producer_epoch, request.committed))
        fault = self.faults.pop(0) if self.faults else None
        if isinstance(fault, ErrorCode):
            return EndTxnResponse(error_code=fault)
        decision = decide.end(
            self.known,
            producer_id=request.producer_id,
            epoch=request.producer_epoch,
            commits=request.committed,
            now_ms=0,
            raises_epoch=request.transaction_version == 2,
        )
        if decision.store is not None:
            self.outcomes.append(request.committed)
        self.store(decision)
        if fault == "lost":
            for channel in list(self.cluster.channels):
                channel.abort()
            return None
        if decision.error is not ErrorCode.NONE:
            return EndTxnResponse(error_code=decision.error)
        return EndTxnResponse(producer_id=self.known.producer_id, producer_epoch=self.known.producer_epoch)

    def produce(self, request):
        assert request.transactional_id == "shop"
        if self.refuse_produce is not None:
            return ProduceResponse(
                partitions=tuple(self.cluster.refuse(each, self.refuse_produce) for each in request.partitions)
            )
        for part in request.partitions:
            for _, header in iter_headers(part.records):
                assert header.is_transactional
                decision = decide.add(
                    self.known,
                    producer_id=header.producer_id,
                    epoch=header.producer_epoch,
                    partitions=frozenset({(part.topic_id, part.partition)}),
                    now_ms=0,
                    client_version=2,
                )
                self.store(decision)
                if decision.error is ErrorCode.NONE:
                    producers = self.cluster.partition(part.topic_id, part.partition).producers
                    producers.allow(header.producer_id, header.producer_epoch)
        return NotImplemented

    def store(self, decision) -> None:
        if decision.store is not None:
            self.known = decision.store
            if self.known.state.is_decided:
                self.known = decide.completed(self.known, now_ms=0)


@pytest.fixture
def coordinator(cluster) -> Transactions:
    cluster.add_topic("t", 1, 2)
    return Transactions(cluster)


def producer_of(cluster, **settings) -> Producer:
    return Producer(
        "b1:9092,b2:9092",
        connect=cluster.connect,
        random=Random(1),
        **{"transactional_id": "shop", "retry_backoff_ms": 1, "retry_backoff_max_ms": 2, **settings},
    )


async def send(producer, *values, then=None):
    async with producer.transaction():
        for value in values:
            producer.send("t", value, partition=0)
        if then is not None:
            raise then


async def test_each_transaction_has_an_epoch_whose_sequences_begin_at_0(cluster, coordinator):
    async with producer_of(cluster) as producer:
        async with producer.transaction():
            for partition in (0, 1, 0):
                await producer.send_and_wait("t", b"x", partition=partition)
        await send(producer, b"y", b"z")
        async with producer.transaction():
            await (await producer.send_batch("t", [b"1", b"2"], partition=0))
    assert cluster.numbers == [[(41, 0, 0)], [(41, 0, 0)], [(41, 0, 1)], [(41, 1, 0)], [(41, 2, 0)]]
    assert coordinator.ends == [(0, True), (1, True), (2, True)]


@pytest.mark.long
async def test_an_exception_aborts_and_goes_on(cluster, coordinator, caplog):
    async with producer_of(cluster, linger_ms=60_000) as producer:
        await producer.begin_transaction()
        sent = producer.send("t", b"sent", partition=0)
        await producer.flush()
        assert sent.done()
        waits = producer.send("t", b"waits", partition=0)
        producer.send("t", b"ignored", partition=1)
        await producer.abort_transaction()
        with pytest.raises(TransactionAbortedError, match="the application has aborted"):
            await waits
        with pytest.raises(KeyError):
            await send(producer, b"waits", then=KeyError())
        await send(producer, b"next")
    assert coordinator.outcomes == [False, True]
    assert cluster.topics["t"][0].values() == [b"sent", b"next"]
    del waits
    gc.collect()
    assert not caplog.records, "a future that the application ignores is no reason for a warning"


async def test_an_empty_transaction_costs_no_request(cluster, coordinator):
    async with producer_of(cluster) as producer:
        await send(producer)
        with pytest.raises(KeyError):
            await send(producer, then=KeyError())
        await send(producer, b"x")
    assert coordinator.ends == [(0, True)]


async def test_an_answer_that_is_lost_is_asked_for_again(cluster, coordinator):
    coordinator.faults = ["lost", ErrorCode.COORDINATOR_LOAD_IN_PROGRESS, ErrorCode.NOT_COORDINATOR, "lost"]
    async with producer_of(cluster) as producer:
        await send(producer, b"x")
        await send(producer, b"y")
    assert coordinator.ends == [(0, True)] * 5 + [(1, True)]
    assert coordinator.outcomes == [True, True]


async def test_an_outcome_that_is_not_known_is_told_and_can_be_asked_for(cluster, coordinator):
    coordinator.faults = ["lost", *[ErrorCode.COORDINATOR_NOT_AVAILABLE] * 10_000]
    async with producer_of(cluster, delivery_timeout_ms=200) as producer:
        with pytest.raises(CommitUnknownError, match="commit_transaction"):
            await send(producer, b"x")
        with pytest.raises(CommitUnknownError):
            await producer.begin_transaction()
        with pytest.raises(CommitUnknownError):
            await producer.commit_transaction()
        coordinator.faults.clear()
        await producer.commit_transaction()
        await send(producer, b"y")
    assert coordinator.outcomes == [True, True]


async def test_a_commit_that_is_refused_as_abortable_is_followed_by_an_abort(cluster, coordinator):
    coordinator.faults = [ErrorCode.TRANSACTION_ABORTABLE]
    async with producer_of(cluster) as producer:
        with pytest.raises(TransactionAbortedError):
            await send(producer, b"x")
        await send(producer, b"y")
    assert coordinator.outcomes == [False, True]


@pytest.mark.parametrize("is_told_between", [False, True])
async def test_a_refusal_after_a_lost_answer_leaves_the_outcome_unknown(cluster, coordinator, is_told_between):
    later = [ErrorCode.COORDINATOR_NOT_AVAILABLE] * 10_000 if is_told_between else []
    coordinator.faults = ["lost", *later, ErrorCode.PRODUCER_FENCED]
    async with producer_of(cluster, delivery_timeout_ms=200) as producer:
        with pytest.raises(CommitUnknownError, match="asks again" if is_told_between else "may have succeeded"):
            await send(producer, b"x")
        coordinator.faults = [ErrorCode.PRODUCER_FENCED]
        for _ in range(2):
            with pytest.raises(CommitUnknownError, match="may have succeeded"):
                await producer.commit_transaction()
        with pytest.raises(ProducerFencedError):
            await send(producer, b"y")


@pytest.mark.parametrize(
    ("code", "told"),
    [
        (ErrorCode.TRANSACTION_ABORTABLE, TransactionAbortedError),
        (ErrorCode.INVALID_TXN_STATE, TransactionAbortedError),
        (ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER, TransactionAbortedError),
        (ErrorCode.TOPIC_AUTHORIZATION_FAILED, TransactionAbortedError),
        (ErrorCode.INVALID_PRODUCER_EPOCH, ProducerFencedError),
        (ErrorCode.PRODUCER_FENCED, ProducerFencedError),
        (ErrorCode.TRANSACTIONAL_ID_AUTHORIZATION_FAILED, FatalProducerError),
        (ErrorCode.INVALID_PRODUCER_ID_MAPPING, FatalProducerError),
    ],
)
async def test_a_refused_record_ends_the_transaction(cluster, coordinator, code, told):
    async with producer_of(cluster) as producer:
        await send(producer, b"before")
        coordinator.refuse_produce = code
        with pytest.raises(told) as refused:
            await send(producer, b"x", b"y")
        assert refused.value.code is code
        coordinator.refuse_produce = None
        if told is TransactionAbortedError:
            await send(producer, b"after")
        else:
            with pytest.raises(told):
                await send(producer, b"after")
    again = told is TransactionAbortedError
    assert coordinator.outcomes == ([True, False, True] if again else [True])
    assert cluster.topics["t"][0].values() == [b"before", b"after"][: 1 + again]


async def test_after_a_failure_the_block_learns_of_it_at_its_next_record(cluster, coordinator):
    async with producer_of(cluster) as producer:
        await producer.begin_transaction()
        await producer.send_and_wait("t", b"x", partition=0)
        coordinator.refuse_produce = ErrorCode.INVALID_RECORD
        with pytest.raises(TransactionAbortedError):
            await producer.send_and_wait("t", b"refused", partition=0)
        for partition in (0, 1, None):
            with pytest.raises(TransactionAbortedError):
                producer.send("t", b"y", partition=partition)
        with pytest.raises(TransactionAbortedError):
            await producer.commit_transaction()


async def test_retriable_refusals_are_repeated(cluster, coordinator):
    coordinator.refuse_produce = ErrorCode.NOT_ENOUGH_REPLICAS
    async with producer_of(cluster) as producer:
        await producer.begin_transaction()
        future = producer.send("t", b"x", partition=0)
        await asyncio.sleep(0.02)
        coordinator.refuse_produce = None
        await future
        await producer.commit_transaction()
    assert coordinator.outcomes == [True]


async def test_a_record_without_a_topic_aborts_the_transaction(cluster, coordinator):
    async with producer_of(cluster, allow_auto_create_topics=False, max_block_ms=50) as producer:
        await producer.begin_transaction()
        producer.send("missing", b"x")
        with pytest.raises(TransactionAbortedError, match="topic 'missing' cannot be used"):
            await producer.commit_transaction()


async def test_a_record_that_waits_for_its_topic_never_joins_the_next_transaction(cluster, coordinator):
    async with producer_of(cluster) as producer:
        await producer.begin_transaction()
        producer.send("soon", b"aborted")
        await producer.abort_transaction()
        await producer.begin_transaction()
        cluster.add_topic("soon", 1)
        await producer.send_and_wait("soon", b"kept")
        await producer.commit_transaction()
    assert cluster.topics["soon"][0].values() == [b"kept"]


async def test_a_failing_partitioner_aborts_the_transaction(cluster, coordinator):
    def fails(key, count):
        raise ValueError("no such customer")

    async with producer_of(cluster, partitioner=fails) as producer:
        await producer.begin_transaction()
        future = producer.send("t", b"x", key=b"k")
        with pytest.raises(TransactionAbortedError, match="no such customer"):
            await producer.commit_transaction()
        with pytest.raises(ValueError, match="no such customer"):
            await future


async def test_a_record_that_waits_for_room_does_not_slip_into_the_next_transaction(cluster, coordinator):
    async with producer_of(cluster, buffer_memory=2_000, linger_ms=60_000) as producer:
        await producer.begin_transaction()
        producer.send("t", b"x" * 1_500, partition=0)
        late = asyncio.create_task(producer.send_and_wait("t", b"y" * 1_500, partition=0))
        await asyncio.sleep(0)
        await producer.abort_transaction()
        await producer.begin_transaction()
        with pytest.raises((TransactionStateError, TransactionAbortedError)):
            await late
        await producer.commit_transaction()
    assert cluster.topics["t"][0].values() == []


async def test_the_wrong_order_is_refused(cluster, coordinator):
    async with producer_of(cluster) as producer:
        await producer.partitions_for("t")
        for partition in (0, None):
            with pytest.raises(TransactionStateError, match="no transaction is open"):
                producer.send("t", b"x", partition=partition)
        with pytest.raises(TransactionStateError):
            await producer.send_and_wait("t", b"x")
        with pytest.raises(TransactionStateError):
            await producer.send_batch("t", [b"x"])
        with pytest.raises(TransactionStateError):
            await producer.commit_transaction()
        async with producer.transaction():
            producer.send("t", b"x", partition=0)
            with pytest.raises(TransactionStateError, match="one at a time"):
                await send(producer)
        with pytest.raises(TransactionStateError):
            producer.send("t", b"x", partition=0)
    with pytest.raises(NotRunningError):
        producer.transaction()
    assert cluster.topics["t"][0].values() == [b"x"]


async def test_a_producer_without_a_transactional_id_has_no_transactions(cluster):
    async with producer_of(cluster, transactional_id=None) as producer:
        with pytest.raises(ConfigurationError, match="transactional_id"):
            producer.transaction()


@pytest.mark.parametrize(
    "settings",
    [
        {"transactional_id": ""},
        {"transaction_timeout_ms": 0},
        {"acks": 1},
        {"enable_idempotence": False},
        {"max_in_flight_requests_per_connection": 6},
    ],
)
def test_settings_that_contradict_transactions_are_refused(cluster, settings):
    with pytest.raises(ConfigurationError, match="transaction"):
        producer_of(cluster, **settings)


async def test_an_abort_without_an_answer_is_made_up_for_before_the_next_transaction(cluster, coordinator, monkeypatch):
    monkeypatch.setattr("raftkafka.client.producer.transactions.ABORT_PATIENCE_S", 0.05)
    coordinator.faults = [ErrorCode.COORDINATOR_NOT_AVAILABLE] * 10_000
    async with producer_of(cluster) as producer:
        await producer.begin_transaction()
        await producer.send_and_wait("t", b"x", partition=0)
        await producer.abort_transaction()
        assert coordinator.outcomes == []
        coordinator.faults.clear()
        await send(producer, b"y")
    assert coordinator.outcomes == [False, True]


async def test_a_closed_producer_leaves_no_transaction_open(cluster, coordinator):
    async with producer_of(cluster) as producer:
        await producer.begin_transaction()
        await producer.send_and_wait("t", b"x", partition=0)
    assert coordinator.outcomes == [False]


async def test_a_cancelled_commit_can_be_asked_for(cluster, coordinator):
    async with producer_of(cluster) as producer:
        await producer.begin_transaction()
        await producer.send_and_wait("t", b"x", partition=0)
        coordinator.faults = [ErrorCode.COORDINATOR_NOT_AVAILABLE] * 10_000
        with pytest.raises(TimeoutError):
            async with asyncio.timeout(0.05):
                await producer.commit_transaction()
        coordinator.faults.clear()
        await producer.commit_transaction()
    assert coordinator.outcomes == [True]


async def test_producers_of_an_earlier_life_are_fenced(cluster, coordinator):
    async with producer_of(cluster) as first, producer_of(cluster) as second:
        await first.begin_transaction()
        await first.send_and_wait("t", b"lost", partition=0)
        await second.init_transactions()
        assert coordinator.outcomes == []
        assert coordinator.known.state.told == "Empty"
        with pytest.raises(ProducerFencedError, match="transaction_timeout_ms"):
            await first.commit_transaction()
        with pytest.raises(ApiError):
            await first.init_transactions()
        await send(second, b"kept")
