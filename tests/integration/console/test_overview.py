"""The overview, the broker pages and the partition map match the state of the cluster."""

from __future__ import annotations

import re

import pytest

from raftkafka.client import Admin
from tests.integration.console.screens import SCREENSHOTS
from tests.support.clusters import Cluster
from tests.support.console.browser import Visitor
from tests.support.waiting import eventually


async def test_the_overview_shows_the_cluster_as_it_is(visitor: Visitor) -> None:
    await visitor.cluster.tidy()
    await visitor.cluster.create_topic("overview", partitions=3, replicas=3)
    await visitor.cluster.wait_isr_full("overview")
    await visitor.open("/")
    page = visitor.page
    async with Admin(visitor.cluster.bootstrap) as admin:
        quorum = await admin.describe_quorum()
    assert await page.locator('[data-tile="Controller"] b').inner_text() == f"Node {quorum.leader_id}"
    assert f"term {quorum.term:,}," in await visitor.card("Raft").inner_text()
    assert await page.locator('[data-tile="Brokers online"] b').inner_text() == "3 / 3"
    await page.locator(".verdict", has_text="All is well").wait_for()
    for node_id in visitor.cluster.node_ids:
        assert "online" in await visitor.row("Brokers", str(node_id)).inner_text()
        role = "leader" if node_id == quorum.leader_id else "voter"
        assert role in await visitor.row("Raft", str(node_id)).inner_text()
    await visitor.screenshot("overview")


@pytest.mark.parametrize(("locale", "text"), [("en-US", "there is only one replica"), ("ko-KR", "복제본이 하나뿐")])
async def test_a_single_replica_is_shown_with_its_remedy(visitor: Visitor, locale: str, text: str) -> None:
    await visitor.cluster.tidy()
    await visitor.cluster.create_topic("lonely", partitions=2, replicas=1)
    await visitor.cluster.create_topic("strict", min_insync_replicas="3")
    await visitor.leave()
    await visitor.enter(locale=locale)
    await visitor.open("/")
    risk = visitor.page.locator(".risks li", has_text=text)
    assert "lonely" in await risk.inner_text()
    assert await risk.locator("code").inner_text() == "rk cluster replicate"
    await visitor.page.locator(".verdict.warn").wait_for()
    await visitor.screenshot("risks")
    await risk.get_by_role("link", name="at-risk").click()
    await visitor.page.get_by_role("heading", name="RaftKafkaAtRisk").wait_for()


async def test_charts_move_by_server_sent_events(visitor: Visitor) -> None:
    # The figures come from the node that serves the page, which leads one of the three partitions.
    await visitor.cluster.create_topic("charted", partitions=3)
    await visitor.open("/")
    await visitor.page.locator(".link-state.live").wait_for()
    figure = visitor.card("Throughput").locator(".legend span").first

    async def bytes_in() -> bool:
        return re.search(r"[1-9]", await figure.inner_text()) is not None

    async with visitor.cluster.load("charted", 3) as load:
        await eventually(bytes_in, "the chart of throughput shows what is written")
        await load.end()
    await visitor.card("Requests/s").locator(".legend", has_text="all APIs").wait_for()
    assert "all APIs" not in await visitor.card("Records/s").inner_text()
    canvas = visitor.card("Throughput").locator("canvas")
    assert re.search(r"in [\d.,]+ \w*B/s", await canvas.get_attribute("aria-label") or "")


async def test_a_broker_shows_its_settings_and_log_directories(visitor: Visitor) -> None:
    await visitor.open("/brokers")
    await visitor.row("Brokers", "2").click()
    await visitor.shows("/brokers/2")
    directory = str(visitor.cluster.place(2).directory)
    await visitor.row("Log directories", directory).wait_for()
    await visitor.page.get_by_label("Search settings").fill("broker.id")
    setting = visitor.row("Settings", "broker.id")
    assert "2" in await setting.inner_text()


async def test_the_partition_map_shows_leaders_and_followers(visitor: Visitor) -> None:
    await visitor.cluster.create_topic("mapped", partitions=6, replicas=2)
    await visitor.cluster.wait_isr_full("mapped")
    await visitor.open("/map?topic=mapped")
    picture = visitor.page.locator(".picture canvas")
    await picture.focus()
    described = {each.partition: each for each in (await visitor.cluster.topic("mapped")).partitions}
    words = visitor.page.locator(".picture-line")
    for broker in visitor.cluster.node_ids:
        await visitor.page.keyboard.press("Home" if broker == 1 else "ArrowDown")
        said = await words.inner_text()
        partition = described[0]
        if partition.leader_id == broker:
            expected = f"broker {broker} leads"
        elif broker in partition.replica_nodes:
            expected = f"broker {broker} follows and is in sync"
        else:
            expected = f"not on broker {broker}"
        assert f"mapped-0: {expected}" in said
    for number, partition in described.items():
        leads = visitor.row("As a list", f"mapped-{number}").locator(".replica.leads")
        assert await leads.inner_text() == str(partition.leader_id)
    await visitor.screenshot("map")


async def test_a_broker_that_is_away_is_seen_at_once(visitor: Visitor) -> None:
    await visitor.cluster.tidy()
    await visitor.cluster.create_topic("bereft", partitions=3, replicas=3)
    await visitor.cluster.wait_isr_full("bereft")
    await visitor.open("/")
    visitor.cluster.kill(3)
    try:
        await visitor.page.locator(".verdict.warn").wait_for()
        await visitor.row("Brokers", "3").locator(".pill.warn, .pill.bad").wait_for()
        await visitor.screenshot("broker-away")
    finally:
        visitor.cluster.start(3)
        await visitor.cluster.ready(3)
    await visitor.page.locator(".verdict", has_text="All is well").wait_for()


async def test_a_drained_broker_and_then_two_dead_ones_are_shown_as_such(browser, tmp_path) -> None:
    cluster = Cluster(tmp_path, 3, {})
    visitor = Visitor(browser, cluster, SCREENSHOTS / "outage")
    try:
        cluster.start()
        await cluster.ready()
        await cluster.create_topic("t", partitions=6, replicas=2)
        await visitor.enter()
        page = visitor.page
        async with Admin(cluster.bootstrap) as admin:
            await admin.drain_brokers([3])
        await visitor.open("/brokers/3")
        await page.locator(".head .pill", has_text="draining").wait_for()
        await page.locator('[data-tile="Replicas"] b').get_by_text("0", exact=True).wait_for()
        await visitor.open("/timeline")
        await visitor.card("Events around this moment").get_by_text("broker 3 was drained").first.wait_for()
        await visitor.open("/")
        await visitor.row("Brokers", "3").get_by_text("draining").wait_for()

        await cluster.wait_isr_full("t")
        lost = sum(each.leader_id == 2 for each in (await cluster.topic("t")).partitions)
        cluster.kill(2, 3)
        await page.locator(".verdict.bad", has_text="Brokers 2 and 3 are unavailable.").wait_for()
        await page.locator(".risks li", has_text="has no controller").get_by_role("link", name="no-quorum").wait_for()
        await page.locator(".risks li", has_text="no leader").get_by_text(f"{lost} partition").wait_for()
        tiles = ("Brokers online", "Controller", "Without leader", "Under-replicated")
        assert [await page.locator(f'[data-tile="{each}"] b').inner_text() for each in tiles] == [
            "1 / 3",
            "\N{EN DASH}",
            str(lost),
            "6",
        ]
        for node_id in "23":
            assert "offline" in await visitor.row("Brokers", node_id).inner_text()
        await visitor.screenshot("two-down")
        await visitor.open("/map")
        await page.get_by_text("These are the last leaders").wait_for()
        await visitor.open("/brokers/2")
        await page.get_by_text("Unknown: the broker does not answer.").wait_for()
        visitor.assert_no_complaints()
    finally:
        await visitor.leave()
        cluster.close()


async def test_a_bad_address_is_answered_in_plain_words(visitor: Visitor) -> None:
    for path, words in (
        ("/map?only=zzz&from=5000&skip=x", "There is no filter “zzz”"),
        ("/timeline?at=-1.5", "“-1.5” is not a time"),
        ("/brokers/abc", "There is no broker abc."),
    ):
        await visitor.open(path)
        await visitor.page.get_by_text(words).wait_for()


async def test_a_user_without_rights_on_the_cluster_pages_through_her_groups(visitor: Visitor) -> None:
    async def groups(route) -> None:
        first = 100 if "offset=100" in route.request.url else 0
        rows = [{"id": f"g{each}", "state": "Empty", "total_lag": None} for each in range(first, min(first + 100, 101))]
        await route.fulfill(json={"total": 101, "complete": True, "groups": rows})

    denied = {"error": {"code": "CLUSTER_AUTHORIZATION_FAILED", "message": ""}}
    visitor.expected_statuses.add(403)
    await visitor.page.route("**/api/v1/cluster?*", lambda route: route.fulfill(status=403, json=denied))
    await visitor.page.route("**/api/v1/groups?*", groups)
    await visitor.open("/")
    await visitor.card("Consumer groups").get_by_role("button", name="Next").click()
    await visitor.row("Consumer groups", "g100").wait_for()
    await visitor.page.reload()
    await visitor.card("Consumer groups").get_by_text("101 to 101 of 101").wait_for()
