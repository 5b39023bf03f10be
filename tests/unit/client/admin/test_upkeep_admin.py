"""Goals are sent again after a failover, and a refusal is final."""

from __future__ import annotations

import pytest

from raftkafka.client import ApiError, ErrorCode
from raftkafka.client.connection.connection import ConnectionClosedError
from raftkafka.model.api.cluster import DescribeCluster, DescribeClusterResponse, DescribedBroker
from raftkafka.model.api.upkeep import (
    AlterUpkeep,
    AlterUpkeepResponse,
    UnregisterBroker,
    UnregisterBrokerResponse,
    UpkeepAction,
)
from tests.unit.client.admin.scripted import admin_of


def answering(cluster, *codes):
    """The controller answers AlterUpkeep with these codes in turn. Returns the list of its requests."""
    asked = []

    def script(node, request):
        if not isinstance(request, AlterUpkeep):
            return NotImplemented
        asked.append(request)
        return AlterUpkeepResponse(error_code=codes[len(asked) - 1], error_message="because", move_count=5)

    cluster.script = script
    return asked


def losing_the_first_response(cluster, registered, empty):
    """Brokers in `empty` are removed at once. Returns the ids of each request."""
    asked = []

    def script(node, request):
        if isinstance(request, DescribeCluster):
            brokers = tuple(DescribedBroker(node_id=each, host="b", port=1) for each in registered)
            return DescribeClusterResponse(cluster_id="c", controller_id=1, brokers=brokers)
        if not isinstance(request, AlterUpkeep | UnregisterBroker):
            return NotImplemented
        is_goal = isinstance(request, AlterUpkeep)
        asked.append(request.node_ids if is_goal else (request.broker_id,))
        code = ErrorCode.NONE if registered.issuperset(asked[-1]) else ErrorCode.BROKER_ID_NOT_REGISTERED
        if code is ErrorCode.NONE:
            registered.difference_update(empty.intersection(asked[-1]))
        if len(asked) == 1:
            return ConnectionClosedError("the controller has died")
        return (AlterUpkeepResponse if is_goal else UnregisterBrokerResponse)(error_code=code)

    cluster.script = script
    return asked


async def test_a_goal_is_sent_again_until_a_controller_answers(cluster):
    asked = answering(cluster, ErrorCode.NOT_CONTROLLER, ErrorCode.REQUEST_TIMED_OUT, ErrorCode.NONE)
    async with admin_of(cluster) as admin:
        assert (await admin.drain_brokers([3, 2, 3], throttled_rate=9)).move_count == 5
    assert asked == [AlterUpkeep(action=UpkeepAction.DRAIN, node_ids=(3, 2), throttled_rate=9)] * 3


async def test_a_balance_with_a_broker_down_is_refused_at_once(cluster):
    asked = answering(cluster, ErrorCode.BROKER_NOT_AVAILABLE)
    async with admin_of(cluster) as admin:
        with pytest.raises(ApiError, match="because") as refused:
            await admin.balance_cluster()
    assert (refused.value.code, len(asked)) == (ErrorCode.BROKER_NOT_AVAILABLE, 1)


@pytest.mark.parametrize(
    ("wanted", "requests"), [([4], [(4,)] * 2), ([4, 5], [(4, 5)] * 2), ([3, 4], [(3, 4), (3, 4), (3,)])]
)
async def test_a_repeated_removal_may_find_its_brokers_gone(cluster, wanted, requests):
    asked = losing_the_first_response(cluster, {1, 2, 3, 4, 5}, {4, 5})
    async with admin_of(cluster) as admin:
        await admin.remove_brokers(wanted)
    assert asked == requests


async def test_a_repeated_unregistration_may_find_its_broker_gone(cluster):
    asked = losing_the_first_response(cluster, {1, 4}, {4})
    async with admin_of(cluster) as admin:
        await admin.unregister_broker(4)
        assert asked == [(4,), (4,)]
        with pytest.raises(ApiError, match="BROKER_ID_NOT_REGISTERED"):
            await admin.unregister_broker(4)


async def test_an_unknown_broker_fails_the_removal_also_after_a_lost_response(cluster):
    registered = {1, 4}
    losing_the_first_response(cluster, registered, {4})
    async with admin_of(cluster) as admin:
        with pytest.raises(ApiError, match="BROKER_ID_NOT_REGISTERED"):
            await admin.remove_brokers([4, 9])
    assert registered == {1, 4}


async def test_arguments_that_cannot_be_sent(cluster):
    """Without the first check, an empty list would cancel the balance."""
    async with admin_of(cluster) as admin:
        with pytest.raises(ValueError, match="no broker"):
            await admin.cancel_drain([])
        with pytest.raises(ValueError, match="not a node id"):
            await admin.drain_brokers([1 << 31])
        with pytest.raises(ValueError, match="throttled_rate"):
            await admin.balance_cluster(throttled_rate=-1)
