"""Turns a JSON Schema of any draft into a graph in which each node states one kind of constraint. Layer 4.

A schema with several kinds, such as `type` and `enum`, becomes an "allOf" node. A list of types becomes an "anyOf" node.
"""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import Any, Final

from raftkafka.schemas.documents import Json, compact

BOUNDS: Final = {
    "object": ("maxProperties", "minProperties"),
    "array": ("maxItems", "minItems", "maxContains", "minContains"),
    "number": ("maximum", "minimum", "exclusiveMaximum", "exclusiveMinimum"),
    "string": ("maxLength", "minLength"),
}
_DEPENDENCIES: Final = ("dependencies", "dependentRequired", "dependentSchemas")
_IMPLIED_BY: Final = {
    "object": (
        "properties",
        "required",
        "additionalProperties",
        "unevaluatedProperties",
        "patternProperties",
        *_DEPENDENCIES,
    ),
    "array": ("items", "prefixItems", "additionalItems", "unevaluatedItems", "uniqueItems", "contains"),
    "number": ("multipleOf",),
    "string": ("pattern", "format"),
}


@dataclass(slots=True, eq=False)
class Node:
    """One kind of constraint, with the nodes that it contains. Nodes are equal only if they are the same object."""

    kind: str
    """A JSON type, a combinator, "enum", "not", "any" or "never"."""
    keywords: Json = field(default_factory=dict)
    parts: list[Node] = field(default_factory=list)
    """The operands of a combinator or of "not"."""
    members: dict[str, Node] = field(default_factory=dict)
    """The properties of an object, or the items of a tuple by index."""
    patterns: dict[str, Node] = field(default_factory=dict)
    dependencies: dict[str, Node | frozenset[str]] = field(default_factory=dict)
    rest: Node | None = None
    """The schema of the remaining properties or items."""

    @property
    def target(self) -> Node:
        """The node behind `$ref`s and combinators with one operand."""
        if len(self.parts) == 1 and self.kind != "not":
            return self.parts[0].target
        return self

    @property
    def has_default(self) -> bool:
        return "default" in self.keywords or "default" in self.target.keywords


ANY: Final = Node("any")
_NEVER: Final = Node("never")


class Graph:
    """Builds the nodes of one schema, each subschema only once, so that recursive schemas end.

    `specification` and `resolver` are objects of `referencing`, which does not export the resolver's type.
    """

    def __init__(self, specification: Any) -> None:
        self._specification = specification
        self._nodes: dict[int, Node] = {}

    def node(self, schema: Any, resolver: Any) -> Node:
        """The node of a schema or subschema. `resolver` already has its base URI. Raises ValueError."""
        if isinstance(schema, bool):
            return ANY if schema else _NEVER
        if id(schema) in self._nodes:
            return self._nodes[id(schema)]
        node = Node("allOf", keywords=schema)
        self._nodes[id(schema)] = node  # Before its parts, which may refer to it.

        parts: list[Node] = []
        reference = schema.get("$ref")
        if reference is not None:
            resolved = resolver.lookup(reference)
            parts.append(self.node(resolved.contents, resolved.resolver))
        types = _types_of(schema)
        if types:
            parts.append(Node("anyOf", parts=[self._typed(each, schema, resolver) for each in types]))
        if "const" in schema:
            parts.append(Node("enum", keywords={"enum": [schema["const"]]}))
        elif "enum" in schema:
            parts.append(Node("enum", keywords={"enum": list(schema["enum"])}))
        for kind in ("allOf", "anyOf", "oneOf", "not"):
            if kind in schema:
                operands = [schema[kind]] if kind == "not" else {compact(each): each for each in schema[kind]}.values()
                parts.append(Node(kind, parts=[self._child(each, resolver) for each in operands]))
        node.parts = parts
        if not parts:
            node.kind = "any"
        _check_not_circular(node)
        return node

    def _child(self, schema: Any, resolver: Any) -> Node:
        if isinstance(schema, dict):
            resolver = resolver.in_subresource(self._specification.create_resource(schema))
        return self.node(schema, resolver)

    def _typed(self, kind: str, schema: Json, resolver: Any) -> Node:
        """The constraints that a schema puts on the values of one JSON type."""
        if kind not in (*BOUNDS, "integer", "boolean", "null"):
            raise ValueError(f"{kind!r} is not a JSON type")
        node = Node(kind, keywords=dict(schema))
        for bound, exclusive in (("maximum", "exclusiveMaximum"), ("minimum", "exclusiveMinimum")):
            # In draft 4 the exclusive keyword is a flag on the bound.
            if isinstance(schema.get(exclusive), bool):
                node.keywords[exclusive] = node.keywords.pop(bound, None) if schema[exclusive] else None
        for key in ("multipleOf", *(key for keys in BOUNDS.values() for key in keys)):
            if not isinstance(node.keywords.get(key), int | float | None):
                raise ValueError(f"{key} must be a number")
        if kind == "object":
            node.keywords["required"] = frozenset(schema.get("required", ()))
            node.members = {name: self._child(each, resolver) for name, each in schema.get("properties", {}).items()}
            node.patterns = {
                name: self._child(each, resolver) for name, each in schema.get("patternProperties", {}).items()
            }
            rest = _first_of(schema, "additionalProperties", "unevaluatedProperties")
            node.rest = self._child(rest, resolver)
            for key in _DEPENDENCIES:
                for name, each in schema.get(key, {}).items():
                    node.dependencies[name] = frozenset(each) if isinstance(each, list) else self._child(each, resolver)
        elif kind == "array":
            # Draft 2020-12 renamed both keywords of tuples.
            if isinstance(schema.get("items"), list):
                items = schema["items"]
                rest = _first_of(schema, "additionalItems", "unevaluatedItems")
            else:
                items = schema.get("prefixItems", ())
                rest = _first_of(schema, "items", "additionalItems", "unevaluatedItems")
            node.members = {str(index): self._child(each, resolver) for index, each in enumerate(items)}
            node.rest = self._child(rest, resolver)
        return node


def _types_of(schema: Json) -> Any:
    """The declared types, or else those whose keywords the schema uses."""
    declared = schema.get("type")
    if not declared:
        return [kind for kind, keys in _IMPLIED_BY.items() if schema.keys() & {*keys, *BOUNDS[kind]}]
    if isinstance(declared, str):
        return [declared]
    return declared


def _first_of(schema: Json, *keywords: str) -> Any:
    """The subschema of the first keyword that is present. Without one, everything is allowed."""
    for keyword in keywords:
        if keyword in schema:
            return schema[keyword]
    return True


def _check_not_circular(node: Node) -> None:
    """`Node.target` must end."""
    inner = node
    while len(inner.parts) == 1 and inner.kind != "not":
        inner = inner.parts[0]
        if inner is node:
            raise ValueError("a $ref leads back to itself")
