"""The requests for links, which any broker forwards to the controller, and what the controller then asks of the nodes.

Layer 3.
"""

from __future__ import annotations

from typing import Any, Final, get_args

from raftkafka.broker.access.audit import audit
from raftkafka.broker.handlers.controller import NodesOnly
from raftkafka.broker.handlers.forwarding import forward_extension
from raftkafka.broker.links.leader.copied_offsets import OffsetCopier
from raftkafka.broker.requests.services import Routes, Services
from raftkafka.model.api.links import AlterLink, CreateLink, DeleteLink, DescribeLinks, LinkRequest, PromoteLink
from raftkafka.model.api.mirrors import CopyOffsets, CopyOffsetsResponse, DescribeMirrors, DescribeMirrorsResponse
from raftkafka.model.context import RequestContext
from raftkafka.ports.peer import LINK_CHANGES, LINK_STATES

_TOO_OLD: Final = "The controller runs a release that has no links. Upgrade it first."


class LinksHandler:
    def __init__(self, services: Services) -> None:
        self._channel = services.channel
        self._copiers = services.copiers
        self._offsets = OffsetCopier(groups=services.groups, store=services.store, clock=services.clock)
        self._nodes = NodesOnly()

    async def forward(self, context: RequestContext, request: LinkRequest) -> Any:
        # Responses keep their order, and a promotion may wait for seconds.
        purpose = LINK_STATES if isinstance(request, DescribeLinks) else LINK_CHANGES
        response = await forward_extension(self._channel, context, request, purpose=purpose, too_old=_TOO_OLD)
        if not response.error_code and not context.is_node:
            _audit(context, request, response)
        return response

    async def describe_mirrors(self, context: RequestContext, request: DescribeMirrors) -> DescribeMirrorsResponse:
        self._nodes.demand(context, request, request.broker_id)
        return await self._copiers.describe(request)

    async def copy_offsets(self, context: RequestContext, request: CopyOffsets) -> CopyOffsetsResponse:
        self._nodes.demand(context, request, request.broker_id)
        return await self._offsets.copy(request)


def _audit(context: RequestContext, request: LinkRequest, response: Any) -> None:
    match request:
        case CreateLink():
            audit("link created", context, link=request.name, source=request.settings.bootstrap_servers)
        case AlterLink():
            source = request.settings and request.settings.bootstrap_servers
            fields = {"source": source, "paused": request.is_paused, "new_credentials": request.access is not None}
            audit("link altered", context, link=request.name, **fields)
        case PromoteLink() if response.waiting_for is None or response.partitions:
            audit("link promoted", context, link=request.name, topics=request.topics, force=request.force)
        case DeleteLink():
            audit("link deleted", context, link=request.name, with_topics=request.deletes_topics)


def routes(services: Services) -> Routes:
    handler = LinksHandler(services)
    forwarded: Routes = dict.fromkeys(get_args(LinkRequest), handler.forward)
    return {**forwarded, DescribeMirrors: handler.describe_mirrors, CopyOffsets: handler.copy_offsets}
