"""A Protobuf record that passes `rk consume --decode` and `rk produce --subject` stays the same, or is refused."""

from __future__ import annotations

import json
import re
import struct

import pytest

from raftkafka.cli.commands.consume.decoded import decoded_lines
from raftkafka.cli.commands.consume.formats import json_line, value_line
from raftkafka.cli.commands.produce.records import Drafts
from raftkafka.client.types import TopicPartition
from raftkafka.record.iterate import Record
from raftkafka.schemas.client import RegistryClient
from raftkafka.schemas.decoder import Decoder
from raftkafka.schemas.encoder import encoder_of
from raftkafka.schemas.formats import records
from tests.unit.services.registry.protobuf_texts import EARLIER, P3, read, write

pytestmark = pytest.mark.long

PLACED = "message Placed { string order = 1; int32 count = 2; }"
CANCELLED = "message Cancelled { string order = 1; }"
EVENTS = f"{P3} package shop; {PLACED} {CANCELLED} message Shipped {{ int32 parcel = 3; }}"
SCHEMAS = {
    1: ("PROTOBUF", EVENTS),
    2: ("PROTOBUF", f"{P3} package shop; {CANCELLED}"),
    3: ("PROTOBUF", EARLIER),
    4: ("JSON", "{}"),
}
"""By id, which is also the name of the subject."""


class Sandbox:
    async def run(self, task, *arguments):
        return getattr(records, task.removeprefix("records:"))(*arguments)


async def transport(method, target, body):
    number = int(re.search(r"\d+", target)[0])
    if number not in SCHEMAS:
        return 404, b'{"error_code":40403,"message":"Schema not found"}'
    kind, text = SCHEMAS[number]
    return 200, json.dumps({"id": number, "schemaType": kind, "schema": text}).encode()


async def consumed(schema_id, body, form=json_line, warn=pytest.fail):
    record = Record(0, 0, None, schema_id.to_bytes(5) + body, ())
    decoder = Decoder(RegistryClient(transport), Sandbox())
    [line] = await decoded_lines(decoder, form, TopicPartition("t", 0), [record], warn)
    return line


async def produced(subject, line, message=None, *, documents=True):
    """The bytes after the schema id, or the refusal."""
    drafts = Drafts(documents=documents, key_separator=None)
    drafts.encoders = {"value": await encoder_of(RegistryClient(transport), Sandbox(), str(subject), message=message)}
    found, problem = await drafts.of([line])
    return problem or found[0].value[5:]


@pytest.mark.parametrize(
    ("body", "name", "shown"),
    [
        (b"\0\x0a\1a", "shop.Placed", b'{"order":"a","count":0}\n'),
        (b"\2\2\x0a\1a", "shop.Cancelled", b'{"@message":"shop.Cancelled","order":"a"}\n'),
    ],
)
async def test_a_replay_keeps_the_message_in_both_forms(body, name, shown):
    line = await consumed(1, body)
    assert json.loads(line)["value_message"] == name
    assert await consumed(1, body, value_line) == shown
    assert await produced(1, line) == await produced(1, shown, documents=False) == body


async def test_a_line_that_fits_no_other_message_has_no_name_and_is_refused_without_one():
    line = await consumed(1, b"\2\4\x18\1", value_line)
    assert line == b'{"parcel":1}\n'
    assert 'no field named "parcel"' in await produced(1, line, documents=False)


async def test_a_message_that_conflicts_or_is_absent_is_refused():
    line = await consumed(1, b"\0\x0a\1a")
    assert "its message is shop.Placed, and not shop.Cancelled" in await produced(1, line, "Cancelled")
    assert "the schema has no message shop.Placed" in await produced(2, line)
    assert await produced(1, line, "Placed") == b"\0\x0a\1a"
    assert await produced(4, line) == b'{"order":"a","count":0}'


async def test_the_only_message_of_a_schema_stays_itself_when_another_is_put_before_it():
    line = await consumed(2, b"\0\x0a\1a")
    assert b"value_message" not in line
    assert await produced(1, line) == b"\2\2\x0a\1a"
    assert await produced(2, line.replace(b'"value_schema_id":2', b'"value_schema_id":9')) == b"\0\x0a\1a"


@pytest.mark.parametrize(
    ("schema_id", "body", "reason"), [(3, b"\4\0\2\x08\5", "may be Order.Refunded"), (4, b"[NaN]", "NaN")]
)
async def test_a_doubtful_reading_is_told_and_not_written(schema_id, body, reason):
    warnings = []
    line = await consumed(schema_id, body, warn=warnings.append)
    assert reason in warnings[0]
    assert reason in await produced(schema_id, line)


async def test_numbers_keep_their_spelling():
    body = b"[-0,1e400,1.0,null," + b"7" * 200 + b"]"
    assert await produced(4, await consumed(4, body)) == body


def test_a_record_without_indexes_is_the_first_message_or_the_only_one_that_fits():
    assert read(EVENTS, b"\x0a\4book").message == "shop.Placed"
    assert read(EVENTS, b"\x18\1").message == "shop.Shipped"
    assert "name no message" in read(EVENTS, b"\x28\1")


VALUES = """import "google/protobuf/any.proto"; import "google/protobuf/struct.proto";
import "google/protobuf/timestamp.proto"; import "google/protobuf/wrappers.proto";
message M {
  optional string text = 1; optional float single = 2; optional double real = 3; optional E kind = 4;
  optional google.protobuf.Any any = 5; optional google.protobuf.Value value = 6; optional google.protobuf.Timestamp at = 7;
  optional google.protobuf.BoolValue flag = 8; optional int64 a_b = 9; optional int64 aB = 10; optional bytes raw = 11;
  optional group G = 12 { optional int32 n = 1; }
  map<int32, bool> flags = 13;
  extensions 14 to 15;
}
enum E { A = 1; }
extend M { repeated sint32 more = 14; }"""


@pytest.mark.parametrize(
    ("content", "shown"),
    [
        (b"\x0a\0", {"text": ""}),
        (b"\x15\xff\xff\x7f\x7f", {"single": 3.4028235e38}),
        (b"\x19" + struct.pack("<d", -0.0), {"real": -0.0}),
        (b"\x19" + struct.pack("<d", float("nan")), {"real": "NaN"}),
        (b"\x2a\x09\x0a\3a/M\x12\2\x48\1", {"any": {"@type": "a/M", "a_b": "1"}}),
        (b"\x2a\x09\x0a\3a/M\x12\2\x78\1", {"any": {"type_url": "a/M", "value": "eAE="}}),
        (b"\x2a\x08\x0a\3a/M\x12\1\xff", {"any": {"type_url": "a/M", "value": "/w=="}}),
        (b"\x32\2\x08\0", {"value": None}),
        (b"\x32\0", {"value": {"@fields": {}}}),
        (b"\x32\x09\x11" + struct.pack("<d", float("inf")), {"value": {"@fields": {"number_value": "Infinity"}}}),
        (b"\x3a\7\x08\xff\xff\xff\xff\xff\x7f", {"at": {"seconds": 2**42 - 1, "nanos": 0}}),
        (b"\x42\0", {"flag": False}),
        (b"\x48\1\x50\2", {"a_b": 1, "aB": 2}),
        (b"\x63\x08\1\x64", {"g": {"n": 1}}),
        (b"\x70\1", {"[more]": [-1]}),
    ],
    ids=range(15),
)
def test_a_value_is_written_as_it_was_read(content, shown):
    text = read(VALUES, b"\0" + content).text
    assert json.loads(text) == {"flags": {}, **shown}
    assert write(VALUES, text) == b"\0" + content


@pytest.mark.parametrize(
    ("content", "reason"),
    [
        (b"\x0a\1\xff", "$.text: expected a string of valid UTF-8"),
        (b"\x78\1", "$: the record had fields that its schema lacks"),
        (b"\x20\7", "$: the record had fields that its schema lacks"),
        (b"\x3a\2\x78\1", "$.at: the record had fields"),
        (b"\x42\2\x78\1", "$.flag: the record had fields"),
    ],
    ids=range(5),
)
def test_what_json_does_not_hold_is_refused(content, reason):
    assert reason in write(VALUES, read(VALUES, b"\0" + content).text)


def test_the_encoder_neither_rounds_nor_skips():
    assert read(VALUES, write(VALUES, '{"a_b":9007199254740993.0,"real":-0}')).text == (
        '{"real":-0.0,"a_b":9007199254740993,"flags":{}}'
    )
    refused = {
        '{"raw":"a!b="}': "expected Base64",
        '{"kind":1.5}': "has no value",
        '{"real":1e400}': "out of range",
        '{"a_b":1e999999999}': "out of range",
        '{"at":"2024-01-01T00:00:00.0000000001Z"}': "finer than a nanosecond",
        '{"flags":{"1":true,"01":false}}': "appears twice",
        '{"value":' + "[" * 80 + "]" * 80 + "}": "nested too deeply",
    }
    for document, reason in refused.items():
        assert reason in write(VALUES, document)
    choice = P3 + "message M { oneof o { bool a = 1; bool b = 2; } bool c_d = 3; }"
    assert "choose one" in write(choice, '{"a":true,"b":true}')
    assert "choose one" in write(choice, '{"c_d":true,"cD":false}')


async def test_a_lone_surrogate_stays_an_escape_in_json_and_is_refused_elsewhere():
    assert await produced(4, await consumed(4, rb'["\ud800"]')) == rb'["\ud800"]'
    reason = r"\ud800 is half of a surrogate pair, which UTF-8 cannot hold"
    assert await produced(2, rb'{"value":"\ud800"}') == f"line 1: {reason}"
    assert (await produced(2, rb'{"order":"\ud800"}', documents=False)).endswith(f"$.order: {reason}")
