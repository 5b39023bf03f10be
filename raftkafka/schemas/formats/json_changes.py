"""Decides whether a reader's JSON Schema accepts the documents of a writer's, by Confluent's rules. Layer 4.

The rules compare keyword by keyword, so they differ from a subset test. For example, a property may become required if it has a default.
"""

from __future__ import annotations

import re
from collections.abc import Iterator
from contextlib import suppress
from fractions import Fraction
from itertools import islice
from typing import Any, Final

from raftkafka.schemas.documents import compact
from raftkafka.schemas.formats import Problem
from raftkafka.schemas.formats.json_nodes import ANY, BOUNDS, Node

_UNIONS: Final = ("anyOf", "oneOf")
_PROBLEMS_MAX: Final = 100
"""Shared definitions can repeat one problem under exponentially many paths."""


class Comparison:
    """One comparison of two schemas. It remembers its verdict on each pair of their nodes."""

    def __init__(self) -> None:
        self._compatible: dict[tuple[Node, Node], None] = {}
        """In order of entry. A pair is assumed compatible while it is being compared, which ends recursion."""
        self._incompatible: dict[tuple[Node, Node], list[Problem]] = {}

    def problems(self, writer: Node, reader: Node, path: str = "") -> list[Problem]:
        """Why `reader` refuses documents of `writer`, with paths below `path`. Empty if it accepts them."""
        pair = writer.target, reader.target
        if pair not in self._compatible and pair not in self._incompatible:
            known = len(self._compatible)
            self._compatible[pair] = None
            found = list(islice(self._compare(*pair), _PROBLEMS_MAX))
            if found:
                self._incompatible[pair] = found
                # Later verdicts may rest on the assumption that has just failed.
                while len(self._compatible) > known:
                    self._compatible.popitem()
        return [each._replace(path=path + each.path) for each in self._incompatible.get(pair, ())]

    def _compare(self, writer: Node, reader: Node) -> Iterator[Problem]:
        """Apply the rules for the kinds of the two nodes."""
        kinds = writer.kind, reader.kind
        if writer.kind == "never" or reader.kind == "any":
            return
        if {*kinds} & {*_UNIONS, "allOf"}:
            problem = self._combined(writer, reader)
            if problem is not None:
                yield Problem(problem, "")
        elif writer.kind != reader.kind and kinds != ("integer", "number"):
            problem = "TYPE_NARROWED" if kinds == ("number", "integer") else "TYPE_CHANGED"
            yield Problem(problem, "", f"reader: {reader.kind}, writer: {writer.kind}")
        elif reader.kind == "not":
            if self.problems(reader.parts[0], writer.parts[0]):
                yield Problem("NOT_TYPE_EXTENDED", "/not")
        elif reader.kind == "enum":
            yield from _missing_symbols(writer, reader)
        else:
            yield from _tightened(writer, reader)
            yield from self._members(writer, reader)
            if reader.kind == "object":
                yield from self._requirements(writer, reader)

    def _combined(self, writer: Node, reader: Node) -> str | None:
        """The type of the problem, if any, where either side is an anyOf, a oneOf or an allOf."""
        if reader.kind in _UNIONS:
            if (writer.kind, reader.kind) == ("anyOf", "oneOf"):
                return "COMBINED_TYPE_CHANGED"
            if any(not self.problems(writer, each) for each in reader.parts):
                return None
            if writer.kind in _UNIONS:
                if len(reader.parts) < len(writer.parts):
                    return "SUM_TYPE_NARROWED"
                if any(self.problems(each, reader) for each in writer.parts):
                    return "COMBINED_TYPE_SUBSCHEMAS_CHANGED"
                return None
        if writer.kind != "allOf":
            return "TYPE_CHANGED"
        if any(not self.problems(each, reader) for each in writer.parts):
            return None
        if reader.kind != "allOf":
            return "TYPE_CHANGED"
        if len(reader.parts) > len(writer.parts):
            return "PRODUCT_TYPE_EXTENDED"
        if any(self.problems(writer, each) for each in reader.parts):
            return "COMBINED_TYPE_SUBSCHEMAS_CHANGED"
        return None

    def _members(self, writer: Node, reader: Node) -> Iterator[Problem]:
        """Properties and tuple items follow the same rules."""
        is_object = reader.kind == "object"
        noun = "PROPERTY" if is_object else "ITEM"
        plural = "properties" if is_object else "items"
        for name in writer.members | reader.members:
            path = f"/{plural}/{name}"
            written = _member(writer, name)
            read = _member(reader, name)
            found = self.problems(written, read, path)
            if not found:
                continue
            if name not in writer.members:
                model = "TO_OPEN" if written.kind == "any" else "NOT_COVERED_BY_PARTIALLY_OPEN"
                yield Problem(f"{noun}_ADDED_{model}_CONTENT_MODEL", path, "the writer allows other values here")
            elif name not in reader.members:
                model = "FROM_CLOSED" if read.kind == "never" else "NOT_COVERED_BY_PARTIALLY_OPEN"
                yield Problem(f"{noun}_REMOVED_{model}_CONTENT_MODEL", path)
            else:
                yield from found

        # The members that neither side declares.
        written = (writer.rest or ANY).target
        read = (reader.rest or ANY).target
        path = "/additionalProperties" if is_object else "/items"
        found = self.problems(written, read, path)
        if found and read.kind == "never":
            yield Problem(f"ADDITIONAL_{plural.upper()}_REMOVED", path)
        elif found and written.kind == "any":
            yield Problem(f"ADDITIONAL_{plural.upper()}_NARROWED", path)
        else:
            yield from found

    def _requirements(self, writer: Node, reader: Node) -> Iterator[Problem]:
        """The required properties and the dependencies that the reader adds to an object."""
        for name, member in reader.members.items():
            is_newly_required = name in reader.keywords["required"] and name not in writer.keywords["required"]
            if not is_newly_required or member.has_default:
                continue
            if name in writer.members:
                yield Problem("REQUIRED_ATTRIBUTE_ADDED", f"/required/{name}")
            elif _member(writer, name).kind != "any":
                yield Problem("REQUIRED_PROPERTY_ADDED_TO_UNOPEN_CONTENT_MODEL", f"/properties/{name}")
        for name, needed in reader.dependencies.items():
            path = f"/dependencies/{name}"
            given = writer.dependencies.get(name)
            if isinstance(needed, Node) and isinstance(given, Node):
                yield from self.problems(given, needed, path)
            elif isinstance(needed, Node):
                yield Problem("DEPENDENCY_SCHEMA_ADDED", path)
            elif not isinstance(given, frozenset):
                yield Problem("DEPENDENCY_ARRAY_ADDED", path)
            elif needed - given:
                yield Problem("DEPENDENCY_ARRAY_EXTENDED" if given < needed else "DEPENDENCY_ARRAY_CHANGED", path)


def _member(node: Node, name: str) -> Node:
    """The schema that applies to a property or item, whether it is declared or not."""
    if name in node.members:
        return node.members[name]
    for pattern, member in node.patterns.items():
        with suppress(re.error):
            if re.search(pattern, name):
                return member.target
    return (node.rest or ANY).target


def _missing_symbols(writer: Node, reader: Node) -> Iterator[Problem]:
    written = {compact(value, sort=True) for value in writer.keywords["enum"]}
    accepted = {compact(value, sort=True) for value in reader.keywords["enum"]}
    missing = ", ".join(sorted(written - accepted))
    if missing:
        yield Problem("ENUM_ARRAY_NARROWED" if accepted < written else "ENUM_ARRAY_CHANGED", "/enum", missing)


def _tightened(writer: Node, reader: Node) -> Iterator[Problem]:
    """The bounds and other constraints with which the reader accepts less than the writer."""
    kind = "number" if reader.kind == "integer" else reader.kind
    others = {"number": ("multipleOf",), "string": ("pattern",), "array": ("uniqueItems",)}
    for key in (*BOUNDS.get(kind, ()), *others.get(kind, ())):
        read = reader.keywords.get(key)
        change = _tightening(key, written=writer.keywords.get(key), read=read)
        if change is not None:
            keyword = re.sub("(?=[A-Z])", "_", key).upper()
            yield Problem(f"{keyword}_{change}", f"/{key}", f"reader: {compact(read)}")


def _tightening(key: str, *, written: Any, read: Any) -> str | None:
    """Confluent's word for the change of a constraint. None if the reader accepts all that the writer does."""
    if read is None or read is False or read == written:
        return None
    if written is None or key == "uniqueItems":
        return "ADDED"
    if key == "pattern":
        return "CHANGED"
    if key == "multipleOf":
        if _divides(read, written):
            return None
        return "EXPANDED" if _divides(written, read) else "CHANGED"
    if "max" in key.lower():
        return "DECREASED" if read < written else None
    return "INCREASED" if read > written else None


def _divides(divisor: float, number: float) -> bool:
    return divisor != 0 and Fraction(str(number)) % Fraction(str(divisor)) == 0
