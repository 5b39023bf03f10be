"""The topic `_schemas`, and the registry's startup and shutdown."""

from __future__ import annotations

import asyncio
import json
import threading
from unittest.mock import AsyncMock, MagicMock
from uuid import UUID

import httpx2
import psutil
import pytest

from raftkafka.client import (
    Admin,
    ApiError,
    ConfigResource,
    Consumer,
    ErrorCode,
    Producer,
    ResourceType,
    TopicPartition,
)
from raftkafka.model.api.registry import AskRegistry, AskRegistryResponse, SyncSchemas
from raftkafka.schemas.parser import Parser
from raftkafka.services.registry import service
from raftkafka.services.schema_log.log import SchemaLog
from raftkafka.testing import Cluster, ClusterError, schema_registry
from raftkafka.testing.schema_registry import SchemaRegistry

PARTITION = TopicPartition("_schemas", 0)


async def ask(registry, path, schema=None):
    async with httpx2.AsyncClient(base_url=registry.url, timeout=60, verify=False) as http:
        return (await (http.post(path, json={"schema": schema}) if schema else http.get(path))).json()


async def test_records_have_confluents_format_and_a_new_registry_replays_them():
    async with Cluster() as cluster:
        async with SchemaRegistry(cluster.bootstrap) as registry:
            registered = await ask(registry, "/subjects/a/versions", '"int"')
        async with SchemaRegistry(cluster.bootstrap) as registry:
            assert await ask(registry, "/subjects/a/versions/1") == registered
        async with Consumer(cluster.bootstrap, auto_offset_reset="earliest") as consumer:
            consumer.assign([PARTITION])
            [record] = (await consumer.poll(30_000))[PARTITION]
    assert record.key == b'{"keytype":"SCHEMA","subject":"a","version":1,"magic":1}'
    assert json.loads(record.value) == {"subject": "a", "version": 1, "id": 1, "schema": '"int"', "deleted": False}


async def test_two_registries_never_give_one_id_to_two_schemas():
    async with Cluster() as cluster, SchemaRegistry(cluster.bootstrap) as one, SchemaRegistry(cluster.bootstrap) as two:
        schemas = [json.dumps({"type": "fixed", "name": "F", "size": size}) for size in range(1, 11)]
        asked = [ask((one, two)[at % 2], f"/subjects/s{at}/versions", each) for at, each in enumerate(schemas)]
        assert sorted(each["id"] for each in await asyncio.gather(*asked)) == list(range(1, 11))


async def test_a_write_whose_response_is_lost_takes_effect_once(monkeypatch):
    sync, noted = schema_registry._Nodes.sync, []

    async def lossy(nodes, request):
        if (response := await sync(nodes, request)).is_written:
            raise ApiError(ErrorCode.REQUEST_TIMED_OUT)
        return response

    monkeypatch.setattr(schema_registry._Nodes, "sync", lossy)
    monkeypatch.setattr(
        "raftkafka.services.schema_log.callers._Rights.note_change", lambda rights: noted.append(rights.api)
    )
    async with Cluster() as cluster, SchemaRegistry(cluster.bootstrap) as registry:
        for number, schema in enumerate(('"int"', '"long"'), 1):
            assert (await ask(registry, "/subjects/a/versions", schema))["version"] == number
        assert noted == ["POST /subjects/a/versions"] * 2
        async with httpx2.AsyncClient(timeout=60, verify=False) as http:
            assert (await http.delete(f"{registry.url}/subjects/a/versions/latest")).json()["error_code"] == 50002
        assert await ask(registry, "/subjects/a/versions") == [1]


async def test_a_slow_task_holds_up_no_other_writer_and_its_request_ends(monkeypatch):
    asked, is_stuck = [], asyncio.Event()

    async def parse(_, task, source, *more):
        asked.append((task, source.text))
        # The second decision is made under the writer's lock.
        if asked.count(("text", '"slow"')) > 1 and source.text == '"slow"':
            is_stuck.set()
            await asyncio.Future()
        return source.text

    monkeypatch.setattr(Parser, "ask", parse)
    monkeypatch.setattr(service, "HOLD_MAX_S", 0.01)
    async with Cluster() as cluster, SchemaRegistry(cluster.bootstrap) as registry:
        slow = asyncio.create_task(ask(registry, "/subjects/a/versions", '"slow"'))
        await is_stuck.wait()
        assert (await ask(registry, "/subjects/b/versions", '"int"'))["id"] == 1
        monkeypatch.setattr(service, "ANSWER_MAX_S", 0.05)
        assert (await ask(registry, "/subjects/c/versions", '"slow"'))["error_code"] == 50002
        slow.cancel()


def follower(request):
    """The log of a node that does not lead. `request` stands for the leader."""
    services = MagicMock()
    services.peers.request = request
    return SchemaLog(services)


async def test_a_slow_write_shares_no_connection_to_the_leader():
    purposes = []

    async def request(_, asked, *, timeout_s, purpose):
        purposes.append(purpose)
        return await asyncio.Future() if asked.body else AskRegistryResponse()

    log = follower(request)
    slow = asyncio.create_task(log.pass_on(AskRegistry(body=b"slow"), 0))
    await asyncio.sleep(0)
    for _ in range(50):
        await log.pass_on(AskRegistry(), 0)
    slow.cancel()
    assert purposes.count(purposes[0]) == 1


async def test_only_a_node_with_a_lease_reports_that_a_topic_is_deleted():
    log = follower(AsyncMock(side_effect=ApiError(ErrorCode.LEADER_NOT_AVAILABLE)))
    services, request = log._services, SyncSchemas(topic_id=UUID(int=7))
    services.store.image.topics = {}
    response = await log.sync(request)
    assert (response.error_code, response.starts_over) == (ErrorCode.LEADER_NOT_AVAILABLE, True)
    for topics, has_lease in (({}, False), ({request.topic_id: None}, True)):
        services.store.image.topics, services.has_lease.return_value = topics, has_lease
        with pytest.raises(ApiError):
            await log.sync(request)


async def test_a_topic_that_was_replaced_is_read_anew_and_gets_compaction():
    async with Cluster() as cluster, SchemaRegistry(cluster.bootstrap) as registry, Admin(cluster.bootstrap) as admin:
        await ask(registry, "/subjects/old/versions", '"int"')
        await admin.delete_topics(["_schemas"])
        await cluster.create_topic("_schemas")
        await ask(registry, "/subjects/new/versions", '"long"')
        assert await ask(registry, "/subjects") == ["new"]
        [configs] = (await admin.describe_configs([ConfigResource(ResourceType.TOPIC, "_schemas")])).values()
    assert [each.value for each in configs if each.name == "cleanup.policy"] == ["compact"]


async def test_the_topic_of_another_registry_is_served(caplog):
    def version(subject, schema_id):
        name = {"subject": subject, "version": 3}
        return {"keytype": "SCHEMA", **name}, {**name, "id": schema_id, "schema": '{"type": "int"}', "ts": 1 << 40}

    records = [
        version("before-the-start", 1),
        ({"keytype": "NOOP"}, None),
        version("kept", 40),
        version("hidden", 41),
        ({"keytype": "DELETE_SUBJECT", "subject": "hidden"}, {"version": 3}),
        version("purged", 42),
        (version("purged", 42)[0], None),
        (version("masked", 1)[0], "xxx"),
        ({"keytype": "CONFIG", "subject": None}, {"compatibilityLevel": "NONE"}),
    ]
    async with Cluster(topics=["_schemas"]) as cluster:
        async with Producer(cluster.bootstrap) as producer, Admin(cluster.bootstrap) as admin:
            for key, value in records:
                await producer.send_and_wait(
                    "_schemas", value and json.dumps(value).encode(), key=json.dumps(key).encode()
                )
            await admin.delete_records({PARTITION: 1})
        async with SchemaRegistry(cluster.bootstrap) as registry:
            assert await ask(registry, "/subjects") == ["kept"]
            assert await ask(registry, "/subjects?deleted=true") == ["hidden", "kept"]
            assert (await ask(registry, "/subjects/kept/versions", '"int"'))["id"] == 40
            added = await ask(registry, "/subjects/kept/versions", '"string"')
    assert (added["id"], added["version"]) == (43, 4)
    assert "first at offset 7: value must be an object" in caplog.text


@pytest.mark.release
async def test_only_writes_need_a_broker(monkeypatch):
    async with Cluster() as cluster, SchemaRegistry(cluster.bootstrap) as registry:
        first = await ask(registry, "/subjects/a/versions", '"int"')
        await cluster.kill(1)
        assert await ask(registry, "/subjects/a/versions", '"int"') == first
        with monkeypatch.context() as patch:
            patch.setattr(service, "TIMEOUT_S", 0.05)
            assert (await ask(registry, "/subjects/a/versions", '"long"'))["error_code"] == 50002
            with pytest.raises(ClusterError, match="the schema registry cannot start"):
                await SchemaRegistry(cluster.bootstrap).__aenter__()
        await cluster.restart(1)
        assert (await ask(registry, "/subjects/a/versions", '"long"'))["id"] == 2


async def test_it_ends_without_a_broker_and_leaves_nothing():
    def resources():
        return asyncio.all_tasks() | set(psutil.Process().net_connections())

    before = resources()
    async with Cluster() as cluster, SchemaRegistry(cluster.bootstrap) as registry:
        await ask(registry, "/subjects/a/versions", '"int"')
        await cluster.kill(1)
        async with httpx2.AsyncClient(timeout=httpx2.Timeout(60, read=0.05), verify=False) as http:
            with pytest.raises(httpx2.ReadTimeout):
                await http.put(f"{registry.url}/config", json={"compatibility": "NONE"})
    assert resources() <= before
    assert not [each for each in threading.enumerate() if each.name.startswith("schema-registry")]


@pytest.mark.release
async def test_it_keeps_its_schemas_when_the_clock_advances():
    async with Cluster() as cluster, SchemaRegistry(cluster.bootstrap) as registry:
        await ask(registry, "/subjects/a/versions", '"int"')
        await cluster.advance(30 * 86_400)
        await ask(registry, "/subjects/a/versions", '"long"')
        async with SchemaRegistry(cluster.bootstrap) as second:
            assert await ask(second, "/subjects/a/versions") == [1, 2]


@pytest.mark.release
async def test_it_survives_the_death_of_the_leader():
    async with Cluster(nodes=3) as cluster, SchemaRegistry(cluster.bootstrap) as registry:
        await ask(registry, "/subjects/a/versions", '"int"')
        await cluster.kill(await cluster.leader("_schemas"))
        assert (await ask(registry, "/subjects/a/versions", '"long"'))["version"] == 2
