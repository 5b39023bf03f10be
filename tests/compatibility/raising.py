"""Raises the feature level of a cluster that runs on frozen data, so that its nodes change to today's formats."""

from __future__ import annotations

from raftkafka.client import Admin
from raftkafka.model.features import METADATA_VERSION, SUPPORTED
from tests.support.clusters import Cluster


async def raise_level(cluster: Cluster) -> None:
    """Returns when the controller has committed the highest level. The nodes may still be changing their files."""
    async with Admin(cluster.bootstrap) as admin:
        await admin.update_features({METADATA_VERSION: SUPPORTED.highest})


async def restart(cluster: Cluster, *, is_killed: bool) -> None:
    if is_killed:
        cluster.kill(*cluster.node_ids)
    else:
        await cluster.stop()
    cluster.start()
    await cluster.ready()
