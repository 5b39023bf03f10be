"""Turns a JSON Schema of any draft into the nodes of `json_nodes`."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any, Final

from referencing.exceptions import Unresolvable

from raftkafka.schemas.documents import Json
from raftkafka.schemas.formats.json_drafts import Draft, declared_draft, default_draft
from raftkafka.schemas.formats.json_keywords import BOUNDS, effective, well_formed
from raftkafka.schemas.formats.json_nodes import ANY, NEVER, TYPES, Node
from raftkafka.schemas.formats.json_text import comparable

_DEPENDENCIES: Final = ("dependencies", "dependentRequired", "dependentSchemas")
_IMPLIED_BY: Final = {
    "object": (
        *("properties", "required", "additionalProperties", "unevaluatedProperties", "patternProperties"),
        *("propertyNames", *_DEPENDENCIES),
    ),
    "array": ("items", "prefixItems", "additionalItems", "unevaluatedItems", "uniqueItems", "contains"),
    "number": ("multipleOf",),
    "string": ("pattern", "format"),
}
_DRAFT_3: Final = ("extends", "disallow", "divisibleBy")
_EVALUATE_ITEMS: Final = ("$ref", "allOf", "anyOf", "oneOf", "if", "contains")
_EVALUATE_PROPERTIES: Final = (
    *("$ref", "allOf", "anyOf", "oneOf", "if", "then", "else", "dependentSchemas"),
    *("properties", "patternProperties", "unevaluatedProperties"),
)


class Graph:
    """Builds the nodes of one schema, each subschema only once, so that recursive schemas end.

    A `resolver` is an object of `referencing`, which does not export its type.
    """

    def __init__(self, draft: Draft | None) -> None:
        self._draft = draft
        """None if the schema declares none. Its readers then choose one, so the keywords of all drafts count."""
        self._nodes: dict[int, Node] = {}
        self.faults: list[str] = []
        """Why some conditions could not be read. They are "opaque" nodes."""

    def has_reached(self, schema: Json) -> bool:
        """Whether a value can meet this subschema. Keywords that a draft ignores lead to none."""
        return id(schema) in self._nodes

    def node(self, schema: Any, resolver: Any) -> Node:
        """The node of a schema or subschema. `resolver` already has its base URI. Raises ValueError or Unresolvable."""
        if isinstance(schema, bool):
            return ANY if schema else NEVER
        if not isinstance(schema, dict):
            raise ValueError("the target of a $ref is not a schema")
        if id(schema) in self._nodes:
            return self._nodes[id(schema)]
        node = Node("allOf", keywords=schema)
        self._nodes[id(schema)] = node  # Before its parts, which may refer to it.
        keywords = self._keywords(schema)
        node.parts = [*self._parts(keywords, resolver), *self._conditions(keywords, resolver)]
        if not node.parts:
            node.kind = "any"
        _check_not_circular(node)
        return node

    def _keywords(self, schema: Json) -> Json:
        draft = declared_draft(schema) or self._draft
        if draft is not None:
            return well_formed(effective(schema, draft))
        keywords = {key: value for key, value in well_formed(schema).items() if key not in _DRAFT_3}
        if "$ref" in keywords and not set(_types_of(keywords)) <= set(TYPES):
            del keywords["type"]  # draft 7 does not read it
        return keywords

    def _parts(self, schema: Json, resolver: Any) -> Iterator[Node]:
        if "$ref" in schema:
            yield self.node(*_resolved(schema["$ref"], resolver))
        types = _types_of(schema)
        if types:
            yield Node("anyOf", parts=[self._typed(each, schema, resolver) for each in types])
        else:
            for kind, keys in _IMPLIED_BY.items():
                if schema.keys() & {*keys, *BOUNDS[kind]}:
                    yield self._typed(kind, schema, resolver)
        if "const" in schema:
            yield Node("enum", symbols={comparable(schema["const"]): schema["const"]})
        if "enum" in schema:
            yield Node("enum", symbols={comparable(each): each for each in schema["enum"]})
        for kind in ("allOf", "anyOf", "oneOf", "not"):
            if kind in schema:
                operands = [schema[kind]] if kind == "not" else schema[kind]
                if len(operands) > 1 and kind != "oneOf":  # there a repeated operand refuses its own values
                    operands = {comparable(each): each for each in operands}.values()
                yield Node(kind, parts=[self._child(each, resolver) for each in operands])

    def _conditions(self, schema: Json, resolver: Any) -> Iterator[Node]:
        """The constraints for which Confluent's rules have no counterpart."""
        if "if" in schema and schema.keys() & {"then", "else"}:
            yield Node("if", parts=[self._guarded(schema.get(key, True), resolver) for key in ("if", "then", "else")])
        for key in ("$dynamicRef", "$recursiveRef"):
            if key in schema:
                yield self._guarded(schema[key], resolver)
        for key in _DRAFT_3:
            if key in schema:
                yield _opaque(key, schema[key])
        if "unevaluatedItems" in schema and schema.keys() & _EVALUATE_ITEMS:
            decisive = (*_EVALUATE_ITEMS, "prefixItems", "items", "unevaluatedItems")
            yield _opaque("unevaluatedItems", [schema.get(key) for key in decisive])

    def _child(self, schema: Any, resolver: Any) -> Node:
        return self.node(schema, self._entered(schema, resolver))

    def _entered(self, schema: Any, resolver: Any) -> Any:
        draft = declared_draft(schema) or self._draft or default_draft()
        return resolver.in_subresource(draft.specification.create_resource(schema))

    def _guarded(self, schema: Any, resolver: Any) -> Node:
        """A subschema, or the target of a reference, whose faults leave the rest of the schema usable."""
        known = len(self._nodes)
        try:
            if isinstance(schema, str):
                return self.node(*_resolved(schema, resolver))
            return self._child(schema, resolver)
        except Unresolvable as error:
            self.faults.append(f"$ref {error.ref!r} is neither in the schema nor among its references")
        except ValueError as error:
            self.faults.append(str(error))
        while len(self._nodes) > known:
            self._nodes.popitem()
        return _opaque("$ref", schema)

    def _typed(self, kind: str, schema: Json, resolver: Any) -> Node:
        """The constraints that a schema puts on the values of one JSON type."""
        if kind not in TYPES:
            raise ValueError(f"{kind!r} is not a JSON type")
        node = Node(kind, keywords=dict(schema), is_implied=not _types_of(schema))
        for bound, exclusive in (("maximum", "exclusiveMaximum"), ("minimum", "exclusiveMinimum")):
            # In draft 4 the exclusive keyword is a flag on the bound.
            if isinstance(schema.get(exclusive), bool):
                node.keywords[exclusive] = node.keywords.pop(bound, None) if schema[exclusive] else None
        if kind == "object":
            self._add_properties(node, schema, resolver)
        elif kind == "array":
            self._add_items(node, schema, resolver)
        return node

    def _add_properties(self, node: Node, schema: Json, resolver: Any) -> None:
        properties = schema.get("properties", {})
        node.members = {name: self._child(each, resolver) for name, each in properties.items()}
        required = schema.get("required", ())
        if self._draft is not None and "required" not in self._draft.keywords:  # in draft 3 it is a property's flag
            required = [name for name, each in node.members.items() if each.keywords.get("required") is True]
        node.keywords["required"] = frozenset(required)
        node.patterns = {key: self._child(each, resolver) for key, each in schema.get("patternProperties", {}).items()}
        node.rest = self._child(_first_of(schema, "additionalProperties", "unevaluatedProperties"), resolver)
        if "unevaluatedProperties" in schema and "additionalProperties" not in schema:
            own = node.rest.target
            self._add_evaluated(node, schema, resolver, is_certain=True, seen=set())
            if node.rest is ANY and own.kind != "any":
                node.unevaluated = comparable([schema.get(key) for key in _EVALUATE_PROPERTIES])
        if "propertyNames" in schema:
            node.names = self._guarded(schema["propertyNames"], resolver)
        for key in _DEPENDENCIES:
            for name, each in schema.get(key, {}).items():
                if isinstance(each, dict | bool):
                    node.dependencies[name] = self._child(each, resolver)
                else:
                    node.companions[name] = frozenset([each] if isinstance(each, str) else each)

    def _add_evaluated(self, node: Node, schema: Json, resolver: Any, *, is_certain: bool, seen: set[int]) -> None:
        """Add the properties that subschemas declare for the same object: `unevaluatedProperties` leaves them out."""
        inner = [(each, is_certain) for each in schema.get("allOf", ())]
        optional = [*schema.get("anyOf", ()), *schema.get("oneOf", ()), *schema.get("dependentSchemas", {}).values()]
        if "if" in schema:  # without it, `then` and `else` have no effect
            optional += [schema[key] for key in ("if", "then", "else") if key in schema]
            node.conditions.add(comparable(schema["if"]))
        inner += [(each, False) for each in optional]
        found = [(each, self._entered(each, resolver), applies) for each, applies in inner]
        if "$ref" in schema and is_certain:
            found.append((*_resolved(schema["$ref"], resolver), True))
        elif "$ref" in schema:
            try:
                found.append((*_resolved(schema["$ref"], resolver), False))
            except Unresolvable, ValueError:
                node.rest = ANY

        for each, its_resolver, applies in found:
            if not isinstance(each, dict) or id(each) in seen:
                continue
            seen.add(id(each))
            keywords = self._keywords(each)
            for key, known in (("properties", node.members), ("patternProperties", node.patterns)):
                for name, member in keywords.get(key, {}).items():
                    known.setdefault(name, self._child(member, its_resolver) if applies else ANY)
            if keywords.get("additionalProperties", keywords.get("unevaluatedProperties", False)) is not False:
                node.rest = ANY
            self._add_evaluated(node, keywords, its_resolver, is_certain=applies, seen=seen)

    def _add_items(self, node: Node, schema: Json, resolver: Any) -> None:
        # Where other keywords evaluate items too, `unevaluatedItems` is an "opaque" node.
        unevaluated = () if schema.keys() & _EVALUATE_ITEMS else ("unevaluatedItems",)
        # Draft 2020-12 renamed both keywords of tuples.
        if isinstance(schema.get("items"), list):
            items = schema["items"]
            rest = _first_of(schema, "additionalItems", *unevaluated)
        else:
            items = schema.get("prefixItems", ())
            rest = _first_of(schema, "items", *unevaluated)
        node.members = {str(index): self._child(each, resolver) for index, each in enumerate(items)}
        node.rest = self._child(rest, resolver)
        if "contains" in schema:
            node.contains = self._guarded(schema["contains"], resolver)
            node.keywords.setdefault("minContains", 1)
        else:
            node.keywords |= {"minContains": None, "maxContains": None}


def _resolved(reference: str, resolver: Any) -> tuple[Any, Any]:
    try:
        found = resolver.lookup(reference)
    except TypeError, AttributeError:  # the pointer leads through a value that has no members
        raise ValueError(f"the target of $ref {reference!r} is malformed") from None
    return found.contents, found.resolver


def _opaque(keyword: str, value: Any) -> Node:
    return Node("opaque", keywords={"keyword": keyword, "text": comparable(value)})


def _types_of(schema: Json) -> list[str]:
    declared = schema.get("type") or []
    return [declared] if isinstance(declared, str) else list(dict.fromkeys(declared))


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
