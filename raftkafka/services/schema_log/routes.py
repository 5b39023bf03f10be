"""AskRegistry and SyncSchemas.

Every node keeps `_schemas` for the registries of the cluster, also one that runs none itself.
"""

from __future__ import annotations

from functools import cache
from typing import TYPE_CHECKING

from raftkafka.broker.access.audit import audit
from raftkafka.handlers.apis.forwarding import forward
from raftkafka.handlers.requests.services import Routes, Services
from raftkafka.model.api.registry import (
    AskRegistry,
    AskRegistryResponse,
    DeleteSchemas,
    DeleteSchemasResponse,
    SyncSchemas,
    SyncSchemasResponse,
)
from raftkafka.model.context import RequestContext
from raftkafka.model.errors import ApiError, ErrorCode

if TYPE_CHECKING:
    from raftkafka.services.schema_log.log import SchemaLog


def routes(services: Services) -> Routes:
    @cache
    def log() -> SchemaLog:
        from raftkafka.services.schema_log.log import SchemaLog

        return SchemaLog(services)

    async def sync(context: RequestContext, request: SyncSchemas) -> SyncSchemasResponse:
        try:
            return await log().sync(request, passes_on=not context.is_node)
        except ApiError as error:
            return SyncSchemasResponse(error_code=error.code, error_message=error.message)

    async def ask(context: RequestContext, request: AskRegistry) -> AskRegistryResponse:
        try:
            if services.ask_registry is None:
                raise ApiError(ErrorCode.UNSUPPORTED_VERSION, "this node has no schema registry")
            return await services.ask_registry(context, request)
        except ApiError as error:
            return AskRegistryResponse(error_code=error.code, error_message=error.message)

    async def delete(context: RequestContext, request: DeleteSchemas) -> DeleteSchemasResponse:
        response = await forward(services.channel, context, request)
        if not response.error_code and not context.is_node:
            audit("schemas deleted", context)
        return response

    return {AskRegistry: ask, SyncSchemas: sync, DeleteSchemas: delete}
