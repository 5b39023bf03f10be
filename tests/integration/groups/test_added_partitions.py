"""A group with `auto.offset.reset=latest` gets what was written to an added partition before it noticed that."""

from __future__ import annotations

import asyncio
from contextlib import closing
from functools import partial

import confluent_kafka
import pytest

from raftkafka.client import Admin, Consumer, NewPartitions, Producer, TopicPartition
from tests.support.nodes.fixtures import QUICK
from tests.support.waiting import PATIENCE_S, eventually

pytestmark = pytest.mark.timeout(600)

OLD, ADDED, TRIMMED = (TopicPartition("orders", each) for each in range(3))


async def first_of_ours(servers, group, **options):
    """As the other readers, it returns the offset of the first record in each added partition."""
    first = {}
    async with Consumer(servers, group_id=group, auto_offset_reset="latest", **options) as consumer:
        consumer.subscribe(["orders"])
        async with asyncio.timeout(PATIENCE_S):
            while len(first) < 2:
                record = await anext(consumer)
                first.setdefault(record.partition, record.offset)
    return first


async def first_of_librdkafka(servers, group, *, protocol="classic", assigns=False):
    settings = {"bootstrap.servers": servers, "group.id": group, "group.protocol": protocol}
    first = {}
    with closing(confluent_kafka.Consumer(settings | {"auto.offset.reset": "latest"})) as consumer:
        if assigns:
            consumer.assign([confluent_kafka.TopicPartition(*each) for each in (OLD, ADDED, TRIMMED)])
        else:
            consumer.subscribe(["orders"])
        while len(first) < 2:
            record = await asyncio.to_thread(consumer.poll, PATIENCE_S)
            assert record is not None
            first.setdefault(record.partition(), record.offset())
    return first


async def first_of_kafka_python(servers, group):
    import kafka

    def read():
        first = {}
        options = {"group_id": group, "auto_offset_reset": "latest", "consumer_timeout_ms": PATIENCE_S * 1000}
        with closing(kafka.KafkaConsumer("orders", bootstrap_servers=servers.split(","), **options)) as consumer:
            while len(first) < 2:
                record = next(consumer, None)
                assert record is not None
                first.setdefault(record.partition, record.offset)
        return first

    return await asyncio.to_thread(read)


READERS = {
    "ours": partial(first_of_ours, group_protocol="classic"),
    "ours-consumer": partial(first_of_ours, group_protocol="consumer"),
    "librdkafka": first_of_librdkafka,
    "librdkafka-consumer": partial(first_of_librdkafka, protocol="consumer"),
    "librdkafka-assign": partial(first_of_librdkafka, assigns=True),
    "kafka-python": first_of_kafka_python,
}


async def write(servers, *places):
    async with Producer(servers) as producer:
        for place in places:
            for _ in range(5):
                await producer.send_and_wait(place.topic, b"order", partition=place.partition)


@pytest.mark.filterwarnings("ignore::DeprecationWarning")  # raised by the import of kafka-python
async def test_stopped_groups_read_added_partitions_whole_after_a_failover_and_a_deletion(new_cluster):
    cluster = new_cluster(3, {**QUICK, "offsets.topic.num.partitions": "1"})
    cluster.start()
    await cluster.ready()
    await cluster.create_topic("orders", replicas=3)
    async with Admin(cluster.bootstrap) as admin:
        for group in READERS:
            await admin.alter_consumer_group_offsets(group, {OLD: 0})
        await cluster.wait_isr_full("__consumer_offsets")
        (described,) = await admin.describe_groups(["ours"])
        cluster.kill(described.coordinator)
    servers = ",".join(each.address for each in cluster.places if each.node_id != described.coordinator)
    async with Admin(servers) as admin:

        async def has_failed_over():
            return described.coordinator not in (await cluster.topic("orders")).partitions[0].isr_nodes

        await eventually(has_failed_over, "the coordinator is fenced")
        await admin.create_partitions([NewPartitions(name="orders", count=3)])
        await write(servers, ADDED, TRIMMED)
        await admin.delete_records({TRIMMED: 2})
    found = await asyncio.gather(*[read(servers, group) for group, read in READERS.items()])
    assert dict(zip(READERS, found, strict=True)) == {group: {1: 0, 2: 2} for group in READERS}


async def test_a_running_group_that_commits_before_it_notices_the_partition_reads_it_whole(single):
    await single.create_topic("orders")
    settings = {"bootstrap.servers": single.bootstrap, "group.id": "g", "auto.offset.reset": "latest"}
    old = [confluent_kafka.TopicPartition(*OLD, 0)]
    with closing(confluent_kafka.Consumer(settings)) as consumer:
        consumer.subscribe(["orders"])

        async def is_assigned():
            return await asyncio.to_thread(consumer.poll, 0.1) is None and consumer.assignment()

        await eventually(is_assigned, "the consumer has its partition")
        consumer.commit(offsets=old, asynchronous=False)
        async with Admin(single.bootstrap) as admin:
            await admin.create_partitions([NewPartitions(name="orders", count=2)])
        await write(single.bootstrap, ADDED)
        consumer.commit(offsets=old, asynchronous=False)
        consumer.list_topics("orders", PATIENCE_S)
        consumer.unsubscribe()
        consumer.subscribe(["orders"])
        record = await asyncio.to_thread(consumer.poll, PATIENCE_S)
        assert (record.partition(), record.offset()) == (1, 0)
