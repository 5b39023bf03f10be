"""The node as the drivers of its connections see it, and the APIs that they serve."""

from collections.abc import Callable, Mapping
from functools import cached_property
from importlib import import_module
from typing import TYPE_CHECKING, Any, Final, Protocol

from raftkafka.handlers.requests.client_quotas import ClientQuotas
from raftkafka.handlers.requests.services import Routes
from raftkafka.listeners.clients.driver.server import Server
from raftkafka.model.api import Request
from raftkafka.model.api.committed_offsets import OffsetCommit
from raftkafka.model.api.fetch import Fetch
from raftkafka.model.api.produce import Produce
from raftkafka.model.context import RequestContext

if TYPE_CHECKING:
    from raftkafka.wire.kafka.output import Output


class Observer(Protocol):
    """Wraps the dispatch, to trace requests or to inject faults."""

    def wants(self, context: RequestContext, api: type[Request]) -> bool:
        """Whether the next request must pass the wrapper, as an object. Its handler then serves it as a table too."""
        ...


class DrivenNode:
    """What all connections of a node share."""

    def __init__(
        self,
        routes: Routes,
        *,
        quotas: ClientQuotas,
        now_ms: Callable[[], int],
        has_lease: Callable[[], bool],
        has_started: Callable[[], bool],
        observers: tuple[Observer, ...] = (),
    ) -> None:
        self.routes: Mapping[type[Request], Any] = routes
        self.quotas = quotas
        self.now_ms = now_ms
        self.has_lease = has_lease
        self.has_started = has_started
        self.observers = observers

    @cached_property
    def output(self) -> Output:
        """For the responses that are encoded without a pause."""
        from raftkafka.wire.kafka.output import Output

        return Output()


SERVERS: Final[Mapping[int, str]] = {Produce.api_key: "produce", Fetch.api_key: "fetch", OffsetCommit.api_key: "commit"}
"""By the key of an API, the module of this package that serves it."""


def new_server(api_key: int, driver: object) -> Server:
    """A server's module is loaded with its first frame."""
    server: Server = import_module(f"{__package__}.{SERVERS[api_key]}").new_server(driver)
    return server
