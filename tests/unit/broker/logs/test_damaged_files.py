"""A start with a damaged journal, a wrong topic id or an absent log, and the room for a rebuild. On real files."""

import shutil
from pathlib import Path

import pytest

from raftkafka.broker.partitions.disk_space import DiskSpace
from raftkafka.metadata.image import PartitionState
from raftkafka.model.disk_room import DiskRoom
from raftkafka.model.errors import CorruptionError, DiskFullError, UnreadableError
from raftkafka.settings.values import Settings
from raftkafka.storage.directory.folders import encode_partition_metadata
from raftkafka.storage.directory.log_directory import LogDirectory
from raftkafka.storage.journal.layout import JOURNAL_FILE
from tests.unit.broker.logs.lifecycle import crash, reopened, start, stop
from tests.unit.broker.logs.produced import codes, segment_of

with_state_file = pytest.mark.parametrize("has_state_file", [True], indirect=True)


@pytest.fixture
def settings(tmp_path):
    """With a write journal."""
    return Settings(log_dirs=(tmp_path,))


@pytest.fixture
async def pair(world, has_state_file):
    """Two partitions, each with a synced record. Later records go through the journal."""
    world.start_brokers(1, 2, 3)
    world.run()
    found = [await world.leading(name, 1) for name in ("orders", "other")]
    await world.send(*found)
    await world.until(lambda: world.logs._dirs[0].journal.file)
    return found


def root(world):
    return Path(world.logs._dirs[0].directory.path)


async def lose_power_after(world, partition, *values):
    """Only the journal has these values."""
    synced = segment_of(partition).read_bytes()
    for value in values:
        await world.send(partition, records=world.batch(value))
    await world.logs._dirs[0].checkpointer._note_durable()
    crash(world)
    segment_of(partition).write_bytes(synced)


async def offline(world, partition):
    await world.until(lambda: (found := world.replicas.get(partition.topic_partition)) and found.offline)
    return str(world.replicas.get(partition.topic_partition).offline)


@with_state_file
@pytest.mark.parametrize(("value", "said"), [(b"first", "is damaged: the batch"), (b"third", "may be missing")])
async def test_a_damaged_commit_costs_only_its_topic_and_no_other_record(world, pair, value, said):
    await lose_power_after(world, pair[0], b"first", b"second", b"third")
    journal = root(world) / JOURNAL_FILE
    journal.write_bytes(journal.read_bytes().replace(value, b"wrong"))
    for _ in range(2):
        await start(world)
        assert not world.logs.found.were_synced
        assert said in await offline(world, pair[0])
        await reopened(world, pair[1].topic_partition)
        assert b"second" in segment_of(pair[0]).read_bytes()
        assert b"second" in (root(world) / f"{JOURNAL_FILE}.0-damaged").read_bytes()
        await stop(world)


@with_state_file
@pytest.mark.parametrize("is_stale", [True, False])
async def test_without_its_journal_no_log_leads_alone(world, pair, is_stale):
    await world.send(pair[1])
    journal = root(world) / JOURNAL_FILE
    old = journal.read_bytes()
    await lose_power_after(world, pair[0], b"value")
    journal.write_bytes(old) if is_stale else journal.unlink()
    await start(world)
    for partition in pair:
        assert "rk log repair" in await offline(world, partition)


@with_state_file
async def test_a_log_in_doubt_may_lead_once_it_has_been_in_sync(world, pair):
    key = (await world.leading("shared", 1, 2)).topic_partition
    await lose_power_after(world, pair[0], b"value")
    (root(world) / JOURNAL_FILE).unlink()
    world.restart(1)
    await start(world)
    await world.until(lambda: (found := world.replicas.get(key)) and found.state)
    assert world.replicas.get(key).log.saved.doubt
    world.set_isr(key, 2, 1)
    world.fence(2)
    await reopened(world, key)


@pytest.mark.parametrize("leaves_mount_point", [True, False])
async def test_the_journal_waits_for_an_absent_log(world, pair, tmp_path, leaves_mount_point):
    await lose_power_after(world, pair[0], b"value")
    folder = root(world) / "orders-0"
    away = folder.rename(tmp_path / "away")
    if leaves_mount_point:
        folder.mkdir()
    await start(world, run=False)
    await world.logs.checkpoint_recovery_points()
    await stop(world)
    away.rename(folder)
    await start(world)
    assert (await reopened(world, pair[0].topic_partition)).log.log_end_offset == 2


async def test_a_new_log_gets_nothing_from_a_journal_that_waits_for_another(world, pair):
    await world.send(pair[1])
    await lose_power_after(world, pair[0], b"value")
    for partition in pair:
        shutil.rmtree(partition.log.directory)
    key = pair[0].topic_partition
    for _ in range(2):
        await start(world, run=False)
        log = (await world.logs.open(key, world.store.image.topics[key.topic_id])).log
        assert (log.offline, log.size_bytes) == (None, 0)
        assert (root(world) / JOURNAL_FILE).exists()
        world.logs.drop()


@pytest.mark.parametrize("wrong_bytes", [1, 16])
async def test_a_log_with_a_wrong_topic_id_is_restored_or_kept_and_reported(world, pair, has_state_file, wrong_bytes):
    key, records = pair[0].topic_partition, segment_of(pair[0]).read_bytes()
    await stop(world)
    wrong = b"\xff" * wrong_bytes + key.topic_id[wrong_bytes:]
    (root(world) / "orders-0/partition.metadata").write_bytes(encode_partition_metadata(wrong))
    is_restored = has_state_file and wrong_bytes == 1
    await start(world, run=False)
    assert world.logs.holds(key) is is_restored
    assert world.logs.found.admit_losses(world.store.image) is not is_restored
    await world.logs.delete_strays(world.store.image)
    assert [each.read_bytes() for each in root(world).glob("orders-0*/*.log")] == [records]


@with_state_file
async def test_an_old_clean_marker_is_not_believed(world, pair):
    await stop(world)
    marker = root(world) / ".kafka_cleanshutdown"
    old = marker.read_bytes()
    await start(world)
    await world.send(await reopened(world, pair[0].topic_partition))
    crash(world)
    marker.write_bytes(old)
    await start(world)
    assert world.logs.found.previous_broker_epoch == -1


@with_state_file
@pytest.mark.parametrize("name", ["log-state", "meta.properties", JOURNAL_FILE])
async def test_a_file_of_the_directory_that_is_removed_under_the_node_returns(world, pair, monkeypatch, name):
    sync = world.disk.sync

    async def as_the_real_disk(files):
        await sync(files)
        if any(not each.is_closed and each.is_removed for each in files):
            raise UnreadableError("it was removed")

    monkeypatch.setattr(world.disk, "sync", as_the_real_disk)
    await world.send(*pair)
    (root(world) / name).unlink()
    assert codes(await world.send(*pair)) == [0, 0]
    await world.logs.checkpoint_watermarks()
    await world.until(lambda: (root(world) / name).exists() and world.logs._dirs[0].journal.file)
    crash(world)
    await start(world)
    assert world.logs.found.were_synced
    assert (await reopened(world, pair[0].topic_partition)).log.log_end_offset == 3


@with_state_file
@pytest.mark.parametrize(
    ("free_bytes", "isr", "is_kept"),
    [(900_000, (2, 3), True), (1_000, (2, 3), False), (1_000, (2,), True)],
    ids=["room for both", "no room", "the leader may be damaged too"],
)
async def test_a_damaged_copy_gives_way_only_if_it_must_and_may(world, pair, monkeypatch, free_bytes, isr, is_kept):
    monkeypatch.setattr(DiskSpace, "room", lambda _: DiskRoom(1_000_000, free_bytes, 0))
    pair[0].take_offline(CorruptionError("a flipped bit"))
    await world.logs.set_aside(pair[0].topic_partition, PartitionState(index=0, replicas=(1, 2, 3), isr=isr, leader=2))
    assert (root(world) / "orders-0.0-stray").exists() is is_kept


async def test_an_unproven_stray_is_kept_even_if_the_first_attempt_to_set_it_aside_fails(world, pair, monkeypatch):
    key, records = pair[0].topic_partition, segment_of(pair[0]).read_bytes()
    await stop(world)
    world.delete(key)
    await start(world, run=False)
    world.logs.history.load()  # no directory has a history file, so no log is proven

    def full(*_):
        raise DiskFullError("no space")

    with monkeypatch.context() as patch:
        patch.setattr(LogDirectory, "set_aside", full)
        await world.logs.delete_strays(world.store.image)
    await world.logs.delete_strays(world.store.image)
    assert [each.read_bytes() for each in root(world).glob("orders-0*-stray/*.log")] == [records]
