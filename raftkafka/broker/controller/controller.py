"""The controller: checks each request's rights, and passes it to the service that answers it.

The controller is the node that leads Raft. It knows no feature: `node/parts/controller.py` lists its services.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from functools import partial
from typing import Any, Protocol, cast

from raftkafka.broker.controller.leadership import Leadership
from raftkafka.broker.controller.migration import NOT_MIGRATED
from raftkafka.broker.controller.queue import ControllerQueue
from raftkafka.broker.controller.service import Decided, ForNodes, Route, Routes, Served, Service
from raftkafka.broker.metadata_store import MetadataStore
from raftkafka.metadata.decide import (
    Decision,
)
from raftkafka.metadata.image import Image
from raftkafka.model.api import Request, Response, requests
from raftkafka.model.api.facts import ServedBy
from raftkafka.model.context import MeteredClient, RequestContext
from raftkafka.model.errors import ApiError, ErrorCode, InvariantViolationError


class Guard(Protocol):
    """Checks a client's rights in `image`. Implemented by `authorization.changes.ChangeRights`."""

    def __call__(self, caller: RequestContext, image: Image, request: Request, proceed: Callable[[Any], Any]) -> Any:
        """What `proceed` returns for the permitted rows, with the refusals added; a response if no row is permitted.

        Raises:
            ApiError: the whole request is refused.
        """


class Protection(Protocol):
    """Refuses the changes that would harm the cluster's own state, whatever the caller's rights."""

    applies_before_forwarding: bool
    """Whether this node knows something that the controller may not, and so checks a request before it forwards it."""

    def concerns(self, image: Image, request: Request) -> bool:
        """Whether the request needs a closer look. May pause."""

    def without_harm(
        self,
        caller: RequestContext | None,
        image: Image,
        decide: Callable[[Image, Any], Decision],
        proceed: Callable[[Any], Any],
        request: Any,
    ) -> Any:
        """What `proceed` returns for the harmless rows, with the refusals added. Raises ApiError."""


class Controller:
    """The entry for all requests to the controller. `guard` is None if the node has no authorizer.

    Until the cluster has migrated, only the routes of the `migration` are served.
    """

    def __init__(
        self,
        *,
        leadership: Leadership,
        queue: ControllerQueue,
        store: MetadataStore,
        guard: Guard | None,
        protections: Sequence[Protection],
        migration: Routes,
    ) -> None:
        self.guard = guard
        self.leadership = leadership
        self.submit = queue.submit
        self._store = store
        self._protections = protections
        self._migration = migration
        self._routes: dict[type[Request], Route] = {}

    @property
    def active(self) -> bool:
        """Whether this node is the controller."""
        return self.leadership.is_active

    @property
    def answers(self) -> bool:
        """Whether requests to the controller are for this node, which may still wait for the migration."""
        return self.active or self.leadership.is_migrating

    def add(self, *services: Service) -> None:
        """Run these services in every term, before the node starts. A route replaces that of an earlier service."""
        for service in services:
            self.leadership.services.append(service)
            self._routes.update(service.routes())

    def check_routes(self) -> None:
        """Call this once all services are added. Raises InvariantViolationError unless their routes match the APIs' facts."""
        declared = {each for each in requests().values() if each.facts.served_by is ServedBy.CONTROLLER}
        if names := ", ".join(sorted([each.__name__ for each in declared ^ self._routes.keys()])):
            raise InvariantViolationError(f"these APIs need both `ServedBy.CONTROLLER` and a service's route: {names}")

    def service[S: Service](self, kind: type[S]) -> S:
        """The service of this class."""
        return next(each for each in self.leadership.services if isinstance(each, kind))

    async def stop(self) -> None:
        """End all services for good."""
        await self.leadership.stop()

    async def handle[Reply: Response](
        self, request: Request[Reply], caller: RequestContext | None = None, metered: MeteredClient | None = None
    ) -> Reply:
        """Handle a request of the client `caller`, or of a node. The quota of `metered` pays for it.

        Raises:
            ApiError: NOT_CONTROLLER if this node is not the controller, or the caller lacks a right to the cluster.
        """
        if not self.answers:
            raise ApiError(ErrorCode.NOT_CONTROLLER, f"node {self.leadership.node_id} is not the controller")
        routes = self._routes if self.active else self._migration
        if not self.active and type(request) not in routes:
            raise ApiError(ErrorCode.NOT_CONTROLLER, NOT_MIGRATED)
        response: Response
        match routes.get(type(request)):
            case ForNodes(serve=serve) if caller is None:
                response = await serve(request)
            case Served(serve=serve):
                submit = partial(self._submit_for, caller, request)
                response = await self.check_here(caller, request, partial(serve, submit=submit))
            case Decided() as route:
                if route.prepare is not None:
                    await route.prepare(request)
                response = await self._submit_permitted_rows(caller, request, metered)
                if route.afterwards is not None:
                    route.afterwards()
            case _:
                # `_decide` refuses it, but a caller without rights learns only of those.
                response = await self._submit_permitted_rows(caller, request)
        return cast(Reply, response)  # The route was chosen by the class of the request.

    def check_here(self, caller: RequestContext | None, request: Request, proceed: Callable[[Any], Any]) -> Any:
        """Apply the guard with this node's image, to a request that does not pass through this node's queue."""
        return self._guarded(caller, self._store.image, request, proceed)

    def protects(self, request: Request) -> bool:
        """Whether this node must check the request before it forwards it. May pause."""
        image = self._store.image
        return any(each.applies_before_forwarding and each.concerns(image, request) for each in self._protections)

    async def _submit_permitted_rows(
        self, caller: RequestContext | None, request: Request, metered: MeteredClient | None = None
    ) -> Response:
        def decide(image: Image) -> Decision:
            outcome = self._guarded(caller, image, request, partial(self._decide, image, metered=metered))
            if isinstance(outcome, Decision):
                return outcome
            return Decision(respond=lambda _: outcome)  # Every row was refused.

        return await self.submit(decide)

    async def _submit_for[Reply: Response](
        self, caller: RequestContext | None, request: Request, decide: Callable[[Image], Decision[Reply]]
    ) -> Reply:
        """Submit a decision for a request that the guard allows or refuses as a whole."""

        def guarded(image: Image) -> Decision[Reply]:
            decision: Decision[Reply] = self._guarded(caller, image, request, lambda _: decide(image))
            return decision

        return await self.submit(guarded)

    def _guarded(
        self, caller: RequestContext | None, image: Image, request: Request, proceed: Callable[[Any], Any]
    ) -> Any:
        for each in self._protections:
            if each.concerns(image, request):
                proceed = partial(each.without_harm, caller, image, self._decide, proceed)
        if caller is None or self.guard is None:
            return proceed(request)
        return self.guard(caller, image, request, proceed)

    def _decide(self, image: Image, request: Request, metered: MeteredClient | None = None) -> Decision:
        route = self._routes.get(type(request))
        if not isinstance(route, Decided):
            raise ApiError(ErrorCode.INVALID_REQUEST, f"{type(request).__name__} is not for the controller")
        if metered is not None and route.decide_metered is not None:
            return route.decide_metered(image, request, metered)
        return route.decide(image, request)
