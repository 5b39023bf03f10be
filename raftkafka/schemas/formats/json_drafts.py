"""The drafts of JSON Schema: which keywords they have, where subschemas are, and how values are validated.

The validators are those of `jsonschema`, with exact numbers and more syntax in patterns. They also take a keyword in
the spelling of another draft, because Confluent's registry has long read every newer draft as draft 7.
"""

from __future__ import annotations

import operator
import re
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from functools import cache, partial
from typing import Any, Final

from jsonschema import Draft7Validator, ValidationError
from jsonschema.validators import extend, validates, validator_for
from referencing import Specification
from referencing.jsonschema import specification_with

from raftkafka.schemas.documents import Json
from raftkafka.schemas.formats.json_patterns import matches
from raftkafka.schemas.formats.json_text import Number, divides, is_number, is_whole

DEFINITIONS: Final = ("definitions", "$defs")
SINGLE: Final = (
    *("additionalItems", "unevaluatedItems", "contains", "additionalProperties", "unevaluatedProperties"),
    *("propertyNames", "not", "if", "then", "else"),
)
"""The keywords whose value is one subschema. `items` has one, or a list."""
LISTS: Final = ("allOf", "anyOf", "oneOf", "prefixItems")
MAPS: Final = ("properties", "patternProperties", "dependentSchemas")
"""The keywords whose value has subschemas by name. `dependencies` may also have lists of names."""

_DRAFT_7: Final[Any] = Draft7Validator
_OWN_URI: Final = "urn:raftkafka:"


@dataclass(frozen=True, slots=True, kw_only=True, eq=False)
class Draft:
    """One draft. `standard` and `exact` are classes of validators."""

    standard: Any
    exact: Any
    uri: str
    """The `$schema` that selects `exact`. With the draft's own URI, `jsonschema` would switch to `standard`."""
    specification: Specification[Any]
    """Finds ids and anchors, also beside definitions that are malformed."""
    keywords: frozenset[str]
    """Those that constrain values."""

    @property
    def is_modern(self) -> bool:
        """From 2019-09 on, the keywords beside a `$ref` apply, and an `$id` names no anchor."""
        return "dependentSchemas" in self.keywords


def declared_draft(schema: Any) -> Draft | None:
    """None if the schema has no `$schema`, or an unknown one."""
    uri = schema.get("$schema") if isinstance(schema, dict) else None
    if not isinstance(uri, str):
        return None
    uri = re.sub("^https(?=://json-schema.org/draft-0[467]/)", "http", uri.removeprefix(_OWN_URI))
    unknown: Any = None
    try:
        standard: Any = validator_for({"$schema": uri}, default=unknown)
    except ValueError:
        return None
    return None if standard is None else _draft(standard)


def default_draft() -> Draft:
    return _draft(_DRAFT_7)


def subschemas(schema: Any, *, definitions: bool = True) -> Iterator[Json]:
    """The direct subschemas that are objects. A malformed keyword has none."""
    if not isinstance(schema, dict):
        return
    for key, value in schema.items():
        inner: Any = ()
        if key in (*LISTS, "items", "extends") and isinstance(value, list):
            inner = value
        elif key in (*SINGLE, "items", "extends"):
            inner = [value]
        elif isinstance(value, dict) and (key in (*MAPS, "dependencies") or (definitions and key in DEFINITIONS)):
            inner = value.values()
        yield from (each for each in inner if isinstance(each, dict))


def walk(document: Any) -> Iterator[Json]:
    """The document and its subschemas at all depths. It follows no `$ref`."""
    waiting = [document] if isinstance(document, dict) else []
    while waiting:
        schema = waiting.pop()
        yield schema
        waiting += subschemas(schema)


@cache
def _draft(standard: Any) -> Draft:
    keywords = {*standard.VALIDATORS, "exclusiveMinimum", "exclusiveMaximum"}
    if "if" in keywords:
        keywords |= {"then", "else"}
    if "dependentSchemas" in keywords:
        keywords |= {"minContains", "maxContains", "additionalItems"}
    uri = _OWN_URI + standard.META_SCHEMA["$schema"].removesuffix("#")
    exact: Any = extend(standard, _exact_keywords(standard), type_checker=_exact_types(standard))  # type: ignore[no-untyped-call]
    exact.META_SCHEMA = {"id": uri, "$id": uri}
    validates(uri)(exact)
    return Draft(
        standard=standard, exact=exact, uri=uri, specification=_specification(standard), keywords=frozenset(keywords)
    )


def _specification(standard: Any) -> Specification[Any]:
    strict = specification_with(standard.META_SCHEMA["$schema"])

    def id_of(contents: Any) -> str | None:
        try:
            found = strict.id_of(contents)
        except AttributeError, TypeError:  # a pointer may lead through values that are no schemas
            return None
        return found if isinstance(found, str) else None

    def anchors_in(_: Specification[Any], contents: Any) -> list[Any]:
        try:
            return [each for each in strict.anchors_in(contents) if isinstance(each.name, str)]
        except AttributeError:
            return []

    return Specification(  # type: ignore[call-arg]
        name=strict.name,
        id_of=id_of,
        subresources_of=subschemas,
        anchors_in=anchors_in,
        maybe_in_subresource=strict.maybe_in_subresource,
    )


def _exact_types(standard: Any) -> Any:
    if not standard.TYPE_CHECKER.is_type(1.0, "integer"):  # before draft 6
        return standard.TYPE_CHECKER
    return standard.TYPE_CHECKER.redefine(
        "integer", lambda _, value: is_whole(value) if isinstance(value, Number) else is_number(value)
    )


def _exact_keywords(standard: Any) -> dict[str, Any]:
    known = standard.VALIDATORS
    return {
        "multipleOf" if "multipleOf" in known else "divisibleBy": _multiple_of,
        "minimum": partial(_bound, operator.lt, "less than the minimum", "exclusiveMinimum"),
        "maximum": partial(_bound, operator.gt, "greater than the maximum", "exclusiveMaximum"),
        "exclusiveMinimum": partial(_bound, operator.le, "less than or equal to the minimum", None),
        "exclusiveMaximum": partial(_bound, operator.ge, "greater than or equal to the maximum", None),
        "pattern": _pattern,
        "patternProperties": _pattern_properties,
        "additionalProperties": partial(_additional_properties, known["additionalProperties"]),
        "items": partial(_items, known["items"]),
        "additionalItems": _additional_items,
    }


_Errors = Iterator[ValidationError]


def _multiple_of(_validator: Any, divisor: Any, value: Any, _schema: Json) -> _Errors:
    if is_number(value) and not divides(divisor, value):
        yield ValidationError(f"{value} is not a multiple of {divisor}")


def _bound(is_beyond: Callable[[Any, Any], bool], words: str, flag: str | None, *arguments: Any) -> _Errors:
    """In draft 4 the exclusive keyword is a `flag` on the bound."""
    _, bound, value, schema = arguments
    if not is_number(value) or isinstance(bound, bool):
        return
    if is_beyond(value, bound):
        yield ValidationError(f"{value} is {words} of {bound}")
    elif value == bound and schema.get(flag) is True:
        yield ValidationError(f"{value} is equal to the exclusive bound of {bound}")


def _matches(pattern: str, text: str) -> bool:
    found = matches(pattern, text)
    if found is None:
        raise ValueError(f"the schema's pattern {pattern!r} has a syntax that is not supported")
    return found


def _pattern(_validator: Any, pattern: str, value: Any, _schema: Json) -> _Errors:
    if isinstance(value, str) and not _matches(pattern, value):
        yield ValidationError(f"{value!r} does not match {pattern!r}")


def _pattern_properties(validator: Any, patterns: Json, value: Any, _schema: Json) -> _Errors:
    if not isinstance(value, dict):
        return
    for pattern, subschema in patterns.items():
        for name in filter(partial(_matches, pattern), value):
            yield from validator.descend(value[name], subschema, path=name, schema_path=pattern)


def _additional_properties(standard: Any, validator: Any, rest: Any, value: Any, schema: Json) -> _Errors:
    if not isinstance(value, dict):
        return
    patterns = schema.get("patternProperties", ())
    others = {name: each for name, each in value.items() if not any(_matches(one, name) for one in patterns)}
    yield from standard(validator, rest, others, {"properties": schema.get("properties", {})})


def _items(standard: Any, validator: Any, items: Any, value: Any, schema: Json) -> _Errors:
    apply = _DRAFT_7.VALIDATORS["items"] if isinstance(items, list) else standard
    yield from apply(validator, items, value, schema)


def _additional_items(validator: Any, rest: Any, value: Any, schema: Json) -> _Errors:
    if isinstance(schema.get("items"), list):
        yield from _DRAFT_7.VALIDATORS["additionalItems"](validator, rest, value, schema)
