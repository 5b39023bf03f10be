"""The dialogs that purge and delete a topic say what happens, and hit only the topic that they showed."""

from __future__ import annotations

import asyncio

import pytest

from raftkafka.client import Admin, Producer, TopicPartition
from tests.support.groups.share_queue import TAKES_LETTERS
from tests.support.waiting import eventually

TIMED_OUT = {"status": 504, "json": {"error": {"code": "REQUEST_TIMED_OUT", "message": "too slow"}}}


async def begin(visitor, topic, action):
    """Open the dialog of a topic's page, and type the name."""
    await visitor.button(action).click()
    await visitor.page.locator("#typed-name").fill(topic)


async def write(visitor, topic, *partitions, **more):
    async with Producer(visitor.cluster.bootstrap) as producer:
        for each in partitions:
            await producer.send_and_wait(topic, b"value", partition=each, **more)


@pytest.mark.parametrize("leaves", [False, True])
async def test_a_running_action_cannot_be_dismissed_and_its_error_is_shown(visitor, leaves):
    page, held, topic = visitor.page, asyncio.Queue(), f"held-{leaves}"
    visitor.expected_statuses = {504}
    await visitor.cluster.create_topic(topic)
    await page.route("**/purge", lambda route: held.put_nowait(route))
    await visitor.open(f"/topics/{topic}")
    await begin(visitor, topic, "Purge")
    await visitor.dialog_button("Purge").click()
    route = await held.get()
    assert await visitor.dialog_button("Cancel").is_disabled()
    assert await visitor.button("Close").is_disabled()
    for _ in range(3):
        await page.keyboard.press("Escape")
    assert await page.locator("dialog[open]").count() == 1
    if leaves:
        await visitor.open("/topics")
    await route.fulfill(**TIMED_OUT)
    await page.locator(".notice" if leaves else "dialog .problem", has_text="too slow").wait_for()
    await page.keyboard.press("Escape")
    await page.locator("dialog").wait_for(state="detached")


async def test_a_purge_that_fails_says_that_it_may_be_partial_and_shows_what_is_left(visitor):
    async def purge_one_partition(route):
        async with Admin(visitor.cluster.bootstrap) as admin:
            await admin.delete_records({TopicPartition("halved", 0): -1})
        await route.fulfill(**TIMED_OUT)

    visitor.expected_statuses = {504}
    await visitor.cluster.create_topic("halved", partitions=2)
    await write(visitor, "halved", 0, 1)
    await visitor.page.route("**/purge", purge_one_partition)
    await visitor.open("/topics/halved")
    await visitor.row("Messages", "0-0").wait_for()
    await begin(visitor, "halved", "Purge")
    await visitor.dialog_button("Purge").click()
    await visitor.page.locator("dialog .problem", has_text="Some partitions may have been purged").wait_for()
    await visitor.page.keyboard.press("Escape")
    await visitor.row("Messages", "0-0").wait_for(state="detached")
    await visitor.row("Messages", "1-0").wait_for()


async def test_a_partition_without_a_leader_prevents_a_purge_and_a_count(visitor):
    page = visitor.page
    await visitor.cluster.create_topic("unled", partitions=2)
    topic = await (await page.request.get(f"{visitor.url}api/v1/topics/unled")).json()
    topic["partitions"][1] |= {"leader": None, "earliest": None, "latest": None}
    await page.route("**/api/v1/topics/unled", lambda route: route.fulfill(json=topic))
    await visitor.open("/topics/unled")
    assert await page.locator('[data-tile="Records"] b').inner_text() == "\N{EN DASH}"
    await visitor.button("Purge").click()
    await page.locator("dialog", has_text="Partitions without a leader: 1 of 2").wait_for()
    assert await page.locator("#typed-name").count() == 0


@pytest.mark.parametrize("action", ["Purge", "Delete"])
async def test_a_topic_that_is_created_again_behind_the_dialog_stays(visitor, action):
    topic, page = f"again-{action}", visitor.page
    visitor.expected_statuses = {404, 409, 503}
    await visitor.cluster.create_topic(topic)
    await visitor.open(f"/topics/{topic}")
    await begin(visitor, topic, action)
    async with Admin(visitor.cluster.bootstrap) as admin:
        await admin.delete_topics([topic])
    await visitor.cluster.create_topic(topic, partitions=2)
    await write(visitor, topic, 0)
    await page.locator('[data-tile="Partitions"] b', has_text="2").wait_for()
    await visitor.dialog_button(action).click()
    await page.locator("dialog .problem", has_text="created again").wait_for()
    assert len((await visitor.cluster.read_all(topic))[0]) == 1


async def test_a_purge_says_what_becomes_of_waiting_records(visitor):
    await visitor.cluster.create_topic("reminders")
    await write(visitor, "reminders", 0, delay=3_600)
    for topic, text in (("reminders", "will still be delivered"), ("__schedule.reminders", "will never be delivered")):
        await visitor.open(f"/topics/{topic}")
        await visitor.card("Delayed records").get_by_text("Waiting: 1").wait_for()
        await begin(visitor, topic, "Purge")
        assert text in await visitor.page.inner_text("dialog")
        await visitor.dialog_button("Purge").click()
        await visitor.says(f"Topic {topic} was purged")
    await visitor.card("Delayed records").get_by_text("Waiting: 0").wait_for()


async def test_purged_messages_leave_a_live_list(visitor):
    rows = visitor.page.get_by_role("grid", name="Messages").locator(".grid-body > [data-key]")

    async def shows_a_new_message():
        await write(visitor, "followed", 0)
        return await rows.count() > 0

    await visitor.cluster.create_topic("followed")
    await visitor.open("/topics/followed")
    await visitor.button("Follow live").click()
    await eventually(shows_a_new_message, "the stream has started")
    await begin(visitor, "followed", "Purge")
    await visitor.dialog_button("Purge").click()
    await rows.first.wait_for(state="detached")
    await eventually(shows_a_new_message, "the stream goes on")


async def test_the_messages_of_a_topic_that_is_created_again_leave_its_page(visitor):
    visitor.expected_statuses = {404, 409, 503}
    await visitor.cluster.create_topic("reborn")
    await write(visitor, "reborn", 0)
    await visitor.open("/topics/reborn")
    await visitor.row("Messages", "0-0").wait_for()
    async with Admin(visitor.cluster.bootstrap) as admin:
        await admin.delete_topics(["reborn"])
    await visitor.cluster.create_topic("reborn")
    await visitor.row("Messages", "0-0").wait_for(state="detached")


async def test_the_dialogs_say_what_workers_redrives_and_registries_lose(visitor):
    visitor.expected_statuses = {404, 503}
    for topic, action, text in (
        ("dlq.losing", "Purge", "can no longer be sent back"),
        ("__retry.losing.mails", "Delete", "will never be done"),
        ("__retry.losing.__sent-alone", "Delete", "the next redrive sends them again"),
        ("tasks-marks.losing", "Delete", "those jobs can run again"),
        ("_schemas", "Delete", "cannot be decoded"),
    ):
        await visitor.cluster.create_topic(topic, **(TAKES_LETTERS if topic.startswith("dlq.") else {}))
        await visitor.open(f"/topics/{topic}")
        await visitor.button(action).click()
        await visitor.page.locator("dialog .warn", has_text=text).wait_for()
        async with Admin(visitor.cluster.bootstrap) as admin:
            await admin.delete_topics([topic])
