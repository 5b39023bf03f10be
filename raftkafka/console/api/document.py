"""The OpenAPI 3.1 document, generated from the route table so that it always matches validation."""

from __future__ import annotations

import inspect
from collections.abc import Iterable, Sequence
from http import HTTPStatus
from typing import Any, Final

from raftkafka import __version__
from raftkafka.console.api.repeats import HEADER, KEY_CHARACTERS_MAX
from raftkafka.console.api.routes import NAME, PATH_PARAMETERS, STAND_IN, EventStream, Route
from raftkafka.console.api.schema import members, schema

_ALWAYS: Final = {
    HTTPStatus.BAD_REQUEST: "the request is invalid; the message says why",
    HTTPStatus.UNAUTHORIZED: "a login is required",
    HTTPStatus.FORBIDDEN: "the user lacks a permission, or the request is cross-origin, lacks the CSRF token or is forbidden by a setting",
    HTTPStatus.NOT_FOUND: "the resource does not exist",
    HTTPStatus.METHOD_NOT_ALLOWED: "this path does not support the method",
    HTTPStatus.CONFLICT: "the request conflicts with the current state, or needs a feature that is off",
    HTTPStatus.REQUEST_ENTITY_TOO_LARGE: "the body or a record is too large",
    HTTPStatus.MISDIRECTED_REQUEST: "the listener does not accept the name in the Host header",
    HTTPStatus.TOO_MANY_REQUESTS: "too many failed logins, too many streams, or a quota is exceeded",
    HTTPStatus.INTERNAL_SERVER_ERROR: "an internal error; see the node's log",
    HTTPStatus.REQUEST_HEADER_FIELDS_TOO_LARGE: "the request line and headers are too large",
    HTTPStatus.SERVICE_UNAVAILABLE: "a broker, leader or coordinator is unavailable",
    HTTPStatus.GATEWAY_TIMEOUT: "the request timed out; the outcome of a change is unknown",
}
_OF_CHANGES: Final = {HTTPStatus.UNSUPPORTED_MEDIA_TYPE: "the content type has to be application/json"}
_IDEMPOTENCY_KEY: Final = {
    "name": HEADER,
    "in": "header",
    "required": False,
    "description": "a random text. If this node has had the request with it since its start, it repeats that answer",
    "schema": {"type": "string", "minLength": 1, "maxLength": KEY_CHARACTERS_MAX},
}
_ERROR: Final = {
    "type": "object",
    "properties": {
        "error": {
            "type": "object",
            "properties": {"code": {"type": "string"}, "message": {"type": "string"}},
            "required": ["code", "message"],
            "additionalProperties": False,
        }
    },
    "required": ["error"],
    "additionalProperties": False,
}


def document(routes: Iterable[Route]) -> dict[str, Any]:
    components: dict[str, Any] = {"Error": _ERROR}
    paths: dict[str, dict[str, Any]] = {}
    for route in routes:
        paths.setdefault(route.path, {})[route.method.lower()] = _operation(route, components)
    return {
        "openapi": "3.1.0",
        "info": {
            "title": "raftkafka",
            "version": __version__,
            "description": "Administration of a cluster through any of its nodes. Times are milliseconds since 1970, UTC.",
        },
        "servers": [{"url": "/api/v1"}],
        "security": [{}, {"token": []}, {"session": []}],
        "paths": paths,
        "components": {
            "schemas": components,
            "securitySchemes": {
                "token": {"type": "http", "scheme": "bearer"},
                "session": {"type": "apiKey", "in": "header", "name": "X-CSRF-Token"},
            },
        },
    }


def _operation(route: Route, components: dict[str, Any]) -> dict[str, Any]:
    changes = route.method != "GET"
    refusals = {**_ALWAYS, **(_OF_CHANGES if changes else {})}
    operation: dict[str, Any] = {
        "summary": route.summary,
        "operationId": route.handler.__name__,
        "parameters": _parameters(route, components),
        "responses": {
            str(route.status.value): _answer(route, components),
            **{
                str(status.value): {
                    "description": meaning,
                    "content": {"application/json": {"schema": {"$ref": "#/components/schemas/Error"}}},
                }
                for status, meaning in refusals.items()
            },
        },
    }
    if description := inspect.getdoc(route.handler):
        operation["description"] = description
    if route.body is not None:
        content = {"application/json": {"schema": schema(route.body, components)}}
        operation["requestBody"] = {"required": True, "content": content}
    return operation


def _parameters(route: Route, components: dict[str, Any]) -> Sequence[dict[str, Any]]:
    in_path = [
        {"name": name, "in": "path", "required": True, "schema": schema(PATH_PARAMETERS[name], components)}
        for name in route.names
    ]
    in_query = [
        {
            "name": member.name,
            "in": "query",
            "required": member.required,
            "schema": {
                **schema(member.kind, components),
                **({} if member.required or member.default is None else {"default": member.default}),
            },
        }
        for member in members(route.query)
    ]
    if (named := route.text_name) is not None:
        says = f"the {named}, if the path has `{STAND_IN}` in its place. A path cannot carry the names `.` and `..`"
        kind = schema(PATH_PARAMETERS[named], components)
        in_query.append({"name": NAME, "in": "query", "required": False, "description": says, "schema": kind})
    return [*in_path, *in_query, *([_IDEMPOTENCY_KEY] if route.takes_idempotency_key else [])]


def _answer(route: Route, components: dict[str, Any]) -> dict[str, Any]:
    if route.answer is None:
        return {"description": "done"}
    if route.answer is EventStream:
        return {"description": "server-sent events", "content": {"text/event-stream": {"schema": {"type": "string"}}}}
    if route.answer is dict:
        return {"description": "found", "content": {"application/json": {"schema": {"type": "object"}}}}
    return {"description": "found", "content": {"application/json": {"schema": schema(route.answer, components)}}}
