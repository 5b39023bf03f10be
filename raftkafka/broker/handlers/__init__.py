"""Handlers of requests, a module per API family. Layer 3.

A module's `routes` makes its handler from the services of the broker, and says which requests it takes.
"""

from __future__ import annotations

from importlib import import_module
from pkgutil import iter_modules

from raftkafka.broker.requests.services import Routes, Services


def all_routes(services: Services) -> Routes:
    found: dict[object, object] = {}
    for module in iter_modules(__path__, f"{__name__}."):
        routes = getattr(import_module(module.name), "routes", None)
        own = {} if routes is None else routes(services)
        assert not own.keys() & found.keys(), f"{module.name} handles requests that another module already handles"
        found |= own
    return found  # type: ignore[return-value]
