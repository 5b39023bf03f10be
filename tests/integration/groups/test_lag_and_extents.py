"""`rk why group` explains the lag of consumers, and `rk topic describe` shows offsets and sizes."""

from __future__ import annotations

import asyncio
import json
from contextlib import closing

import confluent_kafka
import pytest

from raftkafka.client import Admin, OffsetAndMetadata, TopicPartition
from tests.support.nodes.security import AUTHORIZER
from tests.support.rk import rk_async, rk_output
from tests.support.waiting import PATIENCE_S, eventually

pytestmark = pytest.mark.timeout(600)


async def causes(cluster, group="g"):
    """By partition."""
    found = {}
    for each in json.loads((await rk_async("why", "group", group, "--json", servers=cluster.bootstrap)).stdout)[
        "causes"
    ]:
        found.setdefault(each["partition"], []).append(each["cause"])
    return found


def producer_of(cluster, transactional_id=None):
    producer = confluent_kafka.Producer(
        {
            "bootstrap.servers": cluster.bootstrap,
            "transactional.id": transactional_id,
            "transaction.timeout.ms": 600_000,
        }
    )
    if transactional_id:
        producer.init_transactions(PATIENCE_S)
        producer.begin_transaction()
    return producer


def write(producer, counts):
    for partition, count in counts.items():
        for _ in range(count):
            producer.produce("t", b"x", partition=partition)
    assert not producer.flush(PATIENCE_S)


async def commit(cluster, offsets):
    async with Admin(cluster.bootstrap) as admin:
        wanted = {TopicPartition("t", partition): OffsetAndMetadata(offset) for partition, offset in offsets.items()}
        await admin.alter_consumer_group_offsets("g", wanted)


async def test_each_partition_of_a_group_without_members_has_its_causes(single):
    await single.create_topic("t", partitions=8)
    write(producer_of(single), dict.fromkeys(range(7), 5))
    aborting = producer_of(single, "aborting")
    write(aborting, {1: 3, 2: 3})
    aborting.abort_transaction(PATIENCE_S)
    payer = producer_of(single, "payer")
    write(payer, {2: 1, 3: 1})
    await commit(single, {0: 5, 1: 5, 2: 5, 3: 2, 4: 1, 5: 1})
    async with Admin(single.bootstrap) as admin:
        await admin.delete_records({TopicPartition("t", 4): 3, TopicPartition("t", 5): 5})
    assert await causes(single) == {
        None: ["lag"],
        1: ["markers"],
        2: ["transaction", "no_members"],
        3: ["no_members"],
        4: ["expired", "no_members"],
        5: ["expired"],
        6: ["no_commit", "no_members"],
    }
    told = await rk_output("why group g", single.bootstrap)
    assert "t-2: Lag 5. Consumers with read_committed wait at offset 9: the transaction of payer" in told
    assert "unread offsets 1 to 2" in told
    payer.abort_transaction(PATIENCE_S)


@pytest.mark.parametrize("protocol", ["classic", "consumer"])
async def test_the_pace_of_a_member_is_told_and_one_that_keeps_up_is_no_cause(single, protocol):
    await single.create_topic("t", partitions=4)
    producer = producer_of(single)
    write(producer, {0: 50_000, 1: 5_000, 2: 5_000})
    await commit(single, dict.fromkeys(range(4), 0))
    options = {"group.id": "g", "group.protocol": protocol, "enable.auto.commit": False}
    with closing(confluent_kafka.Consumer({"bootstrap.servers": single.bootstrap, **options})) as consumer:
        consumer.subscribe(["t"])
        assert consumer.poll(PATIENCE_S) is not None

        async def work():
            for step in range(1, 5_000):
                write(producer, {1: 20, 3: 1})
                offsets = [confluent_kafka.TopicPartition("t", each, step - 1) for each in (1, 2, 3)]
                consumer.commit(offsets=offsets, asynchronous=False)
                await asyncio.sleep(0.2)

        working = asyncio.create_task(work())
        found = await causes(single)
        working.cancel()
    assert found == {None: ["lag"], 0: ["no_progress", "hot"], 1: ["slow"], 2: ["catching_up"]}


async def test_a_partition_that_no_member_has_waits_for_a_subscription_or_a_rebalance(new_cluster):
    cluster = new_cluster(1, {"group.initial.rebalance.delay.ms": "0"})
    cluster.start()
    await cluster.ready()
    for name in ("t", "other"):
        await cluster.create_topic(name)
    write(producer_of(cluster), {0: 4})
    await commit(cluster, {0: 1})
    options = {"bootstrap.servers": cluster.bootstrap, "group.id": "g"}
    with closing(confluent_kafka.Consumer(options)) as first, closing(confluent_kafka.Consumer(options)) as second:
        first.subscribe(["other"], on_revoke=lambda *_: None)

        async def is_assigned():
            first.poll(0.1)
            return first.assignment()

        await eventually(is_assigned, "the first member has its partition")
        assert await causes(cluster) == {None: ["lag"], 0: ["unassigned"]}
        second.subscribe(["t"])  # the first member does not poll, so it holds up the rebalance

        async def waits():
            return await causes(cluster) == {None: ["lag"], 0: ["rebalance"]}

        await eventually(waits, "the partition waits for the rebalance")
        first.close()


async def test_a_silent_or_dead_leader_hides_only_its_own_partition(new_cluster):
    cluster = new_cluster(3, {"offsets.topic.num.partitions": "1"})
    cluster.start()
    await cluster.ready()
    await cluster.create_topic("t", partitions=3, replicas=1)
    write(producer_of(cluster), {0: 4, 1: 4, 2: 4})
    await commit(cluster, dict.fromkeys(range(3), 4))
    async with Admin(cluster.bootstrap) as admin:
        await admin.delete_records({TopicPartition("t", 0): 1})

    async def described():
        return json.loads(await rk_output("topic describe t --json", cluster.bootstrap))["topics"][0]

    whole = await described()
    assert [(each["start_offset"], each["end_offset"]) for each in whole["partitions"]] == [(1, 4), (0, 4), (0, 4)]
    assert whole["offsets"] == 11
    assert whole["size_bytes"] == sum(each["size_bytes"] for each in whole["partitions"]) > 0
    assert (
        f"t in total: 11 offsets, {whole['size_bytes']} bytes"
        in (await rk_async("topic", "describe", servers=cluster.bootstrap)).stderr
    )
    assert await causes(cluster) == {}

    controller = await cluster.controller()
    lost = next(each for each in whole["partitions"] if each["leader"] != controller)
    for fault in (cluster.pause, cluster.kill):
        fault(lost["leader"])
        part = await described()
        assert (part["offsets"], part["size_bytes"]) == (None, None)
        assert [each["end_offset"] for each in part["partitions"]] == [
            None if each is lost else 4 for each in whole["partitions"]
        ]

    async def has_no_leader():
        return (await cluster.topic("t")).partitions[lost["partition"]].leader_id < 0

    await eventually(has_no_leader, "the partition has no leader")
    assert await causes(cluster) == {lost["partition"]: ["no_leader"]}


async def test_a_user_who_may_only_describe_gets_offsets_and_lag(new_cluster):
    cluster = new_cluster(1, {"authorizer.class.name": AUTHORIZER, "allow.everyone.if.no.acl.found": "true"})
    cluster.start()
    await cluster.ready()
    await cluster.create_topic("t")
    write(producer_of(cluster), {0: 4})
    await commit(cluster, {0: 1})
    await rk_async("acl", "allow", "describe", "--user", "ANONYMOUS", "--topic", "t", servers=cluster.bootstrap)
    await rk_async("user", "set", "other", servers=cluster.bootstrap, stdin="a password")
    await rk_async("acl", "allow", "all", "--user", "other", "--cluster", servers=cluster.bootstrap)
    done = await rk_async("topic", "describe", "t", servers=cluster.bootstrap)
    assert done.stdout.split()[-3:] == ["0", "4", "-"]
    assert "DESCRIBE on the cluster" in done.stderr
    done = await rk_async("why", "group", "g", servers=cluster.bootstrap)
    assert "t-0: Lag 3. The group has no members" in done.stdout
    assert "TOPIC_AUTHORIZATION_FAILED" in done.stderr
