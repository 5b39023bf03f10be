from __future__ import annotations

import asyncio

import pytest

from raftkafka.client import ApiError
from raftkafka.model.errors import ConfigurationError
from raftkafka.operations import profiles
from raftkafka.operations.cluster_variables import with_file
from raftkafka.tasks import client_settings, shared_producer, task
from raftkafka.tasks.connection import use_in_worker
from raftkafka.testing import Cluster


@pytest.fixture(autouse=True)
def plain_process(monkeypatch, tmp_path):
    monkeypatch.setenv("XDG_CONFIG_HOME", str(tmp_path))
    monkeypatch.delenv("RK_BOOTSTRAP_SERVER", raising=False)
    monkeypatch.delenv("RK_COMMAND_CONFIG", raising=False)
    use_in_worker({})
    yield
    use_in_worker({})


def test_the_settings_come_from_the_same_places_as_those_of_rk(monkeypatch, tmp_path):
    assert client_settings() == {"bootstrap_servers": "localhost:9092"}
    lines = ["bootstrap.servers=file:1", "security.protocol=SASL_PLAINTEXT", "sasl.mechanism=PLAIN"]
    (tmp_path / "client").write_text("\n".join([*lines, "sasl.username=ann", "sasl.password=secret"]))
    monkeypatch.setenv("RK_COMMAND_CONFIG", str(tmp_path / "client"))
    assert client_settings()["bootstrap_servers"] == "file:1"
    monkeypatch.setenv("RK_BOOTSTRAP_SERVER", "variable:1")
    assert client_settings().items() >= {"bootstrap_servers": "variable:1", "sasl_plain_username": "ann"}.items()
    use_in_worker({"bootstrap_servers": "worker:1"})
    assert client_settings() == {"bootstrap_servers": "worker:1"}


def test_an_empty_address_beside_a_file_does_not_become_the_default(tmp_path):
    (tmp_path / "client").write_text("bootstrap.servers=file:1")
    assert with_file("", str(tmp_path / "client"))[0] == ""


def test_the_shared_producer_follows_the_environment(monkeypatch):
    first = shared_producer()
    assert shared_producer() is first
    monkeypatch.setenv("RK_BOOTSTRAP_SERVER", "other:1")
    assert shared_producer() is not first


def test_a_profile_chooses_the_cluster_unless_another_variable_does_too(monkeypatch):
    monkeypatch.setenv("RK_PROFILE", "shop")
    with pytest.raises(ConfigurationError, match="RK_PROFILE: there is no profile shop"):
        client_settings()
    profiles.create(profiles.Profile(name="shop", bootstrap_server="shop:1"))
    assert client_settings() == {"bootstrap_servers": "shop:1"}
    monkeypatch.setenv("RK_BOOTSTRAP_SERVER", "other:1")
    with pytest.raises(ConfigurationError, match="RK_PROFILE and RK_BOOTSTRAP_SERVER are both set"):
        client_settings()


@task
def ping():
    pass


@pytest.mark.long
async def test_enqueue_waits_only_for_its_timeout_and_an_ended_cluster_leaves_no_producer(monkeypatch):
    impatient = ping.using(enqueue_timeout=0.05)
    async with Cluster() as cluster:
        monkeypatch.setenv("RK_BOOTSTRAP_SERVER", cluster.bootstrap)
        producer = shared_producer()
        await cluster.delay("CreateTopics", 300)
        with pytest.raises(ApiError, match="nothing was enqueued"):
            await asyncio.to_thread(impatient.enqueue)
        await ping.aenqueue()
        await cluster.delay("Produce", 300)
        with pytest.raises(ApiError, match="the job may still be stored"):
            await impatient.aenqueue()
        await asyncio.to_thread(producer.stop)
        assert len(await cluster.records("tasks.default")) == 2
    assert shared_producer() is not producer
