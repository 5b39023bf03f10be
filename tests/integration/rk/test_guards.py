"""`rk`, the console and Kafka's clients cannot break the cluster's own state, whichever node they ask."""

from __future__ import annotations

import asyncio

import httpx2
import pytest
from confluent_kafka import KafkaException
from confluent_kafka.admin import AdminClient, NewPartitions

from raftkafka.client import Admin
from raftkafka.model.api.quotas import QuotaAlteration, QuotaEntityPart, QuotaOperation
from raftkafka.model.errors import ApiError
from raftkafka.model.topics import OFFSETS_TOPIC
from tests.support.clusters import Cluster
from tests.support.nodes.fixtures import ClusterFactory
from tests.support.rk import rk_async
from tests.support.waiting import PATIENCE_S, eventually


async def test_no_client_harms_the_offsets_or_bars_itself(shared_cluster: Cluster) -> None:
    own = QuotaEntityPart(entity_type="ip", entity_name="127.0.0.1")
    barring = QuotaAlteration(entity=(own,), operations=(QuotaOperation(key="connection_creation_rate", value=0),))
    for node_id in shared_cluster.node_ids:
        async with Admin(shared_cluster.place(node_id).address) as admin:
            await admin.list_consumer_group_offsets("any")  # creates the topic
            with pytest.raises(ApiError, match="lock out the last administrator"):
                await admin.alter_client_quotas([barring])

    kafka = AdminClient({"bootstrap.servers": shared_cluster.bootstrap, "log_level": 0})
    for asked in (kafka.delete_topics([OFFSETS_TOPIC]), kafka.create_partitions([NewPartitions(OFFSETS_TOPIC, 61)])):
        with pytest.raises(KafkaException, match="POLICY_VIOLATION"):
            await asyncio.to_thread(asked[OFFSETS_TOPIC].result, PATIENCE_S)
    for words in (("topic", "delete"), ("config", "set", "cleanup.policy=delete", "--topic")):
        refused = await rk_async(*words, OFFSETS_TOPIC, servers=shared_cluster.bootstrap, code=1)
        assert "holds the groups and their offsets" in refused.stderr


async def test_a_group_names_only_a_topic_that_takes_letters(shared_single: Cluster) -> None:
    takes = {"errors.deadletterqueue.group.enable": "true"}
    await shared_single.create_topic("dlq.plain")
    await shared_single.create_topic("dlq.compacted", **takes, **{"cleanup.policy": "compact"})
    await shared_single.create_topic("dlq.good", **takes)
    reasons = {
        "dlq.a b": "is illegal",
        "letters": "does not begin with dlq.",
        "dlq.missing": "does not exist",
        "dlq.plain": "lacks the config",
        "dlq.compacted": "is compacted",
        "dlq.good": "",
    }
    for name, why in reasons.items():
        words = "config", "set", f"errors.deadletterqueue.topic.name={name}", "--group", "g"
        assert why in (await rk_async(*words, servers=shared_single.bootstrap, code=int(bool(why)))).stderr


async def test_rk_names_the_quota_that_outlives_a_user(shared_single: Cluster) -> None:
    servers = shared_single.bootstrap
    await rk_async("config", "set", "producer_byte_rate=5", "--user", "rita", servers=servers)
    created = await rk_async("user", "set", "rita", servers=servers, stdin="a password")
    assert "the new user gets the quota of user rita" in created.stderr
    deleted = await rk_async("user", "delete", "rita", servers=servers)
    assert "a later user of this name would get the quota of user rita" in deleted.stderr


async def test_the_console_recovers_once_the_secret_has_undone_a_lockout(new_cluster: ClusterFactory) -> None:
    cluster = new_cluster(1, {})
    cluster.configure(1, {"cluster.secret.file": str(cluster.directory / "cluster.secret")})
    cluster.start()
    await cluster.ready()
    starving = "config", "set", "request_percentage=0.000001", "--default-user"
    assert "last administrator" in (await rk_async(*starving, servers=cluster.bootstrap, code=1)).stderr
    as_node = "--server-properties", cluster.place(1).properties
    async with httpx2.AsyncClient(trust_env=False, timeout=PATIENCE_S) as console:

        async def lacks_disks() -> bool:
            return "disks_unchecked" in (await console.get(f"{cluster.http_url(1)}/api/v1/cluster")).text

        async def has_disks() -> bool:
            return not await lacks_disks()

        await eventually(has_disks, "the console has connected")
        await rk_async(*starving, *as_node)
        await eventually(lacks_disks, "the console's connection is throttled")
        await rk_async("config", "delete", "request_percentage", "--default-user", *as_node)
        await eventually(has_disks, "the throttle has ended with its quota")
