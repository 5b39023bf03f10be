"""One row of the route table: request types, response type and handler."""

from __future__ import annotations

import re
from collections.abc import AsyncIterator, Awaitable, Callable, Mapping
from dataclasses import is_dataclass
from http import HTTPStatus
from typing import Annotated, Any, Final, Literal, get_args, get_type_hints

from starlette.types import ASGIApp

from raftkafka.console.api.schema import Natural, Range, Size
from raftkafka.console.context import Context
from raftkafka.console.streams import Event
from raftkafka.model.frozen import frozen
from raftkafka.ports.access import Caller

Method = Literal["GET", "POST", "PATCH", "DELETE"]

INT32_MAX: Final = (1 << 31) - 1


@frozen
class NoQuery:
    """The route takes no query parameters."""


@frozen
class Nothing:
    """An empty object, or no body at all."""


class EventStream:
    """The response type for server-sent events."""


Events = Callable[[], AsyncIterator[Event | None]]


PATH_PARAMETERS: Final[Mapping[str, Any]] = {
    "topic": Annotated[str, Size(1, 1_000)],
    "group": Annotated[str, Size(1, 4_000)],
    "partition": Annotated[int, Range(0, INT32_MAX)],
    "offset": Natural,
    "broker": Annotated[int, Range(0, INT32_MAX)],
    "transaction": Annotated[str, Size(1, 4_000)],
    "link": Annotated[str, Size(1, 1_000)],
    "user": Annotated[str, Size(1, 1_000)],
}
NAME: Final = "name"
STAND_IN: Final = "-"
"""A path may have this instead of a name, which is then the query's `NAME`.

Browsers and proxies resolve the segments `.` and `..` even if they are escaped, and a group may have any name.
"""


@frozen
class Call[Q, B]:
    """A validated request. `path` holds the path parameters, parsed according to `PATH_PARAMETERS`."""

    context: Context
    caller: Caller
    path: Mapping[str, Any]
    query: Q
    body: B
    stream: Callable[[Events], ASGIApp]
    """Makes the response that streams these events for as long as the caller is logged in."""


@frozen
class Route:
    """One operation of the JSON API. `path` is relative to /api/v1 and may contain `{names}`.

    `answer` is None for an empty response.
    """

    method: Method
    path: str
    summary: str
    handler: Callable[[Call[Any, Any]], Awaitable[Any]]
    query: type = NoQuery
    body: type | None = None
    answer: Any = None
    status: HTTPStatus = HTTPStatus.OK

    @property
    def names(self) -> tuple[str, ...]:
        return tuple(re.findall(r"{(\w+)}", self.path))

    @property
    def takes_idempotency_key(self) -> bool:
        """Not the login: anybody may send that, and could displace the answers that are kept for others."""
        return self.method != "GET" and self.path not in {"/login", "/logout"}

    @property
    def text_name(self) -> str | None:
        """The path parameter that is not a number. A route has at most one."""
        return next((each for each in self.names if get_args(PATH_PARAMETERS[each])[0] is str), None)


class Routes(list[Route]):
    """The routes of one module, in the order of their handlers."""

    def add[Handler: Callable[..., Awaitable[Any]]](
        self, method: Method, path: str, summary: str, *, status: HTTPStatus = HTTPStatus.OK, answer: Any = None
    ) -> Callable[[Handler], Handler]:
        """Decorate a handler. Its signature, `(call: Call[Query, Body]) -> Answer`, gives the types of the route.

        `answer` is for a handler that builds the response itself. A route without an answer has the status 204.
        The handler's docstring is for users: it goes into the OpenAPI document and docs/reference/http-routes.md.
        """

        def added(handler: Handler) -> Handler:
            hints = get_type_hints(handler)
            query, body = get_args(hints["call"])
            answered = hints["return"] if is_dataclass(hints["return"]) else answer
            route = Route(
                method=method,
                path=path,
                summary=summary,
                handler=handler,
                query=query,
                body=None if body is type(None) else body,
                answer=answered,
                status=HTTPStatus.NO_CONTENT if answered is None else status,
            )
            self.append(route)
            return handler

        return added
