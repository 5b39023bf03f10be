"""confluent-kafka's serializers, with records that pass through the broker."""

from __future__ import annotations

import json
from base64 import b64decode

import pytest
from confluent_kafka import Consumer, Producer, TopicPartition
from confluent_kafka.schema_registry import Schema, SchemaReference, header_schema_id_serializer
from confluent_kafka.schema_registry.avro import AvroDeserializer, AvroSerializer
from confluent_kafka.schema_registry.error import SchemaRegistryError
from confluent_kafka.schema_registry.json_schema import JSONDeserializer, JSONSerializer
from confluent_kafka.schema_registry.protobuf import ProtobufDeserializer, ProtobufSerializer
from confluent_kafka.serialization import MessageField, SerializationContext
from google.api.monitored_resource_pb2 import MonitoredResourceMetadata
from google.protobuf.descriptor_pool import DescriptorPool
from google.protobuf.message_factory import GetMessageClass
from google.rpc.status_pb2 import Status

from tests.unit.services.registry.protobuf_texts import WITH_MAP, descriptor_of


@pytest.fixture
def round_trip(running, subject):
    def send_and_read(value, serializer, deserializer):
        context = SerializationContext(subject, MessageField.VALUE, [])
        config = {"bootstrap.servers": running.bootstrap}
        with Producer(config) as producer:
            producer.produce(subject, serializer(value, context), headers=context.headers, partition=0)
            assert producer.flush(30) == 0
        running.client.clear_caches()
        with Consumer(config | {"group.id": subject, "enable.auto.commit": False, "fetch.wait.max.ms": 10}) as consumer:
            consumer.assign([TopicPartition(subject, 0, 0)])
            record = consumer.poll(30)
        return deserializer(record.value(), SerializationContext(subject, MessageField.VALUE, record.headers()))

    return send_and_read


@pytest.mark.parametrize("conf", [{}, {"schema.id.serializer": header_schema_id_serializer}], ids=["id", "guid"])
def test_avro_with_a_reference(client, subject, round_trip, conf):
    client.register_schema(subject, Schema('{"type":"enum","name":"shop.Size","symbols":["S","L"]}'))
    order = {"type": "array", "items": "shop.Size"}
    sizes = ["S", "L"] * 3
    schema = Schema(json.dumps(order), references=[SchemaReference("shop.Size", subject, 1)])
    assert round_trip(sizes, AvroSerializer(client, schema, conf=conf), AvroDeserializer(client)) == sizes


def test_json_with_a_reference(client, subject, round_trip):
    client.register_schema(subject, Schema('{"enum":["S","L"]}', "JSON"))
    order = {"title": "Order", "properties": {"size": {"$ref": "size.json"}}}
    schema = Schema(json.dumps(order), "JSON", [SchemaReference("size.json", subject, 1)])
    deserializer = JSONDeserializer(None, schema_registry_client=client)
    assert round_trip({"size": "L"}, JSONSerializer(schema, client), deserializer) == {"size": "L"}


@pytest.mark.long
def test_protobuf_with_references_and_well_known_imports(client, subject, round_trip):
    kind = MonitoredResourceMetadata
    message = kind(user_labels={"a": "b"})
    assert round_trip(message, ProtobufSerializer(kind, client), ProtobufDeserializer(kind, {}, client)) == message
    stored = client.get_version(f"{subject}-value").schema
    assert "map<string, string> user_labels = 2;" in stored.schema_str
    assert "google/api/label.proto" in [each.subject for each in stored.references]


@pytest.mark.release
def test_protobuf_registered_as_text(client, subject, round_trip):
    text = 'syntax = "proto3"; package google.rpc; message Status { int32 code = 1; }'
    client.register_schema(f"{subject}-value", Schema(text, "PROTOBUF"))
    serializer = ProtobufSerializer(Status, client, {"auto.register.schemas": False, "use.latest.version": True})
    assert round_trip(Status(code=5), serializer, ProtobufDeserializer(Status, {}, client)).code == 5


@pytest.mark.long
@pytest.mark.parametrize(
    "remedy", [{"auto.register.schemas": True}, {"use.latest.version": True}], ids=["register", "latest"]
)
def test_a_producer_follows_the_advice_for_a_text_with_a_map_before_a_nested_message(
    client, subject, round_trip, remedy
):
    file = DescriptorPool().AddSerializedFile(b64decode(descriptor_of(WITH_MAP)))
    kind = GetMessageClass(file.message_types_by_name["Order"])
    order, conf = kind(labels={"a": "b"}), {"auto.register.schemas": False}

    def send(conf):
        return round_trip(order, ProtobufSerializer(kind, client, conf), ProtobufDeserializer(kind, {}, client))

    client.register_schema(f"{subject}-value", Schema(WITH_MAP, "PROTOBUF"))
    (setting,) = remedy
    with pytest.raises(SchemaRegistryError, match=f"gives Order.Paid another index.*{setting}=true"):
        send(conf)
    assert send(conf | remedy) == order
