"""A JSON Schema as a graph in which each node states one kind of constraint. `json_graph` builds it.

A schema with several kinds, such as `type` and `enum`, is an "allOf" node. A list of types is an "anyOf" node.
"""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import Final

from raftkafka.schemas.documents import Json
from raftkafka.schemas.formats.json_patterns import matches

TYPES: Final = ("object", "array", "number", "integer", "string", "boolean", "null")
UNIONS: Final = ("anyOf", "oneOf")


@dataclass(slots=True, eq=False)
class Node:
    """One kind of constraint, with the nodes that it contains. Nodes are equal only if they are the same object."""

    kind: str
    """A JSON type, a combinator, "enum", "not", "if", "any" or "never". An "opaque" node is known only by its text."""
    keywords: Json = field(default_factory=dict)
    parts: list[Node] = field(default_factory=list)
    """The operands of a combinator or of "not". Those of "if" are the condition and its two branches."""
    symbols: Json = field(default_factory=dict)
    """The values of an "enum", by their comparable texts."""
    members: dict[str, Node] = field(default_factory=dict)
    """The properties of an object, or the items of a tuple by index."""
    patterns: dict[str, Node] = field(default_factory=dict)
    dependencies: dict[str, Node] = field(default_factory=dict)
    """The schema that an object must meet if it has the property."""
    companions: dict[str, frozenset[str]] = field(default_factory=dict)
    """The properties that an object must have if it has the property."""
    rest: Node | None = None
    """The schema of the remaining properties or items."""
    unevaluated: str | None = None
    """Set if `rest` is too wide, because `unevaluatedProperties` applies only to some objects: the text that decides it."""
    conditions: set[str] = field(default_factory=set)
    """The text of each `if` that decides which properties are left to `unevaluatedProperties`."""
    names: Node | None = None
    contains: Node | None = None
    is_implied: bool = False
    """The schema has keywords for this type but does not demand it, so it allows all values of other types."""

    @property
    def target(self) -> Node:
        """The node behind `$ref`s and combinators with one operand."""
        if len(self.parts) == 1 and self.kind != "not":
            return self.parts[0].target
        return self

    @property
    def has_default(self) -> bool:
        return "default" in self.keywords or "default" in self.target.keywords

    def applied_to(self, name: str) -> list[Node]:
        """The schemas that certainly apply to a property or item, whether it is declared or not. At least one."""
        matched = {pattern: matches(pattern, name) for pattern in self.patterns}
        found = [self.members[name]] if name in self.members else []
        found += [self.patterns[pattern] for pattern, is_match in matched.items() if is_match]
        if not found and None not in matched.values():
            found.append(self.rest or ANY)
        return found or [ANY]

    def forbids(self, name: str) -> bool:
        return any(each.target.kind == "never" for each in self.applied_to(name))


ANY: Final = Node("any")
NEVER: Final = Node("never")
