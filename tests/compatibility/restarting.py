"""Restarts all nodes of a cluster that runs on frozen data."""

from __future__ import annotations

from tests.support.clusters import Cluster


async def restart(cluster: Cluster, *, is_killed: bool) -> None:
    if is_killed:
        cluster.kill(*cluster.node_ids)
    else:
        await cluster.stop()
    cluster.start()
    await cluster.ready()
