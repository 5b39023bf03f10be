"""The clients tell a Kafka broker from a raftkafka node that wants a login, and refuse a node that is too old."""

from __future__ import annotations

import asyncio
import struct
from contextlib import suppress

import cbor2
import pytest

from raftkafka.client import Admin, ApiError, Consumer, Producer, RaftKafkaError, ShareConsumer
from raftkafka.model.api.backup import SaveBackup
from raftkafka.model.api.cluster import ApiVersions
from raftkafka.testing import Cluster
from raftkafka.wire.native.versions import API_VERSIONS_RESPONSE
from raftkafka.wire.session import PREFACE

LOGIN = {"security_protocol": "SASL_PLAINTEXT", "sasl_plain_username": "app", "sasl_plain_password": "secret"}


@pytest.fixture
async def kafka():
    """Like Apache Kafka, it answers ApiVersions and closes a connection whose first frame has a negative size."""

    async def serve(reader, writer):
        with suppress(asyncio.IncompleteReadError, ConnectionError):
            head = await reader.readexactly(12)
            if head[0] < 0x80:
                writer.write(b"\0\0\0\x0a" + head[8:] + bytes(6))
        writer.close()

    async with await asyncio.start_server(serve, "127.0.0.1", 0) as server:
        yield f"127.0.0.1:{server.sockets[0].getsockname()[1]}"


async def list_topics(servers, **options):
    async with Admin(servers, **options) as admin:
        return await admin.list_topics()


async def produce(servers, **options):
    async with Producer(servers, **options) as producer:
        await (await producer.send("t", b"a"))


async def consume(servers, **options):
    async with Consumer(servers, **options) as consumer:
        await consumer.partitions_for("t")


async def describe_links(servers):
    async with Admin(servers) as admin:
        return await admin.describe_links()


async def take_a_job(servers):
    async with ShareConsumer(servers, group_id="g") as consumer:
        consumer.subscribe(["t"])
        await consumer.poll(60_000)


@pytest.mark.parametrize("options", [{}, LOGIN], ids=["open", "login"])
@pytest.mark.parametrize("use", [list_topics, produce, consume])
async def test_a_kafka_broker_is_named_and_security_is_not_blamed(kafka, use, options, caplog):
    with pytest.raises(ApiError, match=f"{kafka} is Apache Kafka or another Kafka broker"):
        await use(kafka, **options)
    assert "TLS" not in caplog.text


async def test_a_node_that_wants_a_login_is_not_taken_for_kafka():
    properties = {
        "listener.security.protocol.map": "PLAINTEXT:SASL_PLAINTEXT",
        "sasl.enabled.mechanisms": "PLAIN",
        "listener.name.plaintext.plain.sasl.jaas.config": 'PlainLoginModule required user_app="secret";',
    }
    async with Cluster(properties=properties, topics=["t"]) as cluster:
        with pytest.raises(RaftKafkaError) as caught:
            await list_topics(cluster.bootstrap, default_api_timeout_ms=500)
        assert "Apache Kafka" not in str(caught.value)
        assert await list_topics(cluster.bootstrap, sasl_mechanism="PLAIN", **LOGIN) == ["t"]


@pytest.fixture
async def old_node():
    """It has the APIs of release 0.5.0. Yields its address and the keys of the requests that it gets."""
    asked = []
    apis = [[each.api_key, 0, 0] for each in API_VERSIONS_RESPONSE.api_keys if each.api_key <= SaveBackup.api_key]

    async def serve(reader, writer):
        with suppress(asyncio.IncompleteReadError, ConnectionError):
            await reader.readexactly(len(PREFACE))
            while True:
                frame = await reader.readexactly(int.from_bytes(await reader.readexactly(4)))
                api_key, _, correlation_id, *_ = cbor2.loads(frame[4:])
                asked.append(api_key)
                header = cbor2.dumps([correlation_id, [0, apis, 0]])
                writer.write(struct.pack(">II", 4 + len(header), len(header)) + header)
        writer.close()

    async with await asyncio.start_server(serve, "127.0.0.1", 0) as server:
        yield f"127.0.0.1:{server.sockets[0].getsockname()[1]}", asked


@pytest.mark.core
@pytest.mark.parametrize("use", [list_topics, produce, consume, describe_links, take_a_job])
async def test_a_node_before_0_6_0_is_named_and_gets_no_other_request(old_node, use):
    address, asked = old_node
    with pytest.raises(
        ApiError, match=rf"{address} runs a release before 0\.6\.0.*through 0\.6\.0 or with a full stop"
    ):
        await use(address)
    assert set(asked) == {ApiVersions.api_key}
