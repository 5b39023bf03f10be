"""A cluster that grows by hand gets the defaults of `rk up`, and its topics keep their writes."""

from __future__ import annotations

import pytest

from raftkafka.client import Admin, Producer
from raftkafka.client.admin.configs import ConfigResource
from raftkafka.model.api.configs import ConfigSource, ResourceType
from raftkafka.model.errors import RaftKafkaError
from raftkafka.model.topics import SCHEMAS_TOPIC
from raftkafka.operations.local.layout import HOST
from tests.support.nodes.fixtures import QUICK
from tests.support.rk import rk_output
from tests.support.waiting import eventually

pytestmark = pytest.mark.timeout(600)

KEYS = ("default.replication.factor", "min.insync.replicas")


def without_defaults(new_cluster):
    """Node 1 is the only voter."""
    cluster = new_cluster(3, QUICK)
    for each in cluster.places:
        lines = each.properties.read_text().splitlines(keepends=True)
        each.properties.write_text("".join([line for line in lines if not line.startswith(KEYS)]))
        voters, own = f"1@{HOST}:{cluster.place(1).ports.raft}", f"CONTROLLER://{HOST}:{each.ports.raft}"
        cluster.configure(each.node_id, {"controller.quorum.voters": voters, "controller.listener": own})
    return cluster


async def test_unset_defaults_follow_the_brokers(new_cluster):
    cluster = without_defaults(new_cluster)
    address = cluster.place(1).address

    async def write(*names, **options):
        async with Producer(address, **options) as producer:
            for name in names:
                await producer.send_and_wait(name, b"order")

    async def facts():
        """The replicas and the minimum of each topic."""
        survey = await admin.survey()
        return {
            each.name: (len(each.partitions[0].replica_nodes), survey.min_insync_replicas[each.name])
            for each in survey.topics
        }

    async def has_risen():
        return (await facts())["one"] == (1, 2)

    cluster.start(1)
    await cluster.ready(1)
    async with Admin(address) as admin:
        await admin.create_topic(SCHEMAS_TOPIC, configs={"min.insync.replicas": "1"})
        for node_id, name in enumerate(("one", "two", "three"), start=1):
            if node_id > 1:
                cluster.start(node_id)
                await cluster.ready(node_id)
            await write(name)
        await eventually(has_risen, "the minimum follows")
        assert await facts() == {"one": (1, 2), "two": (2, 1), "three": (3, 2), SCHEMAS_TOPIC: (1, 1)}
        broker = ConfigResource(ResourceType.BROKER, "1")
        shown = {each.name: (each.value, each.source) for each in (await admin.describe_configs([broker]))[broker]}
        assert [shown[key] for key in KEYS] == [("3", ConfigSource.DEFAULT_CONFIG), ("2", ConfigSource.DEFAULT_CONFIG)]
        await write("one", "two", "three")

        await rk_output("cluster replicate", address)
        assert await facts() == {"one": (3, 2), "two": (2, 1), "three": (3, 2), SCHEMAS_TOPIC: (3, 2)}
        await cluster.stop(2)
        await write("one", "two", "three", "during-a-restart")
        assert (await facts())["during-a-restart"] == (3, 2)

    await cluster.stop(3)
    await write("two")
    with pytest.raises(RaftKafkaError, match="NOT_ENOUGH_REPLICAS"):
        await write("one", delivery_timeout_ms=3_000, request_timeout_ms=2_000)
