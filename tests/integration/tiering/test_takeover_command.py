"""A copy leaves the object store to its running original, and `rk cluster take-over-store` needs no restart."""

from __future__ import annotations

import re
import shutil

import pytest

from raftkafka.client import Admin, Producer, TopicPartition
from tests.support.rk import rk_async, rk_output
from tests.support.stores.tiers import TIERED, objects_in, until_remote, with_store
from tests.support.waiting import eventually

ALL_CONFIGS = "config describe --all-brokers"


async def upload(cluster, numbers):
    async with Producer(cluster.bootstrap) as producer, Admin(cluster.bootstrap) as admin:
        for number in numbers:
            await producer.send("t", b"%500d" % number)
        await until_remote(admin, TopicPartition("t", 0), numbers.stop)


async def tiering(new_cluster, properties, nodes=1):
    cluster = new_cluster(nodes, properties)
    cluster.start()
    await cluster.ready()
    async with Admin(cluster.bootstrap) as admin:
        await admin.create_topic("t", configs=TIERED)
    await upload(cluster, range(20))
    return cluster


async def take_over(cluster, *options, code=0):
    done = await rk_async("cluster", "take-over-store", *options, servers=cluster.bootstrap, code=code)
    return done.stdout + done.stderr


async def until_reported(cluster, text, *, is_reported=True):
    async def holds():
        return (text in await rk_output("cluster status", cluster.bootstrap)) == is_reported

    await eventually(holds, f"the status has {text!r}: {is_reported}")


@pytest.mark.timeout(400)
async def test_a_copy_gets_the_store_only_by_the_command_and_after_its_original_has_stopped(new_cluster, tmp_path):
    # The copy starts first, and its long interval gives the original the time to start too.
    properties = {**with_store(tmp_path / "store"), "backup.enable": "true", "backup.interval.ms": "500"}
    original = await tiering(new_cluster, properties)
    original.kill(1)  # Its files are then those of a running node.
    copy = new_cluster(1, {**properties, "remote.log.manager.task.interval.ms": "3600000"})
    shutil.copytree(original.place(1).directory, copy.place(1).directory, dirs_exist_ok=True)
    # Without this file, it is like a clone of the whole machine, which has not moved.
    (copy.place(1).directory / "__cluster_metadata" / "home").unlink()
    copy.start()
    await copy.ready()
    await eventually(lambda: "may be the copy" in copy.node_log(1), "the copy watches the token")
    assert "object store fails" not in await rk_output("cluster status", copy.bootstrap)
    original.start()
    await original.ready()
    await upload(original, range(20, 40))
    await until_reported(copy, "names another cluster")
    assert "may be the copy" not in original.node_log(1)
    assert "No controller reports another owner" in await take_over(original, "--keep", code=1)

    await copy.stop()
    copy.configure(1, properties)
    copy.start()
    await copy.ready()
    await until_reported(copy, "names another cluster")
    assert "still running" in await take_over(copy, "--adopt", code=1)
    assert "takeover" not in await rk_output(ALL_CONFIGS, copy.bootstrap)
    await upload(original, range(40, 50))

    await original.stop()
    await until_reported(copy, "its cluster is running", is_reported=False)

    async def has_taken_over():
        # The copy may not have read the original's last token yet.
        return "owns its objects now" in await take_over(copy, "--adopt", code=None)

    await eventually(has_taken_over, "the takeover succeeds")
    assert "takeover" not in await rk_output(ALL_CONFIGS, copy.bootstrap)
    await upload(copy, range(50, 60))
    assert [int(value) for _, value in (await copy.read_all("t"))[0]] == list(range(60))


@pytest.mark.timeout(400)
@pytest.mark.parametrize("nodes", [1, 3])
async def test_the_copy_of_a_stopped_cluster_only_reads_until_the_command(new_cluster, tmp_path, nodes):
    properties = {**with_store(store := tmp_path / "store"), "backup.enable": "true", "backup.interval.ms": "500"}
    cluster = await tiering(new_cluster, properties, nodes)
    await cluster.stop()
    before = {each: each.read_bytes() for each in store.glob("*/**/*") if each.is_file()}
    for place in cluster.places:
        shutil.copytree(place.directory.rename(f"{place.directory}.original"), place.directory)

    for _ in range(2):  # A restart does not end it.
        cluster.start()
        await cluster.ready()
        await until_reported(cluster, "only reads its object store")
        assert len((await cluster.read_all("t"))[0]) == 20
        await cluster.stop()
    assert {each: each.read_bytes() for each in store.glob("*/**/*") if each.is_file()} == before

    cluster.start()
    await cluster.ready()
    await until_reported(cluster, "only reads its object store")
    assert "owns its objects now" in await take_over(cluster, "--keep")
    await cluster.stop()
    cluster.start()
    await cluster.ready()
    await upload(cluster, range(20, 30))


async def test_voters_that_move_one_at_a_time_keep_the_store(new_cluster, tmp_path):
    cluster = await tiering(new_cluster, with_store(tmp_path / "store"), 3)
    for place in cluster.places:
        await cluster.stop(place.node_id)
        shutil.copytree(place.directory.rename(f"{place.directory}.old"), place.directory)
        cluster.start(place.node_id)
        await cluster.ready()
        await cluster.wait_isr_full("t")
    await upload(cluster, range(20, 30))


async def test_a_takeover_that_loses_records_needs_the_waiver_of_its_refusal(new_cluster, tmp_path):
    cluster = await tiering(new_cluster, with_store(store := tmp_path / "store"))
    await cluster.stop()
    for lost in (*objects_in(store, "*.0"), *store.glob("*/owner")):
        lost.unlink()
    cluster.start()
    await cluster.ready()
    await until_reported(cluster, "owner is missing")

    assert "either --adopt or --keep" in await take_over(cluster, code=2)
    assert "Dry run" in await take_over(cluster, "--keep", "--dry-run")
    refusal = await take_over(cluster, "--keep", code=1)
    assert "t-0 (on disk from offset 20)" in refusal
    assert "takeover" not in await rk_output(ALL_CONFIGS, cluster.bootstrap)
    assert "not for the present owner" in await take_over(cluster, "--keep", "--waiver", "abc", code=2)
    assert not list(store.glob("*/owner"))
    await take_over(cluster, "--keep", "--waiver", re.search(r"needs the waiver (\w+)", refusal)[1])
    await upload(cluster, range(20, 30))
