"""Nodes of release 0.4.0 end at every start once a topic with a long name is deleted. The migration brings them back."""

from __future__ import annotations

import asyncio
from contextlib import closing

import pytest

from tests.compatibility.mixed_cluster import in_sync, mixed_cluster
from tests.support.faults.known_topics import Topics
from tests.support.nodes.fixtures import assert_no_traceback
from tests.support.release import RELEASE_0_4_0, release
from tests.support.waiting import eventually

pytestmark = [pytest.mark.release, pytest.mark.timeout(900), pytest.mark.usefixtures("client_of_old_nodes")]

LONG_NAME = "n" * 230


async def test_the_nodes_start_and_finish_the_deletion(tmp_path):
    with closing(mixed_cluster(tmp_path / "cluster", release(RELEASE_0_4_0))) as cluster:
        topics = Topics(cluster)
        await topics.start()
        await topics.create("sound", LONG_NAME)

        async def has_lost_majority():
            return sum(map(cluster.is_running, cluster.node_ids)) < 2

        deletion = asyncio.create_task(topics.delete(LONG_NAME))  # the nodes may end before they respond
        await eventually(has_lost_majority, "the deletion ends the nodes")
        deletion.cancel()
        await asyncio.gather(deletion, return_exceptions=True)
        cluster.kill(*cluster.node_ids)
        for place in cluster.places:
            place.log.unlink()

        async def is_gone():
            return not any(cluster.partition_dir(each, LONG_NAME).exists() for each in cluster.node_ids)

        cluster.old.clear()
        await topics.start()
        await eventually(is_gone, "the logs are deleted")
        await topics.create(LONG_NAME)
        await topics.write("sound")
        await topics.check("sound", LONG_NAME)
        await in_sync(cluster)
        await cluster.stop()
    assert_no_traceback([cluster])
