"""Nodes that are down, slow or too old cost a question no more than its timeout, and raise nothing."""

from __future__ import annotations

import asyncio

import pytest

from raftkafka.broker.inquiry import Answers, NoResponse, ask_node, ask_nodes
from raftkafka.model.api.problems import DescribeProblems, DescribeProblemsResponse
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.ports.peer import PeerUnavailableError

REQUEST = DescribeProblems()
RESPONSE = DescribeProblemsResponse()
TIMEOUT_S = 0.01


class ScriptedPeers:
    """Each node has an outcome: a response, an error, or a future of either. No request times out here."""

    def __init__(self, outcomes):
        self.outcomes = outcomes
        self.sent = []

    async def request(self, node_id, request, *, timeout_s, purpose):
        self.sent.append((node_id, request, timeout_s, purpose))
        outcome = self.outcomes[node_id]
        if isinstance(outcome, Exception):
            raise outcome
        return await outcome if asyncio.isfuture(outcome) else outcome


async def test_each_node_has_responded_or_is_silent():
    peers = ScriptedPeers(
        {
            6: RESPONSE,
            5: asyncio.Future(),
            4: ApiError(ErrorCode.UNSUPPORTED_VERSION),
            3: ApiError(ErrorCode.CLUSTER_AUTHORIZATION_FAILED),
            2: PeerUnavailableError("down"),
            1: RESPONSE,
        }
    )

    answers = await ask_nodes(peers, peers.outcomes, REQUEST, timeout_s=TIMEOUT_S, purpose="test")

    assert answers == Answers(responses={1: RESPONSE, 6: RESPONSE}, silent=(2, 3, 4, 5))
    assert list(answers.responses) == [1, 6]
    assert peers.sent == [(node_id, REQUEST, TIMEOUT_S, "test") for node_id in range(1, 7)]


async def test_no_nodes_give_no_answers():
    answers = await ask_nodes(ScriptedPeers({}), [], REQUEST, timeout_s=TIMEOUT_S, purpose="test")

    assert answers == Answers(responses={}, silent=())


async def test_all_nodes_are_asked_at_once_and_a_cancellation_reaches_them():
    peers = ScriptedPeers({1: asyncio.Future(), 2: asyncio.Future()})
    asking = asyncio.ensure_future(ask_nodes(peers, [1, 2], REQUEST, timeout_s=60, purpose="test"))
    for _ in range(3):
        await asyncio.sleep(0)
    assert len(peers.sent) == 2

    asking.cancel()

    with pytest.raises(asyncio.CancelledError):
        await asking
    assert all(each.cancelled() for each in peers.outcomes.values())


async def test_one_node_tells_why_it_has_not_responded():
    down = PeerUnavailableError("down")

    outcome = await ask_node(ScriptedPeers({1: down}), 1, REQUEST, timeout_s=TIMEOUT_S, purpose="test")

    assert outcome == NoResponse(cause=down)


async def test_an_extended_timeout_is_left_to_the_connection():
    late = asyncio.Future()
    asyncio.get_running_loop().call_later(5 * TIMEOUT_S, late.set_result, RESPONSE)
    peers = ScriptedPeers({1: late})

    assert await ask_node(peers, 1, REQUEST, timeout_s=TIMEOUT_S, purpose="test", extends_timeout=True) is RESPONSE


async def test_a_bug_is_not_taken_for_silence():
    with pytest.raises(KeyError):
        await ask_nodes(ScriptedPeers({}), [1], REQUEST, timeout_s=TIMEOUT_S, purpose="test")
