"""Every row of a share-partition reaches the coordinator of its group, and gets exactly one result."""

from __future__ import annotations

import asyncio
from types import SimpleNamespace

import pytest

from raftkafka.coordinators.rules.shares.timeouts import WRITE_TIMEOUT_S
from raftkafka.coordinators.shares.state_exchange import BYTES_MAX, RETRY_S, ROWS_MAX, StateLink
from raftkafka.model.api.share_state import ExchangeShareStateResponse, ShareStateResult, ShareStateRow
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.ids import NO_NODE
from raftkafka.ports.peer import PeerUnavailableError
from tests.unit.coordinators.common.scripted import settled

E = ErrorCode
LEADERS = {"a": 1, "b": 2, "c": 3, "leaderless": NO_NODE}


class Sender:
    """It wants its row sent again after COORDINATOR_NOT_AVAILABLE."""

    def __init__(self, group_id="b", size=0):
        self.row = ShareStateRow(
            group_id=group_id, topic_id=b"t" * 16, partition=0, leader_epoch=1, snapshot=bytes(size)
        )
        self.results, self.error = [], None

    def next_row(self):
        return self.row

    def on_result(self, row, result):
        assert row is self.row
        self.results.append(result.error_code or result.claim)
        return result.error_code is E.COORDINATOR_NOT_AVAILABLE

    def close(self, error):
        self.error = error


class Cluster:
    """The link is on node 1. A claim names its group and its node. Each request first takes the next of `faults`."""

    def __init__(self):
        self.requests, self.faults, self.gate = [], [], asyncio.Event()
        self.gate.set()
        self.topic = SimpleNamespace(exists=True, partition_of=lambda group_id: group_id if self.topic.exists else None)
        self.states = {key: SimpleNamespace(leader=leader, leader_epoch=0) for key, leader in LEADERS.items()}
        self._listeners = []
        store = SimpleNamespace(image=SimpleNamespace(partition=self.states.get), subscribe=self._listeners.append)
        self.link = StateLink(node_id=1, store=store, groups=self, peers=self)

    def elect(self, group_id, leader):
        self.states[group_id] = SimpleNamespace(leader=leader, leader_epoch=self.states[group_id].leader_epoch + 1)
        for listener in self._listeners:
            listener(None, None)

    async def exchange_share_state(self, request):
        return await self._respond("here", request)

    async def request(self, node_id, request, **_):
        return await self._respond(node_id, request)

    async def _respond(self, node, request):
        self.requests.append((node, len(request.rows)))
        await self.gate.wait()
        results = [ShareStateResult(claim=f"{each.group_id} {node}") for each in request.rows]
        return ExchangeShareStateResponse(results=tuple(self.faults.pop(0)(results) if self.faults else results))

    async def send(self, *senders):
        for each in senders:
            self.link.send(each)
        await settled()
        return senders


@pytest.fixture
async def cluster(failed_tasks):
    made = Cluster()
    yield made
    made.link.stop()
    await settled()
    assert not failed_tasks


def raising(error):
    def fail(*_):
        raise error

    return fail


async def test_the_rows_of_one_iteration_travel_together_to_their_coordinators(cluster):
    closed = Sender()
    closed.row = None
    senders = await cluster.send(Sender("a"), Sender("b"), closed, Sender("c"), Sender("b"))
    await asyncio.sleep(2 * RETRY_S)
    assert cluster.requests == [("here", 1), (2, 2), (3, 1)]
    assert [each.results for each in senders] == [["a here"], ["b 2"], [], ["c 3"], ["b 2"]]


async def test_a_request_ends_at_a_number_of_rows_or_of_bytes(cluster):
    half = BYTES_MAX // 2 - len("b")
    for sizes, rows in [
        ([0] * (ROWS_MAX + 1), [ROWS_MAX, 1]),
        ([half, half, 0, 0], [2, 2]),
        ([half, half - 1, 0], [3]),
    ]:
        cluster.requests.clear()
        senders = await cluster.send(*[Sender(size=each) for each in sizes])
        assert cluster.requests == [(2, each) for each in rows]
        assert all(each.results == ["b 2"] for each in senders)


@pytest.mark.parametrize(
    "fault",
    [
        raising(PeerUnavailableError()),
        raising(ApiError(E.NOT_COORDINATOR)),
        lambda rows: rows[1:],
        lambda rows: rows * 2,
    ],
    ids=["unreachable", "refused", "too few results", "too many results"],
)
async def test_rows_without_a_result_are_sent_again_after_a_delay(cluster, fault):
    cluster.faults.append(fault)
    senders = await cluster.send(Sender(), Sender())
    assert [each.results for each in senders] == [[E.COORDINATOR_NOT_AVAILABLE]] * 2
    await asyncio.sleep(3 * RETRY_S)
    assert [each.results for each in senders] == [[E.COORDINATOR_NOT_AVAILABLE, "b 2"]] * 2


async def test_only_the_rows_that_have_failed_are_sent_again(cluster):
    cluster.faults.append(lambda rows: [rows[0], ShareStateResult(error_code=E.COORDINATOR_NOT_AVAILABLE)])
    await cluster.send(Sender(), Sender())
    await asyncio.sleep(3 * RETRY_S)
    assert cluster.requests == [(2, 2), (2, 1)]


async def test_rows_are_sent_again_after_an_unexpected_failure(cluster, failed_tasks):
    cluster.faults.append(raising(KeyError()))
    (sender,) = await cluster.send(Sender())
    await asyncio.sleep(3 * RETRY_S)
    assert (sender.results, bool(failed_tasks.pop())) == (["b 2"], True)


@pytest.mark.parametrize(
    ("exists", "code"), [(True, E.COORDINATOR_NOT_AVAILABLE), (False, E.UNKNOWN_TOPIC_OR_PARTITION)]
)
async def test_a_group_without_a_coordinator_is_unknown_only_if_there_is_no_offsets_topic(cluster, exists, code):
    cluster.topic.exists = exists
    senders = await cluster.send(Sender("leaderless"), Sender("leaderless"))
    assert ([each.results for each in senders], cluster.requests) == ([[code]] * 2, [])


@pytest.mark.parametrize("step", ["next_row", "on_result"])
async def test_a_share_partition_that_fails_is_closed_and_the_others_continue(cluster, failed_tasks, step):
    broken = Sender()
    setattr(broken, step, raising(KeyError()))
    _, other = await cluster.send(broken, Sender())
    await asyncio.sleep(3 * RETRY_S)
    assert (broken.error, other.error, other.results) == (E.UNKNOWN_SERVER_ERROR, None, ["b 2"])
    assert failed_tasks.pop()


async def test_a_stopped_link_sends_and_delivers_nothing(cluster):
    cluster.gate.clear()
    (sent,) = await cluster.send(Sender())
    cluster.link.stop()
    cluster.gate.set()
    await cluster.send(Sender())
    assert (sent.results, cluster.requests) == ([], [(2, 1)])


@pytest.mark.parametrize(("elected", "result"), [(3, "b 3"), (2, "b 2")], ids=["another node", "the same node"])
async def test_a_coordinator_is_waited_for_until_its_leadership_ends(cluster, elected, result):
    cluster.gate.clear()
    (sender,) = await cluster.send(Sender("b"))
    cluster.elect("c", 2)
    await asyncio.sleep(WRITE_TIMEOUT_S - 1)
    assert (sender.results, cluster.requests) == ([], [(2, 1)])
    cluster.elect("b", elected)
    await asyncio.sleep(3 * RETRY_S)
    assert cluster.requests == [(2, 1), (elected, 1)]
    cluster.gate.set()
    await settled()
    assert sender.results == [E.COORDINATOR_NOT_AVAILABLE, result]
