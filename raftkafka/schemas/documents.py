"""The JSON documents of requests and stored records, and the check of their types. Layer 4.

A shape is a type, `[shape]` for an array, `{str: shape}` for a map, or `{name: shape}` for an object. A name that ends in "!" is required.
"""

from __future__ import annotations

import json
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any, Final, NoReturn

from raftkafka.model.slices import pause, sliced, sliced_sort

Json = dict[str, Any]


class Long(int):
    """The shape of an optional integer of any size. Any other value counts as None."""


_METADATA: Final = {"tags": {str: [str]}, "properties": {str: str}, "sensitive": [str]}
_RULE: Final = {
    **dict.fromkeys(("name", "doc", "kind", "mode", "type", "expr", "onSuccess", "onFailure"), str),
    "tags": [str],
    "params": {str: str},
    "disabled": bool,
}
RULE_PHASES: Final = ("migrationRules", "domainRules", "encodingRules")
_RULE_SET: Final = {**{phase: [_RULE] for phase in RULE_PHASES}, "enableAt": str}
SCHEMA: Final[Json] = {
    "schema": str,
    "schemaType": str,
    "references": [{"name!": str, "subject!": str, "version!": int}],
    "metadata": _METADATA,
    "ruleSet": _RULE_SET,
    "id": int,
    "version": int,
}
CONFIG: Final[Json] = {
    **dict.fromkeys(("alias", "compatibilityGroup", "compatibilityPolicy"), str),
    **dict.fromkeys(("normalize", "validateFields", "validateNewSchemas", "validateRules"), bool),
    **dict.fromkeys(("defaultMetadata", "overrideMetadata"), _METADATA),
    **dict.fromkeys(("defaultRuleSet", "overrideRuleSet"), _RULE_SET),
}
_PIECE_BYTES: Final = 65_536
_NAMES: Final = {str: "a string", int: "a 32-bit integer", bool: "true or false", list: "an array", dict: "an object"}


def checked(value: Any, shape: Any, where: str) -> Any:
    """A copy of `value` without nulls and unknown fields. Raises ValueError if it does not have the shape."""
    kind = shape if isinstance(shape, type) else type(shape)
    # Confluent's server converts between scalars, and hand-written requests rely on that.
    if kind is str and isinstance(value, int | float):
        value = compact(value)
    elif kind in (int, bool) and isinstance(value, str) and (value.isdecimal() or value in ("-1", "true", "false")):
        value = json.loads(value)
    if kind is Long:
        return value if type(value) is int else None
    if type(value) is not kind or (kind is int and abs(value) >= 1 << 31):
        raise ValueError(f"{where} must be {_NAMES[kind]}")
    if kind is list:
        return [checked(item, shape[0], f"{where}[{index}]") for index, item in sliced(enumerate(value))]
    if kind is str and not value.isascii():
        value.encode()  # an escaped lone surrogate parses, but cannot be stored
    if kind is not dict:
        return value
    if str in shape:
        keys = (checked(key, str, where) for key in sliced(sliced_sort(list(value))) if value[key] is not None)
        return {key: checked(value[key], shape[str], f"{where}.{key:.100}") for key in keys}
    fields = {}
    for entry, inner in shape.items():
        name = entry.removesuffix("!")
        if value.get(name) is not None or name != entry:
            fields[name] = checked(value.get(name), inner, f"{where}.{name}")
    return fields


def decoded(text: str | bytes) -> Any:
    """Parse strict JSON. Raises ValueError."""
    with _explained():
        value = json.loads(text, parse_constant=_refuse)
        compact(value).encode()  # an escaped lone surrogate parses, but cannot be stored
    return value


def loaded(content: bytes) -> Any:
    """Like `decoded`, for a value that is `checked` next. May pause."""
    with _explained():
        return _DECODER.decode(content.decode(json.detect_encoding(content)))


def is_within(content: bytes, *, values_max: int, characters_max: int) -> bool:
    """Whether JSON has at most so many values, and so many bytes in its strings. It is not parsed. May pause."""
    values = characters = 0
    is_in_string, rest = False, b""
    for at in sliced(range(0, len(content), _PIECE_BYTES)):
        piece = (rest + content[at : at + _PIECE_BYTES]).replace(b"\\\\", b"_").replace(b'\\"', b"_")
        rest = b"\\" if piece.endswith(b"\\") else b""
        parts = piece.removesuffix(rest).split(b'"')
        outside = b"".join(parts[is_in_string::2])
        is_in_string ^= len(parts) % 2 == 0
        values += sum(map(outside.count, b",[{"))
        characters += len(piece) - len(outside)
    return values <= values_max and characters <= characters_max


def compact(value: object, *, sort: bool = False) -> str:
    return json.dumps(value, separators=(",", ":"), ensure_ascii=False, allow_nan=False, sort_keys=sort)


@contextmanager
def _explained() -> Iterator[None]:
    try:
        yield
    except RecursionError:
        raise ValueError("the JSON is nested too deeply") from None
    except ValueError as error:
        raise ValueError(f"malformed JSON: {error}") from None


def _refuse(constant: str) -> NoReturn:
    raise ValueError(f"{constant} is not a number")


def _integer(digits: str) -> int:
    pause()  # thousands of digits take a while
    return int(digits)


_DECODER: Final = json.JSONDecoder(parse_constant=_refuse, parse_int=_integer)
