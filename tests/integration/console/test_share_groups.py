"""A share group in the console: its records, its dead letters, and the redrive as a client of the cluster sees it."""

from __future__ import annotations

from raftkafka.client import Admin
from tests.integration.console.screens import SCREENSHOTS
from tests.support.clusters import Cluster
from tests.support.console.browser import Visitor
from tests.support.groups.share_queue import JOBS, RETRIES, busy_queue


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
