"""Nodes that restart at each other's addresses, as containers with new IP addresses may."""

from __future__ import annotations


async def test_nodes_that_have_all_crashed_return_at_each_others_addresses(cluster):
    await cluster.create_topic("orders")
    cluster.kill(*cluster.node_ids)
    for node_id in cluster.node_ids:
        cluster.configure(node_id, {"listeners": f"PLAINTEXT://{cluster.place(node_id % 3 + 1).address}"})
    cluster.start()
    await cluster.ready()
    await cluster.wait_isr_full("orders")
