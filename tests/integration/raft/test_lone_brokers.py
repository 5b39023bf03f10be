"""Brokers that name one ZooKeeper and no voters never found a cluster each, and a single one starts."""

import asyncio
import sys

import pytest

from raftkafka.model.errors import ConfigurationError
from raftkafka.node.lone_broker import as_only_broker
from raftkafka.operations.container import zookeeper_claim
from raftkafka.operations.container.zookeeper_claim import claim_zookeeper
from raftkafka.operations.kafka_scripts.zookeeper.client import addresses
from raftkafka.operations.kafka_scripts.zookeeper.session import Client
from raftkafka.settings.load import load
from tests.support.nodes.ports import free_port
from tests.support.waiting import eventually

on_linux = pytest.mark.skipif(sys.platform != "linux", reason="needs abstract sockets")

ONE_REPLICA = "offsets.topic.replication.factor=1"


@pytest.fixture
def zookeeper():
    return f"127.0.0.1:{free_port()}"


@pytest.fixture
def broker(tmp_path, zookeeper):
    def settings(*lines):
        return load("\n".join([f"log.dirs={tmp_path}", f"zookeeper.connect={zookeeper}", *lines]), source="f").settings

    return settings


@pytest.fixture
def in_containers(monkeypatch):
    monkeypatch.setattr(zookeeper_claim, "is_loopback", lambda host: False)
    monkeypatch.setattr(zookeeper_claim, "PATIENCE_S", 0)


@on_linux
@pytest.mark.parametrize("ids", [("broker.id=1", "broker.id=2"), ("broker.id=1", "broker.id=0"), ("", "")])
def test_only_one_broker_of_a_machine_starts(broker, zookeeper, ids):
    first, second = (broker(each, ONE_REPLICA) for each in ids)
    with (
        as_only_broker(first),
        as_only_broker(broker(ids[1], f"zookeeper.connect={zookeeper}/other")),
        pytest.raises(ConfigurationError, match="KAFKA_CONTROLLER_QUORUM_VOTERS"),
        as_only_broker(second),
    ):
        pass
    with as_only_broker(second):
        pass


@on_linux
def test_the_spelling_of_the_local_zookeeper_does_not_matter(broker, zookeeper):
    second = broker("broker.id=1", f"zookeeper.connect={zookeeper.replace('127.0.0.1', 'localhost')}")
    with as_only_broker(broker("broker.id=0")), pytest.raises(ConfigurationError), as_only_broker(second):
        pass


def test_copies_of_one_broker_run_side_by_side(broker):
    with as_only_broker(broker("broker.id=1")), as_only_broker(broker("broker.id=1")):
        pass


@pytest.mark.parametrize("sign", ["offsets.topic.replication.factor=3", "zookeeper.connect=a, b, c"])
def test_the_settings_of_a_second_machine_are_refused(broker, sign):
    with pytest.raises(ConfigurationError, match="one of several"), as_only_broker(broker("broker.id=2", sign)):
        pass


@pytest.mark.usefixtures("in_containers")
async def test_the_first_container_keeps_the_zookeeper(new_cluster, broker, zookeeper):
    server = new_cluster(1, {"zookeeper.listener": zookeeper})
    server.start()
    await server.ready()
    for chroot, (first, second) in {"": ("broker.id=7", "broker.id=1"), "/a/b": ("", "broker.id=1")}.items():
        connect = f"zookeeper.connect={zookeeper}{chroot}"
        for _ in range(2):
            claim_zookeeper(broker(first, connect)).close()
            with pytest.raises(ConfigurationError, match="names the same ZooKeeper"):
                claim_zookeeper(broker(second, connect, ONE_REPLICA))


@pytest.mark.usefixtures("in_containers")
@pytest.mark.release
async def test_a_container_without_an_id_can_be_recreated_but_not_scaled(new_cluster, broker, zookeeper, monkeypatch):
    def container(host, *lines):
        monkeypatch.setattr(zookeeper_claim.socket, "gethostname", lambda: host)
        return claim_zookeeper(broker(*lines))

    def is_claimed():
        with Client.connect(addresses(zookeeper), chroot="", timeout_s=30) as client:
            return client.exists("/raftkafka-broker/running")

    same_address = "advertised.listeners=PLAINTEXT://localhost:1"
    server = new_cluster(1, {"zookeeper.listener": zookeeper})
    with container("before-zookeeper", same_address):
        server.start()
        await server.ready()
        await eventually(lambda: asyncio.to_thread(is_claimed), "the claim")
        monkeypatch.setattr(zookeeper_claim, "EXPIRY_S", 0)
        with pytest.raises(ConfigurationError, match="before-zookeeper"):
            container("scaled", same_address)
    await eventually(lambda: asyncio.to_thread(lambda: not is_claimed()), "the end of the claim")
    with pytest.raises(ConfigurationError, match="before-zookeeper"):
        container("scaled", same_address)
    with container("recreated", "advertised.listeners=PLAINTEXT://localhost:2"):
        assert is_claimed()


@pytest.mark.usefixtures("in_containers")
def test_without_a_zookeeper_the_settings_decide(broker):
    for single in ([], ["broker.id=0"], ["broker.id=1"], ["broker.id=1001", ONE_REPLICA]):
        claim_zookeeper(broker(*single)).close()
    with pytest.raises(ConfigurationError, match="one of several"):
        claim_zookeeper(broker("broker.id=2"))


@on_linux
@pytest.mark.release
async def test_a_node_is_refused_only_while_it_has_no_cluster(new_cluster, broker, zookeeper):
    node = new_cluster(1, {"zookeeper.connect": zookeeper})
    with as_only_broker(broker("broker.id=0")):
        node.start()
        assert await node.exit_code(1) == 78
    node.start()
    await node.ready()
    await node.stop()
    with as_only_broker(broker("broker.id=0")):
        node.start()
        await node.ready()
