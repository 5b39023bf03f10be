"""Encodes JSON values as Avro.

A value for a union becomes the first branch that accepts it without rounding, unless the value names its branch:

- `{"long": 5}`, as in Avro's JSON encoding. A record or a map of the union that accepts this object takes precedence.
- `{"@type": "long", "@value": 5}`, which is never taken for a record or a map.
- `{"@type": "shop.Order", "id": 5}` for a record.
"""

from __future__ import annotations

import math
from array import array
from contextlib import suppress
from decimal import Decimal
from io import BytesIO
from typing import Any, Final, NamedTuple

from avro.io import BinaryEncoder

from raftkafka.schemas.documents import Json
from raftkafka.schemas.formats import avro_logical
from raftkafka.schemas.formats.avro_types import RECORDS, default_of
from raftkafka.schemas.formats.records import shown_float

_BITS: Final = {"int": 31, "long": 63}
_LOSSES: Final = {"float": 2, "double": 1}
"""What it costs to round a number. If every branch of a union rounds, the cheapest one is chosen."""
_DEFAULT: Final = "the default of "
"""Begins the path of a value that comes from the schema, and not from the caller."""


class Choice(NamedTuple):
    """The branch of a union that a value becomes."""

    loss: int
    branch: int
    is_named: bool
    content: bytes


class Writer:
    """Encodes one document. A node is a type as `Types` gives it: a name, a union or a dictionary."""

    def __init__(self, named: dict[str, Json]) -> None:
        self._named = named
        self._loss = 0
        """The sum of `_LOSSES` for the numbers that have been rounded."""
        self._outcomes: dict[tuple[int, int], Choice | str] = {}
        """By the ids of an object and a union. Without it, nested unions would take exponential time."""

    def write(self, value: Any, node: Any, path: str = "$") -> bytes:
        """Encode a JSON value as the type `node`. Raises ValueError, which names the `path`.

        A default is in Avro's JSON encoding, which has no logical types.
        """
        if isinstance(node, list):
            choice = self.choose(value, node, path)
            self._loss += choice.loss
            return written("long", choice.branch) + choice.content
        node = self._named[node] if isinstance(node, str) else node
        kind = node["type"]
        if kind in RECORDS and isinstance(value, dict):
            unknown = value.keys() - {field["name"] for field in node["fields"]}
            if unknown:
                raise ValueError(f"{path}.{min(unknown)}: the schema has no such field")
            parts = []
            for field in node["fields"]:
                name = field["name"]
                if name in value:
                    parts.append(self.write(value[name], field["type"], f"{path}.{name}"))
                elif "default" in field:
                    parts.append(self.write(default_of(field), field["type"], f"{_DEFAULT}{path}.{name}"))
                else:
                    raise ValueError(f"{path}.{name}: the field is missing and has no default")
            return b"".join(parts)
        if kind == "array" and isinstance(value, list):
            parts = [self.write(each, node["items"], f"{path}[{at}]") for at, each in enumerate(value)]
        elif kind == "map" and isinstance(value, dict):
            parts = [
                self.write(key, {"type": "string"}, path) + self.write(each, node["values"], f"{path}.{key}")
                for key, each in value.items()
            ]
        else:
            return self._leaf(value, node, path)
        # All entries form one block, and an empty block ends the array or map.
        if not parts:
            return b"\0"
        return written("long", len(parts)) + b"".join(parts) + b"\0"

    def _leaf(self, value: Any, node: Json, path: str) -> bytes:
        """Encode a value of a type that contains no other, and count its loss."""
        is_given = not path.startswith(_DEFAULT)
        try:
            name = avro_logical.logical_type(node)
            if name is not None and is_given:
                value = avro_logical.stored(name, node, value)
            content = _scalar(node, value)
        except ValueError as error:
            raise ValueError(f"{path}: {error}") from None
        kind = node["type"]
        if kind in _LOSSES and is_given and _loses_digits(kind, value):
            self._loss += _LOSSES[kind]
        return content

    def choose(self, value: Any, branches: list[Any], path: str = "$") -> Choice:
        """Encode a value as the branch of a union that suits it best. Raises ValueError."""
        key = (id(value), id(branches))
        outcome = self._outcomes.get(key)
        if outcome is None:
            names = names_of(branches)
            loss_before = self._loss
            choices = []
            refusals = []
            remarks = []
            for at, each in _attempts(value, names, is_default=path.startswith(_DEFAULT)):
                is_named = each is not value
                self._loss = 0
                try:
                    content = self.write(each, branches[at], path)
                except ValueError as error:
                    refusals.append((is_named, str(error)))
                    if self._is_logical_for(each, branches[at]):
                        remarks.append(f"as {names[at]}: {str(error).removeprefix(f'{path}: ')}")
                    continue
                choices.append(Choice(loss=self._loss, branch=at, is_named=is_named, content=content))
                if self._loss == 0:
                    break
            self._loss = loss_before
            outcome = min(choices, key=lambda each: each.loss) if choices else _reason(refusals, remarks, names, path)
            if isinstance(value, dict) and len(choices) + len(refusals) > 1:
                self._outcomes[key] = outcome
        if isinstance(outcome, str):
            raise ValueError(outcome)
        return outcome

    def _is_logical_for(self, value: Any, node: Any) -> bool:
        """Whether the branch has a logical type whose values are this kind of JSON."""
        name = avro_logical.logical_type(self._named[node] if isinstance(node, str) else node)
        if isinstance(value, str):
            return name is not None
        return name == "decimal" and type(value) in (int, Decimal)


def names_of(branches: list[Any]) -> list[str]:
    """The names that Avro's JSON encoding gives to the branches of a union."""
    return [each if isinstance(each, str) else each["type"] for each in branches]


def written(kind: str, value: object) -> bytes:
    """The library's encoding of a primitive value."""
    stream = BytesIO()
    getattr(BinaryEncoder(stream), f"write_{kind}")(value)
    return stream.getvalue()


def _attempts(value: Any, names: list[str], *, is_default: bool) -> list[tuple[int, Any]]:
    """The branches to try, in order, each with the value for it."""
    if isinstance(value, dict) and value.get("@type") in names:
        rest = {key: each for key, each in value.items() if key != "@type"}
        return [(names.index(value["@type"]), rest["@value"] if rest.keys() == {"@value"} else rest)]
    order = list(range(len(names)))
    if not is_default:  # Avro gives a default to the first branch that it fits.
        # A whole number prefers the integer types, and a string prefers the type that keeps it as it is.
        order.sort(key=lambda at: names[at] in ("float", "double", "bytes"))
    attempts = [(at, value) for at in order if (names[at] == "null") == (value is None)]
    if isinstance(value, dict) and len(value) == 1:
        [(label, inner)] = value.items()
        labels = names if label in names else [each.rpartition(".")[2] for each in names]
        attempts += [(at, inner) for at in order if labels[at] == label]
    return attempts


def _reason(refusals: list[tuple[bool, str]], remarks: list[str], names: list[str], path: str) -> str:
    """The branch that was named, or that got furthest into the value, is probably the intended one.

    If there is none, `remarks` explain the logical types, whose branches have names such as "string".
    """
    ranked = [(is_named, len(reason.partition(": ")[0]), reason) for is_named, reason in refusals]
    is_named, depth, reason = max(ranked, default=(False, 0, ""))
    is_telling = is_named or len(refusals) == 1 or depth > len(path)
    return reason if is_telling else "; ".join([f"{path}: expected {' or '.join(names)}", *remarks])


def _scalar(node: Json, value: Any) -> bytes:
    """Encode a value that is in the JSON form of its underlying type. Raises ValueError if it does not fit."""
    kind = node["type"]
    size = node["size"] if kind == "fixed" else None
    match kind, value:
        case "null", None:
            return b""
        case ("boolean", bool()) | ("string", str()):
            return written("utf8" if kind == "string" else kind, value)
        case "int" | "long", int() if not isinstance(value, bool):
            if not -(1 << _BITS[kind]) <= value < 1 << _BITS[kind]:
                raise ValueError(f"{value} is out of range for {kind}")
            return written("long", value)
        case ("float" | "double", "NaN" | "Infinity" | "-Infinity"):
            return written(kind, float(value))
        case "float" | "double", int() | float() | Decimal() if not isinstance(value, bool):
            rounded = _rounded(kind, value)
            if math.isinf(rounded):
                raise ValueError(f"{value} is out of range for {kind}")
            return written(kind, rounded)
        case "enum", _:
            if value not in node["symbols"]:
                raise ValueError(f"expected one of {', '.join(node['symbols'])}")
            return written("long", node["symbols"].index(value))
        case "bytes" | "fixed", str() if size in (None, len(value)):
            with suppress(UnicodeEncodeError):
                return written("bytes", value.encode("latin-1")) if kind == "bytes" else value.encode("latin-1")
    if kind in ("bytes", "fixed"):
        raise ValueError(f"expected {kind} as a string of {'the' if size is None else size} code points 0 to 255")
    raise ValueError(f"expected {kind}")


def _rounded(kind: str, number: float | Decimal) -> float:
    return array("f" if kind == "float" else "d", [float(Decimal(number))])[0]


def _loses_digits(kind: str, number: int | Decimal | str) -> bool:
    """Whether the nearest float or double is another number, both by its exact value and as it is printed."""
    if isinstance(number, str):
        return False
    rounded = _rounded(kind, number)
    if number in (Decimal(repr(rounded)), Decimal(rounded)):
        return False
    return number != Decimal(str(shown_float(rounded, is_single=kind == "float")))
