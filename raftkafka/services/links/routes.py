"""The changes of links, which are audited, and what the controller asks of the nodes for a link."""

from __future__ import annotations

from typing import Any, get_args

from raftkafka.broker.access.audit import audit
from raftkafka.handlers.apis.forwarding import forward
from raftkafka.handlers.requests.services import Routes, Services
from raftkafka.model.api.links import AlterLink, CreateLink, DeleteLink, PromoteLink
from raftkafka.model.api.mirrors import CopyOffsets, CopyOffsetsResponse, DescribeMirrors, DescribeMirrorsResponse
from raftkafka.model.context import RequestContext
from raftkafka.services.links.leader.copied_offsets import OffsetCopier

_Change = CreateLink | AlterLink | PromoteLink | DeleteLink


class LinksHandler:
    def __init__(self, services: Services) -> None:
        self._channel = services.channel
        self._copiers = services.copiers
        self._offsets = OffsetCopier(groups=services.groups, store=services.store, clock=services.clock)

    async def change(self, context: RequestContext, request: _Change) -> Any:
        response: Any = await forward(self._channel, context, request)
        if not response.error_code and not context.is_node:
            _audit(context, request, response)
        return response

    async def describe_mirrors(self, context: RequestContext, request: DescribeMirrors) -> DescribeMirrorsResponse:
        return await self._copiers.describe(request)

    async def copy_offsets(self, context: RequestContext, request: CopyOffsets) -> CopyOffsetsResponse:
        return await self._offsets.copy(request)


def _audit(context: RequestContext, request: _Change, response: Any) -> None:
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
    changes: Routes = dict.fromkeys(get_args(_Change), handler.change)
    return {**changes, DescribeMirrors: handler.describe_mirrors, CopyOffsets: handler.copy_offsets}
