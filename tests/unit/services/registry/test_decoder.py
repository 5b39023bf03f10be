"""The decoder and the encoder, against a registry and the serializers of confluent-kafka."""

from __future__ import annotations

import asyncio
import json
from collections.abc import Iterator
from dataclasses import dataclass, field
from datetime import UTC, date, datetime, time
from decimal import Decimal
from typing import Any
from uuid import UUID

import pytest
from confluent_kafka.schema_registry import Schema, SchemaReference, SchemaRegistryClient, header_schema_id_serializer
from confluent_kafka.schema_registry.avro import AvroDeserializer, AvroSerializer
from confluent_kafka.schema_registry.json_schema import JSONDeserializer, JSONSerializer
from confluent_kafka.schema_registry.protobuf import ProtobufDeserializer, ProtobufSerializer
from confluent_kafka.serialization import MessageField, SerializationContext
from google.protobuf import json_format
from google.protobuf.message_factory import GetMessageClass

from raftkafka.client.types import NotReachableError
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.record.iterate import Record
from raftkafka.schemas import decoder as decoding
from raftkafka.schemas.client import RegistryClient, Transport
from raftkafka.schemas.decoder import Decoded, Decoder
from raftkafka.schemas.encoder import encoder_of
from raftkafka.schemas.errors import Code, LimitError, RegistryError
from raftkafka.schemas.formats import parse
from raftkafka.schemas.sandbox import Sandbox
from raftkafka.schemas.translation import translated
from raftkafka.schemas.transport import http_transport


@dataclass
class Tools:
    topic: str
    client: SchemaRegistryClient
    http: Transport
    sandbox: Sandbox
    asked: list[str] = field(default_factory=list)
    is_down: bool = False
    now: float = 0

    def __post_init__(self) -> None:
        self.registry = RegistryClient(self._ask)
        self.decoder = Decoder(self.registry, self.sandbox, now=lambda: self.now)
        self.context = SerializationContext(self.topic, MessageField.VALUE, [])

    async def _ask(self, method: str, target: str, body: bytes) -> tuple[int, bytes]:
        self.asked.append(target)
        if self.is_down:
            raise NotReachableError("no node answers")
        return await self.http(method, target, body)

    def register(self, schema: object, kind: str = "AVRO", **more: Any) -> bytes:
        text = schema if kind == "PROTOBUF" else json.dumps(schema)
        return self.client.register_schema(f"{self.topic}-value", Schema(text, kind, **more)).to_bytes(5)

    async def read(self, *values: bytes, headers: Any = ()) -> list[Any]:
        records = [Record(0, 0, None, each, tuple(headers)) for each in values]
        return [each.value for each in await self.decoder.decode(self.topic, records)]

    async def write(self, *texts: str, message: str | None = None) -> list[Any]:
        encoder = await encoder_of(self.registry, self.sandbox, f"{self.topic}-value", message=message)
        return await encoder([each.encode() for each in texts])


@pytest.fixture(scope="module")
def sandbox() -> Iterator[Sandbox]:
    yield (shared := Sandbox())
    with asyncio.Runner(loop_factory=asyncio.SelectorEventLoop) as runner:
        runner.run(shared.stop())


@pytest.fixture
def tools(running: Any, client: SchemaRegistryClient, subject: str, sandbox: Sandbox) -> Tools:
    return Tools(subject, client, http_transport(running.url, timeout_s=60), sandbox)


def record_of(name: str = "R", **types: object) -> dict[str, Any]:
    return {"type": "record", "name": name, "fields": [{"name": key, "type": each} for key, each in types.items()]}


def logical(kind: str, name: str, /, **more: object) -> dict[str, object]:
    return {"type": kind, "logicalType": name, **more}


@pytest.mark.parametrize(
    ("content", "form", "text"),
    [
        (b"", "text", ""),
        (b"42", "text", "42"),
        (b"{not json\\u00fc", "text", "{not json\\u00fc"),
        (b"[" * 5_000, "text", "[" * 5_000),
        (b"\xff\xfe", "bytes", None),
        (b"\0\0\0\7", "bytes", None),
        (rb'{"n": "M\u00fcller \ud83d\ude00 a\/b \\u00fc \u0022\n"}', "json", r'{"n": "Müller 😀 a/b \\u00fc \"\n"}'),
        (b"[9223372036854775807,1e400,0.10,-0]", "json", "[9223372036854775807,1e400,0.10,-0]"),
        (b"[" + b"7" * 5_000 + b"]", "json", "[" + "7" * 5_000 + "]"),
        (rb'{"a":"\ud800\u00e9","a":2}', "json", r'{"a":"\ud800é","a":2}'),
        (b'\xef\xbb\xbf{"a":1}', "json", '{"a":1}'),
        (b'["NaN",NaN,-Infinity]', "json", '["NaN","NaN","-Infinity"]'),
    ],
    ids=range(12),
)
async def test_plain_content_needs_neither_registry_nor_sandbox(content: bytes, form: Any, text: str | None) -> None:
    [found] = await Decoder(None, None).decode("t", [Record(0, 0, content, content, (("h", content), ("n", None)))])
    expected = Decoded(format=form, text=text)
    assert (found.key, found.value, found.headers) == (expected, expected, (("h", expected), ("n", None)))


async def test_large_json_reads_like_small_json(tools: Tools) -> None:
    large = json.dumps(["ü"] * 100_000).encode()
    tools.is_down = True
    found = await tools.read(large, b"\0\0\0\0\1" + large, b"x" * 100_000)
    assert [each.format for each in found] == ["json", "json-schema", "text"]
    assert found[0].text == found[1].text == json.dumps(["ü"] * 100_000, ensure_ascii=False)


@pytest.mark.parametrize(
    ("kind", "value", "text"),
    [
        ("long", 2**63 - 1, "9223372036854775807"),
        ("float", 0.1, "0.1"),
        ("double", float("-inf"), '"-Infinity"'),
        ("string", "Müller\n", '"Müller\\n"'),
        ("bytes", b"a\0\xff", '"a\\u0000\\u00ff"'),
        (["null", "double", "long"], None, "null"),
        (["null", "long", record_of("In", a="boolean")], {"a": True}, '{"a":true}'),
        ({"type": "map", "values": {"type": "array", "items": "int"}}, {"": [], "b": [1, -2]}, '{"":[],"b":[1,-2]}'),
        ({"type": "enum", "name": "E", "symbols": ["A", "B"]}, "B", '"B"'),
        (logical("bytes", "decimal", precision=40, scale=2), Decimal("-" + "9" * 36 + ".10"), "-" + "9" * 36 + ".10"),
        (logical("fixed", "decimal", name="D", size=8, precision=9, scale=8), Decimal("0.00000001"), "0.00000001"),
        (logical("string", "uuid"), UUID(int=1), '"00000000-0000-0000-0000-000000000001"'),
        (logical("int", "date"), date(1969, 12, 31), '"1969-12-31"'),
        (logical("int", "date"), 2**31 - 1, "2147483647"),
        (logical("int", "time-millis"), time(1, 2, 3, 4_000), '"01:02:03.004"'),
        (logical("long", "timestamp-micros"), datetime(1969, 1, 2, 3, 4, 5, 6, UTC), '"1969-01-02T03:04:05.000006Z"'),
        (logical("long", "timestamp-millis"), 2**63 - 1, "9223372036854775807"),
        (logical("long", "local-timestamp-nanos"), 1, '"1970-01-01T00:00:00.000000001"'),
        (logical("string", "date"), "soon", '"soon"'),
    ],
)
async def test_avro_is_readable_and_encodes_to_the_same_bytes(tools: Tools, kind: Any, value: Any, text: str) -> None:
    wire = AvroSerializer(tools.client, json.dumps(record_of(f=kind)))({"f": value}, tools.context)
    assert await tools.read(wire) == [
        Decoded(format="avro", text=f'{{"f":{text}}}', schema_id=int.from_bytes(wire[:5]))
    ]
    assert await tools.write(f'{{"f":{text}}}') == [wire]


async def test_a_debezium_envelope_with_a_reference(tools: Tools) -> None:
    row = record_of("Value", id="int") | {"namespace": "db_1.public.orders", "connect.name": "db-1.public.orders.Value"}
    tools.client.register_schema(tools.topic, Schema(json.dumps(row), "AVRO"))
    envelope = record_of("Envelope", before=["null", "Value"], after=["null", "Value"], op="string")
    envelope["fields"][0]["default"] = None
    references = [SchemaReference("db_1.public.orders.Value", tools.topic, 1)]
    tools.register(envelope | {"namespace": "db_1.public.orders"}, references=references)
    text = '{"before":null,"after":{"id":7},"op":"c"}'
    wires = await tools.write(text, '{"after":{"db_1.public.orders.Value":{"id":7}},"op":"c"}')
    assert wires[0] == wires[1]
    assert AvroDeserializer(tools.client)(wires[0], tools.context) == json.loads(text)
    assert (await tools.read(wires[0]))[0].text == text


@pytest.mark.parametrize(
    ("kind", "text", "reason"),
    [
        ("int", "2147483648", "$.f: 2147483648 is out of range"),
        ("int", "1.5", "$.f: expected int"),
        ("long", "true", "$.f: expected long"),
        ("int", '1,"g":2', "$.g: the schema has no such field"),
        ("int", '1,"f":2', "field f appears twice"),
        ("int", "}", "not valid JSON"),
        ("float", "1e39", "$.f: 1E+39 is out of range"),
        ("double", "1e400", "$.f: 1E+400 is out of range"),
        ("string", '"\\ud800"', "$.f: "),
        ("bytes", '"€"', "$.f: expected bytes"),
        (["null", "int", "string"], "[]", "$.f: expected null or int or string"),
        (["null", record_of("In", a="int")], "{}", "$.f.a: the field is missing"),
        (["null", record_of("In", a="int")], '{"In":{"a":"x"}}', "$.f.a: expected int"),
        (logical("bytes", "decimal", precision=4, scale=2), "1.005", "$.f: expected a decimal"),
        (logical("bytes", "decimal", precision=4, scale=2), "100", "$.f: expected a decimal"),
        (logical("long", "timestamp-millis"), '"2024-01-01T00:00:00.0001Z"', "$.f: expected a timestamp-millis"),
        (logical("long", "timestamp-millis"), '"2024-01-01T00:00:00"', "$.f: expected a timestamp-millis"),
    ],
)
async def test_the_avro_encoder_refuses_what_it_would_lose(tools: Tools, kind: Any, text: str, reason: str) -> None:
    tools.register(record_of(f=kind))
    [refusal] = await tools.write(f'{{"f":{text}}}')
    assert reason in refusal


@pytest.mark.parametrize(
    ("kind", "schema"),
    [("AVRO", record_of(f="float")), ("PROTOBUF", 'syntax = "proto3"; message M { float f = 1; }')],
)
async def test_a_float_takes_the_nearest_value(tools: Tools, kind: str, schema: object) -> None:
    tools.register(schema, kind)
    assert (await tools.read(*await tools.write('{"f":3.14159265}')))[0].text == '{"f":3.1415927}'


async def test_records_of_a_union_that_look_alike_keep_their_type(tools: Tools) -> None:
    branches = [
        record_of("Created", id="int"),
        record_of("Cancelled", id="int"),
        record_of("Paid", sum="int"),
        "string",
    ]
    prefix = tools.register(branches)
    wires = [prefix + each for each in (b"\0\2", b"\2\2", b"\4\2", b"\6\2a")]
    texts = [each.text for each in await tools.read(*wires)]
    assert texts == ['{"id":1}', '{"@type":"Cancelled","id":1}', '{"sum":1}', '"a"']
    assert await tools.write(*texts) == wires


async def test_missing_avro_fields_get_their_defaults(tools: Tools) -> None:
    schema = record_of(price=logical("bytes", "decimal", precision=4, scale=2), ratio="float", note=["null", "string"])
    for each, default in zip(schema["fields"], ("1", 0.1, None), strict=True):
        each["default"] = default
    tools.register(schema)
    assert (await tools.read(*await tools.write("{}")))[0].text == '{"price":0.49,"ratio":0.1,"note":null}'


async def test_a_record_that_exceeds_the_sandbox_harms_no_other() -> None:
    class Failing:
        async def run(self, _task: str, _how: object, batch: list[bytes]) -> list[bytes]:
            if b"bomb" in batch:
                raise LimitError("it needs too much memory")
            return batch[:3]

    items = [b"a", b"bomb", *[b"b"] * 9, b"bomb"]
    found = [each async for each in translated(Failing(), "records:read", None, items)]
    assert found == ["it needs too much memory" if each == b"bomb" else each for each in items]


async def test_a_bad_avro_record_harms_no_other(tools: Tools) -> None:
    prefix = tools.register(record_of(nulls={"type": "array", "items": "null"}, next=["null", "R"]))
    bad = {
        b"\x80" * 8 + b"\x20\0\0": "too many values",
        b"\0\2" * 100_000 + b"\0\0": "nested too deeply",
        b"\0": "end too early",
        b"\0\0\0\0": "2 bytes are left",
        b"\0\1": "selects none",
    }
    *failed, good = await tools.read(*[prefix + each for each in bad], prefix + b"\2\0\0")
    assert good.text == '{"nulls":[null],"next":null}'
    for each, reason in zip(failed, bad.values(), strict=True):
        assert (each.format, each.text, reason in each.problem) == ("bytes", None, True), each


ORDER = """syntax = "proto3"; package shop;
import "google/protobuf/timestamp.proto"; import "google/protobuf/wrappers.proto"; import "google/protobuf/struct.proto";
message Zebra { int32 n = 1; }
message Order {
  map<int32, string> notes = 1;
  message Line { string sku_code = 1; float weight = 2; }
  enum State { NEW = 0; PAID = 1; }
  int64 order_id = 2; State state = 3; repeated Line lines = 4; bytes raw = 5; optional bool gift = 6;
  google.protobuf.Timestamp at = 7; google.protobuf.Int64Value limit = 8; google.protobuf.Struct more = 9;
  message Last { bool ok = 1; }
}
message Apple { int32 n = 1; }"""


def message_of(name: str, text: str) -> Any:
    return json_format.Parse(text, GetMessageClass(parse("PROTOBUF", ORDER).pool.FindMessageTypeByName(name))())


@pytest.mark.parametrize("in_header", [False, True])
@pytest.mark.parametrize(
    ("name", "text"),
    [
        ("shop.Zebra", '{"n":0}'),
        ("shop.Apple", '{"n":-1}'),
        ("shop.Order.Line", '{"sku_code":"ü","weight":0.1}'),
        ("shop.Order.Last", '{"ok":true}'),
        (
            "shop.Order",
            (
                '{"notes":{"1":"a"},"order_id":9223372036854775807,"state":"PAID","lines":[{"sku_code":"","weight":"NaN"}],'
                '"raw":"AP8=","at":"2024-01-02T03:04:05Z","limit":5,"more":{"a":[1.5,null]}}'
            ),
        ),
    ],
)
async def test_protobuf_in_both_directions(tools: Tools, name: str, text: str, in_header: bool) -> None:
    message = message_of(name, text)
    settings = {"schema.id.serializer": header_schema_id_serializer} if in_header else {}
    wire = ProtobufSerializer(type(message), tools.client, settings)(message, tools.context)
    [found] = await tools.read(wire, headers=tools.context.headers)
    assert (found.format, found.text, found.problem) == ("protobuf", text, None)
    [again] = await tools.write(text, message=name)
    tools.client.clear_caches()  # they hold the schema as text, and the deserializer needs its descriptor
    read = ProtobufDeserializer(type(message), {}, tools.client)(again, SerializationContext(tools.topic, "value"))
    assert read.SerializeToString() == message.SerializeToString()
    assert in_header or again == wire


async def test_protobuf_that_does_not_fit(tools: Tools) -> None:
    prefix = tools.register(ORDER, "PROTOBUF")
    unknown, late, *bad = await tools.read(
        prefix + b"\0\x08\1\x38\2",
        prefix + b"\2\2\x3a\7\x08\xff\xff\xff\xff\xff\x7f",
        prefix + b"\2\x40",
        prefix + b"\0\x08",
        prefix,
    )
    assert unknown.text == '{"n":1,"@unknown_fields":[7]}'
    assert json.loads(late.text)["at"] == {"seconds": 2**42 - 1, "nanos": 0}
    assert all(each.format == "bytes" and each.problem for each in bad)
    refused = {
        '{"lines":[{"sku":1}]}': 'no field named "sku"',
        '{"lines":[{"weight":1e39}]}': "weight",
        '{"order_id":1.5}': "order_id",
        '{"order_id":1,"order_id":2}': "order_id appears twice",
        '{"state":"LOST"}': "state",
        '{"at":"yesterday"}': "at",
        "[]": "expected an object",
    }
    for refusal, reason in zip(await tools.write(*refused, message="Order"), refused.values(), strict=True):
        assert isinstance(refusal, str), reason
        assert reason in refusal
    with pytest.raises(RegistryError, match=r"no message Pear; it has: shop\.Zebra"):
        await tools.write(message="Pear")


async def test_json_schema_in_both_directions(tools: Tools) -> None:
    schema = {"title": "T", "type": "object", "properties": {"n": {"type": "string"}}, "additionalProperties": False}
    [found] = await tools.read(JSONSerializer(json.dumps(schema), tools.client)({"n": "ü"}, tools.context))
    assert (found.format, json.loads(found.text), "ü" in found.text) == ("json-schema", {"n": "ü"}, True)
    good, wrong, unknown = await tools.write(found.text, '{"n":1}', '{"m":1}')
    assert JSONDeserializer(None, schema_registry_client=tools.client)(good, tools.context) == {"n": "ü"}
    assert wrong.startswith("$.n: ")
    assert "'m'" in unknown


async def test_a_key_finds_its_schema_in_a_context(tools: Tools) -> None:
    number = tools.client.register_schema(f":.far:{tools.topic}-key", Schema('"string"', "AVRO"))
    tools.topic = f":.far:{tools.topic}"
    [found] = await tools.decoder.decode(tools.topic, [Record(0, 0, number.to_bytes(5) + b"\4ab", None, ())])
    assert (found.key, found.value) == (Decoded(format="avro", text='"ab"', schema_id=number), None)


async def test_numbers_as_keys_cause_few_lookups(tools: Tools) -> None:
    value = tools.register("string") + b"\2a"
    records = [Record(0, 0, (each << 44).to_bytes(8), value, ()) for each in range(1, 3_000)]
    found = await tools.decoder.decode(tools.topic, records)
    assert all(each.key.format == "bytes" and "Perhaps a number" in each.key.problem for each in found)
    assert {each.value.text for each in found} == {'"a"'}
    assert len(tools.asked) <= 2 * decoding.MISSES_MAX[True] + 1
    short = Record(
        0,
        0,
        tools.client.register_schema(f"{tools.topic}-key", Schema('"bytes"', "AVRO")).to_bytes(5) + b"\4ab",
        None,
        (),
    )
    assert (await tools.decoder.decode(tools.topic, [short]))[0].key.text == '"ab"'


async def test_an_outage_is_remembered_briefly(tools: Tools) -> None:
    value = tools.register("string") + b"\2a"
    tools.is_down = True
    avro, document = await tools.read(value, b'\0\0\0\7\7{"a":"\\u00fc"}')
    assert "no node answers" in avro.problem
    assert document == Decoded(format="json-schema", text='{"a":"ü"}', schema_id=0x707)
    tools.is_down = False
    assert await tools.read(value) == [avro]
    assert len(tools.asked) == 1
    tools.now += decoding.RETRY_S
    assert (await tools.read(value))[0].text == '"a"'


@pytest.mark.parametrize(
    ("error", "has_failed"),
    [
        (NotReachableError("no node answers"), True),
        (RegistryError(Code.FORWARDING_FAILED, "429"), True),
        (RegistryError(Code.STORE_FAILED, "500"), True),
        (RegistryError(Code.FORBIDDEN, "denied"), True),
        (RegistryError(Code.SCHEMA_NOT_FOUND, "unknown"), False),
        (ApiError(ErrorCode.UNSUPPORTED_VERSION, "no registry"), False),
    ],
    ids=str,
)
async def test_a_failure_of_the_registry_is_told_from_its_answer(
    tools: Tools, error: Exception, has_failed: bool
) -> None:
    async def fail(*_: object) -> tuple[int, bytes]:
        raise error

    tools.http = fail
    *records, number, document = await tools.read(
        *[each.to_bytes(5) + b"\x08book" for each in range(1, 5)], (7).to_bytes(8), b"\0\0\0\0\1{}"
    )
    assert [each.registry_failed for each in records] == [has_failed] * 4
    assert (number.registry_failed, document.registry_failed) == (False, False)


async def test_one_broken_schema_hides_no_other_and_many_stop_the_lookups(tools: Tools) -> None:
    async def answer(_method: str, target: str, _body: bytes) -> tuple[int, bytes]:
        if "/ids/2?" not in target:
            raise RegistryError(Code.STORE_FAILED, "500")
        return 200, b'{"schema": "\\"string\\""}'

    tools.http = answer
    found = await tools.read(*[each.to_bytes(5) + b"\x08book" for each in range(1, 100)])
    assert (found[1].text, len(tools.asked)) == ('"book"', 3)


async def test_the_cache_forgets_beyond_its_size(tools: Tools, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(decoding, "CACHE_BYTES_MAX", 50_000)
    decoder = tools.decoder = Decoder(tools.registry, tools.sandbox, now=lambda: 0)
    first, second = (tools.register(record_of() | {"doc": each * 30_000}) for each in "ab")
    for value, count in ((first, 1), (first, 1), (second, 2), (first, 3)):
        await decoder.decode(tools.topic, [Record(0, 0, None, value, ())])
        assert len(tools.asked) == count


@pytest.mark.parametrize(
    ("phase", "changes", "is_refused"),
    [
        ("domainRules", {}, True),
        ("encodingRules", {"mode": "WRITE"}, True),
        ("domainRules", {"mode": "READ"}, False),
        ("domainRules", {"disabled": True}, False),
        ("domainRules", {"kind": "CONDITION"}, False),
    ],
)
async def test_nothing_is_encoded_that_a_rule_would_encrypt(
    tools: Tools, phase: str, changes: dict[str, object], is_refused: bool
) -> None:
    rule = {"name": "hide", "kind": "TRANSFORM", "mode": "WRITEREAD", "type": "ENCRYPT", "tags": ["PII"]} | changes
    schema = {"schema": '"string"', "ruleSet": {phase: [rule]}}
    await tools.registry.call("POST", f"/subjects/{tools.topic}-value/versions", schema)
    if is_refused:
        with pytest.raises(RegistryError, match="The rule 'hide' of"):
            await tools.write('"4111 1111"')
    else:
        assert (await tools.write('"4111 1111"'))[0].endswith(b"4111 1111")
