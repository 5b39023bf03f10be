"""The route table."""

from __future__ import annotations

from functools import cache
from typing import Any, Final

from starlette.responses import JSONResponse, Response

from raftkafka.console.api import (
    backup,
    brokers,
    browsing,
    cluster,
    document,
    elections,
    encoding,
    events,
    group_configs,
    groups,
    jobs,
    links,
    messages,
    partition_map,
    quotas,
    reassignments,
    rights,
    schedules,
    schemas,
    session,
    share_groups,
    timeline,
    topic_changes,
    topics,
    transactions,
    upkeep,
)
from raftkafka.console.api.routes import Call, NoQuery, Route


@cache
def _rendered() -> dict[str, Any]:
    return document.document(ROUTES)


async def get_document(call: Call[NoQuery, None]) -> Response:
    return JSONResponse(_rendered(), headers={"cache-control": "no-cache"})


ROUTES: Final[tuple[Route, ...]] = (
    *session.ROUTES,
    *cluster.ROUTES,
    *brokers.ROUTES,
    *topics.ROUTES,
    *topic_changes.ROUTES,
    *partition_map.ROUTES,
    *browsing.ROUTES,
    *messages.ROUTES,
    *encoding.ROUTES,
    *schemas.ROUTES,
    *groups.ROUTES,
    *group_configs.ROUTES,
    *share_groups.ROUTES,
    *schedules.ROUTES,
    *jobs.ROUTES,
    *transactions.ROUTES,
    *links.ROUTES,
    *upkeep.ROUTES,
    *reassignments.ROUTES,
    *elections.ROUTES,
    *timeline.ROUTES,
    *rights.ROUTES,
    *quotas.ROUTES,
    *backup.ROUTES,
    *events.ROUTES,
    Route(method="GET", path="/openapi.json", summary="This document", handler=get_document, answer=dict),
)
