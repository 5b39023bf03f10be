"""Reduces an Avro schema to what all its spellings share, above all the one that Java's Avro prints.

Java drops the attributes that Avro defines for other types, such as the name of an array, and keeps all custom ones.
"""

from __future__ import annotations

from contextlib import suppress
from typing import Any, Final

from raftkafka.schemas.documents import Json, compact
from raftkafka.schemas.formats.avro_types import CONTAINERS, RECORDS, Types, default_of, full_name

_RESERVED: Final = {"name", "namespace", "doc", "aliases", "fields", "symbols", "size", "items", "values"}
_CONTENTS: Final = {"record": "fields", "error": "fields", "enum": "symbols", "fixed": "size"}


def meaning(types: Types, root: Any) -> str:
    """The schema with the types that it imports, without idle attributes, and with sorted keys."""
    reduced = Types({name: _definition(types, name, each) for name, each in types.named.items()})
    return compact(reduced.written(_type(root), set(), sort=False), sort=True)


def check_repetitions(types: Types) -> None:
    """A type of a reference may be defined again only with the same meaning. Raises ValueError."""
    for name, first in types.repeated:
        texts = {compact(_definition(types, name, each), sort=True) for each in (first, types.named[name])}
        if len(texts) > 1:
            raise ValueError(f"type {name!r} is already defined, and differently")


def _type(node: Any) -> Any:
    """Reduce a resolved type. A named one stays a name."""
    if isinstance(node, list):
        return [_type(each) for each in node]
    if isinstance(node, str):
        return node
    result = _without_reserved(node)
    inner = CONTAINERS.get(node["type"])
    if inner is not None:
        result[inner] = _type(node[inner])
    return result


def _definition(types: Types, name: str, definition: Json) -> Json:
    """Reduce a record, an enum or a fixed type."""
    kind = definition["type"]
    result = _without_reserved(definition)
    result[_CONTENTS[kind]] = definition[_CONTENTS[kind]]
    if kind in RECORDS:
        result["fields"] = [_field(types, each) for each in definition["fields"]]
    # Java prints the alias ".Old", which has no namespace, as "Old".
    namespace = name.rpartition(".")[0]
    aliases = [full_name(full_name(each, namespace), namespace) for each in definition.get("aliases", ())]
    return result | _notes(definition, aliases)


def _field(types: Types, field: Json) -> Json:
    result = {key: value for key, value in field.items() if key not in ("doc", "aliases", "order")}
    result["type"] = _type(field["type"])
    if "default" in field:
        result["default"] = _default(types, field["type"], default_of(field))
    if field.get("order") not in (None, "ascending"):
        result["order"] = field["order"]
    return result | _notes(field, [str(each) for each in field.get("aliases") or ()])


def _notes(node: Json, aliases: list[str]) -> Json:
    """The doc if it is a string, and the set of aliases if there are any."""
    result: Json = {}
    if isinstance(node.get("doc"), str):
        result["doc"] = node["doc"]
    if aliases:
        result["aliases"] = sorted(set(aliases))
    return result


def _default(types: Types, node: Any, value: Any) -> Any:
    """A default in which every float and double is a Python float: 1 and 1.0 are the same to a reader."""
    if isinstance(node, list):
        branch = next((each for each in node if types.accepts(each, value)), None)
        return value if branch is None else _default(types, branch, value)
    node = types.named[node] if isinstance(node, str) else node
    match node["type"], value:
        case "float" | "double", int() if not isinstance(value, bool):
            with suppress(OverflowError):
                return float(value)
        case "array", list():
            return [_default(types, node["items"], each) for each in value]
        case "map", dict():
            return {key: _default(types, node["values"], each) for key, each in value.items()}
        case "record" | "error", dict():
            given = [each for each in node["fields"] if each["name"] in value]
            return value | {each["name"]: _default(types, each["type"], value[each["name"]]) for each in given}
    return value


def _without_reserved(node: Json) -> Json:
    return {key: value for key, value in node.items() if key not in _RESERVED}
