"""HTTP routes with parameters, bodies and responses: from the JSON API's OpenAPI document and the node's own routes."""

from __future__ import annotations

import asyncio
import json
from collections.abc import Iterator, Mapping
from dataclasses import is_dataclass
from typing import Any, get_args

from raftkafka.console.api.document import document
from raftkafka.console.api.schema import members, schema
from raftkafka.console.api.table import ROUTES
from raftkafka.console.live import Stats
from raftkafka.listeners.http.access import Access
from raftkafka.listeners.http.app import NodeApp
from raftkafka.listeners.http.hosts import AllowedHosts

Found = Iterator[tuple[str, str]]
Schema = Mapping[str, Any]


def facts() -> Found:
    for path in ("/metrics", "/health/live", "/health/serving", "/health/ready"):
        for ready in (True, False):
            status, kind = asyncio.run(_asked(path, ready=ready))
            yield f"GET {path}{'' if ready else ' of a node that is not ready'}", f"{status}, {kind}"
    whole = json.loads(json.dumps(document(ROUTES)))
    base = whole["servers"][0]["url"]
    reading = _Reading(whole["components"]["schemas"])
    for path, methods in whole["paths"].items():
        for method, operation in methods.items():
            yield from reading.operation(f"{method.upper()} {base}{path}", operation)
    yield from reading.value("GET /api/v1/events event stats", schema(Stats, reading.components), asked=False)
    for route in ROUTES:
        if route.body is not None:
            yield from _defaults(f"{route.method} {base}{route.path} takes", route.body)


async def _asked(path: str, *, ready: bool) -> tuple[int, str]:
    """Status and content type of a route outside the API."""
    sent: list[Any] = []

    async def receive() -> Any:
        return {"type": "http.request", "body": b"", "more_body": False}

    async def send(message: Any) -> None:
        sent.append(message)

    app = NodeApp(
        metrics=lambda: b"",
        ready=lambda: (ready, "a reason"),
        hosts=AllowedHosts(loopback=True, names=frozenset()),
        access=Access(token=None, cookie_name="session", now=lambda: 0.0),
        console=None,
    )
    scope = {"type": "http", "method": "GET", "path": path, "raw_path": path.encode(), "query_string": b"", "state": {}}
    await app({**scope, "headers": [(b"host", b"localhost")], "client": ("127.0.0.1", 1)}, receive, send)
    headers = dict(sent[0]["headers"])
    return sent[0]["status"], headers[b"content-type"].decode()


class _Reading:
    def __init__(self, components: dict[str, Any]) -> None:
        self.components = components

    def operation(self, route: str, operation: Mapping[str, Any]) -> Found:
        yield route, "served"
        for each in operation["parameters"]:
            name = f"{route} {each['in']} {each['name']}"
            yield from self.value(name, each["schema"], asked=True, required=each["required"])
            if "default" in each["schema"]:
                yield f"{name} default", json.dumps(each["schema"]["default"])
        if "requestBody" in operation:
            yield from self.value(f"{route} takes", _content(operation["requestBody"]), asked=True)
        for status, answer in operation["responses"].items():
            if status.startswith("2"):
                yield f"{route} gives", status
                if "content" in answer:
                    yield from self.value(f"{route} answer", _content(answer), asked=False)

    def value(self, name: str, schema: Schema, *, asked: bool, required: bool = False) -> Found:
        """`asked`: clients send it, so a new required field breaks them. In responses, `required` is a promise."""
        choices = [
            self.components[each["$ref"].rpartition("/")[2]] if "$ref" in each else each
            for each in schema.get("anyOf", [schema])
        ]
        demand = "required " if asked and required else ""
        yield name, demand + " or ".join([_kind(each) for each in choices])
        for each in choices:
            for value in each.get("enum", ()):
                yield f"{name} value {value}", "possible"
            if "items" in each:
                yield from self.value(f"{name}[]", each["items"], asked=asked)
            for number, item in enumerate(each.get("prefixItems", ())):
                yield from self.value(f"{name}[{number}]", item, asked=asked)
            if isinstance(each.get("additionalProperties"), dict):
                yield from self.value(f"{name}.*", each["additionalProperties"], asked=asked)
            for field, inner in each.get("properties", {}).items():
                yield from self.value(f"{name}.{field}", inner, asked=asked, required=field in each["required"])


def _content(of: Mapping[str, Any]) -> Schema:
    [content] = of["content"].values()
    schema: Schema = content["schema"]
    return schema


def _kind(schema: Schema) -> str:
    kinds = schema.get("type", "one of some values")
    bounds = [f"{name} {schema[name]}" for name in sorted(schema) if name.startswith(("min", "max"))]
    return ", ".join([" or ".join(kinds) if isinstance(kinds, list) else kinds, *bounds])


def _defaults(name: str, kind: Any) -> Found:
    """Defaults of optional fields."""
    if is_dataclass(kind):
        for member in members(kind):
            if not member.required:
                yield f"{name}.{member.name} default", json.dumps(member.default, default=str)
            yield from _defaults(f"{name}.{member.name}", member.kind)
    else:
        for inner in get_args(kind):
            yield from _defaults(f"{name}[]" if get_args(kind)[-1] is ... else name, inner)
