"""The seam through which a test watches and changes the requests of clients. Production nodes have no interceptor."""

from __future__ import annotations

from typing import Protocol

from raftkafka.handlers.requests.services import Services
from raftkafka.listeners.clients.context import Dispatch
from raftkafka.listeners.clients.driver.node import Observer
from raftkafka.model.context import RequestContext


class Interceptor(Observer, Protocol):
    def wrap(self, dispatch: Dispatch, services: Services) -> Dispatch:
        """Return the dispatch that the listeners call in place of `dispatch`."""
        ...

    def closed(self, context: RequestContext, reason: str) -> None:
        """A connection has ended. `reason` is empty unless the node refused the client."""
        ...
