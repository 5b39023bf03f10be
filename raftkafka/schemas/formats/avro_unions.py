"""Names the branch of a union in decoded JSON, where the encoder would otherwise take another.

Invariant: `avro_writer` encodes the shown value as the branch that it came from, or refuses it.
"""

from __future__ import annotations

import json
from decimal import Decimal
from json.encoder import encode_basestring
from typing import Any, Final

from raftkafka.schemas.documents import Json
from raftkafka.schemas.formats.avro_logical import logical_type
from raftkafka.schemas.formats.avro_types import RECORDS
from raftkafka.schemas.formats.avro_writer import Writer, names_of

_TAKE_NUMBERS: Final = ("int", "long", "float", "double")
_TAKE_STRINGS: Final = ("string", "enum", "bytes", "fixed", "float", "double")
"""JSON has NaN and the infinities only as strings."""


class Union:
    """One union of a schema. The encoder is asked only about values that a second branch might accept."""

    def __init__(self, branches: list[Any], named: dict[str, Json]) -> None:
        self._branches = branches
        self._named = named
        self._names = names_of(branches)
        types = [named[each] if isinstance(each, str) else each for each in branches]
        self._records = {at: each["fields"] for at, each in enumerate(types) if each["type"] in RECORDS}
        self._field_names = {field["name"] for fields in self._records.values() for field in fields}
        self._has_map = any(each["type"] == "map" for each in types)
        self._shares_numbers = (
            sum(each["type"] in _TAKE_NUMBERS or logical_type(each) == "decimal" for each in types) > 1
        )
        self._shares_strings = sum(each["type"] in _TAKE_STRINGS or bool(logical_type(each)) for each in types) > 1
        labels = {*self._names, *(each.rpartition(".")[2] for each in self._names)}
        self._openings = tuple(f"{{{encode_basestring(each)}:" for each in labels)
        """How an object begins that names a branch as Avro's JSON encoding does."""
        self._first_rivals: dict[int, int | None] = {}

    def shown(self, branch: int, text: str) -> str:
        """The JSON of the union, from the JSON of the value of its branch."""
        rival = self._first_rival(branch) if branch in self._records else None
        # A record that an earlier one might accept always has its name, whatever its values are.
        if rival is not None and rival < branch:
            return self._with_name(branch, text)
        is_contested = rival is not None or self._is_contested(branch, text)
        if is_contested and not self._returns_to(branch, text):
            return self._with_name(branch, text)
        return text

    def _first_rival(self, branch: int) -> int | None:
        """The first other record that accepts the field names of this record."""
        if branch not in self._first_rivals:
            own = {each["name"] for each in self._records[branch]}
            rivals = (at for at, fields in self._records.items() if at != branch and _accepts_names(fields, own))
            self._first_rivals[branch] = next(rivals, None)
        return self._first_rivals[branch]

    def _is_contested(self, branch: int, text: str) -> bool:
        """Whether another branch takes this kind of JSON, or the value looks as if it named a branch."""
        first = text[0]
        if first == '"':
            return self._shares_strings
        if first == "-" or first.isdigit():
            return self._shares_numbers
        if first != "{":
            return False
        if text.startswith(self._openings):
            return True
        if branch in self._records:
            return self._has_map
        return bool(self._records) or '"@type":' in text

    def _returns_to(self, branch: int, text: str) -> bool:
        """Whether the encoder takes the JSON, as it stands, for a value of this branch."""
        try:
            choice = Writer(self._named).choose(json.loads(text, parse_float=Decimal), self._branches)
        except ValueError, RecursionError:
            return False
        return choice.branch == branch and not choice.is_named

    def _with_name(self, branch: int, text: str) -> str:
        name = self._names[branch]
        quoted = encode_basestring(name)
        if branch in self._records:
            separator = "" if text == "{}" else ","
            return f'{{"@type":{quoted}{separator}{text[1:]}'
        if self._has_map or name in self._field_names:
            return f'{{"@type":{quoted},"@value":{text}}}'
        return f"{{{quoted}:{text}}}"


def _accepts_names(fields: list[Json], names: set[str]) -> bool:
    """Whether a record has all these fields, and defaults for its others."""
    return names == {each["name"] for each in fields if each["name"] in names or "default" not in each}
