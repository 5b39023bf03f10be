"""A transaction's end returns only when each of its partitions has confirmed the marker or is gone."""

from __future__ import annotations

import asyncio
from dataclasses import replace
from types import SimpleNamespace

import pytest

from raftkafka.broker.jobs import background
from raftkafka.broker.jobs.problems import node_problems
from raftkafka.broker.jobs.runner import GRACE_S
from raftkafka.broker.jobs.task_kinds import TaskKind
from raftkafka.coordinators.rules.transactions.transaction import TransactionState
from raftkafka.coordinators.transactions import marker_writing
from raftkafka.coordinators.transactions.marker_writing import RETRY_S, MarkerSender
from raftkafka.model.api.transactions import MarkedPartition, TxnMarker, TxnMarkerResult, WriteTxnMarkersResponse
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.ids import NO_NODE
from raftkafka.ports.peer import PeerUnavailableError
from tests.unit.coordinators.transactions.shards import settled, transaction

E, S = ErrorCode, TransactionState


class Leaders:
    """The image, the peers and the writer of node 1. `of` has the leader of each partition of `orders`.

    `answer(marker, partition)` returns a code or raises. `asked` has the node and the markers of each request.
    """

    def __init__(self):
        self.of, self.asked, self.answer, self.local_s = [1, 2, 2], [], lambda *_: E.NONE, 0
        store = SimpleNamespace(image=self)
        self.sender = MarkerSender(node_id=1, store=store, peers=self, writer=self, timeout_s=2)

    def topic_by_name(self, name):
        return SimpleNamespace(topic_id=b"o" * 16, partitions=self.of) if name == "orders" else None

    def partition(self, key):
        return SimpleNamespace(leader=self.of[key.partition], leader_epoch=10 + key.partition)

    async def write(self, request):
        await asyncio.sleep(self.local_s)
        return await self.request("local", request)

    async def request(self, node, request, **_):
        self.asked.append((node, request.markers))
        rows = [[self.answer(marker, each.partition) for each in marker.partitions] for marker in request.markers]
        return WriteTxnMarkersResponse(markers=tuple([TxnMarkerResult(error_codes=tuple(each)) for each in rows]))

    def end(self, *indexes, state=S.PREPARE_COMMIT, number=5, raises_epoch=False, others=()):
        places = frozenset([*[("orders", each) for each in indexes], *others])
        decided = replace(transaction(state=state), partitions=places)

        def work():
            return self.sender.end(decided, coordinator_epoch=3, number=number, raises_epoch=raises_epoch)

        return background.start(TaskKind.TRANSACTION_END, work, of=number)

    def rows(self):
        return [(node, [each.partition for it in markers for each in it.partitions]) for node, markers in self.asked]


@pytest.fixture
async def leaders(failed_tasks):
    yield Leaders()
    await settled()
    assert not failed_tasks


def causes():
    return [each.causes[0] for each in node_problems().current(TaskKind.TRANSACTION_END)]


@pytest.mark.parametrize(("state", "version"), [(S.PREPARE_COMMIT, 0), (S.PREPARE_ABORT, 2)])
async def test_each_leader_gets_one_marker_with_its_partitions(leaders, state, version):
    ending = leaders.end(0, 1, 2, state=state, raises_epoch=version == 2)
    await settled()
    assert (ending.done(), node_problems().failures) == (True, {})
    ids = {"producer_id": 7, "producer_epoch": 4, "coordinator_epoch": 3, "number": 5, "transaction_version": version}
    places = tuple([MarkedPartition(topic_id=b"o" * 16, partition=at, leader_epoch=10 + at) for at in range(3)])
    assert dict(leaders.asked) == {
        "local": (TxnMarker(**ids, committed=state is S.PREPARE_COMMIT, partitions=places[:1]),),
        2: (TxnMarker(**ids, committed=state is S.PREPARE_COMMIT, partitions=places[1:]),),
    }


async def test_partitions_that_do_not_exist_need_no_marker(leaders):
    await asyncio.wait_for(leaders.end(2, 3, others=[("deleted", 0)]), 1)
    assert leaders.rows() == [(2, [2])]


async def test_only_the_missing_marker_is_repeated_and_follows_the_leader(leaders):
    leaders.answer = lambda _, partition: E.NOT_LEADER_OR_FOLLOWER if partition == 2 else E.NONE
    ending = leaders.end(1, 2)
    await asyncio.sleep(1.5 * RETRY_S)
    assert (ending.done(), causes()) == (False, [])
    leaders.of[2], leaders.answer = 3, lambda *_: E.NONE
    await ending
    assert leaders.rows() == [(2, [1, 2]), (2, [2]), (3, [2])]


@pytest.mark.parametrize("error", [TimeoutError(), PeerUnavailableError(""), ApiError(E.NOT_CONTROLLER), KeyError()])
async def test_a_request_that_fails_is_repeated(leaders, failed_tasks, error):
    def answer(*_):
        leaders.answer = lambda *_: E.NONE
        raise error

    leaders.answer = answer
    await asyncio.wait_for(leaders.end(1), 1)
    assert leaders.rows() == [(2, [1])] * 2
    assert failed_tasks == [TaskKind.MARKERS] * isinstance(error, KeyError)
    failed_tasks.clear()


async def test_the_problem_names_what_holds_up_each_transaction(leaders, monkeypatch):
    """A refusal shows at once. Anything else may be an election, and shows only if it lasts."""
    monkeypatch.setattr(marker_writing, "RETRY_S", 4)
    leaders.of, leaders.local_s = [2, 2, 2, 2, NO_NODE, NO_NODE, 1], 100
    codes = [E.NOT_ENOUGH_REPLICAS, E.NOT_LEADER_OR_FOLLOWER, E.INVALID_PRODUCER_EPOCH, E.NONE]
    leaders.answer = lambda _, partition: codes[partition]
    endings = [leaders.end(*each, number=at) for at, each in enumerate([(0, 2), (0, 1, 6), (4, 5), (3, 6)])]
    await settled()
    assert causes() == ["orders-2 refuses the marker with INVALID_PRODUCER_EPOCH"]
    await asyncio.sleep(GRACE_S + 3)
    assert sorted(causes()) == [
        "node 1 does not confirm the transaction's markers",
        "orders-0 refuses the marker with NOT_ENOUGH_REPLICAS",
        "orders-2 refuses the marker with INVALID_PRODUCER_EPOCH",
        "orders-4 has no leader that could write the transaction's marker",
    ]
    assert {node for node, _ in leaders.asked} == {2}
    leaders.of, leaders.answer = [2] * 7, lambda *_: E.NONE
    await asyncio.gather(*endings)


async def test_transactions_share_requests_and_each_gets_its_own_answer(leaders, monkeypatch):
    monkeypatch.setattr(marker_writing, "MARKERS_MAX", 5)
    monkeypatch.setattr(marker_writing, "WAKES_MAX", 2)
    leaders.answer = lambda marker, _: E.NOT_ENOUGH_REPLICAS if marker.number == 3 else E.NONE
    endings = [leaders.end(1, number=each) for each in range(7)]
    endings[1].get_loop().call_soon(endings[1].cancel)
    await settled()
    assert [len(markers) for _, markers in leaders.asked] == [5, 2]
    assert [at for at, each in enumerate(endings) if not each.done()] == [3]
    endings[3].cancel()


async def test_many_transactions_retry_no_more_often_than_a_few(leaders, monkeypatch):
    monkeypatch.setattr(marker_writing, "WAKES_MAX", 1)
    leaders.answer = lambda *_: E.NOT_ENOUGH_REPLICAS
    for count in (4, 1):
        endings = [leaders.end(1, number=each) for each in range(count)]
        await settled()
        leaders.asked.clear()
        await asyncio.sleep(12 * RETRY_S)
        assert sum(len(markers) for _, markers in leaders.asked) == pytest.approx(12, abs=3)
        for each in endings:
            each.cancel()
