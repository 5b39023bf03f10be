"""Routes and validates a request, calls its handler, and returns errors in one format.

Body size, time and response size are bounded. Path segments are decoded separately, so an escaped slash is part of a
name and cannot select another route.
"""

from __future__ import annotations

import asyncio
import json
import logging
from collections.abc import Awaitable, Callable, Iterable, Iterator, Sequence
from functools import partial
from http import HTTPStatus
from typing import Any, Final, cast
from urllib.parse import parse_qsl, unquote_to_bytes

from starlette.requests import ClientDisconnect, Request
from starlette.responses import Response
from starlette.types import ASGIApp

from raftkafka.broker.turns import in_slices
from raftkafka.client.types import NotReachableError
from raftkafka.console.api.errors import HttpError, bad_request, error_answer, refused_by
from raftkafka.console.api.pieces import HEADERS, MEDIA_TYPE, pieces_of, response_of, texts_of
from raftkafka.console.api.repeats import HEADER, Repeats
from raftkafka.console.api.routes import NAME, PATH_PARAMETERS, STAND_IN, Call, EventStream, Nothing, Route
from raftkafka.console.api.schema import InvalidValueError, from_text, parse, parse_query
from raftkafka.console.context import Context
from raftkafka.console.streams import Streams
from raftkafka.model.errors import ApiError, ErrorCode, RaftKafkaError
from raftkafka.ports.access import Caller

BASE: Final = "/api/v1"
BODY_MAX_BYTES: Final = 2 << 20
TIME_MAX_S: Final = 20.0
QUERY_NAMES_MAX: Final = 50

_log = logging.getLogger("raftkafka.console")


class Api:
    def __init__(self, routes: Sequence[Route]) -> None:
        self._streams = Streams()
        self._repeats = Repeats()
        self._routes = [(each, each.path.split("/")[1:]) for each in routes]

    async def answer(self, request: Request, caller: Caller, context: Context) -> ASGIApp:
        """Return the response, which may be an error."""
        return await _or_error(request, self._answer(request, caller, context))

    async def stop(self) -> None:
        await self._repeats.stop()

    async def _answer(self, request: Request, caller: Caller, context: Context) -> ASGIApp:
        route, path = self._find(request.method, request.scope["path"])
        pairs = _query(request.scope["query_string"])
        if (named := route.text_name) is not None and path[named] == STAND_IN:
            path[named] = parse(PATH_PARAMETERS[named], _take_name(pairs), named)
        query: Any = parse_query(route.query, pairs)
        sent = b"" if route.body is None else await _body(request)
        body = None if route.body is None else parse(route.body, _json(sent, route.body))
        is_logged_in = partial(context.node.sessions.holds, caller)
        if caller.user is not None and not is_logged_in():  # the body may have taken a while
            raise HttpError(HTTPStatus.UNAUTHORIZED, "LOGIN_REQUIRED", "this login has ended; log in again")
        stream = partial(self._streams.of, goes_on=is_logged_in)
        call = Call(context=context, caller=caller, path=path, query=query, body=body, stream=stream)
        key = request.headers.get(HEADER)
        if key is None or not route.takes_idempotency_key:
            return await _run(route, call, response_of)
        whole = ascii((route.method, route.path, path, query)).encode() + sent
        return await self._repeats.once(caller.user, key, whole, lambda: _or_error(request, _run(route, call, _whole)))

    def _find(self, method: str, path: str) -> tuple[Route, dict[str, Any]]:
        below = path.removeprefix(BASE)
        parts = below.split("/")[1:] if below != path else []
        wanted = "GET" if method == "HEAD" else method
        allowed: list[str] = []
        for route, pattern in self._routes:
            if len(pattern) != len(parts) or not all(
                (bool(part) if name.startswith("{") else name == part)
                for name, part in zip(pattern, parts, strict=True)
            ):
                continue
            if route.method == wanted:
                return route, dict(_parameters(pattern, parts))
            allowed += ["GET", "HEAD"] if route.method == "GET" else [route.method]
        if allowed:
            methods = ", ".join(allowed)
            raise HttpError(HTTPStatus.METHOD_NOT_ALLOWED, "METHOD_NOT_ALLOWED", f"only {methods}", {"allow": methods})
        raise HttpError(HTTPStatus.NOT_FOUND, "NOT_FOUND", "there is no such path; see /api/v1/openapi.json")


async def _run(
    route: Route, call: Call[Any, Any], respond: Callable[[Iterable[bytes], int], Awaitable[Response]]
) -> Response:
    async with asyncio.timeout(TIME_MAX_S):
        found = await route.handler(call)
    if isinstance(found, Response) or route.answer is EventStream:
        return cast(Response, found)
    if route.answer is None:
        return Response(status_code=HTTPStatus.NO_CONTENT, headers=HEADERS)
    return await respond(pieces_of(texts_of(found)), route.status)


async def _whole(pieces: Iterable[bytes], status: int) -> Response:
    """A response that can be sent more than once."""
    return Response(await in_slices(lambda: b"".join(list(pieces))), status, headers=HEADERS, media_type=MEDIA_TYPE)


async def _or_error[T](request: Request, answer: Awaitable[T]) -> T | Response:
    try:
        return await answer
    except HttpError as error:
        return error_answer(error)
    except InvalidValueError as error:
        return error_answer(bad_request(str(error)))
    except ApiError as error:
        return error_answer(refused_by(error.code, error.message))
    except NotReachableError as error:
        return error_answer(refused_by(ErrorCode.BROKER_NOT_AVAILABLE, str(error)))
    except RaftKafkaError as error:
        return error_answer(refused_by(ErrorCode.NETWORK_EXCEPTION, str(error)))
    except TimeoutError:
        return error_answer(refused_by(ErrorCode.REQUEST_TIMED_OUT, f"not done within {TIME_MAX_S:g} s"))
    except ClientDisconnect:
        return error_answer(bad_request("the connection was closed"))  # never delivered
    except Exception:  # noqa: BLE001 - one bad request must not look like a broken node; the log has it all
        _log.exception("%s %s failed", request.method, request.scope["path"])
        unexpected = HttpError(
            HTTPStatus.INTERNAL_SERVER_ERROR, ErrorCode.UNKNOWN_SERVER_ERROR.name, "see the node's log"
        )
        return error_answer(unexpected)


def _parameters(pattern: Sequence[str], parts: Sequence[str]) -> Iterator[tuple[str, Any]]:
    for name, part in zip(pattern, parts, strict=True):
        if name.startswith("{"):
            parameter = name.strip("{}")
            kind = PATH_PARAMETERS[parameter]
            yield parameter, parse(kind, from_text(kind, _decoded(part, "path")), parameter)


def _query(raw: bytes) -> list[tuple[str, str]]:
    text = raw.decode("latin-1")
    try:
        return parse_qsl(
            text, keep_blank_values=True, strict_parsing=bool(text), errors="strict", max_num_fields=QUERY_NAMES_MAX
        )
    except ValueError as error:
        raise bad_request(f"query: cannot be read: {error}") from error


def _take_name(pairs: list[tuple[str, str]]) -> str:
    """Remove the name from a query. Without one, the stand-in is itself the name."""
    for at, (key, _) in enumerate(pairs):
        if key == NAME:
            return pairs.pop(at)[1]
    return STAND_IN


def _decoded(part: str, where: str) -> str:
    try:
        return unquote_to_bytes(part).decode()
    except UnicodeDecodeError as error:
        raise bad_request(f"{where}: is not UTF-8") from error


async def _body(request: Request) -> bytes:
    announced = request.headers.get("content-length", "0")
    if len(announced) > 15 or int(announced) > BODY_MAX_BYTES:
        raise _too_large()
    pieces: list[bytes] = []
    size = 0
    async for piece in request.stream():
        size += len(piece)
        if size > BODY_MAX_BYTES:
            raise _too_large()
        pieces.append(piece)
    return b"".join(pieces)


def _json(body: bytes, kind: type) -> object:
    if not body and issubclass(kind, Nothing):
        return {}
    try:
        return json.loads(body, parse_constant=_no_constant)
    except (ValueError, RecursionError) as error:
        raise bad_request(f"body: is not valid JSON: {error}") from error


def _no_constant(name: str) -> object:
    raise ValueError(f"{name} is not a valid JSON number")


def _too_large() -> HttpError:
    return HttpError(
        HTTPStatus.REQUEST_ENTITY_TOO_LARGE, "PAYLOAD_TOO_LARGE", f"a body has at most {BODY_MAX_BYTES} bytes"
    )
