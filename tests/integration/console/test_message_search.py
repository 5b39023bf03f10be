"""The message browser keeps its search in the address, and its rows through a failure. Its writes are those that were typed."""

from __future__ import annotations

import re
from typing import Any

from raftkafka.client import Producer
from tests.integration.console.message_grid import offsets, post
from tests.support.console.browser import Visitor
from tests.support.schedules import DAY_S, SCHEDULE, TARGET, schedule, until_waiting

FIRST_MS = 1_700_000_000_000
HOUR_MS = 3_600_000


async def hourly(visitor: Visitor, topic: str, count: int) -> None:
    await visitor.cluster.create_topic(topic, partitions=1)
    async with Producer(visitor.cluster.bootstrap) as producer:
        for number in range(count):
            producer.send(topic, b"v", timestamp_ms=FIRST_MS + number * HOUR_MS)
        await producer.flush()


async def stored(visitor: Visitor, topic: str) -> list[Any]:
    answer = await visitor.page.request.get(f"{visitor.url}api/v1/topics/{topic}/messages")
    return list((await answer.json())["messages"])


async def test_a_time_search_from_seoul_shows_the_same_records_in_berlin(visitor: Visitor) -> None:
    await hourly(visitor, "zoned", 12)
    await visitor.enter(timezone_id="Asia/Seoul")
    await visitor.open("/topics/zoned?tab=messages")
    await visitor.page.get_by_label("From").select_option("timestamp")
    await visitor.fill("Time", "2023-11-15 09:00")
    await visitor.page.get_by_label("in keys").uncheck()
    address = visitor.page.url.partition("#")[2]  # without a click on Read
    assert "tab=messages" in address
    await visitor.enter(timezone_id="Europe/Berlin")
    await visitor.open(address)
    await visitor.row("Messages", "0-2").wait_for()
    assert await offsets(visitor) == list(range(2, 12))
    assert await visitor.page.get_by_label("Time", exact=True).input_value() == "2023-11-15T01:00:00+01:00"
    assert not await visitor.page.get_by_label("in keys").is_checked()


async def test_wrong_fields_are_named_in_the_forms_words(visitor: Visitor) -> None:
    await hourly(visitor, "misread", 1)
    visitor.expected_statuses = {400}
    for query, words in {
        "from=timestamp&moment=soon": "Time must be a time such as",
        "from=timestamp": "Time must be a time such as",
        "from=offset&offset=1e": "Offset must be a whole number",
        f"from=offset&offset={2**63}": "Offset has too many characters",
        "from=zzz": "which is no choice of From",
        "partition=-1": "Partition must be a whole number",
        "search=v&in=none": "Tick at least one place",
        "field=a%3D7+and+b%3Dpaid": "It takes one condition",
        "follow=true&field=a%3D'Lyon'": "Put a text in double quotes",
        "partition=0": "1 message",
    }.items():
        await visitor.open(f"/messages?topic=misread&{query}")
        await visitor.page.get_by_text(words).wait_for()
    await visitor.fill("Topic", " ")
    for action in ("Read", "Produce message"):
        await visitor.button(action).click()
        await visitor.page.get_by_text("Topic must not be empty.").wait_for()


async def test_rows_stay_when_a_request_fails(visitor: Visitor) -> None:
    await hourly(visitor, "unplugged", 150)
    page, requests = visitor.page, re.compile(r"/topics/unplugged/(messages|follow)")
    await visitor.open("/messages?topic=unplugged")
    await page.route(requests, lambda route: route.abort())
    for action in ("More", "Read"):
        await visitor.button(action).click()
        await page.locator(".messages .problem").wait_for()
        assert (await offsets(visitor))[0] == 149
    await page.unroute(requests)
    await visitor.button("More").click()
    await page.get_by_text("150 messages").wait_for()

    await page.route(requests, lambda route: route.fulfill(content_type="text/event-stream", body="retry: 60000\n\n"))
    await visitor.button("Follow live").click()
    await page.get_by_text("Messages since then may be missing.").wait_for()


async def test_more_continues_in_many_partitions(visitor: Visitor) -> None:
    await visitor.cluster.create_topic("broad", partitions=101, replicas=1)
    async with Producer(visitor.cluster.bootstrap) as producer:
        for number in range(120):
            producer.send("broad", b"v", partition=number % 2 * 100)
        await producer.flush()
    await visitor.open("/messages?topic=broad")
    async with visitor.page.expect_request(re.compile("/messages/search$")):
        await visitor.button("More").click()
    await visitor.page.get_by_text("120 messages").wait_for()


async def test_a_write_is_as_typed_and_happens_once_although_its_answer_is_lost(visitor: Visitor) -> None:
    async def lose_answer(route: Any) -> None:
        await route.fetch()
        await route.abort()

    await visitor.cluster.create_topic("as-typed", partitions=3)
    page, dialog = visitor.page, visitor.page.locator("dialog")
    await visitor.open("/messages?topic=as-typed")
    await visitor.button("Produce message").click()
    await dialog.get_by_label("Partition", exact=True).select_option("1")
    await dialog.get_by_label("Key and value are").select_option("base64")
    await visitor.fill("Key", "k!")
    await visitor.dialog_button("Produce").click()
    await dialog.get_by_text("Key must be Base64").wait_for()
    await visitor.fill("Key", "aw==")
    await visitor.fill("Headers", "trace=abcd")
    await page.route(re.compile("/topics/as-typed/messages$"), lose_answer, times=1)
    await visitor.dialog_button("Produce").click()
    await dialog.get_by_text("the message may be written").wait_for()
    await visitor.dialog_button("Produce").click()
    await visitor.row("Messages", "1-0").click()
    [written] = await stored(visitor, "as-typed")
    assert (written["key"]["text"], written["headers"][0][1]["text"]) == ("k", "abcd")

    await visitor.button("Send again…").click()
    assert await dialog.get_by_label("Partition", exact=True).input_value() == "1"
    await visitor.dialog_button("Send again").click()
    await visitor.says("Written to as-typed, partition 1, at offset 1")


async def test_a_schedule_marks_a_cancelled_record_and_hides_the_brokers_notes(visitor: Visitor) -> None:
    for name in (TARGET, SCHEDULE):
        await visitor.cluster.create_topic(name)
    await schedule(visitor.cluster, (b"kept", DAY_S), (b"dropped", DAY_S))
    await until_waiting(visitor.cluster, 2)
    await visitor.open("/topics")
    cancel = f"/topics/{SCHEDULE}/partitions/0/scheduled/1/cancel"
    await post(visitor, cancel, {})
    await visitor.open(f"/messages?topic={SCHEDULE}&from=earliest")
    await visitor.page.get_by_text("2 messages, 3 scanned").wait_for()
    assert await visitor.page.locator(".messages .grid .pill").all_inner_texts() == ["waiting", "cancelled"]
