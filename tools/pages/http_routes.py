"""Generates `docs/reference/http-routes.md` from the OpenAPI document that the nodes serve."""

from __future__ import annotations

import json
from collections.abc import Iterator, Mapping
from typing import Any, Final

from raftkafka.console.api.document import document
from raftkafka.console.api.routes import NAME
from raftkafka.console.api.table import ROUTES
from tools.pages.markdown import anchor, inline, paragraphs

_PREAMBLE: Final = """\
# All routes of the HTTP API

Paths begin with `/api/v1`. [The HTTP API](http.md) explains logins, errors and paging. Times are milliseconds since 1970.

<!-- Generated: python -m tools.pages.http_routes > docs/reference/http-routes.md -->"""

type _Json = Mapping[str, Any]


def page() -> str:
    """The text of `docs/reference/http-routes.md`."""
    described = document(ROUTES)
    by_resource: dict[str, list[str]] = {}
    for path, operations in described["paths"].items():
        for method, operation in operations.items():
            by_resource.setdefault(path.split("/")[1], []).extend(_route(f"{method.upper()} {path}", operation))
    parts = [_PREAMBLE, ", ".join(f"[`/{name}`](#{anchor(name)})" for name in by_resource)]
    for name, sections in by_resource.items():
        parts += [f"## /{name}", *sections]
    parts.append("## Types")
    for name, schema in sorted(described["components"]["schemas"].items()):
        parts += [f"### {_heading(name)}", *paragraphs(schema.get("description")), _members(schema)]
    return "\n\n".join(filter(None, parts)) + "\n"


def _heading(name: str) -> str:
    """The suffix keeps the anchor of the type `Topics` apart from that of `/topics`."""
    return f"{name} object"


def _route(title: str, operation: _Json) -> Iterator[str]:
    yield f"### {title}"
    yield f"{inline(operation['summary'])}."
    yield from paragraphs(operation.get("description"))
    query = [each for each in operation["parameters"] if each["in"] == "query" and not _replaces_path(each)]
    lines = [_field(f"?{each['name']}", each["schema"], is_required=each["required"]) for each in query]
    if "requestBody" in operation:
        lines.append(f"- Body: {_content(operation['requestBody'])}")
    status, response = next(iter(operation["responses"].items()))
    lines.append(f"- Response {status}: {_content(response)}")
    yield "\n".join(lines)


def _replaces_path(parameter: _Json) -> bool:
    """Every route with a name in its path has this parameter, so the handwritten page explains it once."""
    return parameter["name"] == NAME and "description" in parameter


def _content(message: _Json) -> str:
    content = message.get("content", {})
    if "application/json" in content:
        return _kind(content["application/json"]["schema"])
    return str(message["description"]) if content else "empty"


def _members(schema: _Json) -> str:
    required = schema["required"]
    return "\n".join(_field(name, each, is_required=name in required) for name, each in schema["properties"].items())


def _field(name: str, schema: _Json, *, is_required: bool) -> str:
    notes = [_kind(schema)]
    if "default" in schema:
        notes.append(f"default `{json.dumps(schema['default'])}`")
    elif not is_required:
        notes.append("optional")
    meaning = _meaning(schema)
    return f"- `{name}` ({'; '.join(notes)}){f': {inline(meaning)}' if meaning else ''}"


def _meaning(schema: _Json) -> str:
    return str(schema.get("description") or next(filter(None, map(_meaning, schema.get("anyOf", ()))), ""))


def _kind(schema: _Json) -> str:
    if "$ref" in schema:
        name = schema["$ref"].rpartition("/")[2]
        return f"[{name}](#{anchor(_heading(name))})"
    if "anyOf" in schema:
        return " or ".join(map(_kind, schema["anyOf"]))
    if "enum" in schema:
        return " or ".join(f"`{json.dumps(each)}`" for each in schema["enum"])
    kinds = [schema["type"]] if isinstance(schema["type"], str) else schema["type"]
    return " or ".join(_bounded(kind, schema) for kind in kinds)


def _bounded(kind: str, schema: _Json) -> str:
    match kind, schema:
        case "integer", {"minimum": least, "maximum": most}:
            return f"integer from {least} to {most}"
        case "string", {"maxLength": most}:
            return f"string of up to {most} characters"
        case "array", {"prefixItems": items}:
            return f"array of {' and '.join(map(_kind, items))}"
        case "array", {"items": item, "maxItems": most}:
            return f"array of up to {most}, each {_kind(item)}"
        case "array", {"items": item}:
            return f"array of {_kind(item)}"
        case "object", {"additionalProperties": dict(value)}:
            return f"map to {_kind(value)}"
        case "object", {"properties": members}:
            return f"object with {' and '.join(f'`{name}`' for name in members)}"
    return kind


if __name__ == "__main__":
    print(page(), end="")
