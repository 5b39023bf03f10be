"""The console's messages on a real node: transactions, decoding, following with a filter, and odd timestamps."""

from __future__ import annotations

import asyncio
from typing import TYPE_CHECKING, Any

import pytest

from raftkafka.client import Admin, Consumer, NewPartitions, Producer, TopicPartition
from raftkafka.client.consumer.marking import MarkingConsumer
from tests.support.console.http_client import Browser, EventSource
from tests.support.nodes.fixtures import QUICK
from tests.support.waiting import PATIENCE_S, eventually

if TYPE_CHECKING:
    from tests.support.clusters import Cluster


@pytest.fixture
async def browser(shared_single: Cluster) -> Browser:
    any_time = {"message.timestamp.after.max.ms": str(2**63 - 1)}
    await shared_single.create_topic("t", partitions=2, replicas=1, **any_time)
    return await asyncio.to_thread(Browser, shared_single, 1)


async def pages(browser: Browser, limit: int, *, backward: bool) -> list[Any]:
    found, start = [], "latest" if backward else "earliest"
    while True:
        page = await browser.get(f"/topics/t/messages?limit={limit}&from={start}&backward={str(backward).lower()}")
        found += page["messages"]
        if page["end_reached"]:
            return found
        start = "next:" + ",".join(f"{number}:{offset}" for number, offset in page["next"].items())


async def going(events: EventSource, producer: Producer) -> None:
    """Wait until the stream has found the end of partition 0."""
    await asyncio.to_thread(events.ready)

    async def shows() -> list[Any]:
        await producer.send("t", b"first", key=b"k", partition=0)
        return await asyncio.to_thread(events.within, 0.5)

    await eventually(shows, "the stream begins")


async def until_events(events: EventSource, name: str, count: int, got: list[Any]) -> list[Any]:
    def named() -> list[Any]:
        return [each for kind, each in got if kind == name and each.get("value", {}).get("text") != "first"]

    async def enough() -> bool:
        got.extend(await asyncio.to_thread(events.within, 0.2))
        return len(named()) >= count

    await eventually(enough, f"{count} events {name}")
    return named()


@pytest.mark.parametrize("size", [10, 200_000], ids=["markers at hand", "markers far away"])
async def test_transactions_are_marked(shared_single: Cluster, browser: Browser, size: int) -> None:
    servers, expected = shared_single.bootstrap, {}

    async def write(producer: Producer, mark: str | None, count: int = 1) -> None:
        for _ in range(count):
            expected[(await producer.send("t", b"x" * size, partition=0)).offset] = mark

    async with (
        Producer(servers) as plain,
        Producer(servers, transactional_id="one") as one,
        Producer(servers, transactional_id="two") as two,
        Producer(servers, transactional_id="slow") as slow,
    ):
        for each in (one, two, slow):
            await each.init_transactions()
        await slow.begin_transaction()
        for aborts, commits in ((one, two), (two, one)):
            await aborts.begin_transaction()
            await commits.begin_transaction()
            for _ in range(4):
                await write(aborts, "aborted")
                await write(commits, None)
            await write(plain, None, 6)
            await commits.commit_transaction()
            await aborts.abort_transaction()
            await write(slow, "open")  # the second round lies behind it
        await one.begin_transaction()
        await write(one, "open")

        async def all_marked(backward: bool = False) -> bool:
            listed = await pages(browser, 7, backward=backward)
            return {each["offset"]: each["transaction"] for each in listed} == expected

        await eventually(all_marked, "the markers are written")
        assert await all_marked(backward=True)
        for offset, mark in expected.items():
            assert (await browser.get(f"/topics/t/partitions/0/messages/{offset}"))["transaction"] == mark
        async with MarkingConsumer(servers, auto_offset_reset="earliest", max_partition_fetch_bytes=1) as consumer:
            consumer.assign([place := TopicPartition("t", 0)])
            for offset, mark in expected.items():
                assert (await anext(consumer)).offset == offset
                assert (await consumer.marks(place, consumer.writers(place, [offset]))).get(offset) == mark
        await one.abort_transaction()
        await slow.abort_transaction()


async def test_iteration_goes_on_after_a_buffer_of_markers(shared_single: Cluster, browser: Browser) -> None:
    async with Producer(shared_single.bootstrap, transactional_id="payer") as payer:
        for _ in range(3):
            async with payer.transaction():
                await payer.send("t", b"pay", partition=0)
    async with Consumer(shared_single.bootstrap, auto_offset_reset="earliest", max_partition_fetch_bytes=1) as consumer:
        consumer.assign([TopicPartition("t", 0)])
        async with asyncio.timeout(PATIENCE_S):
            assert [(await anext(consumer)).offset for _ in range(3)] == [0, 2, 4]


async def test_a_stream_tells_the_outcome_of_open_messages(shared_single: Cluster, browser: Browser) -> None:
    servers, got = shared_single.bootstrap, []
    async with Producer(servers) as plain, Producer(servers, transactional_id="payer") as payer:
        await payer.init_transactions()
        with browser.stream("/topics/t/follow") as events:
            await going(events, plain)
            for count, (end, mark) in enumerate(
                [(payer.abort_transaction, "aborted"), (payer.commit_transaction, None)]
            ):
                await payer.begin_transaction()
                offset = (await payer.send("t", b"pay", partition=0)).offset
                assert (await until_events(events, "message", count + 1, got))[-1]["transaction"] == "open"
                await end()
                decided = await until_events(events, "decided", count + 1, got)
                assert decided[count:] == [{"partition": 0, "offset": offset, "transaction": mark}]


async def test_following_with_a_filter_drops_no_match(shared_single: Cluster, browser: Browser) -> None:
    got: list[Any] = []
    async with Producer(shared_single.bootstrap) as producer:
        with browser.stream("/topics/t/follow?key=k") as events:
            await going(events, producer)
            keys = [b"other" if at % 500 else b"k" for at in range(5_000)]
            await asyncio.gather(*[producer.send("t", b"%d" % at, key=key, partition=0) for at, key in enumerate(keys)])
            shown = await until_events(events, "message", 10, got)
    assert [int(each["value"]["text"]) for each in shown] == list(range(0, 5_000, 500))
    assert {name for name, _ in got} == {"message"}


async def test_a_stream_counts_what_it_skips(shared_single: Cluster, browser: Browser) -> None:
    got: list[Any] = []
    async with Producer(shared_single.bootstrap) as producer:
        with browser.stream("/topics/t/follow?key=k") as events:
            await going(events, producer)
            await asyncio.gather(*[producer.send("t", b"v", key=b"k", partition=0) for _ in range(30_000)])

            async def is_accounted_for() -> bool:
                """A stream skips again if it falls behind again."""
                shown, skipped = [await until_events(events, name, 1, got) for name in ("message", "skipped")]
                return len(shown) + sum(each["count"] for each in skipped) == 30_000

            await eventually(is_accounted_for, "every message is shown or counted as skipped")


async def test_filters_see_decoded_text_and_count_what_they_cannot_see(
    shared_single: Cluster, browser: Browser
) -> None:
    async with Producer(shared_single.bootstrap) as producer:
        with browser.stream("/topics/t/follow?search=first") as events:
            await going(events, producer)
            await producer.send("t", b'\0\0\0\0\1{"a":"' + b"x" * 70_000 + b'","name":"M\\u00fcller"}', partition=0)
            await producer.send("t", b"\0\0\0\0\2\x02\xff\xfe\xfd", partition=0)
            assert await until_events(events, "undecoded", 1, []) == [{"undecoded": 1}]
    for query in ("search=M%C3%9CLLER", "field=name%3DM%C3%BCller"):
        page = await browser.get(f"/topics/t/messages?{query}")
        ((found,), undecoded) = page["messages"], page["undecoded"]
        assert (found["value"]["decoded"]["schema_id"], found["value"]["decoded"]["truncated"], undecoded) == (
            1,
            True,
            1,
        )
    page = await browser.get("/topics/t/messages")
    assert page["undecoded"] == 0
    assert page["messages"][-1]["value"]["decoded"]["problem"]


@pytest.mark.parametrize("backward", [False, True])
async def test_paging_with_any_timestamps(shared_single: Cluster, browser: Browser, backward: bool) -> None:
    written = []
    async with Producer(shared_single.bootstrap) as producer:
        for at, time_ms in enumerate([2**63 - 1, 0, 1_700_000_000 * 10**9, 1_700_000_000_000, 5] * 4):
            done = await producer.send("t", b"v", partition=at % 2, timestamp_ms=time_ms)
            written.append((time_ms, done.partition, done.offset))
    listed = await pages(browser, 3, backward=backward)
    assert sorted((each["timestamp_ms"], each["partition"], each["offset"]) for each in listed) == sorted(written)


async def test_a_stream_has_added_partitions_and_ends_with_its_topic(shared_single: Cluster, browser: Browser) -> None:
    got: list[Any] = []
    async with Admin(shared_single.bootstrap) as admin:
        await browser.change("POST", "/topics/t/messages", {"partition": 0, "value": "old"})
        with browser.stream("/topics/t/follow") as events:
            await asyncio.to_thread(events.ready)
            await browser.change("POST", "/topics/t/messages", {"partition": 0, "value": "new"})
            await admin.create_partitions([NewPartitions(name="t", count=4)])
            async with Producer(shared_single.bootstrap) as producer:
                for partition in (2, 3):
                    await producer.send("t", b"new", partition=partition, timestamp_ms=1)
            shown = await until_events(events, "message", 3, got)
            assert sorted((each["partition"], each["offset"]) for each in shown) == [(0, 1), (2, 0), (3, 0)]
            await admin.delete_topics(["t"])
            assert b"UNKNOWN_TOPIC_ID" in await asyncio.to_thread(events.rest)


async def test_a_copy_keeps_the_partition_of_its_key(browser: Browser) -> None:
    for partition in (0, 1):  # the key's hash names only one of them
        written = await browser.change("POST", "/topics/t/messages", {"partition": partition, "key": "k"})
        path = f"/topics/t/partitions/{partition}/messages/{written['offset']}/resend"
        body = {"topic": "t", "timestamp_ms": written["timestamp_ms"]}
        assert (await browser.change("POST", path, body))["partition"] == partition
    status, refusal = await browser.ask("POST", path, body | {"timestamp_ms": 1})
    assert (status, refusal["error"]["code"]) == (409, "MESSAGE_CHANGED")
    assert len(await pages(browser, 10, backward=False)) == 4


@pytest.mark.timeout(150)
async def test_a_search_continues_in_thousands_of_partitions(shared_single: Cluster, browser: Browser) -> None:
    await shared_single.create_topic("wide", partitions=1_400, replicas=1)
    for partition in (0, 1_399):
        await browser.change("POST", "/topics/wide/messages", {"partition": partition, "value": "v"})
    first = await browser.get("/topics/wide/messages?limit=1")
    start = "next:" + ",".join(f"{number}:{offset}" for number, offset in first["next"].items())
    body = {"from": start, "topic_id": first["topic_id"]}
    second = await browser.change("POST", "/topics/wide/messages/search", body)
    assert [each["partition"] for each in first["messages"] + second["messages"]] == [0, 1_399]
    assert second["end_reached"]
    assert (await browser.ask("POST", "/topics/t/messages/search", body))[0] == 409


async def test_a_stream_names_a_partition_without_a_leader_and_reads_it_later(new_cluster: Any) -> None:
    cluster, got = new_cluster(3, QUICK), list[Any]()
    cluster.start()
    await cluster.ready()
    await cluster.create_topic("t", partitions=3, replicas=1)
    [away] = [each.partition for each in (await cluster.topic("t")).partitions if each.leader_id == 3]
    browser = await asyncio.to_thread(Browser, cluster, 1)
    await browser.change("POST", "/topics/t/messages", {"partition": away, "value": "old"})
    await cluster.stop(3)

    async def is_away() -> bool:
        return bool((await browser.get("/topics/t"))["partitions"][away]["leader"] != 3)

    await eventually(is_away, "the partition has no leader")
    with browser.stream("/topics/t/follow") as events:
        assert await until_events(events, "without_leader", 1, got) == [{"partitions": [away]}]
        cluster.start(3)
        async with Producer(cluster.bootstrap) as producer:
            await producer.send("t", b"new", partition=away)
        assert [each["value"]["text"] for each in await until_events(events, "message", 1, got)] == ["new"]
        assert (await until_events(events, "without_leader", 2, got))[-1] == {"partitions": []}
