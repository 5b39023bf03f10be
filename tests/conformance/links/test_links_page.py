"""The console's page Links with Apache Kafka as the source, at which the link logs in."""

from __future__ import annotations

import asyncio

import pytest

from tests.support.apache_kafka.java import MISSING
from tests.support.apache_kafka.link_sources import PASSWORD, login
from tests.support.chromium import visiting
from tests.support.links.commands import LinkCommand
from tests.support.links.observer import Observer
from tests.support.waiting import eventually

pytestmark = [pytest.mark.long, pytest.mark.skipif(MISSING is not None, reason=str(MISSING)), pytest.mark.timeout(300)]


async def test_a_link_from_kafka_is_shown_paused_and_resumed(kafka44, new_cluster, tmp_path):
    source, cluster = Observer(kafka44.bootstrap), new_cluster(1, {})
    cluster.start()
    for topic in ("orders", "doomed"):
        source.create(topic)
        source.write(topic, "abc")
    await cluster.ready()
    await asyncio.to_thread(LinkCommand(cluster.bootstrap), "create", "old", *login(kafka44, "root"))

    async def has_orders(count: int) -> bool:
        return len((await cluster.read_all("orders"))[0]) == count

    async with visiting(cluster, tmp_path) as visitor:
        page = visitor.page
        await visitor.open("/links")
        await visitor.row("Links", "old").get_by_text("The link follows its source.").wait_for()
        await page.get_by_role("link", name="old", exact=True).click()
        await visitor.row("Topics", "orders").get_by_text("copying").wait_for()
        await visitor.card("Settings").get_by_text("SASL_SSL").wait_for()
        await eventually(lambda: has_orders(3), "the records are copied")

        await visitor.button("Pause").click()
        await page.get_by_text("The link is paused").wait_for()
        source.write("orders", "de")
        await visitor.button("Resume").click()
        await eventually(lambda: has_orders(5), "the later records are copied")
        await page.locator('[data-tile="Lag"] b').get_by_text("0", exact=True).wait_for()

        source.delete("doomed")
        await page.locator(".problem", has_text="doomed").wait_for()
        await visitor.screenshot("link")
        assert PASSWORD not in await (await page.request.get(f"{visitor.url}api/v1/links/old")).text()
