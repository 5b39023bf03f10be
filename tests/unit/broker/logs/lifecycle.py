"""Stops, crashes and starts of the log directories of a `world`."""

from __future__ import annotations

from raftkafka.broker.partitions.replicas import ReplicaTable
from raftkafka.model.ids import BrokerEpoch


async def stop(world, *, epoch: int = 7) -> None:
    await world.reconciler.stop()
    await world.logs.close(broker_epoch=BrokerEpoch(epoch))


def crash(world) -> None:
    world.logs.release()


async def start(world, *, run: bool = True) -> None:
    """Simulate a new process on the same directories, with the image that Raft restores."""
    await world.reconciler.stop()
    world.store._listeners.clear()
    world.logs = world.open_log_dirs()
    world.replicas = ReplicaTable()
    world.produce, world.fetching.checks.replicas = world.make_produce(), world.replicas
    world.reconciler = world.make_reconciler()
    if run:
        world.run()


async def reopened(world, key):
    await world.until(lambda: (p := world.replicas.get(key)) is not None and p.is_leader)
    return world.replicas.get(key)
