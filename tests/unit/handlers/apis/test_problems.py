"""DescribeProblems gathers all nodes, counts a silent one as unknown, and hides names from most users."""

from __future__ import annotations

import asyncio
from types import SimpleNamespace

import pytest

from raftkafka.broker.jobs.problems import ProblemKey, node_problems
from raftkafka.broker.jobs.task_kinds import TaskKind
from raftkafka.handlers.apis import problems
from raftkafka.handlers.authorization.table import RULES
from raftkafka.model.api.configs import DescribeConfigs, DescribeConfigsResponse
from raftkafka.model.api.problems import DescribeProblems, DescribeProblemsResponse
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.rights import AclOperation
from raftkafka.ports.peer import PeerUnavailableError

CURRENT, FROZEN, UNREACHABLE, REFUSING = range(2, 6)


def handler_of(node_id):
    async def request(peer, asked, **_):
        if peer == REFUSING:
            raise ApiError(ErrorCode.CLUSTER_AUTHORIZATION_FAILED, "")
        if peer == UNREACHABLE:
            raise PeerUnavailableError(peer, "no route")
        if peer == FROZEN:
            await asyncio.sleep(1_000)
        if isinstance(asked, DescribeConfigs):
            return DescribeConfigsResponse(resources=())
        return await handler_of(peer)(None, asked)

    brokers = dict.fromkeys(range(1, 6), SimpleNamespace(epoch=1))
    services = SimpleNamespace(
        settings=SimpleNamespace(node_id=node_id),
        store=SimpleNamespace(image=SimpleNamespace(active=lambda: set(brokers), brokers=brokers)),
        consensus=SimpleNamespace(leader_id=1),
        peers=SimpleNamespace(request=request),
    )
    return problems.routes(services)[DescribeProblems]


@pytest.mark.parametrize("may_alter", [False, True])
async def test_all_nodes_are_asked_with_the_callers_rights(may_alter):
    node_problems().note(ProblemKey(TaskKind.TRANSACTION_END, "secret id"), "secret topic")
    demanded = []
    access = SimpleNamespace(
        demand=demanded.append, may=lambda operation, *_: may_alter and operation is AclOperation.ALTER
    )
    response = await RULES[DescribeProblems](access, DescribeProblems(), lambda asked: handler_of(1)(None, asked))
    assert isinstance(response, DescribeProblemsResponse)
    assert demanded == [AclOperation.DESCRIBE]
    assert [each.node_id for each in response.problems] == [1, CURRENT]
    assert response.silent == (FROZEN, UNREACHABLE, REFUSING)
    assert repr(response).count("secret") == (4 if may_alter else 0)
