"""The requests that begin and cancel a restore, which are audited, and what the controller asks of the nodes for a backup."""

from __future__ import annotations

from typing import get_args

from raftkafka.broker.access.audit import audit
from raftkafka.handlers.apis.forwarding import forward
from raftkafka.handlers.requests.services import Routes, Services
from raftkafka.model.api import Response
from raftkafka.model.api.backup import CancelRestore, CancelRestoreResponse, RestoreBackup, RestoreBackupResponse
from raftkafka.model.api.backup_steps import BackupStep
from raftkafka.model.context import RequestContext


def routes(services: Services) -> Routes:
    async def restore(context: RequestContext, request: RestoreBackup) -> RestoreBackupResponse:
        response = await forward(services.channel, context, request)
        if not response.error_code and not context.is_node and not request.is_plan:
            where = {"source": request.source.url, "topic": request.topic, "new_name": request.new_name}
            audit("restore begun", context, restore=request.restore_id, point_ms=response.plan.time_ms, **where)
        return response

    async def cancel(context: RequestContext, request: CancelRestore) -> CancelRestoreResponse:
        response = await forward(services.channel, context, request)
        if not response.error_code and not context.is_node:
            audit("restore cancelled", context, restore=request.restore_id)
        return response

    async def step(context: RequestContext, request: BackupStep) -> Response:
        assert services.back_up is not None
        return await services.back_up(request)

    return {RestoreBackup: restore, CancelRestore: cancel, **dict.fromkeys(get_args(BackupStep), step)}
