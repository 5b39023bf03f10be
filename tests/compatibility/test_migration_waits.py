"""Until every node is there and has passed its checks, the migration leaves frozen data as the earlier release wrote it."""

from __future__ import annotations

import asyncio
import json
from dataclasses import replace
from pathlib import Path

import pytest

from tests.compatibility.simulated_archives import Migrating, clusters_in
from tests.support.archives import FROZEN, Archive
from tests.support.release import RELEASE_0_2_0, RELEASE_0_4_0

LONG_S = 70.0
"""Longer than the interval of every checkpoint."""
_OF_EVERY_START = (
    "/__cluster_metadata/",
    "/.lock",
    "/.kafka_cleanshutdown",
    "/meta.properties",
    "/partition-inventory",
)


def world_on(tmp_path: Path, commit: str, state: str) -> Migrating:
    Archive(FROZEN / commit[:7] / f"{state}.tar.xz").unpack(tmp_path)
    return Migrating(*clusters_in(tmp_path))


def log_files(world: Migrating) -> dict[str, bytes]:
    files = [each for node in world.nodes.values() for each in node.disk.files()]
    return {path: bytes(inode.content) for path, inode in files if not any(each in path for each in _OF_EVERY_START)}


@pytest.mark.parametrize(("commit", "state"), [(RELEASE_0_2_0, "stopped"), (RELEASE_0_4_0, "killed")])
def test_nodes_that_wait_and_stop_leave_their_logs_unchanged(tmp_path, commit, state):
    world = world_on(tmp_path, commit, state)
    before, epochs = log_files(world), {}

    async def scenario():
        for node_id in (1, 2):
            world.boot(node_id)
        node = world.nodes[1]
        assert await world.until(lambda: node.started.is_set() and "node 3" in node.node.ready()[1], timeout_s=20)
        await asyncio.sleep(LONG_S)
        image = node.node.image
        assert image.awaits_migration
        # The simulator's addresses are new, so the leader has registered its own.
        changed = [each.node_id for each in image.brokers.values() if each.features.highest > image.feature_level]
        assert changed == [node.node.parts.consensus.leader_id]
        assert not list(node.partitions())
        epochs.update({node_id: each.epoch for node_id, each in image.brokers.items()})
        for node_id in (1, 2):
            world.stop(node_id)
        assert await world.until(lambda: not any(each.is_up for each in world.nodes.values()), timeout_s=20)

    assert not world.run(scenario()).unexpected
    assert log_files(world) == before
    for node_id in (1, 2) if state == "stopped" else ():
        mark = world.nodes[node_id].disk.inode(f"/node-{node_id}/.kafka_cleanshutdown").content
        assert json.loads(mark)["brokerEpoch"] == epochs[node_id]


def test_a_node_that_has_come_and_gone_does_not_count(tmp_path):
    world = world_on(tmp_path, RELEASE_0_4_0, "stopped")

    async def scenario():
        for node_id in world.nodes:
            world.boot(node_id)
            if node_id != 1:
                await asyncio.sleep(5)
                assert world.nodes[1].node.image.awaits_migration
                world.kill(node_id)
                await asyncio.sleep(5)

    assert not world.run(scenario()).unexpected


def test_an_emptied_node_whose_settings_admit_more_holds_up_the_migration(tmp_path):
    world = world_on(tmp_path, RELEASE_0_2_0, "stopped")
    emptied = world.nodes[3]
    emptied.disk.wipe("/node-3")
    emptied.settings = replace(emptied.settings, wider_access=("a key now admits more",))

    async def scenario():
        for node_id in world.nodes:
            world.boot(node_id)
        assert await world.until(lambda: not emptied.is_up, timeout_s=20)
        await asyncio.sleep(5)
        assert world.nodes[1].node.image.awaits_migration
        emptied.settings = replace(emptied.settings, wider_access=())
        world.boot(3)
        assert await world.until(world.ready, timeout_s=20)

    [refusal] = world.run(scenario()).unexpected
    assert "a key now admits more" in refusal
