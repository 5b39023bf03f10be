"""DescribeProblems. Layer 3. The other nodes are asked from here, because clients cannot reach dedicated controllers."""

from __future__ import annotations

import asyncio
from dataclasses import replace
from functools import partial
from typing import Final

from raftkafka.broker.jobs.problems import node_problems
from raftkafka.broker.jobs.summary import summarize
from raftkafka.broker.requests.services import Routes, Services
from raftkafka.broker.turns import in_slices
from raftkafka.model.api.problems import DescribeProblems, DescribeProblemsResponse
from raftkafka.model.context import RequestContext
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.ids import NodeId
from raftkafka.ports.peer import PeerUnavailableError

WAIT_S: Final = 1.5
"""The timeout for another node. The console waits twice as long for the whole response."""


def routes(services: Services) -> Routes:
    table = node_problems()
    own_id = services.settings.node_id

    async def ask(node_id: NodeId, request: DescribeProblems) -> DescribeProblemsResponse:
        silence = DescribeProblemsResponse(silent=(node_id,))
        try:
            async with asyncio.timeout(WAIT_S):
                answer = await services.peers.request(node_id, request, timeout_s=WAIT_S, purpose="describe problems")
        except ApiError as error:
            # An earlier release has no table, and a rolling upgrade must not look like a failure.
            return DescribeProblemsResponse() if error.code is ErrorCode.UNSUPPORTED_VERSION else silence
        except (PeerUnavailableError, TimeoutError):
            return silence
        assert isinstance(answer, DescribeProblemsResponse)
        return answer

    async def describe(context: RequestContext, request: DescribeProblems) -> DescribeProblemsResponse:
        others = sorted(services.store.image.active() - {own_id}) if request.all_nodes else []
        answers = await asyncio.gather(*[ask(each, replace(request, all_nodes=False)) for each in others])
        own = await in_slices(partial(summarize, table, own_id, with_names=request.with_names))
        return DescribeProblemsResponse(
            problems=(*own, *[row for each in answers for row in each.problems]),
            silent=tuple([node_id for each in answers for node_id in each.silent]),
        )

    return {DescribeProblems: describe}
