"""The route table. Layer 4."""

from __future__ import annotations

from typing import Final

from raftkafka.console.api import (
    brokers,
    browsing,
    cluster,
    document,
    elections,
    events,
    groups,
    messages,
    partition_map,
    reassignments,
    rights,
    session,
    timeline,
    topic_changes,
    topics,
    transactions,
)
from raftkafka.console.api.routes import Route

ROUTES: Final[tuple[Route, ...]] = (
    *session.ROUTES,
    *cluster.ROUTES,
    *brokers.ROUTES,
    *topics.ROUTES,
    *topic_changes.ROUTES,
    *partition_map.ROUTES,
    *browsing.ROUTES,
    *messages.ROUTES,
    *groups.ROUTES,
    *transactions.ROUTES,
    *reassignments.ROUTES,
    *elections.ROUTES,
    *timeline.ROUTES,
    *rights.ROUTES,
    *events.ROUTES,
    *document.ROUTES,
)
