"""The message browser shows what a client wrote, and a client reads what it wrote."""

from __future__ import annotations

import csv
import io
import json

import pytest

from raftkafka.client import Consumer, Producer, TopicPartition
from tests.integration.console.message_grid import exported, offsets, read
from tests.support.console.browser import Visitor
from tests.support.waiting import eventually

BIG = 12345678901234567890
"""A number too large for JavaScript: it must be shown unchanged."""


async def written(visitor: Visitor, topic: str, records: int = 30) -> None:
    await visitor.cluster.create_topic(topic, partitions=1)
    async with Producer(visitor.cluster.bootstrap) as producer:
        for number in range(records):
            value = json.dumps({"number": number, "big": BIG, "note": f"note-{number:03d}"}).encode()
            await producer.send_and_wait(
                topic,
                value,
                key=b"key-%d" % (number % 7),
                timestamp_ms=1_700_000_000_000 + number * 1_000,
                headers=[("trace", b"trace-%d" % number)],
            )


async def test_messages_are_found_by_offset_time_key_and_text(visitor: Visitor) -> None:
    await written(visitor, "browsed")
    page = visitor.page
    await visitor.open("/messages?topic=browsed")
    await visitor.row("Messages", "0-29").wait_for()
    assert (await offsets(visitor))[:3] == [29, 28, 27]
    await visitor.screenshot("messages")

    await page.get_by_label("From").select_option("offset")
    await visitor.fill("Offset", "20")
    await read(visitor)
    await visitor.row("Messages", "0-20").wait_for()
    assert await offsets(visitor) == list(range(20, 30))

    await page.get_by_label("From").select_option("timestamp")
    local = await page.evaluate(
        "ms => { const d = new Date(ms); return new Date(ms - d.getTimezoneOffset() * 60000).toISOString().slice(0, 19); }",
        1_700_000_025_000,
    )
    await visitor.fill("Time", local)
    await read(visitor)
    await visitor.row("Messages", "0-20").wait_for(state="detached")
    assert await offsets(visitor) == list(range(25, 30))

    await page.get_by_label("From").select_option("earliest")
    await visitor.fill("With this key", "key-3")
    await read(visitor)
    await visitor.row("Messages", "0-3").wait_for()
    assert await offsets(visitor) == [3, 10, 17, 24]

    await visitor.fill("With this key", "")
    await visitor.fill("Search for", "note-011")
    await read(visitor)
    await visitor.row("Messages", "0-3").wait_for(state="detached")
    assert await offsets(visitor) == [11]

    await visitor.fill("Search for", "trace-12")
    await read(visitor)
    await visitor.row("Messages", "0-12").wait_for()
    await page.get_by_label("in headers").uncheck()
    await read(visitor)
    await page.get_by_text("No messages to show.").wait_for()


@pytest.mark.long
async def test_a_message_is_shown_as_json_and_in_hex(visitor: Visitor) -> None:
    await written(visitor, "shown", 1)
    async with Producer(visitor.cluster.bootstrap) as producer:
        await producer.send_and_wait("shown", bytes([0, 255, 65, 66]), key=b"<b>bold</b>")
    await visitor.open("/messages?topic=shown")
    await visitor.row("Messages", "0-0").click()
    payload = visitor.page.locator("dialog .payload")
    assert f'"big": {BIG}' in await payload.inner_text()
    assert "\n" in await payload.inner_text()
    await visitor.screenshot("json")
    await visitor.page.keyboard.press("Escape")
    await visitor.row("Messages", "0-1").click()
    assert "00 ff 41 42" in await payload.inner_text()
    assert "|..AB|" in await payload.inner_text()
    # Record content is rendered as text.
    assert await visitor.page.locator("dialog").get_by_text("<b>bold</b>").count() == 1
    assert await visitor.page.locator("dialog dd b").count() == 0


async def test_more_pages_of_messages(visitor: Visitor) -> None:
    await written(visitor, "paged", 150)
    await visitor.open("/messages?topic=paged&from=earliest")
    await visitor.page.locator(".messages [role=status]", has_text="100 messages").wait_for()
    await visitor.button("More").click()
    await visitor.page.locator(".messages [role=status]", has_text="150 messages").wait_for()
    await visitor.row("Messages", "0-0").focus()
    await visitor.page.keyboard.press("End")
    await visitor.row("Messages", "0-149").wait_for()


@pytest.mark.long
async def test_a_message_is_produced_and_a_client_reads_it(visitor: Visitor) -> None:
    await visitor.cluster.create_topic("produced", partitions=2)
    await visitor.open("/topics/produced")
    await visitor.button("Produce message").click()
    await visitor.page.locator("dialog").get_by_label("Partition", exact=True).select_option("1")
    await visitor.fill("Key", "k")
    await visitor.page.locator("dialog").get_by_label("Value", exact=True).fill('{"안녕": 1}')
    await visitor.fill("Headers", "trace=abc\ntrace=def")
    await visitor.screenshot("produce")
    await visitor.dialog_button("Produce").click()
    await visitor.says("Written to partition 1 at offset 0")
    await visitor.row("Messages", "1-0").wait_for()
    partition = TopicPartition("produced", 1)
    async with Consumer(visitor.cluster.bootstrap, auto_offset_reset="earliest") as consumer:
        consumer.assign([partition])
        record = await anext(aiter(consumer))
    assert (record.key, record.value) == (b"k", '{"안녕": 1}'.encode())
    assert list(record.headers) == [("trace", b"abc"), ("trace", b"def")]


async def test_new_messages_appear_while_following(visitor: Visitor) -> None:
    await written(visitor, "followed-live", 5)
    await visitor.open("/messages?topic=followed-live")
    await visitor.row("Messages", "0-4").wait_for()
    await visitor.button("Follow live").click()
    await visitor.page.get_by_text("waiting for new messages").wait_for()
    await visitor.row("Messages", "0-4").wait_for(state="detached")
    async with Producer(visitor.cluster.bootstrap) as producer:
        await producer.send_and_wait("followed-live", b"live-value")
    await visitor.row("Messages", "0-5").wait_for()
    await visitor.page.reload()
    await visitor.page.get_by_text("waiting for new messages").wait_for()
    await visitor.button("Follow live").click()
    assert await visitor.button("Follow live").get_attribute("aria-pressed") == "false"


async def orders(visitor: Visitor, topic: str) -> None:
    await visitor.cluster.create_topic(topic, partitions=1)
    async with Producer(visitor.cluster.bootstrap) as producer:
        for number in range(20):
            value = {"order": number, "customer": {"id": number % 10, "city": "서울"}}
            await producer.send_and_wait(topic, json.dumps(value, ensure_ascii=False).encode(), key=b"=1+%d" % number)
        await producer.send_and_wait(topic, b"\x00\xff", headers=[("trace", b"\xfe"), ("empty", None)])


async def test_messages_are_found_by_a_json_field(visitor: Visitor) -> None:
    await orders(visitor, "fielded")
    await visitor.open("/messages?topic=fielded")
    await visitor.fill("JSON field", "$.customer.id = 7")
    await read(visitor)
    await visitor.row("Messages", "0-0").wait_for(state="detached")
    assert await offsets(visitor) == [17, 7]
    visitor.expected_statuses = {400}
    await visitor.fill("JSON field", "customer.city = 'Lyon'")
    await visitor.button("Read").click()
    await visitor.page.locator(".problem", has_text="JSON field has to be like customer.id = 7").wait_for()
    await visitor.page.get_by_text("This is the result of the previous search.").wait_for()
    assert await offsets(visitor) == [17, 7]


async def test_messages_are_exported(visitor: Visitor) -> None:
    await orders(visitor, "exported")
    await visitor.open("/messages?topic=exported&from=earliest")
    await visitor.row("Messages", "0-0").wait_for()
    text = await exported(visitor, "csv", "shown")
    assert text.startswith("\ufeffpartition,offset,time,key,value,headers,base64\r\n")
    head, first, *_, last = csv.reader(io.StringIO(text[1:], newline=""))
    row = dict(zip(head, first, strict=True))
    assert row["key"] == "'=1+0", "no formula"
    assert json.loads(row["value"])["customer"]["city"] == "서울"
    assert last[4:] == ["AP8=", '[["trace","/g=="],["empty",null]]', "value headers"]

    *_, line = (await exported(visitor, "jsonl", "shown")).splitlines()
    written = json.loads(line)
    assert (written["offset"], written["value"], written["encoding"]) == (20, "AP8=", "base64")
    assert written["headers"] == [["trace", "/g=="], ["empty", None]]


async def test_an_export_has_all_that_match_and_every_byte(visitor: Visitor) -> None:
    await written(visitor, "exported-whole", 250)
    async with Producer(visitor.cluster.bootstrap) as producer:
        await producer.send_and_wait("exported-whole", b"x" * 100_000)
    await visitor.open("/messages?topic=exported-whole")
    await visitor.page.locator(".messages [role=status]", has_text="100 messages").wait_for()
    lines = [json.loads(line) for line in (await exported(visitor, "jsonl", "all")).splitlines()]
    assert [each["offset"] for each in lines] == list(range(250, -1, -1))
    assert len(lines[0]["value"]) == 100_000


async def test_a_message_is_copied(visitor: Visitor) -> None:
    await orders(visitor, "copied")
    await visitor.page.context.grant_permissions(["clipboard-read", "clipboard-write"])
    await visitor.open("/messages?topic=copied")
    await visitor.row("Messages", "0-3").click()
    await visitor.button("Copy value").click()
    await visitor.page.get_by_text("Copied.").wait_for()
    assert json.loads(await visitor.page.evaluate("navigator.clipboard.readText()"))["order"] == 3
    # Simulate a page served over plain HTTP from another host.
    await visitor.page.evaluate("Object.defineProperty(navigator, 'clipboard', { value: undefined })")
    await visitor.button("Copy message").click()
    await visitor.page.keyboard.press("Escape")
    await visitor.fill("Search for", "")
    await visitor.page.get_by_label("Search for").press("Control+v")
    assert json.loads(await visitor.page.get_by_label("Search for").input_value())["key"] == "=1+3"


async def test_a_message_is_sent_again_as_it_is(visitor: Visitor) -> None:
    await orders(visitor, "resent")
    await visitor.cluster.create_topic("resent-to", partitions=1)
    await visitor.open("/messages?topic=resent")
    await visitor.row("Messages", "0-20").click()
    await visitor.button("Send again…").click()
    await visitor.fill("To topic", "resent-to")
    async with Consumer(visitor.cluster.bootstrap, auto_offset_reset="earliest") as consumer:
        partition = TopicPartition("resent-to", 0)
        assert await consumer.end_offsets([partition]) == {partition: 0}, "nothing happens before the button is pressed"
        await visitor.screenshot("resend")
        await visitor.dialog_button("Send again").click()
        await visitor.says("Written to resent-to, partition 0, at offset 0")
        consumer.assign([partition])
        record = await anext(aiter(consumer))
    assert (record.key, record.value) == (None, b"\x00\xff")
    assert list(record.headers) == [("trace", b"\xfe"), ("empty", None)]


async def test_the_first_visit_shows_the_busiest_topic(visitor: Visitor) -> None:
    await visitor.cluster.create_topic("hectic")
    await visitor.open("/topics")

    async def is_busiest() -> bool:
        topics = (await visitor.page.evaluate("fetch('api/v1/topics?limit=1000').then((answer) => answer.json())"))[
            "topics"
        ]
        return bool(max(topics, key=lambda each: each["records_in_per_s"] or 0)["name"] == "hectic")

    async with visitor.cluster.load("hectic") as load:
        await load.more(300)
        await eventually(is_busiest, "what other tests wrote is no longer measured")
        await visitor.open("/messages")
        await visitor.page.locator(".messages [role=status]", has_text="100 messages").wait_for()
        assert await visitor.page.get_by_label("Topic", exact=True).input_value() == "hectic"
        await load.end()


async def test_any_timestamp_is_shown_and_exported_with_all_its_digits(visitor: Visitor) -> None:
    stamps = [0, 1_700_000_000_000_000, 8_640_000_000_000_001, 1_700_000_000_123_456_789, 2**63 - 1]
    await visitor.cluster.create_topic("stamped", **{"message.timestamp.after.max.ms": str(2**63 - 1)})
    async with Producer(visitor.cluster.bootstrap) as producer:
        for stamp in stamps:
            await producer.send_and_wait("stamped", b"[" * 20_000 + b"]" * 20_000, partition=0, timestamp_ms=stamp)
    await visitor.open("/messages?topic=stamped&from=earliest")
    assert "1970" in await visitor.row("Messages", "0-0").inner_text()
    for offset, stamp in list(enumerate(stamps))[1:]:
        assert str(stamp) in await visitor.row("Messages", f"0-{offset}").inner_text()
    lines = (await exported(visitor, "jsonl", "shown")).splitlines()
    assert [json.loads(each)["timestamp_ms"] for each in lines] == stamps
    _, *rows = csv.reader(io.StringIO(await exported(visitor, "csv", "shown"), newline=""))
    assert [row[2] for row in rows] == ["1970-01-01T00:00:00.000Z", *map(str, stamps[1:])]
    await visitor.row("Messages", "0-4").press("Enter")
    assert str(stamps[4]) in await visitor.page.locator("dialog .facts").inner_text()


async def test_a_value_that_cannot_be_shown_spoils_only_its_cell(visitor: Visitor) -> None:
    await visitor.open("/")
    cells = await visitor.page.evaluate(
        """async () => {
            const [{ Table }, { parse }, { number }] = await Promise.all(["components/table", "api", "format"].map((name) => import(`/js/${name}.js`)));
            const table = new Table({ label: "", key: String, columns: [{ name: "a", show: (row) => number(row.offset) }] });
            table.setRows(parse('[null, {"offset": 9223372036854775807}]'));
            return [...table.body.children].map((row) => row.textContent);
        }"""
    )
    assert cells == ["?", f"{2**63 - 1:,}"]


async def test_aborted_and_open_records_are_marked(visitor: Visitor) -> None:
    await visitor.cluster.create_topic("marked", partitions=1)
    async with Producer(visitor.cluster.bootstrap, transactional_id="marking") as producer:
        for end in (producer.commit_transaction, producer.abort_transaction, None):
            await producer.begin_transaction()
            await producer.send_and_wait("marked", b"payment")
            if end is not None:
                await end()
        await visitor.open("/messages?topic=marked&from=earliest")
        marks = [await visitor.row("Messages", f"0-{at}").locator(".pill").all_inner_texts() for at in (0, 2, 4)]
        assert marks == [[], ["aborted"], ["open"]]
        await visitor.screenshot("marked")
        lines = (await exported(visitor, "jsonl", "shown")).splitlines()
        assert [json.loads(each).get("transaction") for each in lines] == [None, "aborted", "open"]
        rows = csv.DictReader(io.StringIO(await exported(visitor, "csv", "shown"), newline=""))
        assert [each["transaction"] for each in rows] == ["", "aborted", "open"]
        await visitor.row("Messages", "0-2").press("Enter")
        assert await visitor.page.locator("dialog .pill").inner_text() == "aborted"
        await visitor.page.keyboard.press("Escape")
        await visitor.button("Follow live").click()
        await visitor.row("Messages", "0-4").wait_for(state="detached")
        while await visitor.page.locator(".messages .pill.warn").count() == 0:
            await producer.send_and_wait("marked", b"payment")
        await producer.abort_transaction()
        await visitor.page.locator(".messages .pill.bad").first.wait_for()
