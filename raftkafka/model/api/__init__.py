"""Requests and responses as values, one module per API family. Handlers and clients see these, never the wire format.

A request class declares its API once. The native codec, the entry in docs/reference/protocol-apis.md, the order of
pipelined requests, the guard for nodes, the forwarding to the controller, the refusals and the error metric follow from it
(docs/design/protocols.md). To add an API:

1. Write the request and its response into one module of this package. `api_key` is Kafka's number if Kafka has the API, and
   otherwise one more than the highest in docs/reference/protocol-apis.md. `facts.py` explains each fact.

       @frozen
       class PauseTopics(Request["PauseTopicsResponse"]):
           api_key: ClassVar[int] = 10_099
           facts = Facts(
               effect=Effect.WRITES,
               served_by=ServedBy.CONTROLLER,
               sent_by=SentBy.ANYONE,
               rows=BY_TOPIC,
           )

           topics: tuple[str, ...]

       @frozen
       class PausedTopic:
           name: str
           error_code: ErrorCode = ErrorCode.NONE
           error_message: str | None = None

       @frozen
       class PauseTopicsResponse(Response):
           topics: tuple[PausedTopic, ...]

   `refusals.py` has the rule by which a row is refused. Override `Request.refusal` if the response has another shape.
2. Serve it. With `ServedBy.RECEIVER`, add a handler to the `routes` of a module in `handlers/apis/`. With
   `ServedBy.CONTROLLER`, add a route to a service of the controller; it needs a handler only to audit or to wait for the image.
   If the image alone decides it, write a function in `metadata/decide/`, and add a row to `PlainChanges`.
3. Give it a row in `RULES` of `handlers/authorization/table.py`. If the controller serves it, that row is `at_controller`, and
   the rule stands in `CONTROLLER_RULES`. `rules.py` has the rules: `on_each` is for rows that are names.
4. If Kafka's clients send it, add its layouts to `wire/kafka/apis.py`.

An incomplete request class fails at its import, and a missing or unfit response class in `requests`. A node does not start
without the controller's route, nor with an authorizer and without the rules. A core test demands the handler.

A handler returns a response, `None` or a `Pending` response, or it is `async`. Put yield points into its loops over
rows. To limit a field, write `Annotated[int, Range("1 to 10", 1, 10)]`. `BY_HAND` in `wire/native/apis.py` lists the
native codecs that are not derived from the classes.
"""

from __future__ import annotations

import re
from collections.abc import Iterator
from dataclasses import is_dataclass
from functools import cache
from importlib import import_module
from pkgutil import iter_modules
from typing import Any, ClassVar, Final, cast, get_args

from raftkafka.model.api.facts import Facts
from raftkafka.model.api.refusals import error_fields, has_error_code, refused, refused_rows, required_fields, row_class
from raftkafka.model.errors import ApiError, ErrorCode, InvariantViolationError

FIRST_OWN_KEY: Final = 10_001
"""The keys of the APIs that Kafka lacks begin here."""


class Response:
    """The base of all responses."""

    __slots__ = ()


class Request[Reply: Response = Response]:
    """The base of all requests. The type argument is the response, so a call that sends a request knows its result."""

    __slots__ = ()
    api_key: ClassVar[int]
    facts: ClassVar[Facts]

    def __init_subclass__(cls) -> None:
        """Raises InvariantViolationError if the declaration is incomplete."""
        super().__init_subclass__()
        if missing := [*_missing_from(cls)]:
            raise InvariantViolationError(f"the request {cls.__name__} needs {', and '.join(missing)}")

    def refusal(self, code: ErrorCode, message: str | None = None, *, in_every_row: bool = False) -> Reply:
        """The response that refuses the whole request. May pause.

        The rows carry the error if the response has no code of its own, and also with `in_every_row`.

        Raises:
            ApiError: the response has no place for the error, or needs more. Each protocol encodes such an error itself.
        """
        kind, rows = response_of(type(self)), self.facts.rows
        values = error_fields(kind, code, message)
        if rows is not None:
            asked = getattr(self, rows.asked) if in_every_row or not has_error_code(kind) else None
            answer = row_class(kind, rows.answered)
            values[rows.answered] = refused_rows(answer, asked or (), code, message, in_every_row=in_every_row)
        if not values or not values.keys() >= {*required_fields(kind)}:
            raise ApiError(code, message or "")
        return kind(**values)

    def refused_row(self, row: Any, code: ErrorCode, message: str | None = None, *, in_every_row: bool = False) -> Any:
        """The answer that refuses one of the request's rows. May pause."""
        rows = self.facts.rows
        assert rows is not None, "the API has rows"
        answer = row_class(response_of(type(self)), rows.answered)
        return refused(answer, row, code, message, in_every_row=in_every_row)


def _missing_from(request: type[Request]) -> Iterator[str]:
    declared, response = vars(request), f"{request.__name__}Response"
    if _declared_response(request) != response:
        yield f'the base class `Request["{response}"]`'
    if not isinstance(declared.get("api_key"), int):
        yield "`api_key: ClassVar[int] = ...`"
    if not isinstance(declared.get("facts"), Facts):
        yield "`facts = Facts(effect=..., served_by=..., sent_by=..., rows=...)`"


def _declared_response(request: type[Request]) -> str | None:
    """The name in the type argument. The response class usually stands below its request, so it is not defined yet."""
    for base in vars(request).get("__orig_bases__", ()):
        for argument in get_args(base):
            return getattr(argument, "__forward_arg__", None) or getattr(argument, "__name__", None)
    return None


def response_of[Reply: Response](request: type[Request[Reply]]) -> type[Reply]:
    """The class that the request's type argument names. Raises InvariantViolationError if its module has none."""
    name = _declared_response(request) or ""
    response = getattr(import_module(request.__module__), name, None)
    if not (isinstance(response, type) and issubclass(response, Response)):
        raise InvariantViolationError(f"the request {request.__name__} needs `class {name}(Response)` in its module")
    return cast(type[Reply], response)


@cache
def requests() -> dict[int, type[Request]]:
    """All requests by API key. Imports every module of this package, so commands that send one request avoid it."""
    by_key: dict[int, type[Request]] = {}
    for each in sorted(_found(), key=lambda each: each.api_key):
        _check_refusal(each)
        other = by_key.setdefault(each.api_key, each)
        if other is not each:
            raise InvariantViolationError(f"{other.__name__} and {each.__name__} both have the API key {each.api_key}")
    return by_key


def _check_refusal(request: type[Request]) -> None:
    """The checks that need the response class, and so cannot run where the request class is defined."""
    response, rows = response_of(request), request.facts.rows
    if not all(map(is_dataclass, (request, response))):
        problem: str | None = "`@frozen`, and so does its response"
    elif rows is None:
        is_refusable = has_error_code(response) or not required_fields(response) or "refusal" in vars(request)
        problem = None if is_refusable else "`rows=Rows(...)` or a method `refusal`: its response has no error code"
    else:
        are_fields = hasattr(request, rows.asked) and hasattr(response, rows.answered)
        problem = None if are_fields else "`rows` that name a field of the request and one of the response"
    if problem is not None:
        raise InvariantViolationError(f"the request {request.__name__} needs {problem}")


def _found() -> Iterator[type[Request]]:
    for module in iter_modules(__path__, f"{__name__}."):
        for each in vars(import_module(module.name)).values():
            if isinstance(each, type) and issubclass(each, Request) and each.__module__ == module.name:
                yield each


def name_of(request: type[Request]) -> str:
    """The name of an API in metrics and logs: CREATE_TOPICS."""
    return re.sub(r"(?<=[a-z])(?=[A-Z])", "_", request.__name__).upper()
