"""Handlers of requests, a module per API family.

A module's `routes` makes its handler from the services of the broker, and says which requests it takes.
"""

from __future__ import annotations

from collections.abc import Callable
from importlib import import_module
from pkgutil import iter_modules

from raftkafka.handlers.apis.forwarding import default_route
from raftkafka.handlers.requests.services import Handler, Routes, Services
from raftkafka.model.api import Request, requests
from raftkafka.model.api.facts import ServedBy


def all_routes(services: Services, *others: Callable[[Services], Routes]) -> Routes:
    """The routes of the modules here, and of `others`, which are the `routes` of modules above this package.

    An API of the controller that has no handler is forwarded. Any other is refused, as by a release that lacks it.
    """
    modules = [import_module(each.name) for each in iter_modules(__path__, f"{__name__}.")]
    found: dict[type[Request], Handler] = {}
    for routes in [*[each.routes for each in modules if hasattr(each, "routes")], *others]:
        own = routes(services)
        assert not own.keys() & found.keys(), f"{routes.__module__} handles requests that another module handles"
        found |= own
    for kind in requests().values():
        if kind not in found and kind.facts.served_by is ServedBy.CONTROLLER:
            found[kind] = default_route(services, kind)
    return found
