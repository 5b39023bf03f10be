"""The timeline shows the history in the metadata log: which broker led each partition, when, and why."""

from __future__ import annotations

from raftkafka.client import Admin, ElectionType, TopicPartition
from tests.integration.console.placements import place, reorder
from tests.support.console.browser import Visitor
from tests.support.waiting import eventually


async def leader_shown(visitor: Visitor) -> str:
    return await visitor.row("Leaders at this moment", "timed-0").locator(".cell").nth(2).inner_text()


async def test_the_slider_shows_an_earlier_leader_and_why(visitor: Visitor) -> None:
    await visitor.cluster.create_topic("timed", replicas=2)
    await place(visitor, "timed", [1, 2])
    await reorder(visitor, "timed", 2, 1)
    async with Admin(visitor.cluster.bootstrap) as admin:
        await admin.elect_leaders(ElectionType.PREFERRED, [TopicPartition("timed", 0)])
    await visitor.open("/timeline?topic=timed")

    async def shows(leader: str) -> bool:
        return await leader_shown(visitor) == leader

    await eventually(lambda: shows("2"), "the present leader")
    await visitor.screenshot("timeline")
    slider = visitor.page.get_by_role("slider")
    await slider.focus()

    events = (await visitor.page.evaluate("fetch('api/v1/timeline?topic=timed').then((answer) => answer.json())"))[
        "events"
    ]
    earlier = max(each["time_ms"] for each in events if each["leader"] == 1)
    for _ in events:  # each key press moves one event to the left
        await slider.press("ArrowLeft")
        if f"at={earlier}" in await visitor.page.evaluate("location.hash"):
            break
    await eventually(lambda: shows("1"), "an earlier moment has the earlier leader")
    assert "timed-0" in await visitor.card("Events around this moment").inner_text()
    moment = await visitor.page.locator(".moment").inner_text()
    await visitor.page.reload()
    await visitor.page.locator(".moment", has_text=moment).wait_for()
    await visitor.open("/brokers")
    await visitor.page.go_back()
    await visitor.page.locator(".moment", has_text=moment).wait_for()
    assert await shows("1")
    await visitor.open("/brokers")
    await visitor.open(f"/timeline?topic=timed&at={moment}")
    assert await visitor.page.locator(".moment").inner_text() == moment
    await visitor.button("Now").click()
    await eventually(lambda: shows("2"), "the present again")


async def test_a_partition_says_why_a_leader_changed(visitor: Visitor) -> None:
    await visitor.cluster.create_topic("reasoned", replicas=2)
    await place(visitor, "reasoned", [1, 2])
    await reorder(visitor, "reasoned", 2, 1)
    async with Admin(visitor.cluster.bootstrap) as admin:
        await admin.elect_leaders(ElectionType.PREFERRED, [TopicPartition("reasoned", 0)])
    await visitor.open("/topics/reasoned?tab=partitions")
    await visitor.row("Partitions", "0").get_by_role("button").click()
    story = visitor.page.locator("dialog .story")
    await story.wait_for()
    assert "preferred" in (await story.inner_text()).lower()


async def test_a_broker_that_fails_is_one_event_and_the_banner_names_it(visitor: Visitor) -> None:
    partitions = 5
    await visitor.cluster.create_topic("struck", partitions=partitions, replicas=3)
    await visitor.cluster.wait_isr_full("struck")
    visitor.cluster.kill(3)
    try:
        await visitor.open("/")
        await visitor.page.locator(".verdict", has_text="Broker 3 is unavailable.").wait_for()
        await visitor.open("/timeline?topic=struck")
        newest = visitor.card("Events around this moment").locator("li").first
        await newest.get_by_text("broker 3 was fenced").wait_for()
        assert f"{partitions} partitions" in await newest.inner_text()
        told = await visitor.card("Events around this moment").inner_text()
        assert told.count("broker 3 was fenced") == 1
        await visitor.screenshot("broker-failed")
    finally:
        visitor.cluster.start(3)
        await visitor.cluster.ready(3)
        await visitor.cluster.wait_isr_full("struck")
    await visitor.card("Events around this moment").get_by_text("broker 3 came back").first.wait_for()
    async with Admin(visitor.cluster.bootstrap) as admin:
        await admin.delete_topics(["struck"])
    await newest.get_by_text("the topic was deleted").wait_for()


async def test_each_of_1050_partitions_is_found_on_the_timeline_and_the_map(visitor: Visitor) -> None:
    page = visitor.page
    await visitor.cluster.create_topic("wide", partitions=1_050, replicas=1)
    try:
        for path, name in (("/timeline", "Leaders at this moment"), ("/map", "As a list")):
            await visitor.open(f"{path}?topic=wide&skip=1000")
            await visitor.card(name).get_by_text("1,001 to 1,050 of 1,050").wait_for()
            await visitor.row(name, "wide-1000").wait_for()
            await visitor.screenshot(path[1:])
            await page.get_by_role("searchbox").fill("WIDE-1049")
            await visitor.row(name, "wide-1049").wait_for()
            await visitor.card(name).get_by_text("1 in all").wait_for()
        await visitor.row("As a list", "wide-1049").get_by_role("button").click()
        await page.locator("dialog", has_text="wide-1049 is led by").wait_for()
        await page.keyboard.press("Escape")
        await page.get_by_role("searchbox").fill("wide")
        picture = page.get_by_role("navigation", name="Paging of Brokers")
        await picture.get_by_role("button", name="Next").click()
        await picture.get_by_text("1,001 to 1,050 of 1,050").wait_for()
        await page.reload()
        await picture.get_by_text("1,001 to 1,050 of 1,050").wait_for()
    finally:
        async with Admin(visitor.cluster.bootstrap) as admin:
            await admin.delete_topics(["wide"])
