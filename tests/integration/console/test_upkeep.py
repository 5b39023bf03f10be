"""Draining, balancing and removing brokers in the console."""

from __future__ import annotations

import re

import pytest_asyncio

from raftkafka.client import Admin, Producer
from tests.integration.console.screens import SCREENSHOTS
from tests.support.clusters import Cluster
from tests.support.console.browser import Visitor
from tests.support.nodes.fixtures import assert_no_traceback
from tests.support.waiting import eventually

GOALS = "Goals of the controller"


@pytest_asyncio.fixture(loop_scope="session")
async def operator(browser, tmp_path):
    """A visitor with a cluster that may lose a node."""
    cluster = Cluster(tmp_path / "cluster", 3, {})
    visitor = Visitor(browser, cluster, SCREENSHOTS / "upkeep")
    try:
        cluster.start()
        await cluster.ready()
        await visitor.enter()
        yield visitor
        visitor.assert_no_complaints()
    finally:
        await visitor.leave()
        cluster.close()
    assert_no_traceback([cluster])


async def plan(visitor, action, *brokers, limit=""):
    await visitor.page.get_by_label("Goal", exact=True).select_option(action)
    for each in brokers:
        await visitor.page.locator(f'.pick [data-value="{each}"]').check()
    await visitor.fill("Limit, MiB per second per broker", limit)
    await visitor.button("Show the plan").click()


async def test_a_broker_is_drained_gets_its_share_again_and_is_removed(operator):
    page, cluster = operator.page, operator.cluster
    await cluster.create_topic("orders", partitions=6, replicas=2)
    async with Producer(cluster.bootstrap) as producer:
        for number in range(60):
            await producer.send_and_wait("orders", bytes(300_000), partition=number % 6)

    async def held():
        return sum(3 in each.replica_nodes for each in (await cluster.topic("orders")).partitions)

    await operator.open("/upkeep")
    await plan(operator, "drain", 3, limit="0")
    await page.get_by_text("must be a number above 0.").wait_for()
    await plan(operator, "drain", 3, limit="0.01")
    await page.reload()
    await operator.button("Show the plan").click()
    await page.get_by_text("limit 10.2 KiB/s per broker").wait_for()
    operator.expected_statuses.add(409)
    await cluster.create_topic("late", replicas=2)
    await operator.button("Run").click()
    await page.get_by_text("The cluster has changed, so nothing was started.").wait_for()
    async with Admin(cluster.bootstrap) as admin:
        assert not (await admin.describe_upkeep()).draining
        await admin.delete_topics(["late"])
    await plan(operator, "drain", 3, limit="0.01")
    assert "4 → 0" in await operator.row("Brokers before and after", "3").inner_text()
    await operator.screenshot("plan")
    await operator.button("Run").click()
    await operator.row(GOALS, "draining-3").get_by_text("Draining broker 3").wait_for()
    await page.locator('[data-tile="Partitions moving"]').wait_for()
    await operator.screenshot("progress")
    await plan(operator, "drain", 3, limit="1000")
    await operator.button("Run").click()
    await page.get_by_text("Broker 3 is drained").wait_for()
    assert await held() == 0

    await operator.open("/reassign")
    drained = page.get_by_role("checkbox", name=re.compile(r"^3 .* draining$"))
    assert not await drained.is_checked()
    await operator.open("/upkeep")

    await operator.row(GOALS, "draining-3").get_by_role("button").click()
    await operator.says("A balance refills broker 3.")
    await page.get_by_text("The controller has no goal.").wait_for()
    await plan(operator, "balance")
    assert "0 → 4" in await operator.row("Brokers before and after", "3").inner_text()
    await page.get_by_text("Broker 3 is empty, and this balance fills it.").wait_for()
    await operator.button("Run").click()
    async with Admin(cluster.bootstrap) as admin:

        async def is_balanced():
            return await held() == 4 and not (await admin.describe_upkeep()).balancing

        await eventually(is_balanced, "broker 3 has its share")
        await plan(operator, "balance")
        await page.get_by_text("The cluster is balanced.").wait_for()

        await plan(operator, "remove", 3)
        await page.get_by_text("The number of Raft voters falls from 3 to 2.").wait_for()
        await operator.button("Run").click()
        await page.fill("#typed-name", "3")
        await operator.screenshot("removal")
        await operator.dialog_button("Remove brokers").click()
        await page.locator('.pick [data-value="3"]').wait_for(state="detached")
        assert await held() == 0
