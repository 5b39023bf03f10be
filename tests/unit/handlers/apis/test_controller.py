"""Only cluster nodes may send controller requests, and only with their own id."""

from __future__ import annotations

import pytest

from raftkafka.broker.responses.pending import Pending
from raftkafka.handlers.apis.forwarding import default_route
from raftkafka.handlers.requests.dispatch import routing_table
from raftkafka.model.api.broker_lifecycle import (
    AlterPartition,
    BrokerHeartbeat,
    BrokerRegistration,
    ListenerEndpoint,
)
from raftkafka.model.api.producers import AllocateProducerIds
from raftkafka.model.api.znodes import AlterZkSession, ChangeZnodes, SessionStep, TouchZkSessions
from raftkafka.model.context import RequestContext
from raftkafka.model.errors import ErrorCode
from raftkafka.model.ids import NO_NODE, BrokerEpoch, NodeId, RaftIndex
from raftkafka.model.zookeeper.ops import Delete


def context(node: int) -> RequestContext:
    return RequestContext(listener="PLAINTEXT", client_address="test", node_id=NodeId(node))


async def answered(world, node: int, request):
    kind = type(request)
    outcome = routing_table({kind: default_route(world, kind)})[kind](context(node), request)
    return await outcome if isinstance(outcome, Pending) else outcome


def questions(node: int):
    endpoint = ListenerEndpoint(name="PLAINTEXT", host="h", port=9_090)
    return [
        BrokerRegistration(broker_id=NodeId(node), cluster_id="", incarnation_id=b"i" * 16, listeners=(endpoint,)),
        BrokerHeartbeat(broker_id=NodeId(node), broker_epoch=BrokerEpoch(1), applied_index=RaftIndex(1)),
        AlterPartition(broker_id=NodeId(node), broker_epoch=BrokerEpoch(1), partitions=()),
        AllocateProducerIds(broker_id=NodeId(node), broker_epoch=BrokerEpoch(1)),
    ]


def questions_of_clients(node: int):
    """The requests that a broker sends on behalf of its ZooKeeper clients."""
    session = {"broker_id": NodeId(node), "session_id": 7}
    return [
        AlterZkSession(**session, password=bytes(16), timeout_ms=9_000, step=SessionStep.CREATE),
        ChangeZnodes(**session, cxid=1, identities=(), change=Delete(path="/a")),
        TouchZkSessions(broker_id=NodeId(node), heard=()),
    ]


@pytest.mark.parametrize(("asks", "name"), [(NO_NODE, 2), (3, 2), (NO_NODE, NO_NODE)])
async def test_nobody_else_may_ask(world, asks, name):
    world.start_brokers(1)
    world.consensus.elect(1)
    await world.until(lambda: world.controller.active)
    for request in (*questions(name), *questions_of_clients(name)):
        answer = await answered(world, asks, request)
        assert answer.error_code is ErrorCode.CLUSTER_AUTHORIZATION_FAILED
    assert world.consensus.proposed == []


async def test_a_node_in_its_own_name_is_answered(world):
    world.start_brokers(1)
    world.consensus.elect(1)
    await world.until(lambda: world.controller.active)
    codes = [(await answered(world, 2, request)).error_code for request in questions(2)]
    assert codes == [ErrorCode.NONE, *[ErrorCode.STALE_BROKER_EPOCH] * 3]
    codes = [(await answered(world, 2, request)).error_code for request in questions_of_clients(2)]
    assert codes == [ErrorCode.NONE] * 3
    assert world.store.image.znodes.sessions.get(7).node_id == 2


async def test_a_node_that_is_not_the_controller_says_so(world):
    for request in (*questions(2), *questions_of_clients(2)):
        assert (await answered(world, 2, request)).error_code is ErrorCode.NOT_CONTROLLER
