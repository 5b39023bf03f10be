"""The meaning of Protobuf schemas, the indexes of their messages, and the texts that only Confluent's parser takes."""

from __future__ import annotations

import json
from base64 import b64decode, b64encode

import pytest
from google.protobuf.descriptor_pb2 import FileDescriptorProto

from raftkafka.schemas.errors import InvalidSchemaError
from raftkafka.schemas.formats import records
from tests.unit.services.registry.protobuf_texts import (
    EARLIER,
    ENTRY,
    ENTRY_FIRST,
    KINDS,
    P3,
    WITH_MAP,
    descriptor_of,
    read,
    schema,
    write,
)

pytestmark = pytest.mark.long

ENTRY_LAST = f"{P3} message Order {{ repeated LabelsEntry labels = 1; {KINDS} {ENTRY} }}"


def served(text):
    return FileDescriptorProto.FromString(b64decode(schema(text).formatted("serialized")))


@pytest.mark.parametrize(
    ("one", "other"),
    [
        (
            P3 + "message M { oneof o { bool a = 1; } bool b = 2; }",
            P3 + "message M { bool b = 2; oneof o { bool a = 1; } }",
        ),
        (WITH_MAP, ENTRY_LAST),
        (WITH_MAP, ENTRY_LAST.replace("LabelsEntry", "labelsEntry")),
        (WITH_MAP, EARLIER),
        (
            "enum E { A = 1; } message M { reserved 9, 2; }",
            'syntax = "proto2"; message M { reserved 2, 9; } enum E { A = 1; }',
        ),
        (P3 + 'message M { M a_b = 1 [json_name = "aB"]; }', P3 + "message M { .M a_b = 1; }"),
        (
            P3 + 'message M { bool a = 1 [(confluent.field_meta).tags = "T", deprecated = true]; }',
            P3 + 'import "confluent/meta.proto";'
            'message M { bool a = 1 [deprecated = true, (confluent.field_meta) = { tags: ["T"] }]; }',
        ),
        (
            P3 + "message M { bool a = 1 [(x) = { b { c: 1 } a: 2 }]; }",
            P3 + "message M { bool a = 1 [(x) = {a: [2], b: {c: 1}}]; }",
        ),
        (
            r'message M { optional string a = 1 [default = "\303\274"]; }',
            'message M { optional string a = 1 [default = "Ã¼"]; }',
        ),
        ('message M { optional bytes a = 1 [default = "b"]; }', "message M { optional bytes a = 1 [default = b]; }"),
    ],
    ids=range(10),
)
def test_spellings_have_one_meaning(one, other):
    assert schema(one).meaning() == schema(other).meaning()


def test_what_a_reader_can_tell_apart_has_another_meaning():
    bodies = [
        "bool a = 1; bool b = 2;",
        "bool b = 2; bool a = 1;",
        "bool a = 1;",
        "optional bool a = 1;",
        "oneof _a { bool a = 1; }",
        "bool a = 1 [deprecated = true];",
        'bool a = 1 [json_name = "b"];',
        "bool a = 1 [(x) = 1];",
        "bool a = 1 [(x) = 2];",
        "bool a = 1; reserved 2;",
        "bool a = 1; reserved 1;",
        "bool a-b = 1;",
        "message A {} message B {}",
        "message B {} message A {}",
        "enum E { A = 0; B = 1; }",
        "enum E { B = 1; A = 0; }",
    ]
    texts = [WITH_MAP, ENTRY_FIRST, *(f"{P3} message M {{ {each} }}" for each in bodies)]
    assert len({schema(each).meaning() for each in texts}) == len(texts)


@pytest.mark.parametrize(
    ("source", "index"), [(WITH_MAP, 0), (ENTRY_LAST, 0), (ENTRY_FIRST, 1), (None, 1)], ids=range(4)
)
def test_a_message_keeps_the_index_that_its_sender_counts(source, index):
    stored = schema(source or descriptor_of(WITH_MAP)).text(normalize=False)
    blocks = [line.split()[1] for line in stored.splitlines() if line.startswith("  message ")]
    assert blocks[index] == served(stored).message_type[0].nested_type[index].name == "Paid"
    record = bytes([4, 0, 2 * index]) + b"\x08\5"
    assert read(stored, record) == records.Reading("protobuf", '{"paid":5}', "Order.Paid")
    assert write(stored, '{"paid":5}', "Paid") == record
    assert read(stored, write(stored, '{"labels":{"a":"b"}}')).text == '{"labels":{"a":"b"}}'


def test_normalizing_drops_only_the_entries_that_java_then_skips():
    assert schema(ENTRY_FIRST).text(normalize=True) == schema(WITH_MAP).text(normalize=True)
    stored = schema(descriptor_of(WITH_MAP)).text(normalize=True)
    assert served(stored).message_type[0].nested_type[1].name == "Paid"
    assert schema(stored).text(normalize=True) == stored


def test_a_text_of_confluent_is_counted_by_its_blocks():
    stored = EARLIER.replace("= 1;\n  message Paid", "= 1;\n\n  message Paid")
    assert read(stored, b"\4\0\2\x08\5") == records.Reading("protobuf", '{"refunded":5}', "Order.Refunded")
    assert served(stored).message_type[0].nested_type[1].name == "Refunded"


def test_the_text_of_an_earlier_release_is_found_and_never_stored_again():
    for source in (WITH_MAP, ENTRY_FIRST, descriptor_of(WITH_MAP), EARLIER):
        for normalize in (False, True):
            assert schema(source).earlier_texts(normalize=normalize) == (EARLIER,)
    umlaut = schema('message M { optional string a = 1 [default = "ü"]; optional double b = 2 [default = 1e30]; }')
    assert all(each in umlaut.text(normalize=False) for each in ('"ü"', "1e30"))
    assert all(each in umlaut.earlier_texts(normalize=False)[0] for each in (r'"\303\274"', "1e+30"))
    assert schema("message M {}").earlier_texts(normalize=False) == ()


def test_the_records_of_an_earlier_text_are_read_as_before_and_never_guessed_in_silence():
    of_java, of_either, of_python = (read(EARLIER, bytes([4, 0, 2 * index]) + b"\x08\5") for index in range(3))
    assert (of_java.message, of_java.doubt) == ("Order.Paid", None)
    assert (of_python.message, of_python.doubt) == ("Order.Refunded", None)
    assert of_either.message == "Order.Paid"
    assert "may be Order.Refunded" in of_either.doubt
    assert [write(EARLIER, "{}", each) for each in ("Paid", "Refunded")] == [b"\4\0\0", b"\4\0\4"]

    normalized = EARLIER.replace("Order {\n", 'Order {\n  reserved "old";\n  reserved 9;\n')
    assert read(normalized, b"\4\0\2\x08\5") == of_either

    distinct = EARLIER.replace("refunded = 1", "refunded = 2")
    assert read(distinct, b"\4\0\2\x10\5") == records.Reading("protobuf", '{"refunded":5}', "Order.Refunded")
    three = EARLIER.removesuffix("}\n") + "  message Lost {\n  }\n}\n"
    assert "names another message" in write(three, "{}", "Refunded")


def test_confluents_options_need_no_import_and_keep_their_marks():
    text = (
        P3
        + 'message M { int32 a = 1 [(confluent.field_meta) = { params: [{ key: "connect.type", value: "int16" }] }]; }'
    )
    file = served(text)
    del file.dependency[:]
    for source in (text, b64encode(file.SerializeToString()).decode()):
        stored = schema(source).text(normalize=False)
        assert 'import "confluent/meta.proto";' in stored
        assert b"int16" in served(stored).SerializeToString()


@pytest.mark.parametrize(
    ("text", "shown"),
    [
        ("package db-main.2024; message M { int32 a-b = 1; }", {"a-b": 1}),
        ("message M { int32 line_1 = 1; int32 line1 = 2; }", {"line_1": 1, "line1": 0}),
        ("message M { E a = 1; E b = 2; } enum E { X = 1; }", {"a": "X", "b": 0}),
        ("message M { E a = 1; } enum E { x = 0; X = 1; }", {"a": "X"}),
        ("message M { F a = 1; } enum E { Z = 0; X = 1; } enum F { Z = 0; X = 1; Y = 1; }", {"a": "X"}),
        ('import "absent.proto"; message M { int32 a = 1 [(b.c).d = 1, (e) = [1, 2], default = 5]; }', {"a": 1}),
        ("option gone = true; message M { reserved 1; int32 a = 1 [packed = true]; }", {"a": 1}),
        ("message M { int32 a = 1; google.protobuf.Timestamp b = 2; google.type.Date c = 3 [(x) = 1]; }", {"a": 1}),
    ],
    ids=range(8),
)
def test_what_only_confluent_accepts_is_stored_as_sent_and_can_be_used(text, shown):
    assert schema(P3 + text).text(normalize=False) == P3 + text
    found = json.loads(read(P3 + text, b"\0\x08\1").text)
    assert found in (shown, {"a": "Y"} if "Y" in text else shown)  # either alias
    assert write(P3 + text, json.dumps(shown)) == b"\0\x08\1"
    assert schema(P3 + text.replace(" = 1", " = 1; bool more = 9", 1)).problems_reading(schema(P3 + text)) == []


def test_a_reference_may_have_another_name_than_its_import():
    text = P3 + 'import "item.proto"; message M { Item a = 1; }'
    imports = (("Item", P3 + "message Item { int32 n-1 = 1; }"),)
    assert read(text, b"\0\x0a\2\x08\1", imports).text == '{"a":{"n-1":1}}'
    changed = schema(text, (("Item", P3 + "message Item { string n-1 = 1; }"),))
    assert [each.type for each in changed.problems_reading(schema(text, imports))] == ["FIELD_SCALAR_KIND_CHANGED"]


@pytest.mark.parametrize(
    ("text", "reason"),
    [
        ("package a-b; message M { Absent a = 1; }", '"Absent" is not defined'),
        ('import "absent.proto"; message M { Absent a = 1; }', "absent.proto"),
        ("message M { bool a = 1; bool b = 1; }", "already been used"),
        ("message M { bool a = 1; bool a = 2; }", "already defined"),
        ("enum E { A = 0; A = 1; }", "already defined"),
        ("message M { bool a = 1 }", "Expected"),
        ("message M { reserved old; }", "string literals"),
        ("message M { bool a = 1; } /* open", "comment"),
    ],
    ids=range(8),
)
def test_a_schema_that_cannot_be_read_is_still_refused(text, reason):
    with pytest.raises(InvalidSchemaError, match=reason):
        schema(P3 + text)


def test_a_group_cannot_become_a_message():
    group = schema("message M { optional group G = 1 {} }")
    message = schema("message M { optional G g = 1; message G {} }")
    assert [each.type for each in message.problems_reading(group)] == ["FIELD_KIND_CHANGED"]


def test_a_oneof_may_lose_a_field_only_if_it_ends():
    writer = schema(P3 + "message M { oneof o { bool a = 1; bool b = 2; } }")
    assert schema(P3 + "message M { bool a = 1; }").problems_reading(writer) == []
    renamed = schema(P3 + "message M { oneof p { bool a = 1; } }")
    assert [each.type for each in renamed.problems_reading(writer)] == ["ONEOF_FIELD_REMOVED"]
