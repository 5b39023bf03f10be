"""Which logs are compacted, and how the progress is recorded."""

from __future__ import annotations

import dataclasses

import pytest
from crc32c import crc32c

from raftkafka.broker.jobs.problems import node_problems
from raftkafka.broker.logs.cleaner import LogCleaner, LoopWorkers
from raftkafka.model.errors import DiskFullError, StorageError
from raftkafka.record.build import encode_records
from raftkafka.record.header import stamp
from raftkafka.storage.directory.state_format import read_state


@pytest.fixture
async def compacting(make_world, monkeypatch):
    monkeypatch.setattr(LoopWorkers, "compiled", False)  # virtual time cannot wait for a thread
    world = make_world(log={"segment_bytes": 300})
    world.start_brokers(1)
    world.run()
    return world


def cleaner(world) -> LogCleaner:
    return LogCleaner(logs=world.logs, settings=lambda: world.live.log, clock=world.clock)


async def fill(world, partition, count: int = 20, **fields: int) -> None:
    for number in range(count):
        records = memoryview(encode_records([(b"k%d" % (number % 2), bytes(50), 500, ())], **fields))
        answer = world.send(partition, acks=1, records=records)
        assert answer.partitions[0].error_code == 0
    await world.until(lambda: partition.high_watermark == partition.log.log_end_offset)


def saved(world) -> dict:
    logs = read_state(world.disk, str(world.path)).logs
    return {name: log.cleaned_until for name, log in logs.items() if log.cleaned_until}


async def test_dirty_compacted_logs_are_compacted_and_it_is_noted(compacting):
    world = compacting
    partition = await world.leading("compacted", cleanup_policy="compact")
    other = await world.leading("deleting", mark=2)
    await fill(world, partition)
    await fill(world, other)
    sizes = partition.log.size_bytes, other.log.size_bytes
    await cleaner(world).clean_all()
    assert partition.log.size_bytes < sizes[0] / 2
    assert other.log.size_bytes == sizes[1]
    assert saved(world) == {("compacted", 0): partition.log.compactor.cleaned_until}
    # The progress survives a restart.
    await world.close()
    world.logs = world.open_log_dirs()
    again = await world.logs.open(
        partition.topic_partition, world.store.image.topics[partition.topic_partition.topic_id]
    )
    assert again.log.compactor.cleaned_until == partition.log.compactor.cleaned_until > 0


async def test_retention_that_meets_a_compaction_follows_it(compacting, monkeypatch):
    world = compacting
    partition = await world.leading("both", cleanup_policy="compact,delete", retention_bytes="0")
    await fill(world, partition)
    log, in_slices = partition.log, LoopWorkers.in_slices

    def with_a_check(workers, work):
        assert log.cleanup.delete_old_segments(now_ms=1_000, high_watermark=partition.high_watermark) == 0
        return in_slices(workers, work)

    monkeypatch.setattr(LoopWorkers, "in_slices", with_a_check)
    await cleaner(world).clean_all()
    assert log.log_start_offset == log.log_end_offset


async def test_the_cleaner_goes_on_when_the_keys_did_not_fit_into_one_pass(compacting):
    world = compacting
    partition = await world.leading("compacted", cleanup_policy="compact", min_cleanable_dirty_ratio="0.01")
    await fill(world, partition)
    settings = dataclasses.replace(world.live.log, cleaner_dedupe_buffer_bytes=1)
    await LogCleaner(logs=world.logs, settings=lambda: settings, clock=world.clock).clean_all()
    assert partition.log.cleanup.cleanable(high_watermark=partition.high_watermark, now_ms=1_000) is None


async def test_many_logs_share_one_checkpoint_and_few_scans(compacting, monkeypatch):
    world, calls = compacting, []
    for number in range(4):
        await fill(world, await world.leading(f"t{number}", mark=number + 1, cleanup_policy="compact"), 6)

    def counted(name, call):
        return lambda *arguments: calls.append(name) or call(*arguments)

    for name in ("online_partitions", "save_cleaner_offset"):
        monkeypatch.setattr(world.logs, name, counted(name, getattr(world.logs, name)))
    await cleaner(world).clean_all()
    assert calls == ["online_partitions", "save_cleaner_offset", "online_partitions"]
    assert len(saved(world)) == 4


async def test_a_log_that_is_mostly_clean_waits_until_it_is_overdue(compacting):
    world = compacting
    patient = await world.leading(
        "patient", cleanup_policy="compact", min_cleanable_dirty_ratio="1.0", max_compaction_lag_ms="5000"
    )
    await fill(world, patient)
    await cleaner(world).clean_all()  # no part of the log is clean: the ratio is 1
    cleaned = patient.log.compactor.cleaned_until
    await fill(world, patient)
    await cleaner(world).clean_all()
    assert patient.log.compactor.cleaned_until == cleaned > 0
    world.clock.now_ms = lambda: 5_501
    await cleaner(world).clean_all()
    assert patient.log.compactor.cleaned_until > cleaned


async def test_damage_takes_the_replica_offline(compacting):
    world = compacting
    partition = await world.leading("compacted", cleanup_policy="compact")
    await fill(world, partition)
    path = f"{partition.log.directory}/{0:020d}.log"
    content = bytearray(world.disk.read_file(path))
    content[80] ^= 1
    world.disk.write_atomic(path, content)
    partition.log._segments.first.close()
    await cleaner(world).clean_all()
    assert partition.offline is not None


async def test_what_cannot_be_read_is_told_once(compacting, caplog):
    world = compacting
    partition = await world.leading("compacted", cleanup_policy="compact")
    strange = memoryview(encode_records([(b"k", b"v", 500, ())]))
    strange[22] |= 4  # as if zstd had written it, before the topic was compacted
    strange[17:21] = crc32c(strange[21:]).to_bytes(4, "big")
    stamp(strange, 0, 0, partition.leader_epoch)
    partition.log.append_as_follower(strange, now_ms=1_000)
    one = cleaner(world)
    for _ in range(2):
        await fill(world, partition)
        await one.clean_all()
    assert len([line for line in caplog.messages if "left as they are" in line]) == 1


async def test_a_sync_that_fails_takes_the_whole_directory_offline(compacting):
    """The device may have lost more. A node with no directory left exits, and recovers at its next start."""
    world = compacting
    partition = await world.leading("compacted", cleanup_policy="compact")
    other = await world.leading("deleting", mark=2)
    await fill(world, partition)
    world.disk.sync_error = StorageError("EIO")
    await cleaner(world).clean_all()
    assert isinstance(partition.offline, StorageError)
    assert isinstance(other.offline, StorageError)
    assert len(world.all_failed) == 1


async def test_a_log_that_cannot_be_compacted_is_a_problem_until_it_can(compacting, monkeypatch):
    async def refuse(**_):
        raise DiskFullError("no space left")

    partition = await compacting.leading("compacted", cleanup_policy="compact")
    await fill(compacting, partition)
    same_cleaner = cleaner(compacting)
    with monkeypatch.context() as patch:
        patch.setattr(partition.log.cleanup, "clean", refuse)
        await same_cleaner.clean_all()
    assert [str(each.key) for each in node_problems().current()] == ["compaction (compacted-0)"]
    await same_cleaner.clean_all()
    assert node_problems().current() == []
