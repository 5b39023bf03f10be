"""The spellings of an Avro schema, and the names that a new version may keep."""

from __future__ import annotations

import json

import pytest

from raftkafka.schemas.errors import InvalidSchemaError
from raftkafka.schemas.formats import parse


def avro(schema, *imports):
    return parse("AVRO", json.dumps(schema), tuple((f"i{at}", json.dumps(each)) for at, each in enumerate(imports)))


def record(*types, name="n.R", **more):
    fields = [{"name": f"f{at}", "type": each} for at, each in enumerate(types)]
    return {"type": "record", "name": name, "fields": fields, **more}


def field(kind="int", **more):
    return record(fields=[{"name": "a", "type": kind, **more}])


def enum(*symbols, name="E", **more):
    return {"type": "enum", "name": name, "symbols": symbols, **more}


DOUBLES = {"type": "array", "items": "double"}


@pytest.mark.parametrize(
    ("one", "other"),
    [
        ({"type": "string", "name": "key", "doc": "x", "size": 1, "aliases": ["a"]}, "string"),
        (DOUBLES | {"name": "list", "namespace": "n", "values": "int"}, DOUBLES),
        (record(aliases=[], doc=None, symbols=["A"]), record(name="R", namespace="n")),
        (record(aliases=["n.Old", "m.Old", "Old"]), record(aliases=["m.Old", "Old"])),
        (record(a=1, b={"c": 1, "d": 2}), record(b={"d": 2, "c": 1}, a=1)),
        (field(order="ASCENDING", aliases=[], doc=None), field()),
        (field(order="Ignore"), field(order="ignore")),
        (field("double", default="1e2"), field("double", default=100)),
        (field("float", default="+Infinity"), field("float", default="Infinity")),
        (field([DOUBLES, "null"], default=[1]), field([DOUBLES, "null"], default=[1.0])),
        (record(enum("A"), {"type": "E"}), record(enum("A", namespace="n"), "n.E")),
    ],
)
def test_spellings_of_one_schema_have_one_meaning(one, other):
    assert avro(one).meaning() == avro(other).meaning()
    assert parse("AVRO", avro(one).text(normalize=False)).meaning() == avro(other).meaning()


def test_whatever_a_reader_can_see_changes_the_meaning():
    schemas = [
        *(field(), field("long"), field(name="b"), field(doc=""), field(doc="x"), field(aliases=["b"])),
        *(field(default=each) for each in (None, 0, 1, True, "1")),
        *(field("double", default=each) for each in (0, -0.0, "NaN")),
        *(field(["int", "double"], default=each) for each in (1, 1.0)),
        *(
            field(order="descending"),
            field(namespace="n"),
            field(note=None),
            field(["null", "int"]),
            field(["int", "null"]),
        ),
        *(field({"type": "int", key: "date"}) for key in ("logicalType", "default")),
        *(record(), record(name="m.R"), record(type="error"), record(doc="x"), record(a=1), record(a=1.0)),
        *(record(aliases=["Old"]), record(aliases=["m.Old"])),
        *(enum("A", "B"), enum("B", "A"), enum("A", "B", default="A")),
    ]
    assert len({avro(each).meaning() for each in schemas}) == len(schemas)


def test_a_referenced_type_means_the_same_as_its_definition():
    money = record(enum("EUR"), name="n.Money")
    inlined = avro(record(money, "E"))
    assert avro(record("Money", "E"), money, enum(name="Unused")).meaning() == inlined.meaning()
    assert avro(record("Money", "E"), money | {"doc": "x"}).meaning() != inlined.meaning()


def test_a_type_of_a_reference_may_be_repeated_but_not_changed():
    money = record(enum("EUR"), name="n.Money")
    assert avro(record(enum("EUR")), money).text(normalize=False) == avro(record("E"), money).text(normalize=False)
    for wrong in (record(enum("USD")), record(enum("EUR"), enum("EUR"))):
        with pytest.raises(InvalidSchemaError, match="already defined"):
            avro(wrong, money)


@pytest.mark.parametrize(
    ("schema", "stored", "earlier"),
    [
        (record(enum(name="string"), "n.string"), "n.string", ["string"]),
        (record(enum(name=".E"), enum(), ".E"), ".E", ["E"]),
        (record(enum(name="error"), "error"), "error", []),
    ],
)
def test_the_stored_text_refers_to_the_type_that_was_meant(schema, stored, earlier):
    parsed = avro(schema)
    texts = [parsed.text(normalize=False), *parsed.earlier_texts(normalize=False)]
    assert [json.loads(each)["fields"][-1]["type"] for each in texts] == [stored, *earlier]
    assert parse("AVRO", texts[0]).meaning() == parsed.meaning()


def test_comments_are_skipped_outside_strings():
    text = '/* a "licence"\n*/ {"type": "int", // why /*\n "see": "http://a/*b*/\\"//"} // end'
    assert json.loads(parse("AVRO", text).text(normalize=False)) == {"type": "int", "see": 'http://a/*b*/"//'}
    for wrong, place in (('/*\n*/ {"type" "int"}', "line 2 column 12"), ('"int" /* open', "line 1 column 7")):
        with pytest.raises(InvalidSchemaError, match=place):
            parse("AVRO", wrong)


def test_a_number_in_a_string_is_a_valid_default_of_a_double_only():
    for text in ("0.5", "NaN"):
        avro(field("double", default=text)).check_new(defaults=True)
    for wrong in (field("double", default="much"), field("int", default="1"), field(["double"], default="1")):
        with pytest.raises(InvalidSchemaError, match="default of field"):
            avro(wrong).check_new(defaults=True)


def test_a_new_schema_may_have_only_the_invalid_names_that_are_in_use():
    moved = record(enum("GRÜN"), name="pg-main.shop.Value")
    grown = avro(record(enum("GRÜN", "ROT"), record(name="Address"), name="pg-main.shop.Value"))
    grown.check_new(defaults=False, earlier=[avro(moved)])
    avro(record("Value", name="pg-main.shop.Envelope"), moved).check_new(defaults=False)
    for wrong, earlier in (
        (grown, []),
        (grown, [avro(record())]),
        (avro(record(name="pg-other.shop.Value")), [avro(moved)]),
        (avro(record(enum("WEIß"), name="pg-main.shop.Value")), [avro(moved)]),
    ):
        with pytest.raises(InvalidSchemaError, match="not a valid Avro name"):
            wrong.check_new(defaults=False, earlier=earlier)
    with pytest.raises(InvalidSchemaError, match="not a valid Avro name"):
        grown.check_new(defaults=True, earlier=[avro(moved)])


def test_a_field_cannot_read_two_written_fields():
    writer = avro(record("int", "int"))
    assert avro(field(name="f0", aliases=["f0", "other"])).problems_reading(writer) == []
    for reader in (field(name="f0", aliases=["f1"]), field(aliases=["f0", "f1"])):
        [problem] = avro(reader).problems_reading(writer)
        assert "several fields: f0, f1" in problem.detail


def test_a_primitive_is_not_taken_for_a_named_type_of_its_namespace():
    def named_string(inner):
        return avro({"type": "record", "name": "n.string", "fields": [{"name": "f", "type": inner}]})

    assert named_string("bytes").problems_reading(named_string("string")) == []
    assert named_string(["null", "n.string"]).problems_reading(named_string(["null", "string"])) != []
