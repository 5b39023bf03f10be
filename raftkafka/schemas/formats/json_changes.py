"""Decides whether a reader's JSON Schema accepts the documents of a writer's, by Confluent's rules. Layer 4.

The rules compare keyword by keyword, so they differ from a subset test. For example, a property may become required if it has a default.
"""

from __future__ import annotations

import re
from collections.abc import Iterator
from contextlib import suppress
from fractions import Fraction
from itertools import islice
from typing import Final

from raftkafka.schemas.documents import compact
from raftkafka.schemas.formats import Problem
from raftkafka.schemas.formats.json_nodes import ANY, BOUNDS, Node

_UNIONS: Final = ("anyOf", "oneOf")
_PROBLEMS_MAX: Final = 100
"""Shared definitions can repeat one problem under exponentially many paths."""


class Comparison:
    def __init__(self) -> None:
        self._compatible: dict[tuple[Node, Node], None] = {}
        """In order of entry. A pair is assumed compatible while it is being compared, which ends recursion."""
        self._incompatible: dict[tuple[Node, Node], list[Problem]] = {}

    def problems(self, writer: Node, reader: Node, path: str = "") -> list[Problem]:
        pair = writer.target, reader.target
        if pair not in self._compatible and pair not in self._incompatible:
            known = len(self._compatible)
            self._compatible[pair] = None
            if found := list(islice(self._compare(*pair), _PROBLEMS_MAX)):
                self._incompatible[pair] = found
                # Later verdicts may rest on the assumption that has just failed.
                while len(self._compatible) > known:
                    self._compatible.popitem()
        return [each._replace(path=path + each.path) for each in self._incompatible.get(pair, ())]

    def _compare(self, writer: Node, reader: Node) -> Iterator[Problem]:
        kinds = writer.kind, reader.kind
        if writer.kind == "never" or reader.kind == "any":
            return
        if {*kinds} & {*_UNIONS, "allOf"}:
            if problem := self._combined(writer, reader):
                yield Problem(problem, "")
        elif writer.kind != reader.kind and kinds != ("integer", "number"):
            problem = "TYPE_NARROWED" if kinds == ("number", "integer") else "TYPE_CHANGED"
            yield Problem(problem, "", f"reader: {reader.kind}, writer: {writer.kind}")
        elif reader.kind == "not":
            if self.problems(reader.parts[0], writer.parts[0]):
                yield Problem("NOT_TYPE_EXTENDED", "/not")
        elif reader.kind == "enum":
            written, accepted = (
                {compact(value, sort=True) for value in each.keywords["enum"]} for each in (writer, reader)
            )
            if missing := ", ".join(sorted(written - accepted)):
                yield Problem("ENUM_ARRAY_NARROWED" if accepted < written else "ENUM_ARRAY_CHANGED", "/enum", missing)
        else:
            yield from _tightened(writer, reader)
            yield from self._members(writer, reader)
            if reader.kind == "object":
                yield from self._requirements(writer, reader)

    def _combined(self, writer: Node, reader: Node) -> str | None:
        if reader.kind in _UNIONS:
            if (writer.kind, reader.kind) == ("anyOf", "oneOf"):
                return "COMBINED_TYPE_CHANGED"
            if any(not self.problems(writer, each) for each in reader.parts):
                return None
            if writer.kind in _UNIONS:
                if len(reader.parts) < len(writer.parts):
                    return "SUM_TYPE_NARROWED"
                return (
                    "COMBINED_TYPE_SUBSCHEMAS_CHANGED"
                    if any(self.problems(each, reader) for each in writer.parts)
                    else None
                )
        if writer.kind != "allOf":
            return "TYPE_CHANGED"
        if any(not self.problems(each, reader) for each in writer.parts):
            return None
        if reader.kind != "allOf":
            return "TYPE_CHANGED"
        if len(reader.parts) > len(writer.parts):
            return "PRODUCT_TYPE_EXTENDED"
        return "COMBINED_TYPE_SUBSCHEMAS_CHANGED" if any(self.problems(writer, each) for each in reader.parts) else None

    def _members(self, writer: Node, reader: Node) -> Iterator[Problem]:
        """Properties and tuple items follow the same rules."""
        noun, plural = ("PROPERTY", "properties") if reader.kind == "object" else ("ITEM", "items")
        for name in writer.members | reader.members:
            path = f"/{plural}/{name}"
            written, read = _member(writer, name), _member(reader, name)
            if not (found := self.problems(written, read, path)):
                continue
            if name not in writer.members:
                model = "TO_OPEN" if written.kind == "any" else "NOT_COVERED_BY_PARTIALLY_OPEN"
                yield Problem(f"{noun}_ADDED_{model}_CONTENT_MODEL", path, "the writer allows other values here")
            elif name not in reader.members:
                model = "FROM_CLOSED" if read.kind == "never" else "NOT_COVERED_BY_PARTIALLY_OPEN"
                yield Problem(f"{noun}_REMOVED_{model}_CONTENT_MODEL", path)
            else:
                yield from found
        written, read = (writer.rest or ANY).target, (reader.rest or ANY).target
        path = "/additionalProperties" if reader.kind == "object" else "/items"
        found = self.problems(written, read, path)
        if found and (read.kind == "never" or written.kind == "any"):
            yield Problem(f"ADDITIONAL_{plural.upper()}_{'REMOVED' if read.kind == 'never' else 'NARROWED'}", path)
        else:
            yield from found

    def _requirements(self, writer: Node, reader: Node) -> Iterator[Problem]:
        for name in reader.members:
            if (
                name not in reader.keywords["required"] - writer.keywords["required"]
                or reader.members[name].has_default
            ):
                continue
            if name in writer.members:
                yield Problem("REQUIRED_ATTRIBUTE_ADDED", f"/required/{name}")
            elif _member(writer, name).kind != "any":
                yield Problem("REQUIRED_PROPERTY_ADDED_TO_UNOPEN_CONTENT_MODEL", f"/properties/{name}")
        for name, needed in reader.dependencies.items():
            path, given = f"/dependencies/{name}", writer.dependencies.get(name)
            if isinstance(needed, Node):
                yield from (
                    self.problems(given, needed, path)
                    if isinstance(given, Node)
                    else [Problem("DEPENDENCY_SCHEMA_ADDED", path)]
                )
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


def _tightened(writer: Node, reader: Node) -> Iterator[Problem]:
    kind = "number" if reader.kind == "integer" else reader.kind
    others = {"number": ("multipleOf",), "string": ("pattern",), "array": ("uniqueItems",)}
    for key in (*BOUNDS.get(kind, ()), *others.get(kind, ())):
        written, read = writer.keywords.get(key), reader.keywords.get(key)
        if read is None or read is False or read == written:
            continue
        if written is None or key == "uniqueItems":
            change = "ADDED"
        elif key == "pattern":
            change = "CHANGED"
        elif key == "multipleOf":
            change = "" if _divides(read, written) else "EXPANDED" if _divides(written, read) else "CHANGED"
        elif "max" in key.lower():
            change = "DECREASED" if read < written else ""
        else:
            change = "INCREASED" if read > written else ""
        if change:
            yield Problem(f"{re.sub('(?=[A-Z])', '_', key).upper()}_{change}", f"/{key}", f"reader: {compact(read)}")


def _divides(divisor: float, number: float) -> bool:
    return divisor != 0 and Fraction(str(number)) % Fraction(str(divisor)) == 0
