"""The console shows a real link with its lag and problems, pauses and resumes it, and marks its topics as read-only."""

from __future__ import annotations

import pytest_asyncio

from raftkafka.client import Admin
from raftkafka.model.api.links import LinkState
from tests.integration.console.screens import PHONE, SCREENSHOTS
from tests.support.clusters import Cluster
from tests.support.console.browser import PATIENCE_MS, Visitor
from tests.support.links.linked import LINK, caught_up, link_to, stop_topic, throttle, write
from tests.support.nodes.fixtures import assert_no_traceback


@pytest_asyncio.fixture(loop_scope="session")
async def linked(browser, tmp_path, request):
    """A user of a cluster that follows another one, and that source."""
    source, cluster = Cluster(tmp_path / "source", 1, {}), Cluster(tmp_path / "cluster", 1, {})
    visitor = Visitor(browser, cluster, SCREENSHOTS / request.node.name)
    try:
        cluster.start()
        await cluster.ready()
        await link_to(source, cluster, ["clicks", "orders", "payments"])
        await visitor.enter()
        yield visitor, source
        visitor.assert_no_complaints()
    finally:
        await visitor.leave()
        source.close()
        cluster.close()
    assert_no_traceback([cluster])


async def state(visitor: Visitor) -> LinkState:
    async with Admin(visitor.cluster.bootstrap) as admin:
        return (await admin.describe_links(LINK))[0].state


async def test_a_cluster_without_links_says_how_to_create_one(visitor: Visitor) -> None:
    await visitor.open("/links")
    await visitor.page.get_by_text("Create one with rk link create").wait_for()


async def test_a_link_is_paused_and_resumed_and_its_topic_is_read_only_until_promoted(linked) -> None:
    visitor, source = linked
    page = visitor.page
    await visitor.open("/links")
    await visitor.row("Links", LINK).get_by_text("The link follows its source.").wait_for()
    await visitor.screenshot("links")
    await page.get_by_role("link", name=LINK, exact=True).click()

    async def of_another_link(route) -> None:
        await route.continue_(post_data={**route.request.post_data_json, "fingerprint": "other"})

    visitor.expected_statuses.add(409)
    await page.route("**/pause", of_another_link, times=1)
    await visitor.button("Pause").click()
    await visitor.says("has changed since it was shown")
    assert await state(visitor) is LinkState.ACTIVE
    await visitor.button("Pause").click()
    await page.get_by_text("The link is paused").wait_for()
    assert await state(visitor) is LinkState.PAUSED
    await write(source, "orders", 5)
    await visitor.button("Resume").click()
    await visitor.button("Pause").wait_for()
    await caught_up(source, visitor.cluster, "orders")

    await page.get_by_role("link", name="orders", exact=True).click()
    notice = page.get_by_text("This topic is read-only")
    await notice.get_by_role("link", name=f"Show link {LINK}").wait_for()
    assert await page.locator("[data-key='n']").is_disabled()
    await visitor.screenshot("read-only")
    await visitor.button("Purge").click()
    await page.locator("dialog", has_text="A mirrored topic cannot be purged").wait_for()
    await page.keyboard.press("Escape")
    async with Admin(visitor.cluster.bootstrap) as admin:
        await admin.promote_link(LINK, quiet_ms=0)
    await notice.wait_for(state="detached")
    assert await page.locator("[data-key='n']").is_enabled()
    await visitor.open(f"/links/{LINK}")
    await page.get_by_text("The link is promoted").wait_for()
    assert not await visitor.button("Pause").is_visible()
    await visitor.screenshot("promoted")


async def test_lag_a_stopped_topic_and_a_silent_source_are_shown(linked) -> None:
    visitor, source = linked
    page = visitor.page
    await visitor.open(f"/links/{LINK}")
    await throttle(visitor.cluster, 1_000)
    await write(source, "clicks", 5_000, size=1_000)
    await page.locator("[data-tile='Lag']", has_text=",").wait_for()  # a thousand or more
    await visitor.screenshot("lag")
    source.kill(1)
    await page.get_by_text("The source has not answered for").wait_for(timeout=2 * PATIENCE_MS)
    await visitor.screenshot("silent")
    source.start()
    await source.ready()

    await stop_topic(source, visitor.cluster, "payments")
    await page.get_by_text("1 topic is stopped.").wait_for()
    await page.locator(".problem", has_text="payments").wait_for()
    await visitor.button("Retry stopped topics").wait_for()
    stopped, other = [await visitor.row("Topics", each).bounding_box() for each in ("payments", "clicks")]
    assert stopped["y"] < other["y"]
    await visitor.screenshot("stopped")
    await visitor.button("Retry stopped topics").click()
    await visitor.row("Result", "payments").wait_for()
    await page.keyboard.press("Escape")
    await page.get_by_role("searchbox").fill("ORD")
    await visitor.row("Topics", "payments").wait_for(state="detached")
    await visitor.row("Topics", "orders").wait_for()

    await visitor.enter(viewport=PHONE, locale="ko-KR", color_scheme="dark")
    await visitor.open(f"/links/{LINK}")
    assert not await visitor.scrolls_sideways()
    await visitor.screenshot("phone")
