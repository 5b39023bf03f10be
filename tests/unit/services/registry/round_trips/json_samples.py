"""JSON Schemas and valid documents in odd spellings. `json` reads them with exact numbers, and `jsonschema` validates them."""

from __future__ import annotations

import json
from collections.abc import Callable
from decimal import Decimal, localcontext
from random import Random

from jsonschema import Draft7Validator, Draft201909Validator, Draft202012Validator, validators

from tests.unit.services.registry.round_trips.trip import TEXTS, Sample, integer

NUMBERS = (
    *("0", "-0", "-0.0", "0.10", "1.0", "1E2", "1e+2", "1e-400", "1e400", "0.1234567890123456789012345678901234567890"),
    *("9007199254740993", "123456789012345678901234567890", "5e-324", "19.99"),
)
STRINGS = (*TEXTS, "\ud800", "a" * 300)
DEPTH_MAX = 3

Spell = Callable[[], str]
"""Gives the text of a valid document."""


def sample(rng: Random, records: int) -> Sample:
    draft = rng.choice((Draft7Validator, Draft201909Validator, Draft202012Validator))
    types = _Types(rng)
    root, spell = types.object(0) if rng.random() < 0.7 else types.any(0)
    root = {"$schema": draft.META_SCHEMA["$schema"], **root, "definitions": types.definitions}
    text = json.dumps(root)
    checker = draft.TYPE_CHECKER.redefine("integer", _is_integer)
    validator = validators.extend(draft, type_checker=checker)(json.loads(text, parse_float=Decimal))

    def read(body: bytes) -> object:
        with localcontext(prec=1_000):
            validator.validate(json.loads(body, parse_float=Decimal))
        # A reader in a typed language tells 1 from 1.0, and keeps the scale of a decimal.
        return json.loads(body, parse_int=_integer, parse_float=_decimal, object_pairs_hook=lambda pairs: (pairs,))

    return Sample("JSON", text, [spell().encode() for _ in range(records)], read)


def _is_integer(_, value: object) -> bool:
    return type(value) is int or (isinstance(value, Decimal) and value == value.to_integral_value())


def _integer(text: str) -> tuple:
    return "integer", text


def _decimal(text: str) -> tuple:
    return "decimal", Decimal(text).as_tuple()


class _Types:
    def __init__(self, rng: Random) -> None:
        self._rng = rng
        self.definitions: dict[str, dict] = {}

    def any(self, depth: int) -> tuple[dict, Spell]:
        scalars = (self._number, self._multiple, self._integer, self._string, self._constant)
        nested = (self.object, self._array, self._choice, self._reference) if depth < DEPTH_MAX else ()
        make = self._rng.choice((*scalars, *nested))
        return make(depth) if make in nested else make()

    def object(self, depth: int) -> tuple[dict, Spell]:
        rng = self._rng
        members = {name: self.any(depth + 1) for name in rng.sample(TEXTS, rng.randint(0, 4))}
        required = [name for name in members if rng.random() < 0.5]

        def spell() -> str:
            names = [name for name in members if name in required or rng.random() < 0.7]
            rng.shuffle(names)
            return self._joined("{}", [f"{self._quoted(name)}:{self._space()}{members[name][1]()}" for name in names])

        properties = {name: node for name, (node, _) in members.items()}
        return {"type": "object", "properties": properties, "required": required, "additionalProperties": False}, spell

    def _array(self, depth: int) -> tuple[dict, Spell]:
        node, spell = self.any(depth + 1)
        return {"type": "array", "items": node}, lambda: self._joined("[]", [spell() for _ in range(self._few())])

    def _choice(self, depth: int) -> tuple[dict, Spell]:
        branches = [self.any(depth + 1) for _ in range(2)]
        return {"anyOf": [node for node, _ in branches]}, lambda: self._rng.choice(branches)[1]()

    def _reference(self, depth: int) -> tuple[dict, Spell]:
        node, spell = self.any(depth + 1)
        name = f"d{len(self.definitions)}"
        self.definitions[name] = node
        return {"$ref": f"#/definitions/{name}"}, spell

    def _number(self) -> tuple[dict, Spell]:
        if self._rng.random() < 0.3:
            # Each of these is one of the bounds, once it is rounded to a double.
            inside = ("0.10000000000000000001", "0.29999999999999999999", "0.2")
            return {"type": "number", "exclusiveMinimum": 0.1, "exclusiveMaximum": 0.3}, lambda: self._rng.choice(
                inside
            )
        return {"type": "number"}, lambda: self._rng.choice(NUMBERS)

    def _multiple(self) -> tuple[dict, Spell]:
        step = self._rng.choice(("0.01", "0.1", "0.05", "1e-08", "2.5", "3"))
        node = {"type": "number", "multipleOf": json.loads(step)}
        return node, lambda: str(Decimal(step) * integer(self._rng, -(10**20), 10**20))

    def _integer(self) -> tuple[dict, Spell]:
        rng = self._rng
        node = {"type": "integer", "minimum": -(2**63), "maximum": 2**63 - 1}
        return node, lambda: f"{integer(rng, -(2**63), 2**63 - 1)}{rng.choice(('', '', '', '.0', 'e0'))}"

    def _string(self) -> tuple[dict, Spell]:
        return {"type": "string", "maxLength": 300}, lambda: self._quoted(self._rng.choice(STRINGS))

    def _constant(self) -> tuple[dict, Spell]:
        spellings = ("null", "true", "false", "0.1", "0.10", "1.0", '"1"', "[]", "{}")
        return {"enum": [None, True, False, 0.1, 1, "1", [], {}]}, lambda: self._rng.choice(spellings)

    def _quoted(self, text: str) -> str:
        escaped = json.dumps(text, ensure_ascii=text == "\ud800" or self._rng.random() < 0.5)
        return escaped.replace("/", "\\/") if self._rng.random() < 0.5 else escaped

    def _joined(self, brackets: str, parts: list[str]) -> str:
        return brackets[0] + self._space() + f",{self._space()}".join(parts) + self._space() + brackets[1]

    def _space(self) -> str:
        return self._rng.choice(("", "", " ", "\n  ", "\r\n\t"))

    def _few(self) -> int:
        return self._rng.randint(0, 3)
