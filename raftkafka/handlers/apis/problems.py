"""DescribeProblems. The other nodes are asked from here, because clients cannot reach dedicated controllers.

The response for all nodes also has the settings that differ between them, which no node can tell alone.
"""

from __future__ import annotations

import asyncio
from dataclasses import replace
from functools import partial
from typing import Final

from raftkafka.broker.configs.agreement import Agreement
from raftkafka.broker.inquiry import ask_nodes
from raftkafka.broker.jobs.problems import node_problems
from raftkafka.broker.jobs.summary import summarize
from raftkafka.broker.turns import in_slices
from raftkafka.handlers.requests.services import Routes, Services
from raftkafka.model.api.problems import DescribeProblems, DescribeProblemsResponse, NodeProblem
from raftkafka.model.context import RequestContext

WAIT_S: Final = 1.5
"""The timeout for another node. The console waits twice as long for the whole response."""


def routes(services: Services) -> Routes:
    table = node_problems()
    own_id = services.settings.node_id
    agreement = Agreement(services.settings, services.peers, timeout_s=WAIT_S)

    async def compare(request: DescribeProblems) -> list[NodeProblem]:
        if not request.all_nodes:
            return []
        return await agreement.problems(services.store.image, services.consensus.leader_id)

    async def describe(context: RequestContext, request: DescribeProblems) -> DescribeProblemsResponse:
        others = services.store.image.active() - {own_id} if request.all_nodes else ()
        asked = ask_nodes(
            services.peers, others, replace(request, all_nodes=False), timeout_s=WAIT_S, purpose="describe problems"
        )
        answers, differences = await asyncio.gather(asked, compare(request))
        own = await in_slices(partial(summarize, table, own_id, with_names=request.with_names))
        theirs = [row for each in answers.responses.values() for row in each.problems]
        # A node that is too old has no table, so it has no problems to tell.
        return DescribeProblemsResponse(problems=(*own, *theirs, *differences), silent=answers.silent)

    return {DescribeProblems: describe}
