"""`rk`, the HTTP API and the metrics report the same risks, and the remedies mend them."""

from __future__ import annotations

import asyncio
import json
import re
from urllib.request import urlopen

import pytest

from raftkafka.client import Admin, Producer, TopicPartition
from raftkafka.model.features import SUPPORTED
from raftkafka.model.topics import INTERNAL_TOPICS, TRANSACTIONS_TOPIC
from raftkafka.operations.local.growth import _grow
from raftkafka.operations.local.layout import HOST
from tests.support.rk import rk_async, rk_output
from tests.support.waiting import eventually

pytestmark = pytest.mark.timeout(240)


async def all_report(cluster, *kinds, killed=None):
    def get(node_id, path):
        with urlopen(f"http://{HOST}:{cluster.place(node_id).ports.http}{path}", timeout=60) as response:
            return response.read().decode()

    async def agree():
        # The others still name a controller that has just been killed.
        if (controller := await cluster.controller()) == killed:
            return False
        metrics = await asyncio.to_thread(get, controller, "/metrics")
        counts = re.findall(r'^raftkafka_cluster_risks\{kind="(\w+)".* (\S+)$', metrics, re.MULTILINE)
        if not counts or [kind for kind, count in counts for _ in range(int(float(count)))] != list(kinds):
            return False
        status = json.loads(await rk_output("cluster status --json", cluster.bootstrap))
        page = json.loads(await asyncio.to_thread(get, 1, "/api/v1/cluster"))
        same = status["risks"] == page["risks"] and status["healthy"] == page["healthy"] == (not kinds)
        return same and [each["kind"] for each in status["risks"]] == list(kinds)

    await eventually(agree, f"all three report {kinds}")


async def use_internal_topics(cluster):
    async with Producer(cluster.bootstrap, transactional_id="payer") as producer, Admin(cluster.bootstrap) as admin:
        await producer.init_transactions()
        await admin.alter_consumer_group_offsets("billing", {TopicPartition("orders", 0): 0})


async def test_a_single_replica_is_reported_until_its_remedy_has_run(shared_cluster):
    await shared_cluster.create_topic("lonely", replicas=1)
    await all_report(shared_cluster, "single_replica")
    assert "Added replicas to lonely." in await rk_output("cluster replicate", shared_cluster.bootstrap)
    await all_report(shared_cluster)


@pytest.mark.parametrize("line", ["replicate --dry-run", "upgrade", "elect-leaders"])
async def test_a_remedy_can_log_in_as_a_node(shared_cluster, line):
    await rk_async("cluster", *line.split(), "--server-properties", shared_cluster.place(1).properties)


async def test_an_upgrade_needs_no_level(shared_single):
    assert f"feature level {SUPPORTED.highest}" in await rk_output("cluster upgrade", shared_single.bootstrap)


@pytest.mark.release
async def test_may_stop_tells_lasting_risks_from_passing_ones(cluster):
    await cluster.create_topic("orders")
    await cluster.create_topic("lonely", partitions=3, replicas=1)
    assert "1 partition of lonely" in await rk_output("cluster may-stop 1 --wait 60", cluster.bootstrap, 4)
    await rk_output("cluster may-stop 7", cluster.bootstrap, 1)
    await rk_output("cluster replicate missing", cluster.bootstrap, 1)
    await rk_output("cluster replicate lonely", cluster.bootstrap)
    cluster.kill(3)
    await all_report(cluster, "missing_vote", "at_min_isr", "node_down", killed=3)
    assert "Start node 3, unless a restart is under way." in await rk_output("cluster may-stop 1", cluster.bootstrap, 3)
    await rk_output("cluster may-stop 3", cluster.bootstrap)
    cluster.start(3)
    await rk_output("cluster may-stop 1 --wait 60", cluster.bootstrap)


@pytest.mark.release
@pytest.mark.parametrize(("created", "way"), [("before", "add-voter"), ("after", "add-voter"), ("before", "rk up")])
async def test_a_grown_cluster_protects_its_internal_topics(new_cluster, created, way):
    cluster = new_cluster(3, {"offsets.topic.num.partitions": "2", "transaction.state.log.num.partitions": "2"})
    raft = {each.node_id: f"{HOST}:{each.ports.raft}" for each in cluster.places}
    for node_id, address in raft.items():
        settings = {"controller.quorum.voters": f"1@{raft[1]}", "controller.listener": f"CONTROLLER://{address}"}
        cluster.configure(node_id, settings)
    cluster.start(1)
    await cluster.ready(1)
    if created == "before":
        async with Producer(cluster.place(1).address, transactional_id="payer") as producer:
            await producer.init_transactions()
        async with Admin(cluster.place(1).address) as admin:
            await admin.list_consumer_group_offsets("billing")
    cluster.start(2, 3)
    await cluster.ready()
    await cluster.create_topic("orders")
    if way == "rk up":
        await _grow(cluster.places, {})
    else:
        for node_id in (2, 3):
            await rk_output(f"cluster add-voter {node_id} {raft[node_id]}", cluster.bootstrap)
        if created == "before":
            await all_report(cluster, "single_replica", "single_replica")
            await rk_output("cluster replicate", cluster.bootstrap)
    await all_report(cluster)
    await use_internal_topics(cluster)
    async with Admin(cluster.bootstrap) as admin:
        assert (await admin.survey()).min_insync_replicas[TRANSACTIONS_TOPIC] == 2
    for name in INTERNAL_TOPICS:
        assert {len(each.isr_nodes) for each in (await cluster.wait_isr_full(name)).partitions} == {3}
    cluster.kill(1)
    await use_internal_topics(cluster)


async def test_a_single_node_gets_one_line_and_scripts_still_get_its_risks(shared_single):
    await shared_single.create_topic("alone", replicas=1)
    text = await rk_output("cluster status", shared_single.bootstrap)
    assert (text.count("single node: "), "at risk" in text) == (1, False)
    status = json.loads(await rk_output("cluster status --json", shared_single.bootstrap))
    assert not status["healthy"]
    assert {"too_few_voters", "single_replica"} <= {each["kind"] for each in status["risks"]}
    assert "lower" not in (await rk_output("cluster may-stop 1", shared_single.bootstrap, 4)).lower()
