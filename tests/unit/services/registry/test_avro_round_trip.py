"""An Avro record that is decoded and encoded again keeps its values and the branches of its unions."""

from __future__ import annotations

import json
import random
import struct
from decimal import Decimal
from io import BytesIO

import fastavro
import pytest

from raftkafka.schemas.formats import parse
from raftkafka.schemas.formats.avro_records import Codec
from tests.support.example_counts import examples


def codec_of(schema):
    return Codec(parse("AVRO", json.dumps(schema)), None)


def encoded(codec, text):
    return codec.write(json.loads(text, parse_float=Decimal))


def by_fastavro(schema, value):
    stream = BytesIO()
    fastavro.schemaless_writer(stream, schema, value)
    return stream.getvalue()


def record(name="R", **types):
    return {"type": "record", "name": name, "fields": [{"name": key, "type": each} for key, each in types.items()]}


def map_of(values):
    return {"type": "map", "values": values}


def double(number):
    return struct.pack("<d", number)


ENUM = {"type": "enum", "name": "E", "symbols": ["A", "NaN"]}
DECIMAL = {"type": "bytes", "logicalType": "decimal", "precision": 4, "scale": 2}
DATE = {"type": "int", "logicalType": "date"}


@pytest.mark.parametrize(
    ("union", "body", "text"),
    [
        (["float", "double"], b"\2" + double(1234567.89), "1234567.89"),
        (["float", "double"], b"\2" + double(0.1), '{"double":0.1}'),
        (["float", "double"], b"\0" + struct.pack("<f", 0.1), "0.1"),
        (["int", "long"], b"\2\x0a", '{"long":5}'),
        (["int", "long"], b"\2\x80\x80\x80\x80\x10", "2147483648"),
        (["long", "double"], b"\2" + double(-0.0), "-0.0"),
        (["string", "double"], b"\2" + double(float("inf")), '{"double":"Infinity"}'),
        (["string", ENUM], b"\2\0", '{"E":"A"}'),
        ([ENUM, "string"], b"\2\2B", '"B"'),
        ([ENUM | {"namespace": "n"}, ENUM], b"\2\0", '{"E":"A"}'),
        (["bytes", "string"], b"\0\2a", '{"bytes":"a"}'),
        (["string", DATE], b"\2\0", '{"int":"1970-01-01"}'),
        (["double", DECIMAL], b"\2\2\x80", '{"bytes":-1.28}'),
        (["int", "long", map_of("int")], b"\2\x0a", '{"@type":"long","@value":5}'),
        (["int", "long", record(long="int")], b"\2\x0a", '{"@type":"long","@value":5}'),
        (["long", record(long="int")], b"\2\x0a", '{"long":5}'),
        ([map_of("int"), record(a="int")], b"\2\2", '{"@type":"R","a":1}'),
        ([map_of("int"), record()], b"\2", '{"@type":"R"}'),
        ([record(a="int"), map_of("int")], b"\2\2\2a\2\0", '{"@type":"map","@value":{"a":1}}'),
        ([record(a="int"), map_of("int")], b"\2\2\2b\2\0", '{"b":1}'),
        (["null", map_of("string")], b"\2\2\x0a@type\6map\0", '{"@type":"map","@value":{"@type":"map"}}'),
        ([record(a="int"), record('a"b.S', a="int")], b"\2\2", '{"@type":"a\\"b.S","a":1}'),
    ],
)
def test_a_branch_is_named_only_where_another_would_take_its_value(union, body, text):
    codec = codec_of(union)
    assert codec.read(body) == text
    assert encoded(codec, text) == body


@pytest.mark.parametrize(
    ("schema", "body"),
    [
        ([DECIMAL, "double"], b"\0\6\x7f\0\0"),
        ([record(a=DECIMAL), record("S", a="double")], b"\0\6\x7f\0\0"),
        ([{"type": "string", "logicalType": "uuid"}, "bytes"], b"\0\2a"),
        (["int", "long"], b"\0\x80\x80\x80\x80\x10"),
        (record(a={"type": "bytes", "logicalType": "decimal"}), b"\xc2\x0c" + b"1" * 801),
    ],
    ids=range(5),
)
def test_a_value_that_breaks_the_rules_of_its_type_is_shown_but_becomes_no_other(schema, body):
    codec = codec_of(schema)
    text = codec.read(body)
    with pytest.raises(ValueError, match=r"^\$"):
        encoded(codec, text)


@pytest.mark.parametrize(
    ("union", "text", "branch"),
    [
        (["float", "double"], "0.5", 0),
        (["float", "double"], "0.12345678901234567890123", 1),
        (["double", DECIMAL | {"precision": 30}], "12345678901234567890.12", 1),
        ([record(a="float"), record("S", a="double")], '{"a":1234567.89}', 1),
        (["null", "float"], "1234567.89", 1),
    ],
)
def test_a_number_goes_to_the_first_branch_that_keeps_its_digits(union, text, branch):
    assert encoded(codec_of(union), text)[0] == 2 * branch


@pytest.mark.parametrize(
    ("body", "text"),
    [(b"\2\x0c", "0.00012"), (b"\4\0\x0c", r'"\u0000\f"'), (b"\4\xff\xff", r'"\u00ff\u00ff"'), (b"\0", '""')],
)
def test_an_invalid_decimal_keeps_its_bytes(body, text):
    codec = codec_of(record(a=DECIMAL | {"precision": 4, "scale": 5}))
    assert codec.read(body) == f'{{"a":{text}}}'
    assert encoded(codec, f'{{"a":{text}}}') == body


@pytest.mark.parametrize(
    ("branch", "text", "reason"),
    [
        ({"type": "string", "logicalType": "uuid"}, '"a"', "string or boolean; as string: badly formed .* UUID"),
        (DECIMAL, "0.001", "bytes or boolean; as bytes: expected a decimal with at most"),
        (DECIMAL, "[]", "bytes or boolean$"),
    ],
)
def test_a_union_says_why_a_logical_type_refuses_a_value(branch, text, reason):
    with pytest.raises(ValueError, match=rf"^\$: expected null or {reason}"):
        encoded(codec_of(["null", branch, "boolean"]), text)


def test_a_default_belongs_to_the_first_branch_that_it_fits():
    schema = record(a=["double", "int"], b="double")
    for each, default in zip(schema["fields"], (1, "0.5"), strict=True):
        each["default"] = default
    assert encoded(codec_of(schema), "{}") == b"\0" + double(1) + double(0.5)


def test_the_size_of_a_type_that_is_not_fixed_is_ignored():
    codec = codec_of(record(a=DECIMAL | {"size": 8}, b={"type": "bytes", "size": 8}))
    assert encoded(codec, '{"a":0.01,"b":"x"}') == b"\2\1\2x"


def test_nested_unions_are_tried_once_for_each_value():
    codec = codec_of(record("A", next=["null", "A", record("B", next=["null", "A", "B"], n="int")], n="int"))
    with pytest.raises(ValueError, match="expected int"):
        encoded(codec, '{"next":' * 60 + "null" + ',"n":"x"}' * 60)


@pytest.mark.parametrize(
    ("schema", "body", "text"), [("bytes", b"hello", '"hello"'), ("bytes", b"", '""'), (DECIMAL, b"\1\0", "2.56")]
)
def test_a_record_of_bytes_has_no_length_but_is_read_with_one_too(schema, body, text):
    codec = codec_of(schema)
    assert codec.read(body) == codec.read(by_fastavro("bytes", body)) == text
    assert encoded(codec, text) == body


@pytest.mark.parametrize(
    ("schema", "body", "is_doubtful"),
    [("bytes", b"\2a", True), ("bytes", b"\4a", False), (DECIMAL, b"\0", False), ("string", b"\2a", False)],
)
def test_a_length_that_may_be_a_part_of_the_value_is_doubted(schema, body, is_doubtful):
    assert (codec_of(schema).reading(body).doubt is not None) == is_doubtful


STRINGS = ["", "A", "NaN", "1", "map", "long", "1970-01-01", "ÿ", "00000000-0000-0000-0000-000000000001"]
KEYS = ["a", "long", "R0", "map", "@type", "@value"]
LEAVES = [
    ("null", [None]),
    ("boolean", [True]),
    ("int", [0, -5, 2**31 - 1]),
    (DATE, [0, 2**31 - 1]),
    ("long", [1, 2**24 + 1, -(2**63)]),
    ({"type": "long", "logicalType": "timestamp-micros"}, [-1, 2**63 - 1]),
    ("float", [0.1, -0.0, 3.0, 1e-45, 3.4e38, float("nan")]),
    ("double", [0.1, -0.0, 1234567.89, 5e-324, 1e300, float("-inf"), float("nan")]),
    ("string", STRINGS),
    ("bytes", [each.encode("latin-1") for each in STRINGS]),
    (DECIMAL, [b"\0", b"\x80", b"\x27\x0f"]),
    (DECIMAL | {"scale": 0}, [b"\1"]),
]
NAMED_LEAVES = [
    (ENUM, ENUM["symbols"]),
    ({"type": "fixed", "size": 1}, [b"A", b"1"]),
    (DECIMAL | {"type": "fixed", "size": 2}, [b"\0\1", b"\xff\xff"]),
    ({"type": "fixed", "size": 16, "logicalType": "uuid"}, [(1).to_bytes(16)]),
]


def generated(rng, names, depth=0, *, is_branch=False):
    """A type, and a function that draws the bytes of a value. fastavro encodes each leaf, and the branches are drawn."""
    kinds = ["leaf", "leaf", "named"] + ["record", "map", "array"] * (depth < 3) + ["union"] * 5 * (not is_branch)
    kind = rng.choice(kinds) if depth else "union"
    if kind == "union":
        drawn = [generated(rng, names, depth + 1, is_branch=True) for _ in range(rng.randint(2, 6))]
        by_name = {
            each if isinstance(each, str) else each.get("name", each["type"]): (each, draw) for each, draw in drawn
        }
        types, draws = zip(*by_name.values(), strict=True)
        return types, lambda: by_fastavro("int", at := rng.randrange(len(types))) + draws[at]()
    if kind == "record":
        fields = {key: generated(rng, names, depth + 1) for key in rng.sample(KEYS[:4], rng.randint(0, 2))}
        schema = record(f"R{next(names)}", **{key: each for key, (each, _) in fields.items()})
        return schema, lambda: b"".join(draw() for _, draw in fields.values())
    if kind in ("map", "array"):
        inner, draw = generated(rng, names, depth + 1)

        def block():
            keys = [by_fastavro("string", each) * (kind == "map") for each in rng.sample(KEYS, rng.randint(0, 2))]
            return bytes([2 * len(keys)]) + b"".join(key + draw() for key in keys) + b"\0" * bool(keys)

        return {"type": kind, "values" if kind == "map" else "items": inner}, block
    schema, values = rng.choice(LEAVES if kind == "leaf" else NAMED_LEAVES)
    if kind == "named":
        schema = schema | {"name": f"R{next(names)}"}
    return schema, lambda: by_fastavro(schema, rng.choice(values))


@pytest.mark.long
def test_generated_records_are_encoded_to_their_own_bytes():
    rng = random.Random(random.getrandbits(32))
    for _ in range(examples(500)):
        schema, draw = generated(rng, iter(range(100_000)))
        codec = codec_of(schema)
        for body in {draw() for _ in range(10)}:
            text = codec.read(body)
            assert encoded(codec, text) == body, (schema, text)
