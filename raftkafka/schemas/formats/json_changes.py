"""Decides whether a reader's JSON Schema accepts the documents of a writer's.

The rules are Confluent's: they compare keyword by keyword, and a property may become required if it has a default.
Further rules refuse the changes that Confluent's let pass although they break a reader.

They refuse a new `type` or standard `format`, a newly required property that is not declared, and a `oneOf` operand that
may overlap another. They also refuse a narrower `if`, `contains`, `propertyNames` or `patternProperties`, and a change
beside `unevaluatedProperties` whose effect cannot be compared. Unlike Confluent's, they allow a wider `enum` or `const`,
`{}` for `items` or `additionalProperties`, and a relaxed tuple.
"""

from __future__ import annotations

from collections.abc import Iterator
from itertools import chain, islice
from typing import Final

from raftkafka.schemas.formats import Problem
from raftkafka.schemas.formats.json_bounds import missing_symbols, tightened
from raftkafka.schemas.formats.json_nodes import ANY, UNIONS, Node
from raftkafka.schemas.formats.json_overlap import Overlaps, narrowed, outside
from raftkafka.schemas.formats.json_patterns import exclude_each_other, matches

_NAME: Final = Node("string")
_PROBLEMS_MAX: Final = 100
"""Shared definitions can repeat one problem under exponentially many paths."""


class Comparison:
    """One comparison of two schemas. It remembers its verdict on each pair of their nodes."""

    def __init__(self) -> None:
        self._compatible: dict[tuple[Node, Node], None] = {}
        """In order of entry. A pair is assumed compatible while it is being compared, which ends recursion."""
        self._incompatible: dict[tuple[Node, Node], list[Problem]] = {}
        self._are_disjoint = Overlaps().are_disjoint
        self._narrowed: dict[tuple[Node, Node], Node] = {}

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

    def _accepts(self, writer: Node, reader: Node) -> bool:
        return (writer.target, reader.target) in self._compatible or not self.problems(writer, reader)

    def _compare(self, writer: Node, reader: Node) -> Iterator[Problem]:
        """Apply the rules for the kinds of the two nodes."""
        kinds = writer.kind, reader.kind
        if writer.kind == "never" or reader.kind == "any":
            return
        if _has_condition(reader):
            for each in reader.parts:
                yield from self.problems(writer, each)
        elif _is_condition(reader):
            yield from self._condition(writer, reader)
        elif _adds_only_conditions(writer) and reader.kind not in UNIONS:  # an operand may have the conditions too
            yield from self.problems(writer.parts[0], reader)
        elif {*kinds} & {*UNIONS, "allOf"}:
            problem = self._combined(writer, reader)
            if problem is not None:
                yield Problem(problem, "")
        elif writer.kind != reader.kind and kinds != ("integer", "number"):
            problem = "TYPE_NARROWED" if kinds == ("number", "integer") else "TYPE_CHANGED"
            yield Problem(problem, "", f"reader: {reader.kind}, writer: {writer.kind}")
        elif writer.is_implied and not reader.is_implied:
            yield Problem("TYPE_NARROWED", "", f"reader: {reader.kind}, writer: any type")
        elif reader.kind == "not":
            if self.problems(reader.parts[0], writer.parts[0]):
                yield Problem("NOT_TYPE_EXTENDED", "/not")
        elif reader.kind == "enum":
            yield from missing_symbols(writer, reader)
        else:
            yield from tightened(writer, reader)
            yield from self._members(writer, reader)
            yield from self._rest(writer, reader)
            if reader.kind == "object":
                yield from self._patterns(writer, reader)
                yield from self._requirements(writer, reader)
                yield from self._dependencies(writer, reader)
            yield from self._contents(writer, reader)

    def _combined(self, writer: Node, reader: Node) -> str | None:
        """The type of the problem, if any, where either side is an anyOf, a oneOf or an allOf."""
        if reader.kind in UNIONS:
            if (writer.kind, reader.kind) == ("anyOf", "oneOf"):
                return "COMBINED_TYPE_CHANGED"
            if self._has_operand_for(writer, reader, rivals=[]):
                return None
            if writer.kind in UNIONS:
                return self._unions(writer, reader)
            if reader.kind == "oneOf" and writer.kind != "allOf":
                is_ambiguous = any(self._accepts(writer, each) for each in reader.parts)
                return "ONE_OF_OPERANDS_OVERLAP" if is_ambiguous else "TYPE_CHANGED"
        if writer.kind != "allOf":
            return "TYPE_CHANGED"
        if any(self._accepts(each, reader) for each in writer.parts):
            return None
        if reader.kind != "allOf":
            return "TYPE_CHANGED"
        if len(reader.parts) > len(writer.parts):
            return "PRODUCT_TYPE_EXTENDED"
        if any(self.problems(writer, each) for each in reader.parts):
            return "COMBINED_TYPE_SUBSCHEMAS_CHANGED"
        return None

    def _unions(self, writer: Node, reader: Node) -> str | None:
        if len(reader.parts) < len(writer.parts):
            return "SUM_TYPE_NARROWED"
        for index, each in enumerate(writer.parts):
            rivals = writer.parts[:index] + writer.parts[index + 1 :] if writer.kind == "oneOf" else []
            if self._has_operand_for(each, reader, rivals=rivals, first=index) or self._accepts(each, reader):
                continue
            if reader.kind == "oneOf" and any(self._accepts(each, operand) for operand in reader.parts):
                return "ONE_OF_OPERANDS_OVERLAP"
            return "COMBINED_TYPE_SUBSCHEMAS_CHANGED"
        return None

    def _has_operand_for(self, writer: Node, reader: Node, *, rivals: list[Node], first: int = 0) -> bool:
        """Whether an operand accepts the writer's values, and in a oneOf no other does.

        These values meet none of `rivals`. The search begins with the operand at `first`.
        """
        for index in chain(range(first, len(reader.parts)), range(first)):
            if not self._accepts(writer, reader.parts[index]):
                continue
            others = reader.parts[:index] + reader.parts[index + 1 :] if reader.kind == "oneOf" else []
            if all(self._refuses(writer, each, rivals, place) for place, each in enumerate(others)):
                return True
        return False

    def _refuses(self, writer: Node, operand: Node, rivals: list[Node], place: int) -> bool:
        """Whether the operand refuses all values of the writer. Most operands are unchanged, and keep their place."""
        if place < len(rivals) and self._accepts(operand, rivals[place]):
            return True
        if self._are_disjoint(outside(writer, rivals), operand):
            return True
        shared = self._narrowed.setdefault((operand, writer), narrowed(operand, writer))
        return any(self._accepts(shared, each) for each in rivals)

    def _condition(self, writer: Node, reader: Node) -> Iterator[Problem]:
        """The reader is an "if" or an "opaque" node."""
        if writer.kind == "allOf" and any(self._accepts(each, reader) for each in writer.parts):
            return
        if reader.kind == "opaque":
            if writer.kind != "opaque" or writer.keywords != reader.keywords:
                yield Problem("CONDITION_CHANGED", f"/{reader.keywords['keyword']}", "the effect cannot be compared")
            return
        test, then, otherwise = reader.parts
        if writer.kind == "if":
            old_test, old_then, old_otherwise = writer.parts
            # A value that now takes the other branch must pass it too.
            keeps_then = self._accepts(old_test, test) or self._accepts(old_then, otherwise)
            keeps_otherwise = self._accepts(test, old_test) or self._accepts(old_otherwise, then)
            if (
                keeps_then
                and keeps_otherwise
                and self._accepts(old_then, then)
                and self._accepts(old_otherwise, otherwise)
            ):
                return
        passes_then = self._accepts(writer, then) or self._are_disjoint(writer, test)
        passes_otherwise = self._accepts(writer, otherwise) or self._accepts(writer, test)
        if not (passes_then and passes_otherwise):
            yield Problem("CONDITION_CHANGED", "/if", "the writer allows values that may fail it")

    def _members(self, writer: Node, reader: Node) -> Iterator[Problem]:
        """Properties and tuple items follow the same rules."""
        noun, plural = ("PROPERTY", "properties") if reader.kind == "object" else ("ITEM", "items")
        for name in writer.members | reader.members:
            path = f"/{plural}/{name}"
            found = self._member(writer, reader, name)
            if not found:
                continue
            if name not in writer.members:
                is_open = writer.applied_to(name)[0].target.kind == "any"
                model = "TO_OPEN" if is_open else "NOT_COVERED_BY_PARTIALLY_OPEN"
                yield Problem(f"{noun}_ADDED_{model}_CONTENT_MODEL", path, "the writer allows other values here")
            elif name not in reader.members:
                model = "FROM_CLOSED" if reader.forbids(name) else "NOT_COVERED_BY_PARTIALLY_OPEN"
                yield Problem(f"{noun}_REMOVED_{model}_CONTENT_MODEL", path)
            else:
                yield from (each._replace(path=path + each.path) for each in found)

    def _member(self, writer: Node, reader: Node, name: str) -> list[Problem]:
        written = writer.applied_to(name)
        read = reader.applied_to(name)
        unknown = [pattern for pattern in reader.patterns if matches(pattern, name) is None]
        # Such a pattern may match or not. `_patterns` compares it if the writer has it too.
        read += [reader.patterns[pattern] for pattern in unknown if pattern not in writer.patterns]
        if unknown and name not in reader.members:
            read.append(reader.rest or ANY)
        for each in read:
            if not any(self._accepts(one, each) for one in written):
                return self.problems(written[0], each)
        return []

    def _rest(self, writer: Node, reader: Node) -> Iterator[Problem]:
        """The members that neither side declares."""
        plural, path = ("PROPERTIES", "/additionalProperties") if reader.kind == "object" else ("ITEMS", "/items")
        written = (writer.rest or ANY).target
        read = (reader.rest or ANY).target
        found = self.problems(written, read, path)
        if found and read.kind == "never":
            yield Problem(f"ADDITIONAL_{plural}_REMOVED", path)
        elif found and written.kind == "any":
            yield Problem(f"ADDITIONAL_{plural}_NARROWED", path)
        else:
            yield from found
        # A value that fails a changed `if` loses the properties that its `then` declares.
        has_changed_condition = reader.conditions and not writer.conditions <= reader.conditions
        if reader.unevaluated not in (None, writer.unevaluated) or has_changed_condition:
            yield Problem("CONDITION_CHANGED", "/unevaluatedProperties", "the effect cannot be compared")

    def _patterns(self, writer: Node, reader: Node) -> Iterator[Problem]:
        """The properties that only a pattern declares."""
        for pattern in writer.patterns | reader.patterns:
            path = f"/patternProperties/{pattern}"
            if pattern not in reader.patterns:
                if self.problems(writer.patterns[pattern], reader.rest or ANY):
                    yield Problem("PATTERN_PROPERTY_REMOVED", path)
            elif pattern in writer.patterns:
                yield from self.problems(writer.patterns[pattern], reader.patterns[pattern], path)
            else:
                written = [each for other, each in writer.patterns.items() if not exclude_each_other(other, pattern)]
                if any(self.problems(each, reader.patterns[pattern]) for each in (writer.rest or ANY, *written)):
                    yield Problem("PATTERN_PROPERTY_ADDED", path, "the writer allows other values here")

    def _requirements(self, writer: Node, reader: Node) -> Iterator[Problem]:
        """The required properties that the reader adds to an object."""
        for name in sorted(reader.keywords["required"] - writer.keywords["required"]):
            if name in reader.members and reader.members[name].has_default:
                continue
            if name in writer.members or name not in reader.members:
                yield Problem("REQUIRED_ATTRIBUTE_ADDED", f"/required/{name}")
            elif writer.applied_to(name)[0].target.kind != "any":
                yield Problem("REQUIRED_PROPERTY_ADDED_TO_UNOPEN_CONTENT_MODEL", f"/properties/{name}")
            elif not self._member(writer, reader, name):  # otherwise `_members` has reported it
                yield Problem("REQUIRED_ATTRIBUTE_ADDED", f"/required/{name}")

    def _dependencies(self, writer: Node, reader: Node) -> Iterator[Problem]:
        for name, schema in reader.dependencies.items():
            if name in writer.dependencies:
                yield from self.problems(writer.dependencies[name], schema, f"/dependencies/{name}")
            else:
                yield Problem("DEPENDENCY_SCHEMA_ADDED", f"/dependencies/{name}")
        for name, needed in reader.companions.items():
            given = writer.companions.get(name)
            if given is None:
                yield Problem("DEPENDENCY_ARRAY_ADDED", f"/dependencies/{name}")
            elif needed - given:
                change = "EXTENDED" if given < needed else "CHANGED"
                yield Problem(f"DEPENDENCY_ARRAY_{change}", f"/dependencies/{name}")

    def _contents(self, writer: Node, reader: Node) -> Iterator[Problem]:
        """`propertyNames` and `contains`. The bounds of the latter tell whether the reader has added it."""
        if (
            reader.names
            and not self._accepts(_NAME, reader.names)
            and self.problems(writer.names or _NAME, reader.names)
        ):
            yield Problem("PROPERTY_NAMES_NARROWED", "/propertyNames")
        if reader.contains and writer.contains:
            if reader.keywords["minContains"] > 0 and self.problems(writer.contains, reader.contains):
                yield Problem("CONTAINS_NARROWED", "/contains")
            if reader.keywords.get("maxContains") is not None and self.problems(reader.contains, writer.contains):
                yield Problem("CONTAINS_EXTENDED", "/contains", "more items count towards maxContains")


def _is_condition(node: Node) -> bool:
    return node.target.kind in ("if", "opaque")


def _has_condition(node: Node) -> bool:
    return node.kind == "allOf" and any(map(_is_condition, node.parts))


def _adds_only_conditions(node: Node) -> bool:
    """Whether all parts but the first are conditions."""
    return _has_condition(node) and all(map(_is_condition, node.parts[1:])) and not _is_condition(node.parts[0])
