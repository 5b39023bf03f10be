"""Compares the constraints of two JSON Schemas that contain no subschema, such as bounds and enums."""

from __future__ import annotations

import re
from collections.abc import Iterator
from typing import Any, Final

from raftkafka.schemas.formats import Problem
from raftkafka.schemas.formats.json_keywords import BOUNDS
from raftkafka.schemas.formats.json_nodes import Node
from raftkafka.schemas.formats.json_text import divides, printed

_OTHERS: Final = {"number": ("multipleOf",), "string": ("pattern", "format"), "array": ("uniqueItems",)}
_FORMATS: Final = (
    *("date-time", "date", "time", "duration", "email", "idn-email", "hostname", "idn-hostname", "ipv4", "ipv6"),
    *("uri", "uri-reference", "iri", "iri-reference", "uri-template", "uuid"),
    *("json-pointer", "relative-json-pointer", "regex"),
)
"""The formats of the standard, which Java's validators enforce. They ignore all others."""


def missing_symbols(writer: Node, reader: Node) -> Iterator[Problem]:
    written = writer.symbols
    accepted = reader.symbols.keys()
    missing = ", ".join(sorted(printed(written[key], sort=True) for key in written.keys() - accepted))
    if missing:
        yield Problem("ENUM_ARRAY_NARROWED" if accepted < written.keys() else "ENUM_ARRAY_CHANGED", "/enum", missing)


def tightened(writer: Node, reader: Node) -> Iterator[Problem]:
    """The bounds and other constraints with which the reader accepts less than the writer."""
    kind = "number" if reader.kind == "integer" else reader.kind
    for key in (*BOUNDS.get(kind, ()), *_OTHERS.get(kind, ())):
        read = reader.keywords.get(key)
        change = _tightening(key, written=writer.keywords.get(key), read=read)
        if change is not None:
            keyword = re.sub("(?=[A-Z])", "_", key).upper()
            yield Problem(f"{keyword}_{change}", f"/{key}", f"reader: {printed(read)}")


def _tightening(key: str, *, written: Any, read: Any) -> str | None:
    """Confluent's word for the change of a constraint. None if the reader accepts all that the writer does."""
    if read is None or read is False or read == written:
        return None
    if (key == "format" and read not in _FORMATS) or (key == "minContains" and read == 0):
        return None
    if written is None or key == "uniqueItems":
        return "ADDED"
    if key in ("pattern", "format"):
        return "CHANGED"
    if key == "multipleOf":
        if divides(read, written):
            return None
        return "EXPANDED" if divides(written, read) else "CHANGED"
    if "max" in key.lower():
        return "DECREASED" if read < written else None
    return "INCREASED" if read > written else None
