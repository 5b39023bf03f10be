"""JSON Schema: exact numbers, the oddities that Confluent's registry accepts, and changes that break a reader."""

from __future__ import annotations

import json
import random
from fractions import Fraction
from itertools import product

import pytest
from jsonschema import Draft202012Validator

from raftkafka.schemas.errors import InvalidSchemaError
from raftkafka.schemas.formats import parse
from raftkafka.schemas.formats.json_records import Codec
from raftkafka.schemas.formats.json_text import Number, divides

D4 = {"$schema": "http://json-schema.org/draft-04/schema#"}
D7 = {"$schema": "http://json-schema.org/draft-07/schema#"}
D20 = {"$schema": "https://json-schema.org/draft/2020-12/schema"}
TEXT, INTEGER, NUMBER, NULL, OBJECT, ARRAY = (
    {"type": each} for each in ("string", "integer", "number", "null", "object", "array")
)
CLOSED = OBJECT | {"additionalProperties": False}
NEEDS_A, NEEDS_B = {"required": ["a"]}, {"required": ["b"]}
IF_A_THEN_B = {"if": NEEDS_A, "then": NEEDS_B}
OVERLAP = "ONE_OF_OPERANDS_OVERLAP"
TO_X = {"$ref": "#/definitions/x"}


def parsed(schema, imports=()):
    return parse("JSON", schema if isinstance(schema, str) else json.dumps(schema), imports)


def takes(schema, text, imports=()):
    try:
        return Codec(parsed(schema, imports), None).write(text) == text.encode()
    except ValueError:
        return False


def having(**properties):
    return {"properties": properties}


def test_numbers_are_stored_like_doubles_unless_that_changes_them():
    schema = parsed('{"enum": [0.10, 1E2, -0.0, 7, 99999999999999999.99, 1e400]}')
    assert schema.text(normalize=False) == '{"enum":[0.1,100.0,-0.0,7,99999999999999999.99,1E+400]}'


def test_the_meaning_ignores_only_the_spelling():
    def meaning(value):
        return parsed(f'{{"default": {value}}}').meaning()

    assert meaning('{"a": [1.0, -0.0, 150], "b": "\\u00fc\\/"}') == meaning('{"b": "ü/", "a": [1, 0, 1.5E+2]}')
    different = ["1", "-1", "10", "true", '"1"', '"1e0"', "1.00000000000000000001", "[1, 2]", "[2, 1]", "0", "null"]
    assert len(set(map(meaning, different))) == len(different)


@pytest.mark.parametrize(
    ("schema", "good", "bad"),
    [
        ('{"multipleOf": 0.01}', "19.99", "19.995"),
        ('{"multipleOf": 0.01}', "1e999999999999", "1e-999999999999"),
        ('{"multipleOf": 3e-999999999999}', "6", "1"),
        ('{"maximum": 0.3}', "0.30", "0.30000000000000001"),
        ('{"exclusiveMaximum": 99999999999999999.99}', "99999999999999999.98", "99999999999999999.99"),
        ('{"minimum": 0}', "1e-400", "-1e-400"),
        ('{"enum": [0.1]}', "0.10", "0.10000000000000001"),
        (INTEGER, "1.0", "1.0000000000000000001"),
        (INTEGER, "1", "true"),
        (INTEGER, "1", "1e99999999999999999999"),
        (D4 | {"minimum": 0, "exclusiveMinimum": True}, "0.1", "0.0"),
        (D20 | having(a={"$ref": "#"}) | {"multipleOf": 0.01}, '{"a": 19.99}', '{"a": 19.995}'),
        (D20 | {"items": [TEXT], "additionalItems": False}, '["a"]', '["a", 1]'),
        ({"pattern": r"^\p{L}+$"}, '"ü"', '"1"'),
        (CLOSED | {"patternProperties": {r"^\p{L}$": TEXT}}, '{"ü": ""}', '{"1": ""}'),
        ({"items": {"pattern": r"\Q(\E"}}, "[]", '["("]'),
    ],
)
def test_values(schema, good, bad):
    assert (takes(schema, good), takes(schema, bad)) == (True, False)


def test_a_reference_keeps_its_own_draft_and_exact_numbers():
    imports = (("price.json", json.dumps(D4 | {"type": "integer", "multipleOf": 0.07})),)
    schema = D20 | {"$ref": "price.json"}
    assert [takes(schema, each, imports) for each in ("7", "7.0", "8")] == [True, False, False]


def test_division_agrees_with_fractions():
    numbers = [f"{digits}e{exponent}" for digits in (0, 1, -6, 64, 125, 1990) for exponent in (-9, -2, 0, 7)]
    for divisor, number in product(numbers[4:], numbers):
        assert divides(Number(divisor), Number(number)) == (Fraction(number) % Fraction(divisor) == 0)


@pytest.mark.parametrize(
    "schema",
    [
        having(a=TEXT | {"examples": "x", "$comment": 5, "id": 5}),
        having(a=TEXT | {"type": ["string", "string"]}),
        having(a=TEXT) | {"$schema": "http://example.com/mine"},
        having(a=TEXT) | {"definitions": {"$comment": "shared", "x": {"type": "datetime", "properties": []}}},
        having(a={"$ref": "#x"}) | {"definitions": {"x": TEXT | {"$id": "#x"}, "y": {"allOf": 1}, "z": "note"}},
        having(a={"$ref": "#/definitions/x/id"}) | {"definitions": {"x": {"id": TEXT}}},
        having(a=TO_X | {"required": True, "type": "any"}) | {"definitions": {"x": TEXT}},
        D20 | having(a={"$id": "#/properties/a", "allOf": [TO_X]}) | {"definitions": {"x": TEXT}},
        D7 | having(a={"$id": "http://example.com/a", "allOf": [TO_X]}) | {"definitions": {"x": TEXT}},
        {"$schema": "https://json-schema.org/draft-04/schema", "minimum": 0, "exclusiveMinimum": True} | having(a=TEXT),
    ],
)
def test_oddities_are_accepted_and_constrain_nothing(schema):
    parsed(schema).check_new(defaults=True)
    assert parsed(schema | {"title": "next"}).problems_reading(parsed(schema)) == []
    assert (takes(schema, '{"a": "x"}'), takes(schema, '{"a": 1}')) == (True, False)


@pytest.mark.parametrize(
    ("schema", "reason"),
    [
        ("[]", "must be an object"),
        ('{"title": "\\ud800"}', "malformed JSON"),
        (having(a={"required": True}), "required must be an array"),
        (having(a={"maxLength": "5"}), "maxLength must be a number"),
        (having(a={"description": None}), "description"),
        ({"minimum": 0, "exclusiveMinimum": True}, "exclusiveMinimum"),
        ({"multipleOf": 0}, "multipleOf"),
        ({"pattern": "(["}, "brackets"),
        (TO_X | {"definitions": {"x": {"properties": []}}}, "properties must be"),
        ({"if": {}, "then": TO_X}, "neither in the schema"),
    ],
)
def test_new_schemas_that_are_refused(schema, reason):
    with pytest.raises(InvalidSchemaError, match=reason):
        parsed(schema).check_new(defaults=False)


def verdict(writer, reader):
    return " ".join(each.type for each in parsed(reader).problems_reading(parsed(writer)))


def event(name, **more):
    return OBJECT | having(a={"const": name}, **more) | NEEDS_A


def variant(name):
    """It leaves its type to the schema around it."""
    return having(a={"const": name}) | NEEDS_A


@pytest.mark.parametrize(
    ("writer", "reader", "problem"),
    [
        (OBJECT, OBJECT | NEEDS_A, "REQUIRED_ATTRIBUTE_ADDED"),
        (having(a=TEXT), OBJECT | having(a=TEXT), "TYPE_NARROWED"),
        (TEXT, TEXT | {"format": "date"}, "FORMAT_ADDED"),
        (TEXT | {"format": "date"}, TEXT | {"format": "colour"}, ""),
        ({"patternProperties": {"^a": NUMBER}}, {"patternProperties": {"^a": INTEGER}}, "TYPE_NARROWED"),
        (CLOSED | {"patternProperties": {"^a": TEXT}}, CLOSED, "PATTERN_PROPERTY_REMOVED"),
        (CLOSED | {"patternProperties": {"^a": TEXT}}, CLOSED | {"patternProperties": {"^a": TEXT, "^b": NULL}}, ""),
        (OBJECT, {"propertyNames": {"maxLength": 1}}, "PROPERTY_NAMES_NARROWED"),
        (ARRAY, {"contains": TEXT}, "MIN_CONTAINS_ADDED"),
        ({"contains": NUMBER}, {"contains": INTEGER}, "CONTAINS_NARROWED"),
        ({"contains": INTEGER}, {"contains": NUMBER}, ""),
        (OBJECT, OBJECT | {"if": NEEDS_A, "then": NEEDS_B}, "CONDITION_CHANGED"),
        (OBJECT | {"if": NEEDS_A, "then": NEEDS_B}, OBJECT, ""),
        (CLOSED, CLOSED | having(a=TEXT, b=TEXT) | {"if": NEEDS_A, "then": NEEDS_B}, ""),
        (OBJECT | IF_A_THEN_B, {"oneOf": [NULL, OBJECT | IF_A_THEN_B]}, ""),
        (OBJECT | IF_A_THEN_B, {"anyOf": [NULL, OBJECT | {"if": NEEDS_B, "then": NEEDS_A}]}, "TYPE_CHANGED"),
        (OBJECT | {"oneOf": [variant("x"), variant("y")]}, OBJECT | {"oneOf": [*map(variant, "xyz")]}, ""),
        ({"oneOf": [variant("x"), event("y")]}, {"oneOf": [variant("x"), event("y"), variant("z")]}, OVERLAP),
        ({"oneOf": [NULL, having(a=INTEGER)]}, {"oneOf": [NULL, having(a=NUMBER)]}, ""),
        (INTEGER, {"oneOf": [INTEGER, NUMBER]}, OVERLAP),
        ({"oneOf": [event("x"), NULL]}, {"oneOf": [event("x"), NULL, OBJECT]}, OVERLAP),
        ({"oneOf": [event("x"), NULL]}, {"oneOf": [event("y"), event("x"), NULL]}, ""),
        (
            {"oneOf": [CLOSED | having(a=TEXT), CLOSED | having(b=TEXT)]},
            {"oneOf": [CLOSED | having(a=TEXT, c=TEXT), CLOSED | having(b=TEXT), CLOSED | having(d=TEXT)]},
            "",
        ),
        (
            D20 | {"anyOf": [{"additionalProperties": NULL}, OBJECT], "unevaluatedProperties": NUMBER},
            D20 | {"anyOf": [{"additionalProperties": NULL}, OBJECT], "unevaluatedProperties": INTEGER},
            "COMBINED_TYPE_SUBSCHEMAS_CHANGED",
        ),
        (D7 | OBJECT | {"unevaluatedProperties": False}, having(a=TEXT), "PROPERTY_ADDED_TO_OPEN_CONTENT_MODEL"),
        (
            D20 | OBJECT | {"allOf": [having(a=TEXT)], "unevaluatedProperties": False},
            D20 | OBJECT | {"allOf": [having(a=TEXT, b=TEXT)], "unevaluatedProperties": False},
            "",
        ),
    ],
)
def test_changes(writer, reader, problem):
    assert verdict(writer, reader) == problem


def test_a_narrower_condition_cannot_leave_a_property_unevaluated():
    def schema(*kinds, **more):
        rule = {"if": having(kind={"enum": list(kinds)}), "then": having(note=TEXT)}
        return D20 | OBJECT | having(kind=TEXT, **more) | rule | {"unevaluatedProperties": False}

    # {"kind": "b", "note": "x"} fits only the first.
    assert "CONDITION_CHANGED" in verdict(schema("a", "b"), schema("a"))
    assert verdict(schema("a", "b"), schema("a", "b", added=TEXT)) == ""


@pytest.mark.parametrize("branch", ["then", "else"])
def test_a_branch_without_its_condition_evaluates_no_property(branch):
    reader = D20 | OBJECT | {branch: having(note=TEXT), "unevaluatedProperties": False}
    assert verdict(reader | {"if": branch == "then"}, reader)  # {"note": "x"} fits only the first


SCALARS = [None, True, 0, 1, 2.5, "", "a", "ab"]
VALUES = [
    *SCALARS,
    *([], [1, 1], [1, "a"], ["a", 1], [1, 2.5], {}, {"a": {}}),
    *([each] for each in SCALARS),
    *({name: each} for name in ("a", "b", "ab") for each in SCALARS),
    *({"a": one, "b": other} for one in (1, "a") for other in (1, "a")),
]


def drawn(chance, depth=2):
    """A schema without defaults and formats, on which validators differ."""

    def inner():
        return drawn(chance, depth - 1) if depth and chance.random() < 0.6 else chance.choice([TEXT, INTEGER, False])

    keywords = {
        "type": lambda: chance.choice(["object", "array", "string", "integer", "number", ["string", "null"]]),
        "enum": lambda: chance.sample(SCALARS, 2),
        "required": lambda: [chance.choice("ab")],
        "properties": lambda: {chance.choice("ab"): inner()},
        "patternProperties": lambda: {chance.choice(["^a", "b"]): inner()},
        "dependentSchemas": lambda: {"a": inner()},
        "if": inner,
        **dict.fromkeys(("additionalProperties", "unevaluatedProperties", "propertyNames", "not"), inner),
        **dict.fromkeys(("items", "unevaluatedItems", "contains", "then", "else"), inner),
        **dict.fromkeys(("allOf", "anyOf", "oneOf", "prefixItems"), lambda: [inner(), inner()]),
        **dict.fromkeys(("maxLength", "minimum", "maxContains", "minContains"), lambda: chance.randint(0, 2)),
    }
    names = chance.sample(list(keywords), chance.randint(0, 3))
    names += ["if"] * ("then" in names or "else" in names) + ["type"] * chance.randint(0, 1)
    return {name: keywords[name]() for name in names}


def changed(chance, schema):
    if not isinstance(schema, dict | list) or not schema:
        return schema
    copy = schema.copy()
    key = chance.choice(list(schema) if isinstance(schema, dict) else range(len(schema)))
    if isinstance(schema[key], dict | list) and chance.random() < 0.6:
        copy[key] = changed(chance, schema[key])
    elif isinstance(schema, dict) and not schema.keys() & {"a", "b", "^a"}:
        del copy[key]
        copy |= drawn(chance, 1) if chance.random() < 0.5 else {}
    return copy


@pytest.mark.parametrize(
    "rounds", [pytest.param(60, marks=pytest.mark.long), pytest.param(3_000, marks=pytest.mark.release)]
)
def test_a_compatible_reader_accepts_the_values_of_the_writer(rounds):
    chance = random.Random(random.random())
    compatible = 0
    for _ in range(rounds):
        one = drawn(chance)
        other = changed(chance, one)
        assert verdict(D20 | one, D20 | one | {"title": "next"}) == "", one
        for writer, reader in ((one, other), (other, one)):
            if writer != reader and not verdict(D20 | writer, D20 | reader):
                compatible += 1
                written = filter(Draft202012Validator(writer).is_valid, VALUES)
                refused = [each for each in written if not Draft202012Validator(reader).is_valid(each)]
                assert not refused, (writer, reader)
    assert compatible
