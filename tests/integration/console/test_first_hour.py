"""What a newcomer meets on one node: the calm line, a topic's messages and retention, purging, quotas and runbooks."""

from __future__ import annotations

import re

import pytest
import pytest_asyncio

from raftkafka.client import Admin, Producer
from raftkafka.model.api.quotas import QuotaAlteration, QuotaEntityPart, QuotaOperation
from raftkafka.model.api.topics import NewTopic
from tests.integration.console.screens import SCREENSHOTS
from tests.support.clusters import Cluster
from tests.support.console.browser import Visitor
from tests.support.nodes.fixtures import assert_no_traceback
from tests.support.paths import ROOT

LAPTOP = {"width": 1366, "height": 768}


@pytest_asyncio.fixture(scope="module", loop_scope="session")
async def single(tmp_path_factory):
    cluster = Cluster(tmp_path_factory.mktemp("single") / "cluster", 1, {})
    try:
        cluster.start()
        await cluster.ready()
        yield cluster
    finally:
        cluster.close()
    assert_no_traceback([cluster])


@pytest_asyncio.fixture(loop_scope="session")
async def newcomer(browser, single, request):
    visitor = Visitor(browser, single, SCREENSHOTS / request.node.name)
    try:
        await visitor.enter(viewport=LAPTOP, timezone_id="America/St_Johns")
        yield visitor
        visitor.assert_no_complaints()
    finally:
        await visitor.leave()


async def open_topic(visitor, name, configs, **record):
    """Create a topic with one record, and open its page."""
    async with Admin(visitor.cluster.bootstrap) as admin:
        await admin.create_topics([NewTopic(name=name, num_partitions=1, configs=tuple(configs.items()))])
    async with Producer(visitor.cluster.bootstrap) as producer:
        await producer.send_and_wait(name, b"two books", key=b"order", **record)
    await visitor.open(f"/topics/{name}")
    await visitor.row("Messages", "0-0").get_by_text("two books").wait_for()


@pytest.mark.long
async def test_a_single_node_takes_the_proposed_topic_and_gets_one_calm_line(newcomer):
    await newcomer.open("/topics")
    await newcomer.button("Create topic").click()
    await newcomer.fill("Name", "first")
    await newcomer.dialog_button("Create").click()
    await newcomer.shows("/topics/first")
    await newcomer.open("/topics?search=first")
    await newcomer.row("Topics", "first").locator(".pill:not(.warn)", has_text="one replica").wait_for()
    await newcomer.open("/")
    assert "A single node" in await newcomer.page.locator(".verdict.calm").inner_text()
    assert await newcomer.page.locator(".risks li", has_text="If node").count() == 0


@pytest.mark.parametrize(
    ("name", "configs", "tiles"),
    [
        ("week", {"retention.ms": "604800000"}, {"Retention": "7 days"}),
        ("sized", {"retention.ms": "-1", "retention.bytes": "1073741824"}, {"Retention": "unlimited", "Limit per partition": "1 GiB"}),
        ("keyed", {"cleanup.policy": "compact", "retention.bytes": "1073741824"}, {"Retention": "compacted"}),
        ("both", {"cleanup.policy": "compact,delete", "retention.ms": "5400000"}, {"Retention, compacted": "1.5 hours"}),
    ],
)  # fmt: skip
async def test_a_topic_opens_with_its_messages_and_its_retention(newcomer, name, configs, tiles):
    await open_topic(newcomer, name, configs)
    shown = await newcomer.page.locator("a.tile[href$='tab=configs']").evaluate_all(
        "tiles => Object.fromEntries(tiles.map(each => [each.dataset.tile, each.firstChild.textContent]))"
    )
    assert shown == tiles


async def test_the_value_gets_the_room_and_dates_are_iso(newcomer):
    await open_topic(newcomer, "dated", {"retention.ms": "-1"}, timestamp_ms=1_772_370_309_020)
    row = newcomer.row("Messages", "0-0")
    assert "2026-03-01 09:35:09.020" in await row.inner_text()
    grid = newcomer.page.get_by_role("grid", name="Messages")
    assert not await grid.evaluate("grid => grid.scrollWidth > grid.clientWidth")
    value = await grid.get_by_role("columnheader", name="Value").bounding_box()
    assert value["width"] > 0.5 * (await grid.bounding_box())["width"]
    assert await grid.locator(".cell").evaluate_all(_CUT_OFF) == []
    await row.click()
    await newcomer.page.locator("dialog", has_text="2026-03-01T09:35:09.020-03:30").wait_for()


async def test_a_search_on_a_topics_page_survives_another_tab_and_a_reload(newcomer):
    await open_topic(newcomer, "searched", {})
    await newcomer.fill("Search for", "lamp")
    await newcomer.button("Read").click()
    await newcomer.page.get_by_role("tab", name="Partitions").click()
    await newcomer.page.reload()
    await newcomer.page.get_by_role("tab", name="Messages").click()
    await newcomer.page.get_by_text("0 messages, 1 scanned").wait_for()


@pytest.mark.long
async def test_a_topic_is_purged_only_when_its_name_is_typed(newcomer):
    await open_topic(newcomer, "emptied", {})
    await newcomer.button("Purge").click()
    assert await newcomer.dialog_button("Purge").is_disabled()
    await newcomer.page.locator("#typed-name").fill("emptied")
    await newcomer.dialog_button("Purge").click()
    await newcomer.row("Messages", "0-0").wait_for(state="detached")
    await newcomer.page.locator('[data-tile="Records"] b', has_text=re.compile("^0$")).wait_for()

    await open_topic(newcomer, "compacted", {"cleanup.policy": "compact"})
    await newcomer.button("Purge").click()
    await newcomer.page.locator("dialog", has_text="A compacted topic cannot be purged").wait_for()
    assert await newcomer.page.locator("#typed-name").count() == 0


async def test_quotas_are_listed_with_their_units(newcomer):
    entity = (QuotaEntityPart(entity_type="client-id"), QuotaEntityPart(entity_type="user", entity_name="reports"))
    rate = QuotaOperation(key="consumer_byte_rate", value=5 << 20)
    async with Admin(newcomer.cluster.bootstrap) as admin:
        await admin.alter_client_quotas([QuotaAlteration(entity=entity, operations=(rate,))])
    await newcomer.open("/quotas")
    cells = newcomer.page.get_by_role("gridcell")
    await cells.first.wait_for()
    assert (await cells.all_inner_texts())[:5] == ["reports", "default", "\N{EN DASH}", "\N{EN DASH}", "5 MiB/s"]


async def test_every_runbook_is_shown_whole_and_without_markup(newcomer):
    article = newcomer.page.locator("article")
    for path in sorted((ROOT / "ops" / "runbooks").glob("*.md")):
        await newcomer.open(f"/runbooks/{path.stem}")
        source = re.sub(
            r"<!--.*?-->|\]\([^)\s]+\)|^ *```\w*|^ *\d+\. ", " ", path.read_text(), flags=re.DOTALL | re.MULTILINE
        )
        shown = set(re.findall(r"\w+", await newcomer.page.inner_text("main")))
        assert set(re.findall(r"\w+", source.partition("\n")[2])) <= shown, path.name
        prose = await article.evaluate(_WITHOUT_CODE)
        assert re.findall(r"`|\*\*|\]\(|<!--|\|", prose) == [], path.name
    await newcomer.open("/runbooks/disk-hangs")
    await article.get_by_role("link", name="shell variables").click()
    await newcomer.page.wait_for_function("() => scrollY > 0 && document.querySelector('[data-section=variables]')")
    newcomer.expected_statuses = {404}
    await newcomer.open("/runbooks/nothing")
    await newcomer.page.get_by_text("This node has no runbook nothing.").wait_for()


_CUT_OFF = """cells => cells.filter((cell) => {
  const before = cell.getBoundingClientRect().width;
  cell.style.width = "max-content";
  return cell.getBoundingClientRect().width > before;
}).map((cell) => cell.textContent)"""
_WITHOUT_CODE = """article => {
  for (const each of article.querySelectorAll("pre, code")) each.remove();
  return article.textContent;
}"""
