"""Finds the Avro fields whose numbers a reader would take in another unit than their writer.

Avro resolves only the underlying types, so a decimal with another scale, or a time in another unit, is read without an
error and with a wrong value.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any, Final

from raftkafka.schemas.documents import Json
from raftkafka.schemas.formats import Problem
from raftkafka.schemas.formats.avro_logical import logical_type
from raftkafka.schemas.formats.avro_types import CONTAINERS, RECORDS, Types

_PROMOTED: Final = {"int": "long"}
"""The only promotion between two types that can both have a unit."""


def changed_units(reader: Types, read_root: Any, writer: Types, written_root: Any) -> Iterator[Problem]:
    """A problem for each pair of types that Avro matches, and whose logical types differ. Adding or removing one is safe."""
    pairs, seen = [(read_root, written_root, "")], set[tuple[int, int]]()
    while pairs:
        read_node, written_node, path = pairs.pop()
        for read, written in _matched(_branches(reader, read_node), _branches(writer, written_node)):
            if (id(read), id(written)) in seen:
                continue
            seen.add((id(read), id(written)))
            if (inner := CONTAINERS.get(read["type"])) is not None:
                pairs.append((read[inner], written[inner], path))
            elif read["type"] in RECORDS:
                fields = {each["name"]: each["type"] for each in written["fields"]}
                for field in read["fields"]:
                    names = [each for each in (field["name"], *(field.get("aliases") or ())) if each in fields]
                    pairs += [(field["type"], fields[each], f"{path}/{field['name']}") for each in names[:1]]
            elif (new := _unit(read)) and (old := _unit(written)) and new != old:
                yield Problem("LOGICAL_TYPE_CHANGED", path or "/", f"reader: {new}, writer: {old}")


def _branches(types: Types, node: Any) -> dict[str, Json]:
    """The definitions of a union's branches, or of one type, by the names under which Avro matches them."""
    found: dict[str, Json] = {}
    aliased: dict[str, Json] = {}
    for each in node if isinstance(node, list) else [node]:
        if isinstance(each, dict):
            found[each["type"]] = each
            continue
        definition = types.named[each]
        kind = "record" if definition["type"] in RECORDS else definition["type"]
        found[f"{kind} {each.rpartition('.')[2]}"] = definition
        aliased |= {f"{kind} {alias.rpartition('.')[2]}": definition for alias in definition.get("aliases", ())}
    return aliased | found


def _matched(read: dict[str, Json], written: dict[str, Json]) -> Iterator[tuple[Json, Json]]:
    for name, each in written.items():
        if (match := read.get(name) or read.get(_PROMOTED.get(name, ""))) is not None:
            yield match, each


def _unit(definition: Json) -> str | None:
    name = logical_type(definition)
    return f"decimal with scale {definition.get('scale', 0)}" if name == "decimal" else name
