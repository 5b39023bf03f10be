"""Topics are created, configured, expanded and deleted in the console; a client checks the result."""

from __future__ import annotations

import pytest

from raftkafka.client import Admin, ApiError, ConfigResource, TopicPartition
from raftkafka.model.api.configs import AlterableConfig, ResourceType
from raftkafka.model.api.partitions import NewPartitions
from tests.support.console.browser import Visitor
from tests.support.waiting import eventually


async def config_of(visitor: Visitor, topic: str, name: str) -> str | None:
    async with Admin(visitor.cluster.bootstrap) as admin:
        [configs] = (await admin.describe_configs([ConfigResource(ResourceType.TOPIC, topic)])).values()
    return next(each.value for each in configs if each.name == name)


@pytest.mark.long
async def test_a_topic_is_created_with_its_settings(visitor: Visitor) -> None:
    await visitor.open("/topics")
    await visitor.button("Create topic").click()
    await visitor.fill("Name", "made-here")
    await visitor.fill("Partitions", "4")
    await visitor.fill("Replication", "2")
    await visitor.fill("Settings", "retention.ms=123456789\ncleanup.policy=compact")
    await visitor.dialog_button("Validate only").click()
    await visitor.says("The topic can be created")
    async with Admin(visitor.cluster.bootstrap) as admin:
        assert "made-here" not in await admin.list_topics()
    await visitor.dialog_button("Create").click()
    await visitor.shows("/topics/made-here")
    topic = await visitor.cluster.has_leaders("made-here")
    assert [len(each.replica_nodes) for each in topic.partitions] == [2] * 4
    await visitor.cluster._replicas_have_logs("made-here")
    assert await config_of(visitor, "made-here", "retention.ms") == "123456789"
    assert await config_of(visitor, "made-here", "cleanup.policy") == "compact"
    await visitor.screenshot("topic")


async def test_what_the_cluster_refuses_is_one_clear_line(visitor: Visitor) -> None:
    await visitor.cluster.create_topic("taken")
    visitor.expected_statuses = {400, 404, 409}
    await visitor.open("/topics")
    await visitor.button("Create topic").click()
    await visitor.fill("Name", "taken")
    await visitor.dialog_button("Create").click()
    problem = visitor.page.locator("dialog .problem")
    await problem.wait_for()
    assert "TOPIC_ALREADY_EXISTS" in await problem.inner_text()
    await visitor.page.keyboard.press("Escape")
    await visitor.open("/topics/no-such-topic")
    await visitor.page.locator(".problem", has_text="UNKNOWN_TOPIC_OR_PARTITION").wait_for()


async def test_a_setting_is_changed_and_goes_back_to_its_default(visitor: Visitor) -> None:
    await visitor.cluster.create_topic("configured")
    default = await config_of(visitor, "configured", "retention.ms")
    await visitor.open("/topics/configured?tab=configs")
    row = visitor.row("Settings", "retention.ms")
    await visitor.page.get_by_role("button", name="Edit retention.ms").click()
    await visitor.fill("Value", "30")
    await visitor.dialog_button("Save").click()
    question = visitor.page.get_by_role("dialog", name="Delete older records?")
    await question.get_by_text("The new value is 30 milliseconds.").wait_for()
    assert await visitor.dialog_button("Change and delete").is_disabled()
    await question.get_by_role("button", name="Cancel").click()
    assert await config_of(visitor, "configured", "retention.ms") == default
    await visitor.fill("Value", "1d")
    await visitor.dialog_button("Save").click()
    await visitor.page.locator("#typed-name").fill("configured")
    await visitor.dialog_button("Change and delete").click()
    await row.get_by_text("86400000").wait_for()
    assert await config_of(visitor, "configured", "retention.ms") == "86400000"
    await visitor.page.get_by_role("button", name="Edit retention.ms").click()
    await visitor.dialog_button("Back to default").click()

    async def is_default() -> bool:
        return await config_of(visitor, "configured", "retention.ms") == default

    await eventually(is_default, "retention.ms is inherited again")


async def test_a_topic_grows(visitor: Visitor) -> None:
    await visitor.cluster.create_topic("growing", partitions=2)
    await visitor.open("/topics/growing?tab=partitions")
    await visitor.button("Add partitions").click()
    await visitor.fill("Partitions afterwards", "5")
    await visitor.dialog_button("Add partitions").click()
    await visitor.row("Partitions", "4").wait_for()
    assert len((await visitor.cluster.has_leaders("growing")).partitions) == 5


async def test_several_topics_grow_at_once(visitor: Visitor) -> None:
    names = ["several-a", "several-b"]
    for name in names:
        await visitor.cluster.create_topic(name)
    await visitor.open("/topics?search=several-")
    for name in names:
        await visitor.row("Topics", name).locator("input").check()
    await visitor.button("Add partitions").click()
    await visitor.fill("Partitions afterwards", "3")
    await visitor.dialog_button("Add partitions").click()
    await visitor.says("Partitions were added to 2 topics")
    for name in names:
        assert len((await visitor.cluster.has_leaders(name)).partitions) == 3


@pytest.mark.long
async def test_a_topic_is_deleted_only_when_its_name_is_typed(visitor: Visitor) -> None:
    await visitor.cluster.create_topic("doomed")
    await visitor.open("/topics/doomed")
    await visitor.button("Delete").click()
    really = visitor.dialog_button("Delete")
    assert await really.is_disabled()
    await visitor.page.locator("#typed-name").fill("doome")
    assert await really.is_disabled()
    await visitor.page.locator("#typed-name").press("Enter")
    async with Admin(visitor.cluster.bootstrap) as admin:
        assert "doomed" in await admin.list_topics()
    await visitor.page.locator("#typed-name").fill("doomed")
    await really.click()
    await visitor.shows("/topics")

    async def gone() -> bool:
        async with Admin(visitor.cluster.bootstrap) as admin:
            try:
                return "doomed" not in await admin.list_topics()
            except ApiError:
                return False

    await eventually(gone, "the topic is deleted")


async def test_topics_are_searched(visitor: Visitor) -> None:
    for name in ("needle-in-hay", "hay-only"):
        await visitor.cluster.create_topic(name)
    await visitor.open("/topics?search=hay")
    await visitor.row("Topics", "hay-only").wait_for()
    await visitor.page.get_by_label("Search topics").fill("needle")
    await visitor.row("Topics", "hay-only").wait_for(state="detached")
    assert await visitor.row("Topics", "needle-in-hay").count() == 1


async def test_a_partition_tells_why_it_is_led_as_it_is(visitor: Visitor) -> None:
    await visitor.cluster.create_topic("explained")
    leader = (await visitor.cluster.has_leaders("explained")).partitions[0].leader_id
    await visitor.open("/topics/explained?tab=partitions")
    await visitor.row("Partitions", "0").get_by_role("button").click()
    story = visitor.page.locator("dialog .story")
    await story.wait_for()
    assert f"{leader}" in await story.inner_text()
    await visitor.page.keyboard.press("Escape")
    await story.wait_for(state="detached")


async def test_topics_are_sorted_by_what_is_written_and_internal_ones_come_last(visitor: Visitor) -> None:
    for name in ("offsets-quiet", "offsets-busy"):
        await visitor.cluster.create_topic(name)
    async with Admin(visitor.cluster.bootstrap) as admin:  # a group's offsets create the internal topic
        await admin.alter_consumer_group_offsets("rated", {TopicPartition("offsets-busy", 0): 0})

    async def names() -> list[str]:
        rows = visitor.page.get_by_role("grid", name="Topics").locator(".grid-body > .grid-row")
        return list(
            await rows.evaluate_all(
                "rows => rows.sort((a, b) => a.ariaRowIndex - b.ariaRowIndex).map(each => each.dataset.key)"
            )
        )

    async def busy_first() -> bool:
        return (await names())[0] == "offsets-busy"

    # The page holds only the rows in view: the search leaves three, however many topics other tests created.
    await visitor.open("/topics?internal=true&search=offsets")
    await visitor.row("Topics", "offsets-busy").wait_for()
    assert (await names())[-1] == "__consumer_offsets"
    await visitor.page.get_by_role("columnheader", name="Records/s").get_by_role("button").click()
    async with visitor.cluster.load("offsets-busy") as load:
        await eventually(busy_first, "the topic that is written to comes first")
        await load.end()
    await visitor.page.get_by_role("columnheader", name="Name").get_by_role("button").click()
    await visitor.page.get_by_role("columnheader", name="Name").get_by_role("button").click()
    assert (await names())[-1] == "__consumer_offsets", "whatever the order"
    await visitor.screenshot("rates")


async def test_the_overview_has_the_throughput_of_the_whole_cluster(visitor: Visitor) -> None:
    await visitor.cluster.create_topic("summed", partitions=3)
    await visitor.open("/")
    figure = visitor.page.locator('[data-tile="Cluster throughput"] b')

    async def measured() -> bool:
        return (await figure.inner_text())[0] in "123456789"

    async with visitor.cluster.load("summed", 3) as load:
        await eventually(measured, "bytes per second of all nodes")
        await load.end()


async def test_no_topic_grows_unless_all_can(visitor: Visitor) -> None:
    visitor.expected_statuses = {400}
    await visitor.cluster.create_topic("uneven-a")
    await visitor.cluster.create_topic("uneven-b", partitions=3)
    await visitor.open("/topics?search=uneven-")
    await visitor.row("Topics", "uneven-b").wait_for()
    await visitor.page.get_by_role("columnheader").get_by_role("checkbox").check()
    await visitor.button("Add partitions").click()
    assert await visitor.page.get_by_label("Partitions afterwards").input_value() == "4"
    await visitor.fill("Partitions afterwards", "2")
    await visitor.dialog_button("Add partitions").click()
    await visitor.page.locator("dialog .problem", has_text="uneven-b has 3 partitions already").wait_for()
    async with Admin(visitor.cluster.bootstrap) as admin:
        await admin.create_partitions([NewPartitions(name="uneven-b", count=5)])
    await visitor.fill("Partitions afterwards", "4")
    await visitor.dialog_button("Add partitions").click()
    await visitor.page.locator("dialog .problem", has_text="No topic was changed. uneven-b:").wait_for()
    assert len((await visitor.cluster.has_leaders("uneven-a")).partitions) == 1

    async def fail_the_change(route):
        await (route.continue_() if route.request.post_data_json["validate_only"] else route.abort())

    await visitor.page.route("**/topics/uneven-a/partitions", fail_the_change)
    await visitor.fill("Partitions afterwards", "6")
    await visitor.dialog_button("Add partitions").click()
    await visitor.row("Result", "uneven-a").get_by_text("unknown", exact=True).wait_for()
    await visitor.row("Result", "uneven-b").get_by_text("done", exact=True).wait_for()


async def test_a_retention_of_milliseconds_is_questioned(visitor: Visitor) -> None:
    await visitor.open("/topics")
    await visitor.button("Create topic").click()
    await visitor.fill("Name", "brief")
    await visitor.page.locator("dialog .hint", has_text="7d").wait_for()
    await visitor.fill("Settings", "retention.ms=+3\nretention.bytes=10")
    await visitor.dialog_button("Create").click()
    await visitor.page.get_by_text("retention.ms=3 means 3 milliseconds").wait_for()
    await visitor.page.get_by_text("retention.bytes=10 means 10 B").wait_for()
    async with Admin(visitor.cluster.bootstrap) as admin:
        assert "brief" not in await admin.list_topics()
    await visitor.dialog_button("Yes, use it").click()
    await visitor.shows("/topics/brief")
    await visitor.page.get_by_role("tab", name="Settings").click()
    await visitor.button("Edit retention.ms").click()
    await visitor.page.locator("dialog .hint", has_text="7d").wait_for()
    await visitor.dialog_button("Cancel").click()
    await visitor.button("Edit cleanup.policy").click()
    await visitor.fill("Value", "")
    await visitor.dialog_button("Save").click()
    await visitor.page.get_by_text("no record is ever deleted or compacted").wait_for()
    assert await config_of(visitor, "brief", "cleanup.policy") == "delete"


async def test_a_setting_that_a_colleague_has_changed_is_not_overwritten(visitor: Visitor) -> None:
    visitor.expected_statuses = {409}
    await visitor.cluster.create_topic("shared-setting")
    await visitor.enter(locale="ko-KR")
    await visitor.open("/topics/shared-setting?search=needle")
    await visitor.page.locator('[data-tile="보존 기간"]').click()
    assert "search=needle" in visitor.page.url, "the tile keeps the search of the messages"
    await visitor.button("retention.ms 수정").click()
    await visitor.page.locator("dialog input").fill("1d")
    await visitor.page.keyboard.press("Enter")
    await visitor.page.get_by_text("현재 retention.ms: 제한 없음. 새 값: 1일").wait_for()
    async with Admin(visitor.cluster.bootstrap) as admin:
        change = AlterableConfig(name="retention.ms", value="604800000")
        await admin.alter_configs({ConfigResource(ResourceType.TOPIC, "shared-setting"): [change]})
    await visitor.page.locator('[data-tile="보존 기간"]', has_text="7일").wait_for()
    await visitor.page.locator("#typed-name").fill("shared-setting")
    await visitor.page.keyboard.press("Enter")
    await visitor.page.locator("dialog .problem", has_text="CHANGED_MEANWHILE").wait_for()
    assert await config_of(visitor, "shared-setting", "retention.ms") == "604800000"


async def test_a_partition_is_found_and_the_figures_are_explained(visitor: Visitor) -> None:
    await visitor.cluster.create_topic("dozen", partitions=12)
    await visitor.open("/topics/dozen?tab=partitions")
    await visitor.page.get_by_label("Find a partition").fill("11")
    await visitor.row("Partitions", "0").wait_for(state="detached")
    await visitor.page.reload()
    await visitor.row("Partitions", "11").wait_for()
    assert await visitor.row("Partitions", "0").count() == 0
    await visitor.page.get_by_text("About these figures").click()
    for text in ("Records counts offsets", "After a purge, it stays", "older records can still be there"):
        await visitor.page.get_by_text(text).wait_for()
