"""Resolves the names in Avro schemas, and writes schemas in the layout of Java's Avro, which Confluent stores. Layer 4.

Avro's Parsing Canonical Form does not serve here: it drops defaults, docs and logical types.
A resolved type is a list (a union), a string (the full name of a named type) or a dict (any other type).
"""

from __future__ import annotations

from typing import Any, Final

from raftkafka.schemas.documents import Json, checked, compact

_PRIMITIVES: Final[dict[str, tuple[type, ...]]] = {
    "null": (type(None),),
    "boolean": (bool,),
    **dict.fromkeys(("int", "long"), (int,)),
    **dict.fromkeys(("float", "double"), (int, float)),
    **dict.fromkeys(("bytes", "string"), (str,)),
}
_CONTAINERS: Final = {"array": "items", "map": "values"}
_NAMED: Final[dict[str, Json]] = {
    **{kind: {"fields!": [{"name!": str, "aliases": [str]}]} for kind in ("record", "error")},
    "enum": {"symbols!": [str], "default": str},
    "fixed": {"size!": int},
}
_TYPE_KEYS: Final = ("type", "name", "namespace", "doc", "fields", "symbols", "size", "items", "values", "default")
_FIELD_KEYS: Final = ("name", "type", "doc", "default", "order", "aliases")


def full_name(name: str, namespace: str) -> str:
    """A name with a dot has a namespace of its own. A leading dot stands for no namespace."""
    if "." not in name:
        name = f"{namespace}.{name}"
    return name.removeprefix(".")


class Types:
    """The named types of a schema and of its references."""

    def __init__(self) -> None:
        self.named: dict[str, Json] = {}

    def read(self, node: Any, namespace: str = "") -> Any:
        """Resolve a type and remember the types that it defines. Raises ValueError."""
        if isinstance(node, list):
            return [self.read(each, namespace) for each in node]
        if isinstance(node, str):
            node = {"type": node}
        if not isinstance(node, dict) or not isinstance(node.get("type"), str):
            raise ValueError(f"expected an Avro type, found {compact(node)[:100]}")
        kind = node["type"]
        if kind in _PRIMITIVES:
            return node
        if kind in _CONTAINERS:
            inner = _CONTAINERS[kind]
            if inner not in node:
                raise ValueError(f'type {kind} needs "{inner}"')
            return node | {inner: self.read(node[inner], namespace)}
        if kind in _NAMED:
            return self._define(node, namespace)
        for name in (full_name(kind, namespace), kind):
            if name in self.named:
                return name
        raise ValueError(f"type {kind!r} is not defined")

    def _define(self, node: Json, namespace: str) -> str:
        """Check and remember a record, an enum or a fixed type, and return its full name."""
        kind = node["type"]
        head = checked(node, {"name!": str, "namespace": str, "aliases": [str]} | _NAMED[kind], kind)
        name = full_name(head["name"], head.get("namespace", namespace))
        if name in self.named or name in _PRIMITIVES:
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
            definition["fields"][index] = source | {"type": self.read(source.get("type"), name.rpartition(".")[0])}
        return name

    def written(self, node: Any, defined: set[str], *, sort: bool, namespace: str = "") -> Any:
        """A resolved type as JSON. A type in `defined` appears by name; `sort` orders custom properties and aliases."""
        if isinstance(node, list):
            return [self.written(each, defined, sort=sort, namespace=namespace) for each in node]
        if isinstance(node, dict):
            inner = _CONTAINERS.get(node["type"])
            if inner is not None:
                node = node | {inner: self.written(node[inner], defined, sort=sort, namespace=namespace)}
            return node["type"] if len(node) == 1 else _ordered(node, _TYPE_KEYS, sort=sort)
        space, _, name = node.rpartition(".")
        if node in defined:
            return name if space == namespace else node
        defined.add(node)
        result = self.named[node] | {"name": name}
        if space != namespace:
            result["namespace"] = space
        if result["type"] in ("record", "error"):
            fields = [
                each | {"type": self.written(each["type"], defined, sort=sort, namespace=space)}
                for each in result["fields"]
            ]
            result["fields"] = [_ordered(each, _FIELD_KEYS, sort=sort) for each in fields]
        return _ordered(result, _TYPE_KEYS, sort=sort)

    def invalid_defaults(self) -> list[str]:
        """The full names of the fields whose default does not match their type."""
        return [
            f"{name}.{field['name']}"
            for name, definition in self.named.items()
            if definition["type"] in ("record", "error")
            for field in definition["fields"]
            if "default" in field and not self._accepts(field["type"], field["default"])
        ]

    def _accepts(self, node: Any, value: Any) -> bool:
        """Whether a default fits a resolved type."""
        if isinstance(node, list):
            return any(self._accepts(each, value) for each in node)
        node = self.named[node] if isinstance(node, str) else node
        match node["type"]:
            case "array":
                return isinstance(value, list) and all(self._accepts(node["items"], each) for each in value)
            case "map":
                return isinstance(value, dict) and all(self._accepts(node["values"], each) for each in value.values())
            case "record" | "error":
                return isinstance(value, dict) and all(
                    self._accepts(each["type"], value[each["name"]]) if each["name"] in value else "default" in each
                    for each in node["fields"]
                )
            case kind:
                return type(value) in _PRIMITIVES.get(kind, (str,))


def _ordered(node: Json, first: tuple[str, ...], *, sort: bool) -> Json:
    """A copy that begins with the keys in `first`."""
    others = sorted(node) if sort else list(node)
    result = {key: node[key] for key in (*first, *others) if key in node}
    if sort and isinstance(result.get("aliases"), list):
        result["aliases"] = sorted(result["aliases"], key=str)
    return result
