"""Groups in the console: lag, partition assignments, and offset resets as a client of the cluster sees them."""

from __future__ import annotations

import re
from urllib.parse import quote

import pytest

from raftkafka.client import Admin, Consumer, Producer, TopicPartition
from tests.support.console.browser import Visitor
from tests.support.groups.stuck_group import stuck_group
from tests.support.waiting import eventually

RECORDS = 10


async def written(visitor: Visitor, topic: str, *, partitions: int = 2) -> None:
    """Write RECORDS records to each partition."""
    await visitor.cluster.create_topic(topic, partitions=partitions)
    async with Producer(visitor.cluster.bootstrap) as producer:
        for partition in range(partitions):
            for number in range(RECORDS):
                await producer.send_and_wait(topic, b"%d" % number, partition=partition)


async def committed(visitor: Visitor, group: str, topic: str) -> list[int]:
    async with Admin(visitor.cluster.bootstrap) as admin:
        offsets = await admin.list_consumer_group_offsets(group)
    return [each.offset for partition, each in sorted(offsets.items()) if partition.topic == topic]


async def commit(visitor: Visitor, group: str, topic: str, *offsets: int) -> None:
    async with Admin(visitor.cluster.bootstrap) as admin:
        await admin.alter_consumer_group_offsets(
            group, {TopicPartition(topic, partition): offset for partition, offset in enumerate(offsets)}
        )


async def test_lag_and_members_are_shown(visitor: Visitor) -> None:
    await written(visitor, "read")
    await commit(visitor, "readers", "read", 3, 4)
    async with Consumer(visitor.cluster.bootstrap, group_id="readers", enable_auto_commit=False) as consumer:
        consumer.subscribe(["read"])
        await eventually(lambda: _polled(consumer), "the consumer is a member")
        await visitor.open("/groups")
        row = visitor.row("Consumer groups", "readers")
        assert "Stable" in await row.inner_text()
        assert "13" in await row.inner_text()
        await row.click()
        await visitor.shows("/groups/readers")
        owner = visitor.page.get_by_role("grid", name="Members").locator(".grid-body > .grid-row")
        assert "read 0, 1" in await owner.inner_text()
        assert "7" in await visitor.row("Offsets", "read-0").inner_text()
        legend = visitor.card("Lag over time").locator(".legend")
        await legend.get_by_text("13").first.wait_for()
        await visitor.screenshot("group")


async def _polled(consumer: Consumer) -> bool:
    await consumer.poll_values(100)
    return len(consumer.assignment()) == 2


@pytest.mark.long
async def test_offsets_are_reset_after_a_preview(visitor: Visitor) -> None:
    await written(visitor, "rewound")
    await commit(visitor, "rewinders", "rewound", 7, 8)
    await visitor.open("/groups/rewinders")
    await visitor.button("Reset offsets").click()
    apply = visitor.dialog_button("Apply")
    assert not await apply.is_visible()
    await visitor.page.get_by_label("Move to").select_option("shift")
    await visitor.fill("Records (negative: back)", "-2")
    await visitor.dialog_button("Preview").click()
    preview = visitor.row("Preview", "rewound-1")
    assert (await preview.inner_text()).split() == ["rewound", "1", "8", "6"]
    assert await committed(visitor, "rewinders", "rewound") == [7, 8]
    await visitor.screenshot("reset")
    for label, text in (("Partitions", "0, 1"), ("Topic", "rewound "), ("Records (negative: back)", "-02")):
        await visitor.page.locator("dialog").get_by_label(label, exact=True).fill(text)
        assert not await apply.is_visible(), f"an edit of {label} keeps the old preview"
        await visitor.dialog_button("Preview").click()
        await apply.wait_for()
    await apply.click()
    await visitor.says("Offsets of rewinders were reset")
    assert await committed(visitor, "rewinders", "rewound") == [5, 6]


@pytest.mark.parametrize("group", [".", "..", "-", "a/../b?name=c#%2e"])
async def test_a_group_of_any_name_is_opened_and_reset(visitor: Visitor, group: str) -> None:
    topic = f"named-{len(group)}-{ord(group[0])}"
    await written(visitor, topic)
    await commit(visitor, group, topic, 7, 8)
    await visitor.open(f"/groups/{quote(group, safe='')}")
    await visitor.button("Reset offsets").click()
    await visitor.page.get_by_label("Move to").select_option("earliest")
    await visitor.dialog_button("Preview").click()
    await visitor.dialog_button("Apply").click()
    await visitor.says(f"Offsets of {group} were reset")
    assert await committed(visitor, group, topic) == [0, 0]


async def test_a_group_with_members_is_not_reset(visitor: Visitor) -> None:
    await written(visitor, "held")
    visitor.expected_statuses = {409}
    async with Consumer(visitor.cluster.bootstrap, group_id="holders", enable_auto_commit=False) as consumer:
        consumer.subscribe(["held"])
        await eventually(lambda: _polled(consumer), "the consumer is a member")
        await consumer.commit({TopicPartition("held", 0): 4})
        await visitor.open("/groups/holders")
        await visitor.button("Reset offsets").click()
        await visitor.dialog_button("Preview").click()
        problem = visitor.page.locator("dialog .problem", has_text="NON_EMPTY_GROUP")
        apply = visitor.dialog_button("Apply")
        await problem.or_(apply).first.wait_for()
        if await apply.is_visible():
            await apply.click()
            await problem.wait_for()
        assert (await committed(visitor, "holders", "held"))[0] == 4


async def test_a_group_is_deleted_when_its_name_is_typed(visitor: Visitor) -> None:
    await written(visitor, "forgotten", partitions=1)
    await commit(visitor, "forgetters", "forgotten", 1)
    await visitor.open("/groups/forgetters")
    await visitor.button("Delete").click()
    await visitor.page.locator("#typed-name").fill("forgetters")
    await visitor.dialog_button("Delete").click()
    await visitor.shows("/groups")
    async with Admin(visitor.cluster.bootstrap) as admin:
        assert "forgetters" not in [each.group_id for each in await admin.list_consumer_groups()]


async def test_a_topic_names_the_groups_that_read_it(visitor: Visitor) -> None:
    await written(visitor, "shared")
    await commit(visitor, "sharers", "shared", 9, 9)
    await visitor.open("/topics/shared?tab=groups")
    row = visitor.row("Groups", "sharers")
    assert (await row.inner_text()).split() == ["sharers", "0", "2"]


async def test_a_group_with_the_consumer_protocol_shows_who_waits_for_whom(visitor: Visitor) -> None:
    await visitor.cluster.create_topic("held", partitions=2)
    async with Admin(visitor.cluster.bootstrap) as admin:
        await commit(visitor, "stuck", "held", 0)
        [group] = await admin.describe_consumer_groups(["stuck"])
        async with stuck_group(visitor.cluster.place(group.coordinator).address, "stuck", "held"):
            await visitor.open("/groups")
            row = visitor.row("Consumer groups", "stuck")
            assert "Reconciling" in await row.inner_text()
            await row.click()
            await visitor.shows("/groups/stuck")
            holdups = visitor.page.get_by_role("grid", name="Partitions not yet released")
            text = await holdups.locator(".grid-body > .grid-row").inner_text()
            assert text.index("app · slow") < text.index("told to release them") < text.index("app · pod-1")
            assert "Target" in await visitor.page.get_by_role("grid", name="Members").inner_text()
            await admin.remove_members_from_consumer_group("stuck", None)
            await holdups.wait_for(state="detached")


async def test_the_reset_dialog_checks_its_fields_and_applies_only_what_it_shows(visitor: Visitor) -> None:
    page = visitor.page
    for topic in ("left", "right"):
        await written(visitor, topic)
        await commit(visitor, "two-handed", topic, 7, 8)
    async with Consumer(
        visitor.cluster.bootstrap, group_id="two-handed", group_instance_id="pod-7", enable_auto_commit=False
    ) as consumer:
        consumer.subscribe(["left"])
        await eventually(lambda: _polled(consumer), "the consumer is a member")
        await visitor.open("/groups/two-handed")
        assert (await visitor.row("Offsets", "left-0").inner_text()).split()[-1] == "pod-7"
        await visitor.button("Reset offsets").click()
        await page.get_by_text("1 member is active").wait_for()
    async with Admin(visitor.cluster.bootstrap) as admin:
        await admin.remove_members_from_consumer_group("two-handed", None)
    await page.get_by_text("1 member is active").wait_for(state="detached")

    await visitor.dialog_button("Preview").click()
    for key in ("left-1", "right-1"):
        await visitor.row("Preview", key).wait_for()
    for target, label in (("offset", "Offset"), ("timestamp_ms", "Time")):
        await page.get_by_label("Move to").select_option(target)
        field = page.locator("dialog").get_by_label(label, exact=True)
        assert re.fullmatch(r"0|[\d-]{10}T[\d:]{8}[+-]\d\d:\d\d", await field.input_value())
        await field.fill("")
        await visitor.dialog_button("Preview").click()
        await page.locator("dialog .problem", has_text=label).wait_for()

    await page.get_by_label("Move to").select_option("latest")
    await page.locator("dialog").get_by_label("Topic", exact=True).fill("left")

    async def edit_meanwhile(route) -> None:
        await page.locator("dialog").get_by_label("Partitions", exact=True).fill("1")
        await route.continue_()

    await page.route("**/reset", edit_meanwhile, times=1)
    await visitor.dialog_button("Preview").click()
    await page.get_by_text("The offsets in right stay as they are.").wait_for()
    async with Producer(visitor.cluster.bootstrap) as producer:
        await producer.send_and_wait("left", b"late", partition=1)
    await visitor.dialog_button("Apply").click()
    await visitor.says("The offsets in right were not changed.")
    assert await committed(visitor, "two-handed", "left") == [7, RECORDS]
