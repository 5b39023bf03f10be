"""Any delayed record can be found and cancelled over HTTP."""

from __future__ import annotations

import asyncio
import random
import time

from raftkafka.client import Admin, Producer, TopicPartition
from raftkafka.client.admin.waiting_records import which_wait
from raftkafka.model.schedules import DUE_HEADER
from tests.support.console.http_client import Browser
from tests.support.schedules import DAY_S, SCHEDULE, TARGET
from tests.support.waiting import eventually

LIST = f"/topics/{TARGET}/scheduled"


async def fill(cluster, browser, count):
    """The due time, partition and offset of each record, in the order of their numbers. Many are due together."""
    await cluster.create_topic(TARGET, partitions=3)
    await cluster.create_topic(SCHEDULE, partitions=3)
    times = [int((time.time() + DAY_S) * 1000) // 1000 * 1000 + random.randrange(50) for _ in range(count)]
    async with Producer(cluster.bootstrap, compression_type="lz4") as producer:
        sent = [
            producer.send(SCHEDULE, b"Value %d." % at, key=b"key-%d." % at, headers=((DUE_HEADER, b"%d" % due_ms),))
            for at, due_ms in enumerate(times)
        ]
        places = [await each for each in sent]

    async def all_wait() -> bool:
        return (await browser.get(LIST))["schedules"][0]["waiting"] == count

    await eventually(all_wait, "the leaders have read their logs")
    return [(due_ms, each.partition, each.offset) for due_ms, each in zip(times, places, strict=True)]


async def listed(browser, query):
    rows, after = [], ""
    while after is not None:
        page = await browser.get(f"{LIST}?{query}&after={after}")
        assert page["complete"]
        rows, after = rows + page["records"], page["next"]
    assert all(each["is_read"] for each in rows)
    return [(each["due_ms"], each["partition"], each["offset"]) for each in rows]


async def test_pages_searches_and_spans_have_each_record_once_and_in_order(single):
    browser = await asyncio.to_thread(Browser, single, 1)
    records = await fill(single, browser, 3_500)
    assert await listed(browser, "limit=700") == sorted(records)
    assert await listed(browser, "search=VALUE%203&limit=200") == sorted(
        each for at, each in enumerate(records) if str(at).startswith("3")
    )
    assert await listed(browser, f"search=key-{records.index(max(records))}.") == [max(records)]
    due_ms = records[0][0]
    span = f"due_from_ms={due_ms}&due_before_ms={due_ms + 1}&limit=30"
    assert await listed(browser, span) == sorted(each for each in records if each[0] == due_ms)
    assert (await browser.ask("GET", f"{LIST}?after=1:2"))[0] == 400


async def test_a_cancellation_hits_only_the_record_that_was_listed(single):
    browser = await asyncio.to_thread(Browser, single, 1)

    async def cancel(row):
        path = f"/topics/{SCHEDULE}/partitions/{row['partition']}/scheduled/{row['offset']}/cancel"
        return (await browser.ask("POST", path, {"topic_id": row["topic_id"]}))[0]

    await fill(single, browser, 30)
    (old,) = (await browser.get(f"{LIST}?search=key-7."))["records"]
    await browser.change("DELETE", f"/topics/{TARGET}", {"confirm": TARGET})
    records = await fill(single, browser, 30)
    (new,) = (await browser.get(f"{LIST}?search=key-7."))["records"]
    assert [await cancel(each) for each in (old, new)] == [409, 204]
    assert await listed(browser, "limit=100") == sorted(records[:7] + records[8:])
    own = [(due_ms, offset) for due_ms, partition, offset in records if partition == new["partition"]]
    async with Admin(single.bootstrap) as admin:
        waiting = await which_wait(admin, TopicPartition(SCHEDULE, new["partition"]), own)
    assert set(own) - waiting == {(new["due_ms"], new["offset"])}
