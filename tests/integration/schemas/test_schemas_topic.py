"""`_schemas` survives accidents while the schema registry is on, and a link or a capture brings it along."""

from __future__ import annotations

import asyncio
import json

import confluent_kafka
import pytest
from confluent_kafka.admin import AdminClient, ConfigResource
from kazoo.client import KazooClient
from kazoo.exceptions import NoAuthError

from raftkafka.client import Admin, ApiError, TopicPartition
from raftkafka.model.api.partitions import NewPartitions
from raftkafka.model.api.topics import DeleteTopics, TopicToDelete
from raftkafka.model.errors import ErrorCode
from raftkafka.operations.capture.file import read_capture
from raftkafka.operations.capture.loading import load
from tests.integration.schemas.registry_calls import call, register, schema
from tests.support.links.commands import WITH_ACLS, LinkCommand
from tests.support.nodes.ports import free_port
from tests.support.registries import turn_on
from tests.support.rk import rk, rk_on_terminal
from tests.support.waiting import PATIENCE_S, eventually

pytestmark = pytest.mark.timeout(600)

TOPIC = "_schemas"
COMPACT = {"cleanup.policy": "compact"}


def version(name, schema_id, *, deleted=False):
    key = {"keytype": "SCHEMA", "subject": name, "version": 1, "magic": 1}
    value = {"subject": name, "version": 1, "id": schema_id, "schema": schema(name), "deleted": deleted}
    return json.dumps(key), json.dumps(value)


def produce(servers, *records, **options):
    """The errors of the deliveries."""
    producer, errors = confluent_kafka.Producer({"bootstrap.servers": servers, **options}), []
    if "transactional.id" in options:
        producer.init_transactions(PATIENCE_S)
        producer.begin_transaction()
    for key, value in records:
        producer.produce(TOPIC, value, key, on_delivery=lambda error, _: errors.append(error and error.name()))
        assert not producer.flush(PATIENCE_S)
    return set(errors) - {None}


async def refused(change, words):
    with pytest.raises(ApiError, match=words) as caught:
        await change
    assert caught.value.code is ErrorCode.POLICY_VIOLATION


@pytest.mark.parametrize("is_on_controller", [False, True])
async def test_a_registry_on_the_asked_node_or_on_the_controller_protects_the_topic(new_cluster, is_on_controller):
    cluster = new_cluster(3, WITH_ACLS if is_on_controller else {})
    cluster.start()
    await cluster.ready()
    # A restart of one node leaves the other two in office.
    controller = await cluster.controller()
    node = next(each for each in cluster.node_ids if each != controller)
    others = [each for each in cluster.node_ids if each != node]
    url = next(iter(turn_on(cluster, others if is_on_controller else [node]).values()))
    port = free_port()
    cluster.configure(node, {"zookeeper.listener": f"127.0.0.1:{port}"})
    if is_on_controller:
        await cluster.stop(node)
        await cluster.stop(*others)
        cluster.start(*others)
        await cluster.controller()
    else:
        await cluster.stop(node)
    cluster.start(node)
    await cluster.ready()
    assert await cluster.controller() != node

    async with Admin(cluster.place(node).address) as admin:

        async def ask(request, *, timeout_s):
            return await (await admin._router.channel(node)).request(request, timeout_s=timeout_s)

        await admin._router.updated()
        admin._router.ask_any = ask
        await refused(admin.create_topic(TOPIC), "must be compact")
        await refused(admin.create_topic(TOPIC, num_partitions=2, configs=COMPACT), "one partition")
        assert register(url, "a")["id"] == 1
        topic_id = (await cluster.has_leaders(TOPIC)).topic_id
        await cluster.create_topic("other")
        await refused(admin.delete_topics(["other", TOPIC]), "cannot be deleted")
        await refused(admin.create_partitions([NewPartitions(name=TOPIC, count=2)]), "one partition")
        by_id = await admin._read(DeleteTopics(topics=(TopicToDelete(topic_id=topic_id),)))
        assert by_id.topics[0].error_code is ErrorCode.POLICY_VIOLATION
        assert await admin.list_topics() == [TOPIC]

    zookeeper = KazooClient(f"127.0.0.1:{port}")
    zookeeper.start(PATIENCE_S)
    try:
        with pytest.raises(NoAuthError):
            zookeeper.create(f"/admin/delete_topics/{TOPIC}")
        with pytest.raises(NoAuthError):
            zookeeper.set(f"/config/topics/{TOPIC}", b'{"version":1,"config":{}}')
        zookeeper.set(f"/config/topics/{TOPIC}", json.dumps({"version": 1, "config": COMPACT}).encode())
    finally:
        zookeeper.stop()
        zookeeper.close()
    assert call(url, "/subjects") == ["a"]


async def test_writes_and_harmful_configs_are_refused_until_the_registry_is_off(new_cluster):
    cluster = new_cluster(1, WITH_ACLS)
    properties = cluster.place(1).properties.read_text()
    url, servers = turn_on(cluster)[1], cluster.bootstrap
    cluster.start()
    await cluster.ready()
    assert produce(servers, ("k", "v")) == {"TOPIC_EXCEPTION"}
    assert TOPIC not in rk("topic", "list", servers=servers).stdout
    assert register(url, "a")["id"] == 1
    for options in ({}, {"compression.type": "gzip"}, {"enable.idempotence": True}, {"transactional.id": "t"}):
        assert produce(servers, version("a", 9), **options) == {"POLICY_VIOLATION"}
    for config in (
        "cleanup.policy=compact,delete",
        "unclean.leader.election.enable=TRUE",
        "delete.retention.ms=+1",
        "max.message.bytes=100",
        "errors.deadletterqueue.group.enable=true",
    ):
        assert (
            "holds the schema registry" in rk("config", "set", "--topic", TOPIC, config, servers=servers, code=1).stderr
        )
    assert (
        "must be compact" in rk("config", "delete", "--topic", TOPIC, "cleanup.policy", servers=servers, code=1).stderr
    )
    rk("config", "set", "--topic", TOPIC, "segment.ms=60000", "cleanup.policy=compact", servers=servers)
    other = AdminClient({"bootstrap.servers": servers})
    with pytest.warns(DeprecationWarning, match="deprecated"):
        (replaced,) = other.alter_configs([ConfigResource("topic", TOPIC, {"segment.ms": "1000"})]).values()
    assert replaced.exception(PATIENCE_S).args[0].name() == "POLICY_VIOLATION"
    async with Admin(servers) as admin:
        await refused(admin.delete_records({TopicPartition(TOPIC, 0): -1}), "holds the schema registry")
    assert call(url, "/subjects/a/versions/1")["id"] == 1

    await cluster.stop()
    cluster.place(1).properties.write_text(properties)
    cluster.start()
    await cluster.ready()
    assert not produce(servers, ("k", "v"))
    rk("topic", "delete", TOPIC, servers=servers)


@pytest.fixture
async def source(new_cluster):
    """Its `_schemas` is as Confluent's registry leaves it: NOOPs, a soft deletion, and gaps from compaction."""
    cluster = new_cluster(1, {**WITH_ACLS, "log.cleaner.backoff.ms": "100"})
    cluster.start()
    await cluster.ready()
    await cluster.create_topic("orders")
    configs = {**COMPACT, "segment.ms": "1", "min.cleanable.dirty.ratio": "0", "delete.retention.ms": "60000"}
    await cluster.create_topic(TOPIC, **configs)
    noop = '{"keytype":"NOOP","magic":0}', None
    assert not produce(cluster.bootstrap, noop, version("a", 7), version("b", 41), noop, version("b", 41, deleted=True))

    async def has_gaps():
        produce(cluster.bootstrap, noop)
        read = rk(
            "consume", TOPIC, "--from-beginning", "--until-end", "--format", "json", servers=cluster.bootstrap
        ).stdout
        return json.loads(read.splitlines()[0])["offset"] > 0

    await eventually(has_gaps, "the topic is compacted")
    return cluster


async def shows(url, schema_id, name):
    async def is_there():
        return call(url, f"/schemas/ids/{schema_id}").get("schema") == schema(name)

    await eventually(is_there, f"{url} has the id {schema_id}")


async def test_a_link_brings_the_ids_and_the_rights_and_takes_them_back(source, new_cluster):
    target = new_cluster(3, WITH_ACLS)
    urls = turn_on(target)
    target.start()
    await target.ready()
    assert call(urls[1], "/subjects") == []
    rk("acl", "allow", "read", "--user", "ann", "--subject", "a", "--subject", "*", servers=source.bootstrap)
    link = LinkCommand(target.bootstrap)
    assert "is left behind" in link("check", "--from", source.bootstrap, "--topics", "orders")
    assert "is left behind" not in link("create", "move", "--from", source.bootstrap, "--topics", f"orders,{TOPIC}")
    produce(source.bootstrap, version("c", 42))
    for url in urls.values():
        await shows(url, 42, "c")
        assert call(url, "/subjects") == ["a", "c"]
        assert call(url, "/subjects?deleted=true") == ["a", "b", "c"]
        assert register(url, "a")["id"] == 7
        assert register(url, "d")["error_code"] == 42205
    assert "cannot be deleted" in rk("topic", "delete", TOPIC, servers=target.bootstrap, code=1).stderr
    link("promote", "move")
    assert rk("acl", "list", servers=target.bootstrap).stdout == rk("acl", "list", servers=source.bootstrap).stdout
    assert [register(url, f"n{node}")["id"] for node, url in urls.items()] == [43, 44, 45]
    assert produce(target.bootstrap, version("a", 9)) == {"POLICY_VIOLATION"}

    await source.stop()
    home = turn_on(source)[1]
    source.start()
    await source.ready()
    back = LinkCommand(source.bootstrap)
    back("create", "back", "--from", target.bootstrap)
    await shows(home, 45, "n3")
    assert register(home, "e")["error_code"] == 42205
    back("promote", "back")
    assert register(home, "e")["id"] == 46
    assert register(urls[1], "f")["id"] == 46
    assert "cannot be merged: `rk schema delete-all`" in back("check", "--from", target.bootstrap, code=1)

    assert "pass --yes" in rk("schema", "delete-all", servers=source.bootstrap, code=2).stderr
    assert "all schemas" in rk_on_terminal("schema", "delete-all", servers=source.bootstrap, typed="n\n", code=130)
    assert "e" in call(home, "/subjects")
    rk("schema", "delete-all", "--yes", servers=source.bootstrap)
    await eventually(lambda: call(home, "/subjects") == [], "the registry is empty")
    back("create", "again", "--from", target.bootstrap)
    await shows(home, 46, "f")
    assert "a link or a restore fills" in rk("schema", "delete-all", "--yes", servers=source.bootstrap, code=1).stderr


async def test_a_capture_brings_the_ids(source, new_cluster, tmp_path):
    file = tmp_path / "schemas.rkcap"
    rk("capture", "--topic", TOPIC, "--mask", "none", str(file), servers=source.bootstrap)
    target = new_cluster(1)
    url = turn_on(target)[1]
    target.start()
    await target.ready()
    await load(
        await asyncio.to_thread(read_capture, file), target.bootstrap, {1: target.partition_dir(1, TOPIC).parent}
    )
    await shows(url, 7, "a")
    assert register(url, "c")["id"] == 42
