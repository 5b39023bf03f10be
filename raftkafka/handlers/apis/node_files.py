"""CheckNodeFiles. The other nodes are asked from here, because clients cannot reach dedicated controllers."""

from __future__ import annotations

from raftkafka.handlers.requests.services import Routes, Services
from raftkafka.model.api.node_files import CheckNodeFiles, CheckNodeFilesResponse
from raftkafka.model.context import RequestContext


def routes(services: Services) -> Routes:
    async def check(context: RequestContext, request: CheckNodeFiles) -> CheckNodeFilesResponse:
        if services.files is None:
            return CheckNodeFilesResponse()
        return await services.files.check(request, for_node=context.is_node)

    return {CheckNodeFiles: check}
