"""The JSON documents of requests and stored records, and the check of their types.

A shape is a type, `[shape]` for an array, `{str: shape}` for a map, or `{name: shape}` for an object. A name that ends in "!" is required.
"""

from __future__ import annotations

import json
from typing import Any, Final, NoReturn

from raftkafka.model.slices import pause, sliced, sliced_sort

Json = dict[str, Any]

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
_PIECE: Final = 16_384
_DEPTH_MAX: Final = 10_000
_NAMES: Final = {str: "a string", int: "a 32-bit integer", bool: "true or false", list: "an array", dict: "an object"}


def checked(value: Any, shape: Any, where: str) -> Any:
    """A copy of `value` without nulls and unknown fields. Raises ValueError if it does not have the shape. May pause."""
    kind = shape if isinstance(shape, type) else type(shape)
    # Confluent's server converts between scalars, and hand-written requests rely on that.
    if kind is str and isinstance(value, int | float):
        value = compact(value)
    elif kind in (int, bool) and isinstance(value, str) and (value.isdecimal() or value in ("-1", "true", "false")):
        value = json.loads(value)
    actual = type(value)
    if actual is not kind or (kind is int and abs(value) >= 1 << 31):
        raise ValueError(f"{where} must be {_NAMES[kind]}")
    if kind is list:
        return [checked(item, shape[0], f"{where}[{index}]") for index, item in sliced(enumerate(value))]
    if kind is not dict:
        return value
    if str in shape:
        keys = (key for key in sliced(sliced_sort(list(value))) if value[key] is not None)
        return {key: checked(value[key], shape[str], f"{where}.{key:.100}") for key in keys}
    fields = {}
    for entry, inner in shape.items():
        name = entry.removesuffix("!")
        is_required = name != entry
        if is_required or value.get(name) is not None:
            fields[name] = checked(value.get(name), inner, f"{where}.{name}")
    return fields


def decoded(text: str | bytes) -> Any:
    """Parse strict JSON. Raises ValueError. May pause."""
    try:
        value = json.loads(text, parse_constant=_refuse)
        pause()
        compact(value).encode()  # an escaped lone surrogate parses, but cannot be stored
    except RecursionError:
        raise ValueError("the JSON is nested too deeply") from None
    except ValueError as error:
        raise ValueError(f"malformed JSON: {error}") from None
    pause()
    return value


def measured(text: str) -> tuple[int, int]:
    """Count the characters of JSON in its strings, and the others except whitespace, without parsing it.

    Raises ValueError. May pause.
    """
    inside = 0
    outside = 0
    depth = 0
    is_in_string = False
    rest = ""  # A backslash whose escaped character is in the next piece.
    for at in sliced(range(0, len(text), _PIECE)):
        # Without escaped backslashes and quotes, every quote begins or ends a string.
        piece = (rest + text[at : at + _PIECE]).replace("\\\\", "__").replace('\\"', "__")
        rest = "\\" if piece.endswith("\\") else ""
        parts = piece.removesuffix(rest).split('"')
        first_outside = 1 if is_in_string else 0
        syntax = "".join(parts[first_outside::2])
        quotes = len(parts) - 1
        if quotes % 2 == 1:
            is_in_string = not is_in_string

        inside += len(piece) - len(syntax)
        outside += sum(map(len, syntax.split()))
        depth += syntax.count("[") + syntax.count("{")
        depth -= syntax.count("]") + syntax.count("}")
        if depth > _DEPTH_MAX:
            raise ValueError("the JSON is nested too deeply")
    return inside, outside


def compact(value: object, *, sort: bool = False) -> str:
    return json.dumps(value, separators=(",", ":"), ensure_ascii=False, allow_nan=False, sort_keys=sort)


def _refuse(constant: str) -> NoReturn:
    raise ValueError(f"{constant} is not a number")
