"""Checks the keywords of one JSON Schema or subschema, without those of its own subschemas.

A schema is usable if the keywords that constrain values are well formed. A new schema must also meet its metaschema,
except in the keywords that Confluent's registry does not read.
"""

from __future__ import annotations

import json
from collections.abc import Callable, Iterator
from functools import lru_cache
from typing import Any, Final

from raftkafka.schemas.documents import Json
from raftkafka.schemas.formats.json_drafts import DEFINITIONS, LISTS, MAPS, SINGLE, Draft, subschemas
from raftkafka.schemas.formats.json_patterns import is_malformed
from raftkafka.schemas.formats.json_text import is_number, printed

BOUNDS: Final = {
    "object": ("maxProperties", "minProperties"),
    "array": ("maxItems", "minItems", "maxContains", "minContains"),
    "number": ("maximum", "minimum", "exclusiveMaximum", "exclusiveMinimum"),
    "string": ("maxLength", "minLength"),
}
_UNREAD: Final = frozenset(
    {*DEFINITIONS, "examples", "$comment", "$vocabulary", "contentEncoding", "contentMediaType", "contentSchema"}
    | {"$id", "id", "$anchor", "$dynamicAnchor", "$recursiveAnchor", "$schema"}
)
_Test = Callable[[Any], bool]


def _is_schema(value: Any) -> bool:
    return isinstance(value, dict | bool)


def _is_flag(value: Any) -> bool:
    return isinstance(value, bool)


def _is_text(value: Any) -> bool:
    return isinstance(value, str)


def _list_of(test: _Test) -> _Test:
    return lambda value: isinstance(value, list) and all(map(test, value))


def _map_of(test: _Test) -> _Test:
    return lambda value: isinstance(value, dict) and all(map(test, value.values()))


def _either(*tests: _Test) -> _Test:
    return lambda value: any(test(value) for test in tests)


_is_names: Final = _list_of(_is_text)
_SHAPES: Final[dict[str, tuple[_Test, str]]] = {
    **dict.fromkeys(SINGLE, (_is_schema, "a schema")),
    **dict.fromkeys(LISTS, (_list_of(_is_schema), "an array of schemas")),
    **dict.fromkeys(MAPS, (_map_of(_is_schema), "an object of schemas")),
    **{key: (is_number, "a number") for keys in (*BOUNDS.values(), ["multipleOf"]) for key in keys},
    **dict.fromkeys(("exclusiveMaximum", "exclusiveMinimum"), (_either(is_number, _is_flag), "a number")),
    **dict.fromkeys(("$ref", "$dynamicRef", "$recursiveRef", "pattern", "format"), (_is_text, "a string")),
    "type": (_either(_is_text, _is_names), "a string or an array of strings"),
    "enum": (_list_of(lambda _: True), "an array"),
    "uniqueItems": (_is_flag, "true or false"),
    "required": (_is_names, "an array of strings"),
    "items": (_either(_is_schema, _list_of(_is_schema)), "a schema or an array of schemas"),
    "dependencies": (_map_of(_either(_is_schema, _is_names, _is_text)), "an object of schemas or arrays of strings"),
    "dependentRequired": (_map_of(_is_names), "an object of arrays of strings"),
}
_CONSTRAINTS: Final = frozenset({*_SHAPES, "const", "extends", "disallow", "divisibleBy"})


def effective(schema: Json, draft: Draft) -> Json:
    """The schema without the constraints that its draft ignores."""
    applied = {"$ref"} if "$ref" in schema and not draft.is_modern else draft.keywords
    return {key: value for key, value in schema.items() if key in applied or key not in _CONSTRAINTS}


def well_formed(schema: Json) -> Json:
    """The schema without its malformed constraints."""
    return {key: value for key, value in schema.items() if key not in _SHAPES or _SHAPES[key][0](value)}


def check_usable(document: Any, draft: Draft) -> None:
    """Raise ValueError for a malformed constraint that a value can reach without a `$ref`."""
    waiting = [document] if isinstance(document, dict) else []
    while waiting:
        schema = waiting.pop()
        for fault in _malformed(schema, draft):
            raise ValueError(fault)
        waiting += subschemas(effective(schema, draft), definitions=False)


def _malformed(schema: Json, draft: Draft) -> Iterator[str]:
    """A message for each constraint of the draft that is malformed."""
    for key, value in effective(schema, draft).items():
        if key in _SHAPES:
            is_valid, shape = _SHAPES[key]
            if not is_valid(value):
                yield f"{key} must be {shape}, not {printed(value):.100}"


def faults(schema: Json, draft: Draft) -> Iterator[str]:
    """A message for each rule for new schemas that this one breaks. It names no place, so it is equal in later versions."""
    yield from _malformed(schema, draft)
    schema = well_formed(effective(schema, draft))
    for pattern in (schema.get("pattern", ""), *schema.get("patternProperties", ())):
        if is_malformed(pattern):
            yield f"the brackets of the pattern {pattern!r} do not pair"

    shallow = {key: _hollow(key, value) for key, value in schema.items() if key not in _UNREAD}
    yield from _metaschema_faults(printed(shallow), draft)


@lru_cache(maxsize=64)  # a large schema repeats a few kinds of subschemas
def _metaschema_faults(text: str, draft: Draft) -> tuple[str, ...]:
    # `check_schema` would also reject patterns that Python's `re` cannot compile, such as \p{L}.
    errors = draft.standard(draft.standard.META_SCHEMA).iter_errors(json.loads(text))
    # Empty or repetitive lists, such as `"required": []` in draft 4, are common and harmless.
    faulty = (each for each in errors if each.validator not in ("minItems", "uniqueItems"))
    return tuple(": ".join([*map(str, each.path), each.message]) for each in faulty)


def _hollow(key: str, value: Any) -> Any:
    """The value without the subschemas that are objects, which are checked on their own, and without repetitions."""
    if key in (*MAPS, "dependencies"):
        return {name: each for name, each in value.items() if not isinstance(each, dict | list)}
    if key in (*LISTS, "items") and isinstance(value, list):
        return [{}, *filter(_is_flag, value)]
    if key in (*SINGLE, "items") and isinstance(value, dict):
        return {}
    if key == "type" and isinstance(value, list):
        return list(dict.fromkeys(value)) or "null"
    return value
