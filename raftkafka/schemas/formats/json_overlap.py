"""Proves that no value meets two JSON Schemas. A "oneOf" refuses a value that meets two of its operands."""

from __future__ import annotations

from dataclasses import replace
from typing import Any

from raftkafka.schemas.formats.json_nodes import NEVER, TYPES, UNIONS, Node
from raftkafka.schemas.formats.json_text import is_number


class Overlaps:
    """Remembers its verdict on each pair of nodes."""

    def __init__(self) -> None:
        self._verdicts: dict[tuple[Node, Node], bool] = {}

    def are_disjoint(self, one: Node, other: Node) -> bool:
        """False if a value meets both, or if these rules cannot tell."""
        pair = one.target, other.target
        if pair not in self._verdicts:
            self._verdicts[pair] = False  # This ends recursion.
            self._verdicts[pair] = self._prove(*pair)
        return self._verdicts[pair]

    def _prove(self, one: Node, other: Node) -> bool:
        for first, second in ((one, other), (other, one)):
            if first.kind == "never":
                return True
            if first.kind in UNIONS and all(self.are_disjoint(each, second) for each in first.parts):
                return True
            if first.kind == "allOf" and any(self.are_disjoint(each, second) for each in first.parts):
                return True
            if first.kind == "enum" and second.kind in TYPES and not second.is_implied:
                return _family(second) not in map(_family_of, first.symbols.values())
        if one.kind == other.kind == "enum":
            return one.symbols.keys().isdisjoint(other.symbols)
        if one.kind not in TYPES or other.kind not in TYPES or (one.is_implied and other.is_implied):
            return False
        if _family(one) != _family(other):
            return not one.is_implied and not other.is_implied
        if one.kind == "object":
            return self._differ_in_a_property(one, other)
        return _is_below(one, other) or _is_below(other, one)

    def _differ_in_a_property(self, one: Node, other: Node) -> bool:
        """Whether a required property can have no value that both allow."""
        return any(
            self.are_disjoint(first, second)
            for name in one.keywords["required"] | other.keywords["required"]
            for first in one.applied_to(name)
            for second in other.applied_to(name)
        )


def narrowed(node: Node, within: Node) -> Node:
    """A node that allows at least the values that meet both. It lacks the properties that `within` forbids."""
    node, within = node.target, within.target
    if node.kind != "object" or within.kind != "object":
        return node
    members = {name: each for name, each in node.members.items() if not within.forbids(name)}
    return replace(node, members=members, is_implied=node.is_implied and within.is_implied)


def outside(node: Node, rivals: list[Node]) -> Node:
    """A node that allows at least the values of `node` that meet no rival.

    A rival that has only the keywords of a type, and does not demand it, is met by all values of other types.
    """
    node = node.target
    families = {_family(each.target) for each in rivals if each.target.is_implied}
    if node.kind not in TYPES or not families:
        return node
    if node.is_implied:
        return replace(node, is_implied=False) if _family(node) in families else node
    return node if families == {_family(node)} else NEVER


def _family(node: Node) -> str:
    return "number" if node.kind == "integer" else node.kind


def _family_of(value: Any) -> str:
    if is_number(value):
        return "number"
    return {dict: "object", list: "array", str: "string", bool: "boolean"}.get(type(value), "null")


def _is_below(low: Node, high: Node) -> bool:
    """Whether an upper bound of `low` excludes all that a lower bound of `high` allows."""
    pairs = {
        "number": [
            (upper, lower) for upper in ("maximum", "exclusiveMaximum") for lower in ("minimum", "exclusiveMinimum")
        ],
        "string": [("maxLength", "minLength")],
        "array": [("maxItems", "minItems")],
    }
    for upper, lower in pairs.get(_family(low), ()):
        most, least = low.keywords.get(upper), high.keywords.get(lower)
        if most is None or least is None:
            continue
        if most < least or (most == least and "exclusive" in upper + lower):
            return True
    return False
