"""The routing table of a node: the common handlers, and those that services bring."""

from __future__ import annotations

from raftkafka.broker.handlers import all_routes
from raftkafka.broker.links.routes import routes as link_routes
from raftkafka.broker.requests.services import Routes, Services
from raftkafka.broker.schemas.routes import routes as schema_routes


def build_routes(services: Services) -> Routes:
    return all_routes(services, link_routes, schema_routes)
