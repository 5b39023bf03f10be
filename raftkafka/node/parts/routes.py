"""The routing table of a node: the common handlers, and those that services bring."""

from __future__ import annotations

from raftkafka.handlers.apis import all_routes
from raftkafka.handlers.requests.services import Routes, Services
from raftkafka.services.links.routes import routes as link_routes
from raftkafka.services.schema_log.routes import routes as schema_routes


def build_routes(services: Services) -> Routes:
    return all_routes(services, link_routes, schema_routes)
