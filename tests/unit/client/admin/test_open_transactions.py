"""Finding hanging transactions and what blocks a partition, using a fake admin client."""

from __future__ import annotations

from types import SimpleNamespace

import pytest

from raftkafka.client import ApiError, TopicPartition
from raftkafka.client.admin.open_transactions import holder_document, holding_back, open_transactions, why_held
from raftkafka.client.admin.transaction_types import TransactionDescription, TransactionListing
from raftkafka.model.api.producers import ActiveProducer
from raftkafka.model.errors import ErrorCode

T0, T1 = TopicPartition("t", 0), TopicPartition("t", 1)
AT = 1_700_000_000_000


def producer(number: int, start: int, *, at: int = AT) -> ActiveProducer:
    return ActiveProducer(producer_id=number, producer_epoch=1, current_txn_start_offset=start, last_timestamp=at)


class FakeAdmin:
    """`looks` holds the partitions' producers for each successive request; the last entry repeats."""

    def __init__(self, *looks, transactions=(), leader: int = 1) -> None:
        self.looks, self.leader = list(looks), leader
        self.transactions = {name: (number, described) for name, number, described in transactions}

    async def describe_producers(self, partitions, *, broker_id=None):
        look = self.looks.pop(0) if len(self.looks) > 1 else self.looks[0]
        return {each: look.get(each, ()) for each in partitions}

    async def known_topics(self, names):
        return [SimpleNamespace(partitions=[SimpleNamespace(partition=4, leader_id=self.leader)])]

    async def list_transactions(self, *, producer_ids):
        return [
            TransactionListing(transactional_id=name, coordinator_id=1, producer_id=number, state="Ongoing")
            for name, (number, _) in self.transactions.items()
            if number in producer_ids
        ]

    async def describe_transactions(self, names):
        found = {name: self.transactions[name][1] for name in names}
        if None in found.values():
            raise ApiError(ErrorCode.TRANSACTIONAL_ID_NOT_FOUND, "expired")
        return found


def described(*partitions: TopicPartition, state: str = "Ongoing") -> TransactionDescription:
    return TransactionDescription(
        coordinator_id=2,
        state=state,
        producer_id=1,
        producer_epoch=1,
        transaction_timeout_ms=60_000,
        transaction_start_time_ms=AT,
        topic_partitions=partitions,
    )


async def test_only_what_no_coordinator_will_end_is_hanging():
    look = {T0: (producer(1, 5), producer(2, 3), producer(3, -1)), T1: (producer(1, 9), producer(4, 1))}
    admin = FakeAdmin(look, transactions=[("known", 1, described(T0)), ("expired", 4, None)])
    found = await open_transactions(admin, [T0, T1])
    assert [(each.topic_partition, each.start_offset, each.is_hanging) for each in found] == [
        (T0, 3, True),  # no coordinator knows the producer
        (T0, 5, False),
        (T1, 1, True),  # the id has expired meanwhile
        (T1, 9, True),  # the producer's transaction does not include this partition
    ]


async def test_a_transaction_of_a_hidden_id_is_not_judged():
    admin = FakeAdmin({T0: (producer(1, 5),)}, transactions=[("", 1, None)])
    found = await holding_back(admin, T0)
    assert found is not None
    assert (found.is_hanging, holder_document(found)["hanging"]) == (False, None)
    (text,) = why_held(found)
    assert text.endswith("Its details need DESCRIBE on its transactional id.")


async def test_a_transaction_that_ends_meanwhile_is_no_finding():
    admin = FakeAdmin({T0: (producer(1, 5),)}, {T0: (producer(1, -1),)})
    assert await open_transactions(admin, [T0]) == []


async def test_recent_transactions_are_left_out():
    admin = FakeAdmin({T0: (producer(1, 5), producer(2, 7, at=AT - 1))})
    assert [each.start_offset for each in await open_transactions(admin, [T0], written_before_ms=AT)] == [7]


async def test_nothing_is_called_hanging_while_a_coordinator_is_missing():
    with pytest.raises(ApiError, match="__transaction_state-4 has no leader"):
        await open_transactions(FakeAdmin({T0: (producer(1, 5),)}, leader=-1), [T0])


async def test_the_first_open_offset_is_what_consumers_wait_for():
    admin = FakeAdmin({T0: (producer(1, 5), producer(2, 7))}, transactions=[("shop", 1, described(T0))])
    found = await holding_back(admin, T0)
    assert found is not None
    assert list(why_held(found)) == [
        (
            "Consumers with read_committed wait at offset 5: the transaction of shop (producer 1) has been open since 2023-11-14 22:13:20 UTC and times out at "
            "2023-11-14 22:14:20 UTC."
        ),
        "To end it now: rk transaction abort shop",
    ]
    assert holder_document(found)["times_out"] == AT + 60_000
    assert await holding_back(FakeAdmin({}), T0) is None


async def test_a_hanging_transaction_and_a_decided_one_are_told_apart():
    hanging = await holding_back(FakeAdmin({T0: (producer(1, 5),)}), T0)
    assert hanging is not None
    text, advice = why_held(hanging)
    assert "No coordinator knows it" in text
    assert advice == "To end it: rk transaction abort --partition t-0 --start-offset 5"
    assert holder_document(hanging)["transactional_id"] is None
    known = [("shop", 1, described(T0, state="PrepareCommit"))]
    decided = await holding_back(FakeAdmin({T0: (producer(1, 5),)}, transactions=known), T0)
    assert decided is not None
    (text,) = why_held(decided)
    assert text.endswith("is decided, and coordinator 2 is writing the outcome to its partitions.")
