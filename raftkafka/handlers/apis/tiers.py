"""DescribeTiers. The other nodes are asked from here, because clients cannot reach dedicated controllers."""

from __future__ import annotations

from dataclasses import replace
from typing import Final

from raftkafka.broker.inquiry import ask_nodes
from raftkafka.broker.turns import in_slices
from raftkafka.handlers.requests.services import Routes, Services
from raftkafka.model.api.tiers import DescribeTiers, DescribeTiersResponse
from raftkafka.model.context import RequestContext

WAIT_MAX_S: Final = 30.0


def routes(services: Services) -> Routes:
    async def describe(context: RequestContext, request: DescribeTiers) -> DescribeTiersResponse:
        report, image = services.tiers, services.store.image
        asks = request.wait_ms and (report is not None or image.claim.prefix)
        others = image.active() - {services.settings.node_id} if asks else ()
        wait_s = min(request.wait_ms / 1000, WAIT_MAX_S)
        answers = await ask_nodes(
            services.peers, others, replace(request, wait_ms=0), timeout_s=wait_s, purpose="describe tiers"
        )
        responses = list(answers.responses.values())
        if report is not None:
            responses.append(await in_slices(report.describe, request.topics))
        return DescribeTiersResponse(
            partitions=tuple([row for each in responses for row in each.partitions]),
            problems=tuple([row for each in responses for row in each.problems]),
        )

    return {DescribeTiers: describe}
