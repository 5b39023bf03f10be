"""With their default options, `rk` and Kafka's scripts harm no topic and print no wrong result."""

from __future__ import annotations

import asyncio
import json
import time
from functools import partial

import pytest

from raftkafka.cli.commands.consume import hidden
from raftkafka.client import Admin, Consumer, Producer, TopicPartition
from tests.support.rk import rk_async, script
from tests.support.waiting import eventually

ALL = ("--from-beginning", "--until-end")


@pytest.fixture
def cli(shared_single):
    return partial(rk_async, servers=shared_single.bootstrap)


async def test_the_bench_writes_to_no_topic_with_other_records(cli):
    await cli("produce", "orders", stdin="two books\n")
    for kind in ("producer", "latency"):
        refused = await cli("bench", kind, "orders", "--records", "5", code=1)
        assert "topic orders has other records" in refused.stderr
    assert (await cli("consume", "orders", *ALL)).stdout == "two books\n"
    await cli("bench", "producer", "orders", "--records", "5", "--force")


async def test_the_bench_writes_to_no_empty_topic_that_a_group_reads(cli, shared_single):
    await shared_single.create_topic("orders")
    async with Admin(shared_single.bootstrap) as admin:
        await admin.alter_consumer_group_offsets("billing", {TopicPartition("orders", 0): 0})
    refused = await cli("bench", "producer", "orders", "--records", "5", code=1)
    assert "topic orders is read by the group billing" in refused.stderr


async def test_the_bench_writes_behind_its_own_records(cli):
    for kind in ("producer", "latency", "producer"):
        await cli("bench", kind, "trial", "--records", "5")


async def test_an_aborted_record_is_printed_only_with_its_mark_or_on_request(cli, shared_single):
    async with Producer(shared_single.bootstrap, transactional_id="shop") as producer:
        async with producer.transaction() as transaction:
            await producer.send("orders", b"withdrawn")
            await transaction.abort()
        async with producer.transaction():
            await producer.send("orders", b"paid")
    for options, printed in (
        ((), "paid\n"),
        (("--template", "{value}"), "paid"),
        (("--decode",), "[aborted] withdrawn\npaid\n"),
        (("--isolation-level", "read_uncommitted"), "withdrawn\npaid\n"),
    ):
        assert (await cli("consume", "orders", *ALL, *options)).stdout == printed


async def test_a_read_to_the_end_fails_if_an_open_transaction_hides_committed_records(cli, shared_single):
    await cli("produce", "orders", stdin="first\n")
    async with Producer(shared_single.bootstrap, transactional_id="shop") as producer, producer.transaction():
        await producer.send("orders", b"open")
        assert (await cli("consume", "orders", *ALL)).stdout == "first\n"
        await cli("produce", "orders", stdin="hidden\n")
        done = await cli("consume", "orders", *ALL, "--timeout-ms", "5s", code=1)
        assert (done.stdout, "lacks committed records" in done.stderr) == ("first\n", True)


async def test_hidden_records_are_awaited(shared_single, monkeypatch):
    monkeypatch.setattr(hidden, "client_options", dict)
    await shared_single.create_topic("orders")
    servers, place, asked = shared_single.bootstrap, TopicPartition("orders", 0), []

    class Watched(Consumer):
        async def end_offsets(self, partitions):
            asked.append(partitions)
            return await super().end_offsets(partitions)

    async with (
        Producer(servers, transactional_id="shop") as producer,
        Producer(servers) as other,
        Watched(servers, isolation_level="read_committed") as consumer,
    ):
        async with producer.transaction():
            await producer.send("orders", b"open")
            await other.send("orders", b"hidden")
            ends = {place: 0}
            waiting = asyncio.create_task(hidden.await_hidden_records(consumer, ends, {place: 2}, (servers, 60_000)))
            await eventually(lambda: asyncio.sleep(0, asked), "the reader waits")
        assert (await waiting, ends) == (False, {place: 2})


async def test_a_dot_in_a_name_is_no_wildcard_in_a_change(cli, shared_single):
    topics = partial(cli, program=script("kafka-topics.sh"))
    for name in ("orders.v1", "orders-v1", "ordersxv1"):
        await shared_single.create_topic(name)
    await topics("--alter", "--topic", "orders.v1", "--partitions", "2")
    assert [len((await shared_single.topic(each)).partitions) for each in ("orders.v1", "orders-v1")] == [2, 1]
    await topics("--delete", "--topic", "orders.v1")
    for gone in ("orders.v1", "old, orders.v1", "old|orders.v1", "'orders.v1'"):
        await topics("--delete", "--topic", gone, code=1)
    assert (await topics("--list", "--topic", "orders.v1")).stdout.split() == ["orders-v1", "ordersxv1"]
    await topics("--delete", "--topic", "orders.*")
    assert (await topics("--list", "--topic", "orders.*")).stdout.split() == []


async def test_kafkas_script_aborts_no_part_of_a_running_transaction(cli, shared_single):
    program = (*script("kafka-transactions.sh"), "--bootstrap-server", shared_single.bootstrap)
    async with Producer(shared_single.bootstrap, transactional_id="shop") as producer, producer.transaction():
        await producer.send("debits", b"debit")
        await producer.send("credits", b"credit")
        place = ("--topic", "debits", "--partition", "0", "--start-offset", "0")
        refused = await rk_async("abort", *place, program=program, code=1)
        assert "use rk transaction abort shop" in refused.stderr
    assert (await cli("consume", "debits", "--from-beginning", "--max-messages", "1")).stdout == "debit\n"


async def test_a_group_adds_to_its_output_file(cli, tmp_path):
    await cli("produce", "orders", stdin="one\ntwo\n")
    options = ("--group", "saving", "--from-beginning", "--max-messages", "1", "--output", tmp_path / "saved")
    for _ in range(2):
        await cli("consume", "orders", *options)
    assert (tmp_path / "saved").read_text() == "one\ntwo\n"


async def test_an_export_of_the_console_is_imported_as_it_was_stored(cli):
    at_ms = int(time.time() * 1000) - 60_000
    lines = [
        {"timestamp_ms": at_ms, "key": "aw==", "value": "/w==", "headers": [], "encoding": "base64"},
        {"timestamp_ms": at_ms, "key": None, "value": None, "headers": [["h", "/g=="]], "encoding": "base64"},
        {"timestamp_ms": at_ms, "key": "aw==", "value": "two", "headers": [["h", "x"]], "encoding": "text"},
    ]
    await cli("produce", "orders", "--format", "json", stdin="".join(f"{json.dumps(each)}\n" for each in lines))
    binary, tombstone, text = map(json.loads, (await cli("consume", "orders", *ALL, "--json")).stdout.splitlines())
    assert (binary["key"], binary["value_base64"], binary["timestamp"]) == ("k", "/w==", at_ms)
    assert (tombstone["value"], tombstone["headers"][0]["value_base64"]) == (None, "/g==")
    assert (text["key"], text["headers"]) == ("aw==", [{"name": "h", "value": "x"}])
