"""What a feature gives the controller: work to begin and end, and the requests that it answers."""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Mapping
from typing import Any, Protocol

from raftkafka.metadata.decide import Decision
from raftkafka.metadata.image import Image
from raftkafka.model.api import Request, Response
from raftkafka.model.context import MeteredClient
from raftkafka.model.frozen import frozen


class Submit(Protocol):
    """Queues a decision, and returns its response once its commands are applied. Raises ApiError."""

    def __call__[Reply: Response](self, decide: Callable[[Image], Decision[Reply]], /) -> Awaitable[Reply]: ...


@frozen
class Decided:
    """The route of a request that one pure function decides. The guard may pass on only some of its rows."""

    decide: Callable[[Image, Any], Decision]
    decide_metered: Callable[[Image, Any, MeteredClient], Decision] | None = None
    """Replaces `decide` for a client with a quota. It charges the client, so it is never called for a trial."""
    prepare: Callable[[Any], Awaitable[object]] | None = None
    """Gathers what the decision needs besides the image. It runs before the guard, so it must change nothing."""
    afterwards: Callable[[], None] | None = None
    """Runs once the commands are applied."""


class Serve(Protocol):
    """Answers a request. `submit` checks the caller's rights again, in the image of each decision."""

    def __call__(self, request: Any, /, *, submit: Submit) -> Awaitable[Response]: ...


@frozen
class Served:
    """The route of a request that takes several steps. The guard allows or refuses it as a whole."""

    serve: Serve


@frozen
class ForNodes:
    """The route of a request that only nodes may send."""

    serve: Callable[[Any], Awaitable[Response]]


Route = Decided | Served | ForNodes
Routes = Mapping[type[Request], Route]


class Service:
    """A duty of the controller. It works between `begin` and `end`, and keeps nothing that the next controller needs."""

    def routes(self) -> Routes:
        """The requests that this service answers, by their classes."""
        return {}

    def begin(self) -> None:
        """This node has become the controller, and its image has all that earlier controllers committed."""

    def end(self) -> None:
        """This node is not the controller. This may be called without an earlier `begin`."""
