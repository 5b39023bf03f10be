"""The requests for backups, which any node forwards to the controller, and what the controller then asks of the nodes.

Layer 3.
"""

from __future__ import annotations

from typing import Any, Final, get_args

from raftkafka.broker.access.audit import audit
from raftkafka.broker.handlers.controller import NodesOnly
from raftkafka.broker.handlers.forwarding import forward_extension
from raftkafka.broker.requests.services import Routes, Services
from raftkafka.model.api import Response
from raftkafka.model.api.backup import BackupRequest, CancelRestore, DescribeBackup, RestoreBackup, SaveBackup
from raftkafka.model.api.backup_steps import BackupStep
from raftkafka.model.context import RequestContext

_TOO_OLD: Final = "The controller runs a release that has no backups. Upgrade it first."
_TOO_OLD_TO_SAVE: Final = "The controller runs a release that cannot save a restore point on request. Upgrade it first."


def routes(services: Services) -> Routes:
    nodes = NodesOnly()

    async def forward(context: RequestContext, request: BackupRequest) -> Any:
        # Responses keep their order, and the other requests wait for a store.
        purpose = "backup state" if isinstance(request, DescribeBackup | SaveBackup) else "backups"
        too_old = _TOO_OLD_TO_SAVE if isinstance(request, SaveBackup) else _TOO_OLD
        response = await forward_extension(services.channel, context, request, purpose=purpose, too_old=too_old)
        if not response.error_code and not context.is_node:
            if isinstance(request, RestoreBackup) and not request.is_plan:
                where = {"source": request.source.url, "topic": request.topic, "new_name": request.new_name}
                audit("restore begun", context, restore=request.restore_id, point_ms=response.plan.time_ms, **where)
            elif isinstance(request, CancelRestore):
                audit("restore cancelled", context, restore=request.restore_id)
        return response

    async def step(context: RequestContext, request: BackupStep) -> Response:
        nodes.demand(context, request, request.broker_id)
        assert services.back_up is not None
        return await services.back_up(request)

    return {**dict.fromkeys(get_args(BackupRequest), forward), **dict.fromkeys(get_args(BackupStep), step)}
