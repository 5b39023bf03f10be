"""Empty nodes found one cluster, and no second one."""

from __future__ import annotations

import asyncio
import shutil
from functools import partial

import pytest

from raftkafka.client import Admin
from raftkafka.node.founding import VARIABLE
from tests.support.waiting import eventually


async def test_a_cluster_is_founded_by_all_voters_and_not_again_from_empty_directories(new_cluster):
    def permit(node_id):
        return cluster.place(node_id).directory / "may-found"

    async def waits(node_id, reason):
        await eventually(lambda: asyncio.to_thread(lambda: reason in cluster.readiness(node_id)), reason)

    cluster = new_cluster(3, prefix=lambda node_id: ["env", f"{VARIABLE}={permit(node_id)}"])
    for node_id in cluster.node_ids:
        permit(node_id).parent.mkdir(exist_ok=True)
        permit(node_id).touch()
    cluster.start(1, 2)
    await waits(1, "connected to 1 of 2 other voters")
    await waits(1, "a new cluster needs all voters")
    cluster.start(3)
    await cluster.ready()
    assert not any(permit(each).exists() for each in cluster.node_ids)

    await cluster.stop()
    cluster.start(1, 2)
    await cluster.ready(1, 2)
    await cluster.stop()
    for node_id in cluster.node_ids:
        shutil.rmtree(cluster.place(node_id).directory)
    cluster.start()
    for node_id in cluster.node_ids:
        await waits(node_id, "connected to 2 of 2 other voters (this node has no data")


async def test_new_nodes_that_are_a_majority_of_their_list_join_the_node_that_they_list(new_cluster):
    """Node 3 has the highest id and does not list the others, so they reach each other long before they reach it."""
    cluster = new_cluster(3)
    cluster.configure(3, {"controller.quorum.voters": f"3@{cluster.host()}:{cluster.place(3).ports.raft}"})
    cluster.start(3)
    await cluster.ready(3)
    await cluster.create_topic("orders", replicas=1)
    cluster.start(1, 2)
    await cluster.ready()
    for node_id in (1, 2):
        async with Admin(cluster.place(node_id).address) as admin:
            assert await admin.list_topics() == ["orders"]
        assert "disk mounted" not in cluster.node_log(node_id)


async def test_an_emptied_majority_waits_beside_a_running_voter(new_cluster):
    cluster = new_cluster(3)
    cluster.start()
    await cluster.ready()
    await cluster.create_topic("orders")
    cluster.kill(1, 2)
    for node_id in (1, 2):
        directory = cluster.place(node_id).directory
        directory.rename(f"{directory}.unmounted")
    cluster.start(1, 2)
    for node_id in (1, 2):
        await cluster.logged(node_id, "node 3 belongs to a cluster")
    # If node 3 still leads when they return, they follow it until it steps down.
    for node_id in (3, 1, 2):

        def names_runbook(node_id=node_id):
            return "another-history.md" in cluster.readiness(node_id)

        await eventually(partial(asyncio.to_thread, names_runbook), f"node {node_id} names the runbook")

    cluster.kill(1, 2)
    for node_id in (1, 2):
        directory = cluster.place(node_id).directory
        shutil.rmtree(directory)
        shutil.move(f"{directory}.unmounted", directory)
    cluster.start(1, 2)
    await cluster.ready()
    await cluster.wait_isr_full("orders")


async def lose_data(cluster):
    await cluster.stop()
    for place in cluster.places:
        shutil.rmtree(place.directory)


@pytest.mark.parametrize("shown_by", ["folder", "store"])
async def test_a_node_that_has_lost_its_directory_needs_a_new_order_each_time(new_cluster, tmp_path, shown_by):
    store = tmp_path / "store"
    with_backup = {"object.store.url": f"file://{store}", "backup.enable": "true"}
    cluster = new_cluster(1, with_backup if shown_by == "store" else {})
    directory = cluster.place(1).directory
    cluster.start()
    for order in ("1", "2"):
        await cluster.ready()
        if shown_by == "store":

            def has_mark(used=f"again={int(order) - 1}"):
                return any(used in each.read_text() for each in store.glob("nodes/1-" + "?" * 16))

            await eventually(has_mark, "the store has the mark")
            next(cluster.directory.glob(".*.joined-1")).unlink()
        await lose_data(cluster)
        cluster.start()
        assert await cluster.exit_code(1) == 1
        assert f"cluster.found.again={order}" in cluster.node_log(1).splitlines()[-1]
        assert not directory.exists()
        cluster.configure(1, {"cluster.found.again": order})
        cluster.start()
    await cluster.ready()


async def test_voters_that_have_all_lost_their_data_wait_for_it_or_for_the_order(new_cluster):
    cluster = new_cluster(3)
    cluster.start()
    await cluster.ready()
    await lose_data(cluster)
    for _ in range(2):  # The second start finds the files of the first.
        cluster.start()
        for node_id in cluster.node_ids:

            def waits(node_id=node_id):
                reason = cluster.readiness(node_id)
                return "connected to 2 of 2" in reason and "cluster.found.again=1 on every voter" in reason

            await eventually(lambda waits=waits: asyncio.to_thread(waits), "the node names the order")
        await cluster.stop()
    for node_id in cluster.node_ids:
        cluster.configure(node_id, {"cluster.found.again": "1"})
    cluster.start()
    await cluster.ready()
