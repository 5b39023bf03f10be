"""Parsing and compatibility. A row of a table holds the writer's schema, the reader's, and the expected problem."""

from __future__ import annotations

import base64
import json
import sys
from importlib import import_module

import pytest
from google.protobuf.descriptor_pb2 import FileDescriptorProto
from hypothesis import given
from hypothesis import strategies as st

from raftkafka.schemas.errors import InvalidSchemaError, RegistryError
from raftkafka.schemas.formats import parse


def verdict(kind, writer, reader):
    return " ".join(
        each.type for each in parse(kind, json.dumps(reader)).problems_reading(parse(kind, json.dumps(writer)))
    )


def record(*fields, name="n.R", **more):
    return {"type": "record", "name": name, "fields": fields, **more}


A = {"name": "a", "type": "int"}
NEXT = {"name": "next", "type": ["null", "R"]}
ENUM = {"type": "enum", "name": "E", "symbols": ["A", "B"]}
FIXED = {"type": "fixed", "name": "F", "size": 1}
CENTS = {"type": "bytes", "logicalType": "decimal", "precision": 9, "scale": 2}
MILLIS, MICROS = ({"type": "long", "logicalType": f"timestamp-{unit}"} for unit in ("millis", "micros"))


@pytest.mark.parametrize(
    ("writer", "reader", "problem"),
    [
        (record(A), record(), ""),
        (record(), record(A | {"default": 0}), ""),
        (record(), record(A), "READER_FIELD_MISSING_DEFAULT_VALUE"),
        (record(A), record(A | {"name": "b", "aliases": ["a"]}), ""),
        (record(), record(name="n.S"), "NAME_MISMATCH"),
        (record(), record(name="n.S", aliases=["R"]), ""),
        (record(A, NEXT), record(NEXT), ""),
        ("int", "double", ""),
        ("long", "int", "TYPE_MISMATCH"),
        ("string", "bytes", ""),
        ("int", ["null", "long"], ""),
        (["null", "int"], ["int"], "MISSING_UNION_BRANCH"),
        ("long", {"type": "long", "logicalType": "unknown"}, ""),
        ("long", MILLIS, ""),
        (MILLIS, "long", ""),
        (CENTS, CENTS | {"precision": 12}, ""),
        (CENTS, CENTS | {"scale": 4}, "LOGICAL_TYPE_CHANGED"),
        (CENTS | FIXED, CENTS | FIXED | {"scale": 1}, "LOGICAL_TYPE_CHANGED"),
        (MILLIS, ["null", MICROS], "LOGICAL_TYPE_CHANGED"),
        ({"type": "int", "logicalType": "date"}, MILLIS, "LOGICAL_TYPE_CHANGED"),
        ({"type": "map", "values": MILLIS}, {"type": "map", "values": MICROS}, "LOGICAL_TYPE_CHANGED"),
        (record(A | {"type": MILLIS}), record({"name": "b", "type": MICROS, "default": 0}), ""),
        (
            record(NEXT, A | {"type": MILLIS}),
            record(NEXT, {"name": "b", "type": MICROS, "aliases": ["a"]}),
            "LOGICAL_TYPE_CHANGED",
        ),
        (ENUM, ENUM | {"symbols": ["A"]}, "MISSING_ENUM_SYMBOLS"),
        (ENUM, ENUM | {"symbols": ["A"], "default": "A"}, ""),
        (FIXED, FIXED | {"size": 2}, "FIXED_SIZE_MISMATCH"),
    ],
)
def test_avro_changes(writer, reader, problem):
    assert verdict("AVRO", writer, reader) == problem


def test_each_kind_of_avro_problem_has_only_its_own_paths_and_details():
    reader = record(A | {"type": "string"}, A | {"name": "b"}, A | {"name": "c"}, name="n.S")
    assert parse("AVRO", json.dumps(reader)).problems_reading(parse("AVRO", json.dumps(record(A)))) == [
        ("NAME_MISMATCH", "/name", "expected: n.R"),
        ("TYPE_MISMATCH", "/fields/0/type", "reader type: string not compatible with writer type: int"),
        ("READER_FIELD_MISSING_DEFAULT_VALUE", "/fields/1, /fields/2", "b; c"),
    ]


def test_a_wrong_avro_default_is_refused_only_when_normalizing():
    schema = parse("AVRO", json.dumps(record(A | {"default": None})))
    assert (
        schema.text(normalize=False)
        == '{"type":"record","name":"R","namespace":"n","fields":[{"name":"a","type":"int","default":null}]}'
    )
    with pytest.raises(InvalidSchemaError, match=r"default of field n\.R\.a"):
        schema.text(normalize=True)


TEXT, INTEGER, NUMBER, OPEN = ({"type": each} for each in ("string", "integer", "number", "object"))
CLOSED = {"additionalProperties": False}
WITH_A = {"properties": {"a": TEXT}}
NEEDS_A = {"required": ["a"]}


def linked(value):
    return {"properties": {"next": {"$ref": "#"}, "value": {"$ref": "#/$defs/v"}}, "$defs": {"v": value}}


@pytest.mark.parametrize(
    ("writer", "reader", "problem"),
    [
        (OPEN, WITH_A, "PROPERTY_ADDED_TO_OPEN_CONTENT_MODEL"),
        (OPEN | WITH_A, OPEN, ""),
        (CLOSED, CLOSED | WITH_A, ""),
        (CLOSED, CLOSED | WITH_A | NEEDS_A, "REQUIRED_PROPERTY_ADDED_TO_UNOPEN_CONTENT_MODEL"),
        (CLOSED | WITH_A, CLOSED, "PROPERTY_REMOVED_FROM_CLOSED_CONTENT_MODEL"),
        (OPEN, CLOSED, "ADDITIONAL_PROPERTIES_REMOVED"),
        ({"additionalProperties": TEXT}, WITH_A, ""),
        ({"patternProperties": {"^a": NUMBER}}, WITH_A, "PROPERTY_ADDED_NOT_COVERED_BY_PARTIALLY_OPEN_CONTENT_MODEL"),
        (WITH_A, WITH_A | NEEDS_A, "REQUIRED_ATTRIBUTE_ADDED"),
        (WITH_A, {"properties": {"a": TEXT | {"default": ""}}} | NEEDS_A, ""),
        (OPEN, {"dependencies": {"a": ["b"]}}, "DEPENDENCY_ARRAY_ADDED"),
        (linked(INTEGER), linked(NUMBER), ""),
        (linked(NUMBER), linked(INTEGER), "TYPE_NARROWED"),
        (TEXT, {"type": ["null", "string"]}, ""),
        ({"type": ["null", "string"]}, TEXT, "TYPE_CHANGED"),
        ({"oneOf": [TEXT, NUMBER, OPEN]}, {"oneOf": [TEXT, NUMBER]}, "SUM_TYPE_NARROWED"),
        (TEXT | {"enum": ["a"]}, TEXT | {"enum": ["a", "b"]}, ""),
        (TEXT | {"enum": ["a"]}, TEXT | {"enum": ["b"]}, "COMBINED_TYPE_SUBSCHEMAS_CHANGED"),
        ({"enum": [1, 2]}, {"const": 1}, "ENUM_ARRAY_NARROWED"),
        ({"not": INTEGER}, {"not": NUMBER}, "NOT_TYPE_EXTENDED"),
        ({"maxLength": 2}, {"maxLength": 3}, ""),
        ({"maxLength": 2}, {"maxLength": 1}, "MAX_LENGTH_DECREASED"),
        (NUMBER, {"minimum": 0}, "MINIMUM_ADDED"),
        ({"multipleOf": 0.3}, {"multipleOf": 0.1}, ""),
        (TEXT, {"pattern": r"\p{L}"}, "PATTERN_ADDED"),
        ({"items": TEXT}, {"items": NUMBER}, "TYPE_CHANGED"),
        ({"items": [TEXT]}, {"items": [TEXT, TEXT]}, "ITEM_ADDED_TO_OPEN_CONTENT_MODEL"),
    ],
)
def test_json_changes(writer, reader, problem):
    assert verdict("JSON", writer, reader) == problem


PROTO3 = [
    ("int32 a = 1;", "string b = 2;", ""),
    ("int32 a = 1;", "uint64 b = 1;", ""),
    ("int32 a = 1;", "sint32 a = 1;", "FIELD_SCALAR_KIND_CHANGED"),
    ("string a = 1;", "repeated bytes a = 1;", ""),
    ("enum E { Z = 0; } E a = 1;", "int32 a = 1;", ""),
    ("optional int32 a = 1;", "", ""),
    ("optional int32 a = 1;", "repeated int32 a = 1;", "FIELD_NUMERIC_LABEL_CHANGED"),
    ("repeated int32 a = 1;", "int32 a = 1;", "FIELD_NUMERIC_LABEL_CHANGED"),
    ("int32 a = 1;", "repeated int32 a = 1;", ""),
    ("bytes a = 1;", "M0 a = 1;", "FIELD_KIND_CHANGED"),
    ("M0 a = 1;", "M1 a = 1;", "FIELD_NAMED_TYPE_CHANGED"),
    ("message N {}", "", "MESSAGE_REMOVED"),
    ("map<string, int32> a = 1;", "map<string, int64> b = 1;", ""),
    ("map<string, int32> a = 1;", "map<string, float> a = 1;", "FIELD_SCALAR_KIND_CHANGED"),
    ("bool a = 1;", "oneof o { bool a = 1; bool b = 2; }", ""),
    ("bool a = 1; bool b = 2;", "oneof o { bool a = 1; bool b = 2; }", "MULTIPLE_FIELDS_MOVED_TO_ONEOF"),
    ("oneof o { bool a = 1; } bool b = 2;", "oneof o { bool a = 1; bool b = 2; }", "FIELD_MOVED_TO_EXISTING_ONEOF"),
    ("oneof o { bool a = 1; bool b = 2; }", "oneof o { bool a = 1; }", "ONEOF_FIELD_REMOVED"),
]


@pytest.mark.long
def test_protobuf_changes():
    writer, reader = (
        parse(
            "PROTOBUF",
            'syntax = "proto3";' + "".join(f"message M{n} {{ {row[side]} }}" for n, row in enumerate(PROTO3)),
        )
        for side in (0, 1)
    )
    found = [(each.path.replace(".", "/").split("/")[1], each.type) for each in reader.problems_reading(writer)]
    assert found == [(f"M{n}", row[2]) for n, row in enumerate(PROTO3) if row[2]]


@pytest.mark.release
def test_protobuf_changes_of_the_package_and_in_an_import():
    text = 'import "i.proto"; message M { optional I i = 1; }'
    writer = parse("PROTOBUF", text, (("i.proto", "message I {}"),))
    reader = parse("PROTOBUF", f"package p; {text}", (("i.proto", "message I { required bool a = 1; }"),))
    assert [each.type for each in reader.problems_reading(writer)] == ["PACKAGE_CHANGED", "REQUIRED_FIELD_ADDED"]


PROTO2 = r"""
package p;
import public "google/type/date.proto";
import "confluent/meta.proto";
option java_package = "a.b";
message M {
  message Before {}
  map<string, Before> by_name = 9;
  message After {}
  optional string s = 1 [default = "\"ü\n", json_name = "S", (confluent.field_meta) = { tags: ["PII", "x"] }];
  optional bytes b = 2 [default = "\377"];
  repeated group G = 3 { required google.type.Date day = 1; }
  oneof o { E e = 4 [default = B]; double d = 5 [default = -inf]; }
  reserved 10 to 12; reserved "old";
  extensions 100 to max;
}
enum E { option allow_alias = true; A = 1; B = 1 [deprecated = true]; reserved 5 to max; }
extend M { optional int32 x = 100; }
service S { rpc Call (stream M) returns (M) { option deprecated = true; } }
"""
EDITION = 'edition = "2023"; message M { int32 a = 1 [features.field_presence = IMPLICIT]; reserved old; }'
EXPLICIT_MAP = """syntax = "proto3";
message M { repeated .M.AEntry a = 1; message AEntry { option map_entry = true; string key = 1; bool value = 2; } }"""


@pytest.mark.parametrize("text", [PROTO2, EDITION, EXPLICIT_MAP], ids=["proto2", "edition", "explicit map"])
@pytest.mark.release
def test_a_descriptor_survives_being_stored_as_text(text):
    original = parse("PROTOBUF", text)
    restored = parse("PROTOBUF", original.formatted("serialized"))
    descriptors = [
        FileDescriptorProto.FromString(base64.b64decode(each.formatted("serialized"))) for each in (original, restored)
    ]
    assert descriptors[0] == descriptors[1]
    assert original.text(normalize=False) == restored.text(normalize=False)


@pytest.mark.long
@pytest.mark.parametrize("name", ["meta", "type/decimal", "type/variant", "types/decimal"])
def test_confluent_files_have_the_definitions_of_its_client(name):
    theirs = import_module(f"confluent_kafka.schema_registry.confluent.{name.replace('/', '.')}_pb2").DESCRIPTOR
    ours = parse("PROTOBUF", f'import "confluent/{name}.proto";').pool.FindFileByName(theirs.name)
    texts = [
        parse("PROTOBUF", base64.b64encode(each.serialized_pb).decode()).text(normalize=True) for each in (ours, theirs)
    ]
    assert texts[0] == texts[1].replace('option go_package = "../confluent";\n\n', "")


def test_normalizing_sorts_protobuf_fields():
    schema = parse("PROTOBUF", 'syntax = "proto3"; message M { bool b = 2; /* first */ bool a = 1; }')
    assert schema.text(normalize=True) == 'syntax = "proto3";\n\nmessage M {\n  bool a = 1;\n  bool b = 2;\n}\n'


@pytest.mark.long
@pytest.mark.parametrize(
    ("kind", "text", "reason"),
    [
        ("AVRO", "{", "malformed JSON"),
        ("AVRO", '"Nope"', "'Nope' is not defined"),
        ("AVRO", '{"type":"record","name":"R"}', "fields must be an array"),
        ("AVRO", json.dumps(record(A, A)), "a already in use"),
        ("JSON", '{"type":"text"}', "text"),
        ("JSON", '{"$ref":"#"}', "back to itself"),
        ("JSON", '{"$ref":"other.json"}', "other.json"),
        ("PROTOBUF", "message M { optional Nope a = 1; }", '1:22: "Nope" is not defined'),
        ("PROTOBUF", 'import "other.proto";', "other.proto"),
        ("PROTOBUF", "nonsense", "neither"),
    ],
)
def test_invalid_schemas(kind, text, reason):
    with pytest.raises(InvalidSchemaError, match=reason):
        parse(kind, text)


WORDS = st.sampled_from(
    "type name namespace fields items values symbols size aliases default record enum fixed array map int object string "  # noqa: SIM905
    "properties required prefixItems dependentRequired allOf not $ref $id # #/default maxContains".split()
)
VALUES = st.recursive(
    WORDS | st.sampled_from([None, True, 1]),
    lambda inner: st.lists(inner, max_size=2) | st.dictionaries(WORDS, inner, max_size=3),
    max_leaves=6,
)


@given(
    st.sampled_from([("AVRO", record(A)), ("AVRO", ENUM), ("AVRO", FIXED), ("JSON", {})]),
    st.dictionaries(WORDS, VALUES, max_size=2),
)
@pytest.mark.release
def test_any_document_is_invalid_or_compatible_with_its_stored_text(base, changes):
    kind, document = base
    try:
        schema = parse(kind, json.dumps(document | changes))
    except InvalidSchemaError:
        return
    assert parse(kind, schema.text(normalize=False)).problems_reading(schema) == []


def test_a_missing_library_names_the_extra(monkeypatch):
    monkeypatch.delitem(sys.modules, "raftkafka.schemas.formats.avro", raising=False)
    monkeypatch.setitem(sys.modules, "avro.compatibility", None)
    with pytest.raises(RegistryError, match=r"^Schemas of this type need .*: pip install 'raftkafka\[registry\]'$"):
        parse("AVRO", '"NotCached"')
