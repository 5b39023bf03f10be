"""What the search for hanging transactions knows, and what an abort may hit."""

from __future__ import annotations

import asyncio
import shutil
from contextlib import AsyncExitStack

import pytest

from raftkafka.client import AbortTransactionSpec, Admin, ApiError, ErrorCode, Producer, TopicPartition
from raftkafka.model.api.elections import ElectionType
from raftkafka.model.api.topics import NewTopic
from raftkafka.model.ids import NO_NODE
from raftkafka.model.topics import TRANSACTIONS_TOPIC
from tests.support.backups import restore, source_in, until_saved, with_backup
from tests.support.console.http_client import Browser
from tests.support.open_transactions import HOUR_MS, open_transaction
from tests.support.rights.rights import acl
from tests.support.rk import rk_async
from tests.support.waiting import eventually

ORDERS = TopicPartition("orders", 0)
ONE_COORDINATOR = {"transaction.state.log.num.partitions": "1", "transaction.state.log.min.isr": "1"}
HANGING = "/transactions/hanging"
LONG_MS = 600_000


async def started(new_cluster, nodes, properties):
    cluster = new_cluster(nodes, ONE_COORDINATOR | properties)
    cluster.start()
    await cluster.ready()
    return cluster


async def open_offsets(admin, place=ORDERS):
    starts = [each.current_txn_start_offset for each in (await admin.describe_producers([place]))[place]]
    return sorted(each for each in starts if each >= 0)


async def coordinators(cluster):
    """The replicas of the coordinator's partition, the leader first."""
    async with Admin(cluster.bootstrap) as admin:
        await admin.fence_producers(["first"])
    (state,) = (await cluster.wait_isr_full(TRANSACTIONS_TOPIC)).partitions
    return sorted(state.replica_nodes, key=lambda each: each != state.leader_id)


async def abort_all(browser, rows):
    for each in rows:
        path = f"/topics/orders/partitions/0/transactions/{each['start_offset']}/abort"
        await browser.change("POST", path, {"producer_id": each["producer_id"]})


async def test_two_hang_after_an_unclean_election_of_their_coordinator(new_cluster):
    cluster = await started(new_cluster, 3, {"transaction.state.log.replication.factor": "2"})
    leader, behind = await coordinators(cluster)
    (other,) = set(cluster.node_ids) - {leader, behind}
    browser = await asyncio.to_thread(Browser, cluster, other)
    async with Admin(cluster.place(other).address) as admin:
        topics = [
            NewTopic(name=name, assignments=((0, (node,)),)) for name, node in (("orders", other), ("far", leader))
        ]
        await admin.create_topics(topics)
        await cluster.stop(behind)
        producers = [
            await open_transaction(cluster, name, "orders", timeout_ms=LONG_MS, written_ms_ago=age_ms)
            for name, age_ms in (("old", HOUR_MS), ("young", 0))
        ]
        cluster.kill(leader)
        cluster.start(behind)

        async def has_no_coordinator() -> bool:
            return (await admin.describe_topics([TRANSACTIONS_TOPIC]))[0].partitions[0].leader_id == NO_NODE

        await eventually(has_no_coordinator, "the only replica with the transactions is gone")
        assert (await browser.ask("GET", HANGING))[0] == 503

        async def is_elected() -> bool:
            await admin.elect_leaders(ElectionType.UNCLEAN, [TopicPartition(TRANSACTIONS_TOPIC, 0)])
            return not await has_no_coordinator()

        await eventually(is_elected, "the replica that is behind leads")
        found = await browser.get(HANGING)
        assert [[each["start_offset"] for each in found[key]] for key in ("hanging", "recent")] == [[0], [1]]
        assert (found["complete"], found["leaderless"]) == (False, [{"topic": "far", "partition": 0}])
        await abort_all(browser, found["hanging"] + found["recent"])
        assert await open_offsets(admin) == []
    del producers


async def test_one_hangs_after_its_coordinator_is_restored_from_an_older_copy_of_its_disk(new_cluster, tmp_path):
    cluster = await started(new_cluster, 3, {"transaction.state.log.replication.factor": "1"})
    (coordinator,) = await coordinators(cluster)
    other = min(set(cluster.node_ids) - {coordinator})
    logs = cluster.partition_dir(coordinator, TRANSACTIONS_TOPIC).parent
    async with Admin(cluster.place(other).address) as admin:
        await admin.create_topics([NewTopic(name="orders", assignments=((0, (other,)),))])
        await cluster.stop(coordinator)
        shutil.copytree(logs, tmp_path / "copy")
        cluster.start(coordinator)
        producer = await open_transaction(cluster, "shop", "orders", timeout_ms=LONG_MS, written_ms_ago=HOUR_MS)
        await cluster.stop(coordinator)
        shutil.rmtree(logs)
        shutil.copytree(tmp_path / "copy", logs)
        cluster.start(coordinator)
        browser = await asyncio.to_thread(Browser, cluster, other)

        async def hanging() -> list[dict]:
            return (await browser.ask("GET", HANGING))[1].get("hanging")

        await abort_all(browser, await eventually(hanging, "the restored coordinator does not know the transaction"))
        assert await open_offsets(admin) == []
    del producer


async def test_a_restore_from_a_backup_leaves_none_hanging(new_cluster, tmp_path):
    lost = await started(new_cluster, 1, with_backup(tmp_path / "store"))
    await lost.create_topic("orders")
    producer = await open_transaction(lost, "shop", "orders", timeout_ms=LONG_MS, written_ms_ago=HOUR_MS)
    async with Admin(lost.bootstrap) as admin:
        await until_saved(admin)
    await lost.stop(1)
    cluster = await started(new_cluster, 1, {})
    async with Admin(cluster.bootstrap) as admin:
        await restore(admin, source_in(tmp_path / "store"))
        assert (await admin.record_at(ORDERS, 0)).value == b"one"
        assert await open_offsets(admin) == []
    found = await (await asyncio.to_thread(Browser, cluster, 1)).get(HANGING)
    assert (found["hanging"], found["recent"], found["complete"]) == ([], [], True)
    del producer


async def test_a_transaction_of_a_hidden_id_is_neither_judged_nor_aborted(new_cluster):
    authorizer = "org.apache.kafka.metadata.authorizer.StandardAuthorizer"
    cluster = await started(
        new_cluster, 3, {"authorizer.class.name": authorizer, "allow.everyone.if.no.acl.found": "true"}
    )
    await cluster.create_topic("orders", partitions=3)
    await cluster.has_leaders("orders")
    producer = await open_transaction(cluster, "shop", "orders", 0, 1, 2, timeout_ms=LONG_MS, written_ms_ago=HOUR_MS)
    for node_id in cluster.node_ids:
        async with Admin(cluster.place(node_id).address) as admin:
            await admin.set_password("ops", "a password")
            # Another user's ACL closes the id to all who have none. Each node answers once it has the ACL.
            await admin.create_acls([acl("User:bob", "WRITE", "TRANSACTIONAL_ID", "shop")])
            await eventually(admin.describe_acls, "the node has the ACL")
    browser = await asyncio.to_thread(Browser, cluster, 1)
    await asyncio.to_thread(browser.log_in, user="ops", password="a password")

    found = await browser.get(HANGING)
    assert (found["hanging"], found["recent"], found["hidden"], found["complete"]) == ([], [], 3, False)
    assert (await browser.ask("POST", "/topics/orders/partitions/0/transactions/0/abort", {}))[0] == 403
    for line in ("find-hanging", "abort --partition orders-0 --start-offset 0 --force"):
        refused = await rk_async("transaction", *line.split(), servers=cluster.bootstrap, code=1)
        assert "needs DESCRIBE on its transactional id" in refused.stderr
        assert "shop" not in refused.stdout + refused.stderr
    async with Admin(cluster.bootstrap) as admin:
        assert await admin.list_transactions() == []
        for place in [TopicPartition("orders", each) for each in range(3)]:
            (writer,) = (await admin.describe_producers([place]))[place]
            spec = AbortTransactionSpec(
                topic_partition=place, producer_id=writer.producer_id, producer_epoch=writer.producer_epoch
            )
            with pytest.raises(ApiError) as raised:
                await admin.abort_transaction(spec)
            assert raised.value.code is ErrorCode.TRANSACTIONAL_ID_AUTHORIZATION_FAILED
            assert await open_offsets(admin, place) == [0]
    del producer


async def test_an_abort_spares_the_next_transaction_of_the_producer(single):
    await single.create_topic("orders")
    producer = await open_transaction(single, "shop", "orders")
    browser = await asyncio.to_thread(Browser, single, 1)

    async def shown() -> dict:
        (row,) = (await browser.get("/transactions"))["transactions"]
        return {key: row[key] for key in ("producer_id", "producer_epoch", "started_ms")}

    def begin_next() -> None:
        producer.commit_transaction()
        producer.begin_transaction()
        producer.produce("orders", b"two", partition=0)
        producer.flush()

    first = await shown()
    await asyncio.to_thread(begin_next)
    status, refused = await browser.ask("POST", "/transactions/shop/abort", first)
    assert (status, "has ended" in refused["error"]["message"]) == (409, True)
    async with Admin(single.bootstrap) as admin:
        assert await open_offsets(admin) == [2]
        await browser.change("POST", "/transactions/shop/abort", await shown())
        assert await open_offsets(admin) == []


async def test_many_open_transactions_are_paged_from_the_oldest(single):
    await single.create_topic("orders")
    async with AsyncExitStack() as stack:
        for name in [f"id-{each:03}" for each in reversed(range(110))]:
            producer = Producer(single.bootstrap, transactional_id=name, transaction_timeout_ms=LONG_MS, linger_ms=0)
            await stack.enter_async_context(producer)
            await producer.begin_transaction()
            stack.push_async_callback(producer.abort_transaction)
            await producer.send("orders", b"one")
        browser = await asyncio.to_thread(Browser, single, 1)
        pages = [await browser.get(f"/transactions?sort=open&descending=true&limit=100&offset={at}") for at in (0, 100)]
    rows = [each for page in pages for each in page["transactions"]]
    starts = [each["started_ms"] for each in rows]
    assert (rows[0]["id"], len({each["id"] for each in rows}), starts) == ("id-109", 110, sorted(starts))
