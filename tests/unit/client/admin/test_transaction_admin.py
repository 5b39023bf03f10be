"""Transaction administration, with scripted broker responses."""

from __future__ import annotations

from random import Random

import pytest

from raftkafka.client import AbortTransactionSpec, Admin, ApiError, TopicPartition
from raftkafka.client.connection.connection import RequestTimedOutError
from raftkafka.model.api.groups import KEY_TYPE_TRANSACTION, Coordinator, FindCoordinator, FindCoordinatorResponse
from raftkafka.model.api.producers import (
    ActiveProducer,
    DescribeProducers,
    DescribeProducersResponse,
    InitProducerId,
    InitProducerIdResponse,
    PartitionProducers,
)
from raftkafka.model.api.transactions import (
    DescribedTransaction,
    DescribeTransactions,
    DescribeTransactionsResponse,
    ListedTransaction,
    ListTransactions,
    ListTransactionsResponse,
    TxnMarkerResult,
    TxnTopic,
    WriteTxnMarkers,
    WriteTxnMarkersResponse,
)
from raftkafka.model.errors import ErrorCode

T0 = TopicPartition("t", 0)
SPEC = AbortTransactionSpec(topic_partition=T0, producer_id=7, producer_epoch=2)


class Brokers:
    """The responses in `answers[kind]` are returned in order; the last one repeats."""

    def __init__(self, cluster) -> None:
        self.cluster, self.coordinator = cluster, 2
        self.answers: dict[type, list] = {}
        self.asked: list = []
        cluster.add_topic("t", 3)
        cluster.script = self.answer

    def answer(self, node, request):
        if isinstance(request, FindCoordinator):
            assert request.key_type == KEY_TYPE_TRANSACTION
            place = Coordinator(key=request.coordinator_keys[0], node_id=self.coordinator, host="b2", port=9092)
            return FindCoordinatorResponse(coordinators=(place,))
        answers = self.answers.get(type(request))
        if answers is None:
            return NotImplemented
        self.asked.append((node, request))
        answer = answers.pop(0) if len(answers) > 1 else answers[0]
        return answer(node, request) if callable(answer) else answer


@pytest.fixture
def brokers(cluster):
    return Brokers(cluster)


@pytest.fixture
async def admin(cluster, brokers):
    async with Admin("b1:9092", connect=cluster.connect, random=Random(1), default_api_timeout_ms=3_000) as admin:
        yield admin


async def test_every_coordinator_adds_its_transactions_to_the_list(admin, brokers):
    def of(node, _):
        row = ListedTransaction(transactional_id=f"shop-{4 - node}", producer_id=node, transaction_state="Ongoing")
        return ListTransactionsResponse(transactions=(row,))

    loading = ListTransactionsResponse(error_code=ErrorCode.COORDINATOR_LOAD_IN_PROGRESS)
    brokers.answers[ListTransactions] = [loading, of]
    found = await admin.list_transactions(states=["Ongoing"], producer_ids=[1, 2, 3], duration_ms=5)
    assert [(each.transactional_id, each.coordinator_id, each.producer_id) for each in found] == [
        ("shop-1", 3, 3),
        ("shop-2", 2, 2),
        ("shop-3", 1, 1),
    ]
    assert brokers.asked[0][1] == ListTransactions(
        state_filters=("Ongoing",), producer_id_filters=(1, 2, 3), duration_filter_ms=5
    )
    assert [each.transactional_id for each in await admin.list_transactions(transactional_id_pattern=".*-[13]")] == [
        "shop-1",
        "shop-3",
    ]
    assert await admin.list_transactions(transactional_id_pattern="shop") == [], "the pattern is for the whole id"
    with pytest.raises(ValueError, match="not a valid regular expression"):
        await admin.list_transactions(transactional_id_pattern="(")


async def test_an_unknown_state_is_refused_rather_than_an_empty_list(admin, brokers):
    brokers.answers[ListTransactions] = [ListTransactionsResponse(unknown_state_filters=("Bad",))]
    with pytest.raises(ApiError, match="no transaction can be in the state Bad"):
        await admin.list_transactions(states=["Bad"])


async def test_a_transaction_is_described_by_its_coordinator_wherever_it_moves(admin, brokers):
    def described(code=ErrorCode.NONE):
        found = DescribedTransaction(
            transactional_id="shop",
            error_code=code,
            transaction_state="Ongoing",
            transaction_timeout_ms=60_000,
            transaction_start_time_ms=5,
            producer_id=7,
            producer_epoch=2,
            topics=(TxnTopic(name="t", partitions=(0, 1)),),
        )
        return DescribeTransactionsResponse(transactions=(found,))

    def moves(_, __):
        brokers.coordinator = 3
        return described(ErrorCode.NOT_COORDINATOR)

    brokers.answers[DescribeTransactions] = [moves, described()]
    found = (await admin.describe_transactions(["shop"]))["shop"]
    assert [node for node, _ in brokers.asked] == [2, 3]
    assert (found.coordinator_id, found.state, found.transaction_start_time_ms) == (3, "Ongoing", 5)
    assert found.topic_partitions == (T0, TopicPartition("t", 1))
    brokers.answers[DescribeTransactions] = [described(ErrorCode.TRANSACTIONAL_ID_NOT_FOUND)]
    with pytest.raises(ApiError, match="there is no transactional id 'shop'"):
        await admin.describe_transactions(["shop"])


async def test_fencing_waits_until_the_open_transaction_is_aborted(admin, brokers):
    concurrent = InitProducerIdResponse(error_code=ErrorCode.CONCURRENT_TRANSACTIONS)
    brokers.answers[InitProducerId] = [concurrent, InitProducerIdResponse(producer_id=7, producer_epoch=4)]
    fenced = (await admin.fence_producers(["shop"]))["shop"]
    assert (fenced.producer_id, fenced.producer_epoch) == (7, 4)


async def test_producers_are_described_by_the_leader_or_by_a_replica(admin, brokers):
    def answer(code=ErrorCode.NONE):
        return lambda _, request: DescribeProducersResponse(
            partitions=tuple(
                PartitionProducers(
                    topic_id=each.topic_id,
                    partition=each.partition,
                    error_code=code,
                    active_producers=(ActiveProducer(producer_id=7, producer_epoch=2, current_txn_start_offset=9),),
                )
                for each in request.partitions
            )
        )

    brokers.answers[DescribeProducers] = [answer()]
    (found,) = (await admin.describe_producers([T0]))[T0]
    assert found.current_txn_start_offset == 9
    await admin.describe_producers([T0], broker_id=1)
    assert [node for node, _ in brokers.asked] == [3, 1]
    brokers.answers[DescribeProducers] = [answer(ErrorCode.NOT_LEADER_OR_FOLLOWER)]
    with pytest.raises(ApiError, match="broker 1 has no replica"):
        await admin.describe_producers([T0], broker_id=1)
    with pytest.raises(ApiError, match="there is no broker 9"):
        await admin.describe_producers([T0], broker_id=9)


def marked(code):
    return WriteTxnMarkersResponse(markers=(TxnMarkerResult(error_codes=(code,)),))


async def test_a_hanging_transaction_is_aborted_by_a_marker_of_an_operator(admin, brokers):
    """A broker that is no longer the leader has written nothing, so the client asks the new leader."""
    brokers.answers[WriteTxnMarkers] = [marked(ErrorCode.NOT_LEADER_OR_FOLLOWER), marked(ErrorCode.NONE)]
    await admin.abort_transaction(SPEC)
    assert len(brokers.asked) == 2
    node, request = brokers.asked[-1]
    (marker,) = request.markers
    assert (node, marker.producer_id, marker.producer_epoch, marker.committed, marker.number) == (3, 7, 2, False, -1)
    assert marker.coordinator_epoch == 0, "the producer has no marker there yet"
    brokers.answers[WriteTxnMarkers] = [marked(ErrorCode.INVALID_PRODUCER_EPOCH)]
    with pytest.raises(ApiError, match="INVALID_PRODUCER_EPOCH"):
        await admin.abort_transaction(SPEC)


async def test_a_marker_whose_answer_is_lost_is_not_sent_again(admin, brokers):
    """A second marker could end the producer's next transaction."""
    brokers.answers[WriteTxnMarkers] = [RequestTimedOutError("no answer in time")]
    with pytest.raises(ApiError, match="the outcome is unknown"):
        await admin.abort_transaction(SPEC)
    assert len(brokers.asked) == 1
