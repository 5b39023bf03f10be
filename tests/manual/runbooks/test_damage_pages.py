"""The advice for damage works on real nodes, and loses no more than it says."""

from __future__ import annotations

import shutil
import time
from functools import partial

import pytest

from raftkafka.client import Admin, Consumer, Producer, TopicPartition
from raftkafka.storage.batches import walk
from raftkafka.storage.directory.state_format import STATE_FILES
from tests.manual.runbooks.orders import PROPERTIES, prepared
from tests.manual.runbooks.pages import Runner, names
from tests.manual.runbooks.running import run
from tests.support.faults.damaged_files import flip_bit, journal
from tests.support.waiting import eventually

pytestmark = pytest.mark.timeout(300)

FOLLOW_ADVICE = """$ eval "$(rk why partition orders-0 --json | jq -er '.offline[0].command')\""""
FOLLOW_OTHER_WAY = """$ eval "$(rk why partition orders-0 --json | jq -er '.offline[0].remedy' | cut -d'`' -f2)\""""
"""For a damaged log, the advice is a repair, and its text names the election."""


async def read(cluster, topic):
    """Unlike `Cluster.read_all`, it allows for offsets without a record."""
    place, found = TopicPartition(topic, 0), []
    async with Consumer(
        cluster.bootstrap, auto_offset_reset="earliest", isolation_level="read_committed", **cluster.client_options
    ) as consumer:
        end = (await consumer.end_offsets([place]))[place]
        consumer.assign([place])
        while not found or found[-1][0] < end - 1:
            for values in await consumer.poll_values(1_000):
                found += enumerate(values.values, values.first_offset)
    return found


async def fill(cluster, records=10):
    async with Producer(cluster.bootstrap, acks="all", **cluster.client_options) as producer:
        for number in range(records):
            await producer.send("orders", b"order %d" % number, partition=0)
    return await read(cluster, "orders")


def damage_batch(cluster, node_id, number):
    (path,) = cluster.partition_dir(node_id, "orders").glob("*.log")
    batch = [*walk(path.read_bytes())][number]
    flip_bit(path, batch.position + batch.size - 2)


async def shell(cluster, path, *lines, node_id=1):
    await Runner(cluster, path, partial(names, cluster), node_id).run("\n".join(["```console", *lines, "```"]))


async def until_advised(cluster, tmp_path, words):
    await shell(cluster, tmp_path / "why", f"$ rk why partition orders-0 | grep '{words}'   # repeat until it succeeds")


@pytest.mark.parametrize("is_killed", [pytest.param(False, marks=pytest.mark.long), True])
async def test_a_repair_loses_only_the_damaged_batch(new_site, tmp_path, is_killed):
    cluster = new_site(1, PROPERTIES)
    await prepared(cluster)
    before = await fill(cluster)
    await cluster.stop()
    damage_batch(cluster, 1, 4)
    cluster.start()
    await until_advised(cluster, tmp_path, "rk log repair")
    if is_killed:
        cluster.kill(1)
        await shell(cluster, tmp_path / "repair", "$ rk log repair $DATA --execute", "orders-0: offset 4: lost")
        cluster.start()
        await cluster.ready()
    else:
        await run(cluster, tmp_path, "damaged-replica", node_id=1)
    assert (await fill(cluster, 1))[:-1] == before[:4] + before[5:]


async def test_a_repair_takes_the_damaged_batch_from_the_copy_that_another_broker_keeps(new_site, tmp_path):
    cluster = new_site(3, {**PROPERTIES, "min.insync.replicas": "1"})
    await prepared(cluster, replicas=2)
    first, last = (await cluster.topic("orders")).partitions[0].replica_nodes
    before = await fill(cluster)
    for node_id, number in ((first, 2), (last, 9)):
        await cluster.stop(node_id)
        damage_batch(cluster, node_id, number)
    cluster.start(first, last)
    await until_advised(cluster, tmp_path, f"0.0-stray on broker {first}")
    await cluster.stop(last)
    alone = ("$ rk log repair $DATA   # exits with 1", "orders-0: offset 9: lost", f"... broker {first} ... --from")
    await shell(cluster, tmp_path / "alone", *alone, node_id=last)
    cluster.start(last)
    await shell(
        cluster, tmp_path / "again", "$ rk why partition orders-0 | grep -e --from   # repeat until it succeeds"
    )
    kept = cluster.partition_dir(first, "orders").with_name("orders-0.0-stray")
    await run(cluster, tmp_path, "damaged-replica", node_id=last, more={"COPY": str(kept)})
    await cluster.wait_isr_full("orders")
    assert await read(cluster, "orders") == before


async def test_the_advised_restore_brings_every_record_back(new_site, tmp_path):
    backup = {"backup.enable": "true", "backup.interval.ms": "1000", "object.store.url": f"file://{tmp_path}/store"}
    (tmp_path / "store").mkdir()
    cluster = new_site(1, PROPERTIES | backup)
    await prepared(cluster)
    before = await fill(cluster)
    await shell(cluster, tmp_path / "wait", "$ grep -rq 'order 9' ../store   # repeat until it succeeds")
    async with Admin(cluster.bootstrap, **cluster.client_options) as admin:
        uploaded = time.monotonic()

        async def has_later_point():
            waited_ms = (time.monotonic() - uploaded) * 1000
            return 0 <= (await admin.describe_backup()).complete_age_ms < waited_ms

        await eventually(has_later_point, "a point has the records")
    await cluster.stop()
    damage_batch(cluster, 1, 4)
    cluster.start()
    await until_advised(cluster, tmp_path, "rk backup restore")
    await shell(cluster, tmp_path / "restore", FOLLOW_ADVICE)
    assert await read(cluster, "orders-restored") == before


@pytest.mark.parametrize("is_missing", [False, True])
async def test_the_advised_election_loses_the_offsets_that_it_names(new_site, tmp_path, is_missing):
    cluster = new_site(3, {**PROPERTIES, "min.insync.replicas": "1"})
    await prepared(cluster, replicas=2)
    last, other = (await cluster.topic("orders")).partitions[0].replica_nodes
    before = await fill(cluster)
    await cluster.stop(other)
    await fill(cluster, 3)
    await cluster.stop(last)
    damage_batch(cluster, last, 4)
    if is_missing:
        shutil.rmtree(cluster.partition_dir(last, "orders"))
    cluster.start(last, other)
    await until_advised(cluster, tmp_path, "Offsets 10 to 12 are lost")
    await shell(cluster, tmp_path / "elect", FOLLOW_ADVICE if is_missing else FOLLOW_OTHER_WAY)
    await cluster.wait_isr_full("orders")
    assert await read(cluster, "orders") == before

    await cluster.stop(last)
    damage_batch(cluster, last, 4)
    refused = ("$ rk log repair $DATA --execute   # exits with 1", f"... left alone: broker {other} has all ...")
    await shell(cluster, tmp_path / "repair", *refused, node_id=last)
    assert not [*cluster.partition_dir(last, "orders").glob("*.before-repair")]


async def test_a_single_node_imports_its_logs_after_it_has_lost_its_metadata(new_site, tmp_path):
    cluster = new_site(1, PROPERTIES)
    await prepared(cluster)
    before = await fill(cluster)
    async with Admin(cluster.bootstrap, **cluster.client_options) as admin:
        await admin.delete_records({TopicPartition("orders", 0): 2})
    cluster.kill(1)
    flip_bit(journal(cluster, 1), 200)
    cluster.start()
    assert await cluster.exit_code(1) == 1
    assert "damaged-raft-files.md" in cluster.last_words(1)
    await run(cluster, tmp_path, "damaged-raft-files", node_id=1)
    assert await read(cluster, "orders") == before[2:]


async def test_a_repair_of_a_directory_names_each_loss_and_reveals_no_aborted_record(new_site, tmp_path):
    cluster = new_site(1, {"transaction.state.log.num.partitions": "1"})
    await prepared(cluster)
    gaps = {"first": 0, "middle": 1, "newest": 2}
    async with Producer(cluster.bootstrap, acks="all", **cluster.client_options) as producer:
        for topic in gaps:
            await cluster.create_topic(topic, segment_bytes=str(1 << 20))
            for _ in range(3):
                await producer.send(topic, bytes(700_000))
    async with Producer(cluster.bootstrap, transactional_id="till", **cluster.client_options) as producer:
        await producer.init_transactions()
        for end in (producer.abort_transaction, producer.commit_transaction) * 2:
            await producer.begin_transaction()
            await producer.send("orders", b"order", partition=0)
            await end()
        await producer.begin_transaction()
        await producer.send("orders", b"waits for the last marker", partition=1)
        await producer.commit_transaction()
    await cluster.stop()
    damage_batch(cluster, 1, 1)
    for topic, offset in gaps.items():
        (cluster.partition_dir(1, topic) / f"{offset:020}.log").unlink()
    losses = [f"{topic}-0: offset {offset}: lost" for topic, offset in gaps.items()]
    losses += ["orders-0: offset 1: lost", "orders-0: offset 0: given up..."]
    commands = ["$ rk log repair $DATA   # exits with 1", *losses, "$ rk log repair $DATA --execute", *losses]
    await shell(cluster, tmp_path / "repair", *commands, "$ rk log repair $DATA", "... nothing to repair")
    cluster.start()
    await cluster.ready()
    expected = {"first": [1, 2, 3], "middle": [0, 2, 3], "newest": [0, 1, 3], "orders": [2, 6, 8]}
    async with Producer(cluster.bootstrap, acks="all", **cluster.client_options) as producer:
        for topic, offsets in expected.items():
            await producer.send(topic, b"after", partition=0)
            assert [offset for offset, _ in await read(cluster, topic)] == offsets

    await cluster.stop()
    for name in STATE_FILES:
        (cluster.place(1).directory / name).unlink()
    cluster.start()
    await until_advised(cluster, tmp_path, "rk log repair")
    await cluster.stop()
    await shell(
        cluster, tmp_path / "doubt", "$ rk log repair $DATA --execute", "orders-0: records from offset 9 on ..."
    )
    cluster.start()
    await cluster.ready()
    assert [offset for offset, _ in await read(cluster, "orders")] == expected["orders"]


async def test_a_voter_repairs_its_raft_files_with_the_default_settings(new_site, tmp_path):
    cluster = new_site(3, {**PROPERTIES, "controller.quorum.auto.rejoin.enable": "false"})
    await prepared(cluster)
    before = await fill(cluster)
    await cluster.stop(1)
    flip_bit(journal(cluster, 1), 200)
    cluster.start(1)
    await cluster.logged(1, "the damaged Raft files are kept")
    await shell(cluster, tmp_path / "status", "$ rk cluster status | grep ^healthy   # repeat until it succeeds")
    assert await read(cluster, "orders") == before


async def test_a_repair_asks_the_cluster_about_an_election_after_the_stop(new_site, tmp_path):
    cluster = new_site(3, {**PROPERTIES, "min.insync.replicas": "1"})
    await prepared(cluster, replicas=2)
    last, other = (await cluster.topic("orders")).partitions[0].replica_nodes
    await fill(cluster)
    await cluster.stop(other)
    await fill(cluster, 3)
    await cluster.stop()
    damage_batch(cluster, last, 4)
    repair = "$ rk log repair $DATA/orders-0 --server-properties $PROPERTIES"
    unasked = (f"{repair} --execute --timeout-ms 500   # exits with 1", "... left alone: ... cannot be asked: ...")
    skipped = (f"{repair} --skip-election-check   # exits with 1", "orders-0: offset 4: lost")
    await shell(cluster, tmp_path / "stopped", *unasked, *skipped, node_id=last)

    running = [each for each in cluster.node_ids if each != last]
    cluster.start(*running)
    await cluster.ready(*running)
    await shell(cluster, tmp_path / "before", f"{repair}   # exits with 1", "orders-0: offset 4: lost", node_id=last)
    elect = "$ rk cluster elect-leaders --unclean --topic orders --partition 0   # repeat until it succeeds"
    elected = f"$ rk topic describe orders --json | jq -e '.topics[0].partitions[0].leader == {other}'"
    refused = (
        f"{repair} --execute   # exits with 1",
        f"... has changed since this node stopped: broker {other} has ...",
    )
    steps = (elect, f"{elected}   # repeat until it succeeds", *refused)
    await shell(cluster, tmp_path / "after", *steps, node_id=last)
    assert not [*cluster.partition_dir(last, "orders").glob("*.before-repair")]
