"""A share group in the console: its records, its dead letters, and the redrive as a client of the cluster sees it."""

from __future__ import annotations

import asyncio
import re

from raftkafka.client import Admin, Producer, TopicPartition
from raftkafka.model import dead_letters
from tests.integration.console.screens import SCREENSHOTS
from tests.support.clusters import Cluster
from tests.support.console.browser import Visitor
from tests.support.groups.share_queue import JOBS, RETRIES, TAKES_LETTERS, busy_queue, configure, kafkas_headers


async def test_records_and_letters_are_shown_and_a_confirmation_sends_the_letters_back(browser, tmp_path) -> None:
    cluster = Cluster(tmp_path / "cluster", 1, {})  # the raw member needs its coordinator and its leader in one node
    visitor = Visitor(browser, cluster, SCREENSHOTS / "test_share_groups")
    try:
        cluster.start()
        await cluster.ready()
        await visitor.enter(viewport={"width": 1280, "height": 1500})
        async with busy_queue(cluster.bootstrap) as ann, Admin(cluster.bootstrap) as admin:
            await visitor.open("/groups")
            assert (await visitor.row("Consumer groups", "g").inner_text()).split()[1:3] == ["Stable", "share"]
            await visitor.open("/groups/g")
            assert {"locked", "ann"} <= set((await visitor.row("Unfinished records", "jobs-0-1").inner_text()).split())
            assert "back-off" in await visitor.row("Unfinished records", "jobs-0-3").inner_text()
            assert "rejected" in await visitor.row("Dead letters", "0-1").inner_text()
            assert "ValueError: no <b>" in await visitor.row("Dead letters", "0-0").inner_text()
            await visitor.screenshot("share-group")

            await admin.delete_records({JOBS: 5})
            await visitor.page.get_by_text("Records deleted before the group had finished them: 1.").wait_for()
            await visitor.button("Redrive").click()
            await visitor.page.get_by_text("Records to send: 1 (jobs-0)").wait_for()
            await visitor.screenshot("redrive")
            assert not await admin.known_topics([RETRIES.topic])
            await visitor.dialog_button("Send back").click()
            await visitor.says("Records sent back: 1")
            assert "no longer has offset 4" in await visitor.row("Letters that cannot be sent back", "0-0").inner_text()
            assert (await admin.list_offsets({RETRIES: -1}))[RETRIES].offset == 1
            await visitor.dialog_button("Cancel").click()
            await visitor.card("Dead letters").get_by_text("No letters to show.").wait_for()

            await ann.beat(member_epoch=-1)
            await visitor.button("Reset offsets").click()
            await visitor.dialog_button("Preview").click()
            await visitor.page.locator("dialog footer .danger").click()
            await visitor.says("Offsets of g were reset.")
            assert (await admin.list_share_group_offsets("g"))[JOBS][:2] == (5, 1)
        visitor.assert_no_complaints()
    finally:
        await visitor.leave()
        cluster.close()


async def test_many_letters_are_searched_sent_alone_and_counted_despite_a_lost_answer(visitor: Visitor) -> None:
    page, error = visitor.page, "a long error " * 70 + "with an end"
    async with Admin(visitor.cluster.bootstrap) as admin, Producer(visitor.cluster.bootstrap) as producer:
        await admin.create_topic("parcels", num_partitions=1, configs={"cleanup.policy": "compact"})
        for name in ("dlq.parcels", "dlq.parcels2"):
            await admin.create_topic(name, num_partitions=1, configs=TAKES_LETTERS)
        await admin.alter_share_group_offsets("post", {TopicPartition("parcels", 0): 0})
        await configure(admin, {"errors.deadletterqueue.topic.name": "dlq.parcels"}, "post")
        failure = [("trace", b"1"), (dead_letters.ERROR_TYPE, b"Late"), (dead_letters.ERROR_TEXT, error.encode())]
        headers = [[*failure, *kafkas_headers(at, topic="parcels", group="post")] for at in range(1_202)]
        values = [*[b"parcel %d." % at for at in range(1_201)], None]  # the last has no copy, and its record is gone
        await asyncio.gather(*[producer.send("dlq.parcels", it, headers=headers[at]) for at, it in enumerate(values)])

        await visitor.open("/groups/post?letters_after=nonsense")
        await visitor.card("Dead letters").get_by_role("button", name="Next").click()
        await visitor.row("Dead letters", "0-100").wait_for()
        await visitor.fill("Search dead letters", "parcel 1100.")
        await visitor.row("Dead letters", "0-1100").wait_for()
        await page.reload()
        await visitor.row("Dead letters", "0-1100").click()
        assert await page.locator("dialog pre").inner_text() == f"Late: {error}"
        await visitor.screenshot("letter")
        await visitor.dialog_button("Send back").click()
        await visitor.says("The record was sent back")

        await visitor.button("Redrive").click()
        await page.get_by_text(re.compile("Records to send: 1,?200")).wait_for()
        await page.get_by_text("Warning: 1 letter cannot be sent back.").wait_for()

        async def lose_the_answer(route) -> None:
            await route.fetch()
            await route.abort()

        await page.route("**/redrive", lose_the_answer, times=1)
        await visitor.dialog_button("Send back").click()
        await page.locator("dialog .problem").nth(1).wait_for()
        await visitor.dialog_button("Send back").click()
        await page.locator("dialog").get_by_text(re.compile("Records sent back: 1,?200$")).wait_for()
        await visitor.dialog_button("Cancel").click()

        await configure(admin, {"errors.deadletterqueue.topic.name": "dlq.parcels2"}, "post")
        await visitor.card("Dead letters").get_by_role("link", name="dlq.parcels2").wait_for()
        await visitor.screenshot("card")
        await visitor.button("Delete").click()
        await page.locator("dialog").get_by_text("errors.deadletterqueue.topic.name=dlq.parcels2").wait_for()
