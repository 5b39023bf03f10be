"""A log that takes the name of a deleted one inherits nothing, wherever a crash interrupts its creation."""

from __future__ import annotations

from raftkafka.storage.directory import checkpoint
from raftkafka.storage.directory.log_directory import LogDirectory


async def test_the_old_offsets_are_gone_before_the_new_directory_exists(world, monkeypatch):
    world.start_brokers(1)
    world.run()
    old = await world.leading()
    world.send(old)
    await world.logs.checkpoint_recovery_points()
    world.delete(old.topic_partition)
    await world.until(lambda: not world.logs.holds(old.topic_partition))
    seen, create = [], LogDirectory.create

    def creating(directory, *given, **named):
        seen.append(checkpoint.read(world.disk, f"{directory.path}/{checkpoint.RECOVERY_POINT_FILE}"))
        return create(directory, *given, **named)

    monkeypatch.setattr(LogDirectory, "create", creating)
    key = world.create("orders", 1, mark=2)
    await world.until(lambda: world.replicas.get(key))
    assert seen == [{}]
