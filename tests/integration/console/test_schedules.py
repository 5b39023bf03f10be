"""Delayed records in the console: on the pages of a schedule and of its target, and their cancellation."""

from __future__ import annotations

from datetime import UTC, datetime, timedelta

from tests.integration.console.screens import SCREENSHOTS
from tests.support.clusters import Cluster
from tests.support.console.browser import Visitor
from tests.support.late_schedule import REMINDERS, miss_target
from tests.support.schedules import DAY_S, HOUR_S, SCHEDULE, TARGET, described, schedule, until_waiting

CARD = "Delayed records"


async def test_the_next_records_are_shown_and_a_confirmation_cancels_one(browser, tmp_path) -> None:
    cluster = Cluster(tmp_path / "cluster", 1, {})
    visitor = Visitor(browser, cluster, SCREENSHOTS / "test_schedules")
    try:
        cluster.start()
        await cluster.ready()
        for name in (TARGET, SCHEDULE):
            await cluster.create_topic(name)
        await schedule(cluster, (b'{"remind": "ann"}', DAY_S), (b"call back", HOUR_S))
        await until_waiting(cluster, 2)
        await miss_target(cluster)
        await visitor.enter(viewport={"width": 1280, "height": 900})

        await visitor.open(f"/topics/{TARGET}")
        await visitor.card(CARD).get_by_text("Waiting: 2").wait_for()
        assert "call back" in await visitor.row(CARD, f"{SCHEDULE}-0-1").inner_text()
        await visitor.screenshot("target")
        await visitor.row(CARD, f"{SCHEDULE}-0-1").get_by_role("button").click()
        await visitor.page.get_by_role("dialog").get_by_text("call back").wait_for()
        await visitor.screenshot("cancel")
        await visitor.dialog_button("Do not deliver").click()
        await visitor.says(f"Offset 1 of {SCHEDULE}-0 is cancelled.")
        assert [each.offset for each in (await described(cluster)).next] == [0]

        await visitor.card(CARD).get_by_role("link", name=SCHEDULE).click()
        await visitor.card(CARD).get_by_text("Waiting: 1 · for the target").wait_for()
        for topic, text in ((SCHEDULE, "wait in this schedule: 1."), (TARGET, f"in {SCHEDULE}: 1. They are deleted")):
            await visitor.open(f"/topics/{topic}")
            await visitor.button("Delete").click()
            await visitor.page.get_by_role("dialog").get_by_text(text).wait_for()
        await visitor.open(f"/topics/__schedule.{REMINDERS}")
        await visitor.card(CARD).get_by_text(f"the target topic {REMINDERS} does not exist").wait_for()
        await visitor.screenshot("late")

        await schedule(cluster, *[(b"offer %d." % at, 2 * DAY_S + at * HOUR_S) for at in range(150)])
        await until_waiting(cluster, 151)
        await visitor.open(f"/topics/{TARGET}")
        await visitor.card(CARD).get_by_role("button", name="Next").click()
        await visitor.card(CARD).get_by_text("offer 99.").wait_for()
        await visitor.card(CARD).get_by_role("searchbox").fill("OFFER 14")
        await visitor.card(CARD).get_by_text("offer 14.").wait_for()
        await visitor.fill("Due from", (datetime.now(UTC) + timedelta(days=2, hours=148.5)).isoformat())
        await visitor.page.keyboard.press("Enter")
        await visitor.card(CARD).get_by_text("offer 14.").wait_for(state="detached")
        await visitor.page.reload()
        await visitor.card(CARD).get_by_text("offer 149.").wait_for()
        assert await visitor.card(CARD).get_by_text("Cancel delivery").count() == 1
        await visitor.screenshot("search")
        visitor.assert_no_complaints()
    finally:
        await visitor.leave()
        cluster.close()
