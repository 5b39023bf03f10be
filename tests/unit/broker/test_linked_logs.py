"""Log and partition directories that an operator has moved to another disk and replaced with a symbolic link."""

from __future__ import annotations

import os
from dataclasses import replace
from pathlib import Path

import pytest

from raftkafka.broker.partitions.replicas import ReplicaTable
from raftkafka.model.ids import BrokerEpoch


async def stop(world) -> None:
    await world.reconciler.stop()
    await world.logs.close(broker_epoch=BrokerEpoch(7))
    world.store._listeners.clear()


async def start(world):
    world.logs = world.open_log_dirs()
    world.replicas = ReplicaTable()
    world.produce = world.make_produce()
    world.reconciler = world.make_reconciler()
    world.run()


def move(path: Path, target: Path) -> None:
    target.parent.mkdir(exist_ok=True)
    path.rename(target)
    path.symlink_to(target)


@pytest.mark.parametrize("clean", [True, False])
async def test_a_partition_behind_a_link_is_served_and_deleted_whole(world, tmp_path, clean):
    world.start_brokers(1)
    world.run()
    partition = await world.leading("orders", 1)
    key = partition.topic_partition
    await world.send(partition)
    await stop(world)
    move(world.path / "orders-0", tmp_path / "disk" / "orders-0")
    if not clean:
        os.remove(world.path / ".kafka_cleanshutdown")
    await start(world)
    assert not world.logs.found.admit_losses(world.store.image)
    await world.until(lambda: world.replicas.get(key))
    (response,) = (await world.send(world.replicas.get(key))).partitions
    assert response.base_offset == 1
    world.delete(key)
    await world.until(lambda: not os.path.lexists(world.path / "orders-0"))
    await world.until(lambda: not list((tmp_path / "disk").iterdir()))
    assert world.all_failed == []


async def test_a_link_that_leads_nowhere_is_a_missing_log(world, tmp_path):
    world.start_brokers(1)
    world.run()
    key = (await world.leading("orders", 1)).topic_partition
    await stop(world)
    move(world.path / "orders-0", tmp_path / "disk" / "orders-0")
    (tmp_path / "disk").rename(tmp_path / "unmounted")
    await start(world)
    assert world.logs.found.admit_losses(world.store.image)
    assert not world.logs.holds(key)


async def test_a_log_directory_may_be_a_link(make_world, settings, tmp_path):
    world = make_world()
    world.logs.release()
    (tmp_path / "disk").mkdir()
    (tmp_path / "data").symlink_to(tmp_path / "disk")
    world.settings = replace(settings, log_dirs=(tmp_path / "data",))
    world.start_brokers(1)
    await start(world)
    await world.send(await world.leading("orders", 1))
    assert (tmp_path / "disk" / "orders-0").is_dir()
    await stop(world)
    await start(world)
    assert world.logs.found.previous_broker_epoch == 7
