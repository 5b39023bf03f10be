"""DescribeTiers. Layer 3. The other nodes are asked from here, because clients cannot reach dedicated controllers."""

from __future__ import annotations

import asyncio
from dataclasses import replace
from typing import Final

from raftkafka.broker.requests.services import Routes, Services
from raftkafka.broker.turns import in_slices
from raftkafka.model.api.tiers import DescribeTiers, DescribeTiersResponse
from raftkafka.model.context import RequestContext
from raftkafka.model.errors import ApiError
from raftkafka.model.ids import NodeId
from raftkafka.ports.peer import PeerUnavailableError

WAIT_MAX_S: Final = 30.0


def routes(services: Services) -> Routes:
    async def ask(node_id: NodeId, request: DescribeTiers) -> DescribeTiersResponse:
        wait_s, own = min(request.wait_ms / 1000, WAIT_MAX_S), replace(request, wait_ms=0)
        try:
            async with asyncio.timeout(wait_s):
                answer = await services.peers.request(node_id, own, timeout_s=wait_s, purpose="describe tiers")
        except (PeerUnavailableError, ApiError, TimeoutError):
            return DescribeTiersResponse()
        assert isinstance(answer, DescribeTiersResponse)
        return answer

    async def describe(context: RequestContext, request: DescribeTiers) -> DescribeTiersResponse:
        report, image = services.tiers, services.store.image
        asks = request.wait_ms and (report is not None or image.claim.prefix)
        others = sorted(image.active() - {services.settings.node_id}) if asks else []
        answers = await asyncio.gather(*[ask(each, request) for each in others])
        if report is not None:
            answers.append(await in_slices(report.describe, request.topics))
        return DescribeTiersResponse(
            partitions=tuple([row for each in answers for row in each.partitions]),
            problems=tuple([row for each in answers for row in each.problems]),
        )

    return {DescribeTiers: describe}
