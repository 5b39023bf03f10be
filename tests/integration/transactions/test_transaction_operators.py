"""What operators see of transactions, and how they end them."""

from __future__ import annotations

import asyncio
import json
import urllib.request
from functools import partial
from typing import TYPE_CHECKING
from unittest.mock import ANY

import pytest

from raftkafka.client import AbortTransactionSpec, Admin, ApiError, TopicPartition
from tests.support.console.http_client import Browser
from tests.support.open_transactions import leave_hanging, open_transaction
from tests.support.rk import rk
from tests.support.rk import script as installed
from tests.support.waiting import PATIENCE_S, eventually

if TYPE_CHECKING:
    from tests.support.clusters import Cluster
    from tests.support.nodes.fixtures import ClusterFactory


ORDERS = TopicPartition("orders", 0)


async def test_an_open_transaction_is_found_and_fenced(shared_single: Cluster) -> None:
    await shared_single.create_topic("orders")
    producer = await open_transaction(shared_single, "shop", "orders")
    async with Admin(shared_single.bootstrap) as admin:
        (listed,) = await admin.list_transactions(states=["Ongoing"])
        assert (listed.transactional_id, listed.coordinator_id) == ("shop", 1)
        before = (await admin.describe_transactions(["shop"]))["shop"]
        assert (before.state, before.topic_partitions) == ("Ongoing", (ORDERS,))
        (writer,) = (await admin.describe_producers([ORDERS]))[ORDERS]
        assert (writer.producer_id, writer.current_txn_start_offset) == (before.producer_id, 0)
        fenced = (await admin.fence_producers(["shop"]))["shop"]
        assert fenced.producer_epoch > before.producer_epoch
        (writer,) = (await admin.describe_producers([ORDERS]))[ORDERS]
        assert writer.current_txn_start_offset == -1
    del producer


async def test_a_transaction_that_no_coordinator_knows_is_aborted_in_its_partition(single: Cluster) -> None:
    await single.create_topic("orders")
    hanging = await leave_hanging(single, "orders")
    async with Admin(single.bootstrap) as admin:
        spec = AbortTransactionSpec(
            topic_partition=ORDERS, producer_id=hanging.producer_id, producer_epoch=hanging.producer_epoch
        )
        await admin.abort_transaction(spec)
        (writer,) = (await admin.describe_producers([ORDERS]))[ORDERS]
        assert writer.current_txn_start_offset == -1
        with pytest.raises(ApiError, match="there is no transactional id 'lost'"):
            await admin.describe_transactions(["lost"])


async def test_rk_shows_open_transactions_and_aborts_one(shared_single: Cluster) -> None:
    await shared_single.create_topic("bills", partitions=2)
    producer = await open_transaction(shared_single, "billing", "bills", 0, 1)

    transaction = partial(rk, "transaction", servers=shared_single.bootstrap)
    why = partial(rk, "why", servers=shared_single.bootstrap)

    def story() -> None:
        text = transaction("list", "--state", "ongoing").stdout
        assert text.splitlines()[1].split()[:2] == ["billing", "Ongoing"]
        assert transaction("list", "--open-for", "PT1H", "--json").stdout == '{"transactions":[]}\n'
        (described,) = json.loads(transaction("describe", "--json").stdout)["transactions"]
        assert described["partitions"] == [{"topic": "bills", "partition": 0}, {"topic": "bills", "partition": 1}]
        assert described["started"] > 0
        assert "To end it now: rk transaction abort billing\n" in why("partition", "bills-1").stdout
        held = json.loads(why("partition", "bills-1", "--json").stdout)["transaction"]
        assert (held["transactional_id"], held["started"], held["hanging"]) == ("billing", described["started"], False)
        refused = transaction("abort", "--partition", "bills-0", "--start-offset", "0", code=1).stderr
        assert refused.endswith("it belongs to 'billing': use rk transaction abort billing\n")
        assert transaction("abort", "billing").stdout == "Aborted the transaction of billing in bills-0, bills-1.\n"
        assert json.loads(why("partition", "bills-1", "--json").stdout)["transaction"] is None
        refused = transaction("abort", "billing", code=1).stderr
        assert refused == "rk: INVALID_TXN_STATE: 'billing' has no open transaction\n"
        for command in ("describe", "abort"):
            refused = transaction(command, "nobody", code=1).stderr
            assert refused == "rk: TRANSACTIONAL_ID_NOT_FOUND: there is no transactional id 'nobody'\n"
        transaction("abort", code=2)

    await asyncio.to_thread(story)
    del producer


@pytest.mark.release
async def test_rk_finds_a_hanging_transaction_and_aborts_it(single: Cluster) -> None:
    await single.create_topic("orders")
    hanging = await leave_hanging(single, "orders")

    transaction = partial(rk, "transaction", servers=single.bootstrap)

    def story() -> None:
        young = transaction("find-hanging", "--json")
        assert json.loads(young.stdout) == {"hanging": []}
        assert "not listed: 1 with a younger record" in young.stderr
        (found,) = json.loads(transaction("find-hanging", "--open-for", "PT0S", "--json").stdout)["hanging"]
        assert (found["topic"], found["partition"], found["start_offset"]) == ("orders", 0, 0)
        assert found["producer_id"] == hanging.producer_id
        advice = transaction("find-hanging", "--open-for", "PT0S").stderr
        command = advice.strip().partition("rk transaction ")[2].split()
        assert transaction(*command).stdout == "Aborted the transaction from offset 0 of orders-0.\n"
        assert json.loads(transaction("find-hanging", "--open-for", "PT0S", "--json").stdout) == {"hanging": []}
        refused = transaction(*command, code=1).stderr
        assert refused == "rk: INVALID_TXN_STATE: no transaction is open from offset 0 of orders-0\n"

    await asyncio.to_thread(story)


@pytest.mark.release
async def test_the_script_of_kafka_shows_and_ends_transactions(shared_single: Cluster) -> None:
    await shared_single.create_topic("payments")
    producer = await open_transaction(shared_single, "paying", "payments")

    def script(line: str, code: int = 0) -> tuple[list[list[str]], str]:
        """The cells, and stderr."""
        program = (*installed("kafka-transactions.sh"), "--bootstrap-server", shared_single.bootstrap)
        done = rk(*line.split(), code=code, program=program)
        return [[cell.strip() for cell in row.split("\t")] for row in done.stdout.splitlines()], done.stderr

    def story() -> None:
        head, row = script("list --transactional-id-pattern p.*g")[0]
        assert (head[:4], row[0], row[3]) == (
            ["TransactionalId", "Coordinator", "ProducerId", "TransactionState"],
            "paying",
            "Ongoing",
        )
        assert script("describe --transactional-id paying")[0][1][8] == "payments-0"
        assert script("describe-producers --topic payments --partition 0")[0][1][5] == "0"
        assert len(script("find-hanging --topic payments --max-transaction-timeout 0")[0]) == 1
        _, refused = script("describe-producers --topic payments --partition 3", code=1)
        assert "there is no partition 3" in refused
        assert script("forceTerminateTransaction --transactionalId paying") == ([], "")
        assert script("describe-producers --topic payments --partition 0")[0][1][5] == "None"
        _, refused = script("abort --topic payments --partition 0 --start-offset 0", code=1)
        assert refused == "Could not find any open transactions starting at offset 0 on partition payments-0\n"

    await asyncio.to_thread(story)
    del producer


@pytest.mark.release
async def test_metrics_count_transactions_and_find_a_hanging_one(new_cluster: ClusterFactory) -> None:
    limits = {
        "transaction.max.timeout.ms": "1000",
        "transaction.abort.timed.out.transaction.cleanup.interval.ms": "100",
    }
    single = new_cluster(1, limits)
    single.start()
    await single.ready()
    await single.create_topic("orders")

    async def metric(name: str) -> float:
        """The first sample whose name and labels begin like this."""
        url = f"http://127.0.0.1:{single.place(1).ports.http}/metrics"
        text = await asyncio.to_thread(lambda: urllib.request.urlopen(url, timeout=PATIENCE_S).read().decode())
        return next(float(line.split()[-1]) for line in text.splitlines() if line.startswith(f"raftkafka_{name}"))

    async def times_out() -> bool:
        return await metric('transactions_ended_total{outcome="timed_out"}') == 1

    producer = await open_transaction(single, "slow", "orders", timeout_ms=1_000)
    await eventually(times_out, "the coordinator aborts the transaction")

    async def has_its_markers() -> bool:
        return await metric("open_transactions") == 0

    await eventually(has_its_markers, "the transaction is complete")
    assert await metric("partitions_with_hanging_transaction") == 0
    await leave_hanging(single, "orders", timeout_ms=1_000)

    async def hangs() -> bool:
        return await metric("partitions_with_hanging_transaction") == 1

    await eventually(hangs, "the metric tells of the hanging transaction")
    del producer


async def test_the_http_api_shows_and_ends_transactions(single: Cluster) -> None:
    browser = await asyncio.to_thread(Browser, single, 1)
    assert await browser.get("/transactions") == {"total": 0, "transactions": [], "complete": True, "now_ms": ANY}
    assert (await browser.ask("POST", "/transactions/nobody/abort", {}))[0] == 404
    assert (await browser.get("/topics?internal=true"))["total"] == 0, "to ask makes no topic of transactions"
    await single.create_topic("orders")
    producer = await open_transaction(single, "a/b c", "orders")
    (found,) = (await browser.get("/transactions?open=true&search=A/B"))["transactions"]
    assert (found["state"], found["partitions"]) == ("Ongoing", [{"topic": "orders", "partition": 0}])
    status, refused = await browser.ask("POST", "/topics/orders/partitions/0/transactions/0/abort", {})
    assert (status, refused["error"]["code"]) == (409, "INVALID_TXN_STATE")
    await browser.change("POST", "/transactions/a%2Fb%20c/abort", {})
    assert (await browser.get("/transactions?open=true"))["total"] == 0
    (found,) = (await browser.get("/transactions"))["transactions"]
    assert (found["state"], found["started_ms"], found["partitions"]) == ("Empty", None, None)
    await leave_hanging(single, "orders")
    young = await browser.get("/transactions/hanging")
    assert (young["hanging"], len(young["recent"]), young["complete"]) == ([], 1, True)
    (hanging,) = (await browser.get(f"/transactions/hanging?written_before_ms={1 << 60}"))["hanging"]
    path = f"/topics/orders/partitions/0/transactions/{hanging['start_offset']}/abort"
    assert (await browser.ask("POST", path, {"producer_id": hanging["producer_id"] + 1}))[0] == 409
    await browser.change("POST", path, {"producer_id": hanging["producer_id"]})
    assert (await browser.ask("POST", path, {}))[0] == 409
    del producer
