"""New messages of the console are encoded with a subject's schema, or not written."""

from __future__ import annotations

import json
from contextlib import nullcontext
from types import SimpleNamespace
from unittest.mock import AsyncMock

import pytest

from raftkafka.console.api.contents import message
from raftkafka.console.api.encoding import LatestSchema, TopicSchemasQuery, UnknownSchema, get_topic_schemas
from raftkafka.console.api.errors import HttpError
from raftkafka.console.api.messages import NewMessage, produce_message
from raftkafka.console.api.schema import parse
from raftkafka.console.api.whole_message import whole_message
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.record.iterate import Record
from raftkafka.schemas.client import RegistryClient
from raftkafka.schemas.decoder import Decoded, DecodedRecord
from tests.unit.services.registry.round_trips.trip import InProcessSandbox

pytestmark = pytest.mark.long

PROTO = 'syntax = "proto3"; package p; message A { map<string, int32> m = 1; message B { int32 n = 1; } }'
ANSWERS = {
    "/subjects/t-key/versions": (200, {"id": 1, "version": 1, "schema": '"string"'}),
    "/subjects/t-value/versions": (200, {"id": 2, "version": 3, "schemaType": "PROTOBUF", "schema": PROTO}),
    "/subjects/secret-value/versions": (403, {"error_code": 40301, "message": "denied"}),
    "/schemas/ids/1/versions": (200, [{"subject": "t-key", "version": 1}]),
    "/schemas/ids/9/versions": (200, []),
}


async def registry(method, target, body):
    if target.startswith("/subjects/off-"):
        raise ApiError(ErrorCode.UNSUPPORTED_VERSION)
    absent = (404, {"error_code": 40401, "message": "not found"})
    status, answer = next((each for path, each in ANSWERS.items() if target.startswith(path)), absent)
    return status, json.dumps(answer).encode()


@pytest.fixture
def producer():
    return AsyncMock()


@pytest.fixture
def context(producer):
    clients = SimpleNamespace(writer=lambda topic: nullcontext(producer))
    view = SimpleNamespace(schedules_of=lambda topic: {"later": "t"} if topic == "later" else {})
    return SimpleNamespace(
        broker=AsyncMock(view=view), clients=clients, registry=RegistryClient(registry), sandbox=InProcessSandbox()
    )


async def produce(context, **body):
    await produce_message(SimpleNamespace(context=context, path={"topic": "t"}, body=parse(NewMessage, body)))


async def schemas_of(context, topic, **query):
    call = SimpleNamespace(context=context, path={"topic": topic}, query=TopicSchemasQuery(**query))
    return await get_topic_schemas(call)


async def test_a_topic_has_its_own_subjects_or_those_of_its_messages(context):
    found = await schemas_of(context, "t", value_schema_id=1)
    assert found.key == LatestSchema(subject="t-key", version=1, format="AVRO", messages=())
    assert found.value == LatestSchema(subject="t-value", version=3, format="PROTOBUF", messages=("p.A", "p.A.B"))
    assert (await schemas_of(context, "other", value_schema_id=1)).value == found.key
    assert await schemas_of(context, "later") == found, "a schedule has the subjects of its target"


async def test_only_a_missing_subject_or_registry_means_that_there_is_no_schema(context):
    assert (await schemas_of(context, "other")).value is None
    assert (await schemas_of(context, "off")).value is None
    assert (await schemas_of(context, "secret")).value == UnknownSchema(problem="denied")
    assert "schema 9" in (await schemas_of(context, "other", value_schema_id=9)).value.problem


async def test_a_key_and_a_value_are_encoded_and_lose_the_header_of_another_schema(context, producer):
    schemas = {"key_schema": {"subject": "t-key"}, "value_schema": {"subject": "t-value", "message": "p.A.B"}}
    headers = [["__value_schema_id", "AA=="], ["trace", "YQ=="]]
    await produce(context, key="k", value='{"n": 5}', headers=headers, encoding="base64", **schemas)
    producer.send.assert_awaited_with(
        "t", b"\0\0\0\0\2\4\0\0\x08\5", key=b"\0\0\0\0\1\2k", partition=None, headers=[("trace", b"a")]
    )
    await produce(context, **schemas)
    producer.send.assert_awaited_with("t", None, key=None, partition=None, headers=[])


async def test_a_request_without_a_schema_writes_its_bytes(context, producer):
    await produce(context, value='{"n": 5}', headers=[["__value_schema_id", "x"]], value_message="p.A")
    producer.send.assert_awaited_with("t", b'{"n": 5}', key=None, partition=None, headers=[("__value_schema_id", b"x")])


@pytest.mark.parametrize(
    ("schema", "status", "words"),
    [
        ({"subject": "t-value"}, 400, "the value cannot be encoded: "),
        ({"subject": "t-value", "message": "C"}, 400, "no message C"),
        ({"subject": "secret-value"}, 403, "denied"),
        ({"subject": "other"}, 404, "not found"),
    ],
)
async def test_a_refusal_writes_nothing(context, producer, schema, status, words):
    with pytest.raises(HttpError, match=words) as caught:
        await produce(context, value='{"n": 5}', value_schema=schema)
    assert caught.value.status == status
    producer.send.assert_not_called()


def test_a_whole_message_has_all_its_headers_and_the_name_of_its_type():
    headers = tuple((str(number), None) for number in range(101))
    value = Decoded(format="protobuf", text="{}", schema_id=2, message="p.A.B")
    parts = Record(0, 0, None, b"\0", headers), DecodedRecord(key=None, value=value, headers=headers)
    assert len(message(0, *parts, None).headers) == 100
    whole = json.loads("".join(whole_message(0, *parts, None, 0)))
    assert (tuple(map(tuple, whole["headers"])), whole["value"]["decoded"]["message"]) == (headers, "p.A.B")
