"""Resolves the names in Avro schemas, and writes schemas in the layout of Java's Avro, which Confluent stores.

Avro's Parsing Canonical Form does not serve here: it drops defaults, docs and logical types.
A resolved type is a list (a union), a string (the full name of a named type) or a dict (any other type).
"""

from __future__ import annotations

import json
import math
import re
from typing import Any, Final

from raftkafka.schemas.documents import Json, checked, compact, decoded

RECORDS: Final = ("record", "error")
CONTAINERS: Final = {"array": "items", "map": "values"}

_PRIMITIVES: Final[dict[str, tuple[type, ...]]] = {
    "null": (type(None),),
    "boolean": (bool,),
    **dict.fromkeys(("int", "long"), (int,)),
    **dict.fromkeys(("float", "double"), (int, float)),
    **dict.fromkeys(("bytes", "string"), (str,)),
}
_NAMED: Final[dict[str, Json]] = {
    **{kind: {"fields!": [{"name!": str, "aliases": [str]}]} for kind in RECORDS},
    "enum": {"symbols!": [str], "default": str},
    "fixed": {"size!": int},
}
_TYPE_KEYS: Final = ("type", "name", "namespace", "doc", "fields", "symbols", "size", "items", "values", "default")
_FIELD_KEYS: Final = ("name", "type", "doc", "default", "order", "aliases")
_STRING_OR_COMMENT: Final = re.compile(r'"(?:[^"\\]|\\.)*+"?|(//[^\r\n]*|/\*.*?\*/)|/\*.*', re.DOTALL)
"""A string or a comment that does not end takes the rest of the text, so that the search stays linear."""
_NUMBER: Final = re.compile(r"\s*([+-]?(?:NaN|Infinity|(?:\d++\.?\d*+|\.\d++)(?:[eE][+-]?\d++)?))[fFdD]?\s*", re.ASCII)


def full_name(name: str, namespace: str) -> str:
    """A name with a dot has a namespace of its own. A leading dot stands for no namespace."""
    if "." not in name:
        name = f"{namespace}.{name}"
    return name.removeprefix(".")


def default_of(field: Json) -> Any:
    """The default of a resolved field. As in Java, that of a float or double may be a number in a string."""
    value = field["default"]
    if not isinstance(value, str) or not _is_floating(field["type"]):
        return value
    found = _NUMBER.fullmatch(value)
    if found is None:
        return value
    number = float(found[1])
    return number if math.isfinite(number) else json.dumps(number)


class Types:
    """The named types of a schema and of its references."""

    def __init__(self, named: dict[str, Json] | None = None) -> None:
        self.named = {} if named is None else named
        self.repeated: list[tuple[str, Json]] = []
        """The definitions that a later text has replaced."""
        self._repeatable: set[str] = set()

    def read_text(self, text: str) -> Any:
        """Resolve a schema, which may have comments. Raises ValueError.

        It may repeat a type of an earlier text, because Java prints the nested types of a reference in full.
        """
        self._repeatable = set(self.named)
        return self.read(decoded(_without_comments(text)))

    def read(self, node: Any, namespace: str = "") -> Any:
        """Resolve a type and remember the types that it defines. Raises ValueError."""
        if isinstance(node, list):
            return [self.read(each, namespace) for each in node]
        if isinstance(node, str):
            # A type may have a name such as "error". Only those of the primitives are taken.
            if node not in _PRIMITIVES and (name := self._find(node, namespace)):
                return name
            node = {"type": node}
        if not isinstance(node, dict) or not isinstance(node.get("type"), str):
            raise ValueError(f"expected an Avro type, found {compact(node)[:100]}")
        kind = node["type"]
        if kind in _PRIMITIVES:
            return node
        if kind in CONTAINERS:
            inner = CONTAINERS[kind]
            if inner not in node:
                raise ValueError(f'type {kind} needs "{inner}"')
            return node | {inner: self.read(node[inner], namespace)}
        if kind in _NAMED:
            return self._define(node, namespace)
        if name := self._find(kind, namespace):
            return name
        raise ValueError(f"type {kind!r} is not defined")

    def _find(self, name: str, namespace: str) -> str | None:
        """The full name of the defined type that `name` refers to."""
        return next((each for each in (full_name(name, namespace), name) if each in self.named), None)

    def _define(self, node: Json, namespace: str) -> str:
        """Check and remember a record, an enum or a fixed type, and return its full name."""
        kind = node["type"]
        head = checked(node, {"name!": str, "namespace": str, "aliases": [str]} | _NAMED[kind], kind)
        name = full_name(head["name"], head.get("namespace", namespace))
        if name in self._repeatable:
            self._repeatable.remove(name)
            self.repeated.append((name, self.named[name]))
        elif name in self.named or name in _PRIMITIVES:
            raise ValueError(f"type {name!r} is already defined")
        for each in (name.rpartition(".")[2], *head.get("symbols", ())):
            if not each.isidentifier():
                raise ValueError(f"{each!r} is not a valid Avro name")
        definition = {key: value for key, value in (node | head).items() if value is not None and key != "namespace"}
        self.named[name] = definition  # Before its fields, which may refer to it.
        if kind == "enum" and "default" in head and head["default"] not in head["symbols"]:
            raise ValueError(f"the default of enum {name} is not one of its symbols")
        for index, field in enumerate(head.get("fields", ())):
            if not field["name"].isidentifier():
                raise ValueError(f"{field['name']!r} is not a valid field name")
            source = node["fields"][index]
            if isinstance(source.get("order"), str):  # Java takes any case, and other libraries do not.
                source = source | {"order": source["order"].lower()}
            definition["fields"][index] = source | {"type": self.read(source.get("type"), name.rpartition(".")[0])}
        return name

    def written(self, node: Any, defined: set[str], *, sort: bool, namespace: str = "") -> Any:
        """A resolved type as JSON. A type in `defined` appears by name; `sort` orders custom properties and aliases."""
        if isinstance(node, list):
            return [self.written(each, defined, sort=sort, namespace=namespace) for each in node]
        if isinstance(node, dict):
            inner = CONTAINERS.get(node["type"])
            if inner is not None:
                node = node | {inner: self.written(node[inner], defined, sort=sort, namespace=namespace)}
            return node["type"] if len(node) == 1 else _ordered(node, _TYPE_KEYS, sort=sort)
        if node in defined:
            return self._reference(node, defined, namespace)
        space, _, name = node.rpartition(".")
        defined.add(node)
        result = self.named[node] | {"name": name}
        if space != namespace:
            result["namespace"] = space
        if result["type"] in RECORDS:
            fields = [
                each | {"type": self.written(each["type"], defined, sort=sort, namespace=space)}
                for each in result["fields"]
            ]
            result["fields"] = [_ordered(each, _FIELD_KEYS, sort=sort) for each in fields]
        return _ordered(result, _TYPE_KEYS, sort=sort)

    def _reference(self, node: str, defined: set[str], namespace: str) -> str:
        """The shortest name that stands for a defined type, and for no other, inside `namespace`."""
        space, _, name = node.rpartition(".")
        if space == namespace:
            return node if name in _PRIMITIVES else name
        is_hidden = not space and f"{namespace}.{name}" in defined
        return f".{name}" if is_hidden else node

    def invalid_defaults(self) -> list[str]:
        """The full names of the fields whose default does not match their type."""
        return [
            f"{name}.{field['name']}"
            for name, definition in self.named.items()
            if definition["type"] in RECORDS
            for field in definition["fields"]
            if "default" in field and not self._has_valid_default(field)
        ]

    def _has_valid_default(self, field: Json) -> bool:
        value = default_of(field)
        if _is_floating(field["type"]) and value in ("NaN", "Infinity", "-Infinity"):
            return True
        return self.accepts(field["type"], value)

    def accepts(self, node: Any, value: Any) -> bool:
        """Whether a default fits a resolved type."""
        if isinstance(node, list):
            return any(self.accepts(each, value) for each in node)
        node = self.named[node] if isinstance(node, str) else node
        match node["type"]:
            case "array":
                return isinstance(value, list) and all(self.accepts(node["items"], each) for each in value)
            case "map":
                return isinstance(value, dict) and all(self.accepts(node["values"], each) for each in value.values())
            case "record" | "error":
                return isinstance(value, dict) and all(
                    self.accepts(each["type"], value[each["name"]]) if each["name"] in value else "default" in each
                    for each in node["fields"]
                )
            case kind:
                return type(value) in _PRIMITIVES.get(kind, (str,))


class EarlierTypes(Types):
    """Writes schemas as earlier releases have stored them. These shortened a name even if it then meant another type."""

    def _reference(self, node: str, _defined: set[str], namespace: str) -> str:
        space, _, name = node.rpartition(".")
        return name if space == namespace else node


def _is_floating(node: Any) -> bool:
    return isinstance(node, dict) and node["type"] in ("float", "double")


def _without_comments(text: str) -> str:
    """Comments become blanks, so that an error in the JSON keeps its line and column."""
    if "//" not in text and "/*" not in text:
        return text
    return _STRING_OR_COMMENT.sub(lambda found: re.sub(r"[^\n]", " ", found[1]) if found[1] else found[0], text)


def _ordered(node: Json, first: tuple[str, ...], *, sort: bool) -> Json:
    """A copy that begins with the keys in `first`."""
    others = sorted(node) if sort else list(node)
    result = {key: node[key] for key in (*first, *others) if key in node}
    if sort and isinstance(result.get("aliases"), list):
        result["aliases"] = sorted(result["aliases"], key=str)
    return result
