"""The Jobs page: a job's texts stay text, a dead job is retried, and another is found by its id and cancelled."""

from __future__ import annotations

import json

from raftkafka.client import Admin, Producer, RejectRecord, ShareConsumer
from tests.integration.console.screens import SCREENSHOTS
from tests.support.clusters import Cluster
from tests.support.console.browser import Visitor

TOPIC = "tasks.default"
MARKUP = "<b id=bold>x</b>"


def job(job_id: str) -> bytes:
    return json.dumps({"id": job_id, "task": "shop.charge", "args": [MARKUP], "kwargs": {"cents": 5}}).encode()


async def test_jobs_are_listed_retried_and_cancelled(browser, tmp_path) -> None:
    cluster = Cluster(tmp_path / "cluster", 1, {})
    visitor = Visitor(browser, cluster, SCREENSHOTS / "test_jobs")
    try:
        cluster.start()
        await cluster.ready()
        async with Admin(cluster.bootstrap) as admin, Producer(cluster.bootstrap) as producer:
            await admin.create_topic(TOPIC)
            await producer.send_and_wait(TOPIC, job("failed"))
            await producer.send_and_wait(TOPIC, job("later"), delay=3_600)
        async with ShareConsumer(cluster.bootstrap, group_id="tasks") as consumer:

            async def reject(_) -> None:
                consumer.drain()
                raise RejectRecord(f"no bank {MARKUP}")

            consumer.subscribe([TOPIC])
            await consumer.run(reject)
        await visitor.enter(viewport={"width": 1280, "height": 900})

        visitor.expected_statuses = {404}
        await visitor.open("/jobs")
        dead = visitor.row("Jobs", "0 failed")
        await dead.get_by_text(f"RejectRecord: no bank {MARKUP}").wait_for()
        assert f"'{MARKUP}', cents=5" in await dead.inner_text()
        await visitor.screenshot("list")
        await dead.click()
        await visitor.dialog_button("Retry").wait_for()
        assert await visitor.page.locator("#bold").count() == 0
        await visitor.screenshot("dead")
        await visitor.dialog_button("Retry").click()
        await visitor.says("Job failed will run again.")

        await visitor.open("/jobs?queue=gone&state=delayed&after=nonsense")
        await visitor.page.get_by_text("There is no queue “gone”.").wait_for()
        await visitor.page.get_by_label("Queue").select_option("default")
        await visitor.row("Jobs", "0 later").wait_for()
        assert visitor.page.url.endswith("#/jobs?queue=default&state=delayed")

        await visitor.button("Find a job").click()
        await visitor.fill("Id", "later")
        await visitor.dialog_button("Show").click()
        await visitor.dialog_button("Do not run").click()
        await visitor.says("Job later is cancelled.")
        visitor.assert_no_complaints()
    finally:
        await visitor.leave()
        cluster.close()
