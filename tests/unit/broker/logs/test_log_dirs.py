"""Log directories across restarts: which state can be trusted, and what goes offline when a directory fails."""

from __future__ import annotations

import asyncio
import shutil
from dataclasses import replace
from pathlib import Path

import pytest

from raftkafka.broker.logs import log_dir, retention
from raftkafka.handlers.apis.delete_records import delete_records_before
from raftkafka.metadata.commands import ElectUncleanLeader, UnfenceBroker
from raftkafka.model.api.broker_lifecycle import HeldLogs, OfflineReplica
from raftkafka.model.errors import (
    CorruptionError,
    DiskFullError,
    ErrorCode,
    StartupError,
    StorageError,
    SyncFailedError,
    UnreadableError,
)
from raftkafka.model.ids import BrokerEpoch, NodeId
from raftkafka.storage.directory import checkpoint
from raftkafka.storage.segment.segment import Segment
from tests.unit.broker.logs.lifecycle import crash, reopened, start, stop
from tests.unit.broker.logs.marks import pause_at_every_mark

pytestmark = pytest.mark.usefixtures("has_state_file")
with_text_files = pytest.mark.parametrize("has_state_file", [False], indirect=True)


@pytest.fixture
async def orders(world):
    world.start_brokers(1)
    world.run()
    return await world.leading("orders", 1)


async def test_a_clean_stop_keeps_everything_and_says_its_epoch(world, orders):
    await world.send(orders)
    await stop(world)
    await start(world)
    again = await reopened(world, orders.topic_partition)
    assert (again.log.log_end_offset, again.high_watermark, again.log.flushed_offset) == (1, 1, 1)
    assert world.logs.found.previous_broker_epoch == 7


async def test_after_a_crash_the_log_is_recovered_and_nothing_is_claimed(world, orders):
    await world.send(orders)
    (segment,) = (world.path / "orders-0").glob("*.log")
    crash(world)
    segment.write_bytes(segment.read_bytes() + b"torn")
    await start(world)
    again = await reopened(world, orders.topic_partition)
    assert again.log.log_end_offset == 1
    assert world.logs.found.previous_broker_epoch == -1


async def test_a_stop_before_the_logs_were_recovered_is_not_clean(world, orders):
    await world.send(orders)
    crash(world)
    await start(world, run=False)
    await stop(world)
    await start(world)
    await reopened(world, orders.topic_partition)
    assert world.logs.found.previous_broker_epoch == -1


async def test_a_clean_directory_stays_clean_when_nothing_was_opened_or_registered(world, orders):
    await stop(world)
    await start(world, run=False)
    await stop(world, epoch=-1)
    await start(world)
    assert world.logs.found.previous_broker_epoch == 7


@with_text_files
async def test_the_checkpoints_of_a_deleted_topic_are_not_believed_of_a_new_one(world, orders):
    for _ in range(3):
        await world.send(orders)
    await world.logs.checkpoint_watermarks()
    await world.logs.checkpoint_recovery_points()
    await world.logs.delete_old_segments()
    world.delete(orders.topic_partition)
    new = await world.leading("orders", 1, mark=9)
    assert new.topic_partition != orders.topic_partition
    for name in ("replication-offset-checkpoint", "recovery-point-offset-checkpoint", "log-start-offset-checkpoint"):
        assert "orders 0 3" not in (world.path / name).read_text()
    crash(world)
    await start(world)
    again = await reopened(world, new.topic_partition)
    assert (again.high_watermark, again.log.recovery_point) == (0, 0)


async def test_a_topic_made_again_while_the_broker_was_down_keeps_its_log(world, orders):
    """The old log is found at startup; the cleanup of stray logs must not delete the new one at the same path."""
    await world.send(orders)
    await stop(world)
    await world.reconciler.stop()
    world.store._listeners.clear()
    world.delete(orders.topic_partition)
    key = world.create("orders", 1, mark=9)
    await start(world, run=False)
    world.run()
    new = await reopened(world, key)
    (response,) = (await world.send(new)).partitions
    assert response.base_offset == 0
    await world.until(lambda: not world.reconciler._strays_wanted)
    assert list((world.path / "orders-0").glob("*.log"))
    crash(world)
    await start(world)
    assert (await reopened(world, key)).log.log_end_offset == 1


async def test_a_stray_is_deleted_once_the_image_is_current(world, orders):
    await world.send(orders)
    await stop(world)
    world.delete(orders.topic_partition)
    await start(world, run=False)
    world.reconciler.start()
    await world.until(lambda: not world.reconciler._dirty)
    assert (world.path / "orders-0").exists()
    world.reconciler.image_is_current()
    await world.until(lambda: not (world.path / "orders-0").exists())


async def test_a_deleted_log_is_gone_for_good(world, orders):
    await world.send(orders)
    world.delete(orders.topic_partition)
    await world.until(lambda: not (world.path / "orders-0").exists())
    with pytest.raises(KeyError):
        world.logs.writer_of(orders)


async def test_a_deletion_that_the_disk_refuses_takes_the_directory_offline(world, orders, monkeypatch):
    """The next start deletes the rest of the log; without a restart it would stay forever."""
    other = await world.leading("other", 1)

    def refused(path):
        raise SyncFailedError(f"cannot fsync {path}")

    monkeypatch.setattr(world.disk, "sync_dir", refused)
    world.delete(orders.topic_partition)
    await world.until(lambda: world.all_failed)
    assert isinstance(other.offline, SyncFailedError)
    monkeypatch.undo()
    crash(world)
    await start(world)
    await world.until(lambda: not list(world.path.glob("orders-*")))


async def test_a_full_disk_has_room_for_a_deletion(world, orders, monkeypatch):
    await world.send(orders)

    def full(path, *_):
        raise DiskFullError(f"no space for {path}")

    monkeypatch.setattr(world.disk, "write_atomic", full)
    monkeypatch.setattr(type(orders.log._segments.active.file), "append", full)
    world.delete(orders.topic_partition)
    await world.until(lambda: not list(world.path.glob("orders-*")))
    assert world.reconciler.failed == {}


async def test_a_stray_that_cannot_be_deleted_takes_its_directory_offline_and_no_more(world, orders, monkeypatch):
    await stop(world)
    await start(world, run=False)
    world.delete(orders.topic_partition)

    def refused(path):
        raise SyncFailedError(f"cannot fsync {path}")

    monkeypatch.setattr(world.disk, "sync_dir", refused)
    world.run()
    await world.until(lambda: world.all_failed)
    assert not world.reconciler._task.done()


async def test_a_log_whose_directory_was_not_synced_is_not_opened_by_the_next_try(world, orders):
    """A retry would find the topic id in the cache, and a power loss would lose every record acknowledged after it."""
    await stop(world)
    await start(world)
    await reopened(world, orders.topic_partition)
    world.disk.sync_error = SyncFailedError("EIO")
    key = world.create("new", 1)
    await world.until(lambda: world.all_failed)
    world.disk.sync_error = None
    await world.until(lambda: str(world.reconciler.failed[key]).startswith("the log directory"))
    assert world.replicas.get(key) is None


async def test_retention_moves_the_log_start_and_remembers_it(make_world):
    world = make_world(log={"segment_bytes": 200, "retention_bytes": 0})
    world.start_brokers(1)
    world.run()
    partition = await world.leading("orders", 1)
    for _ in range(10):
        await world.send(partition)
    await world.logs.delete_old_segments()
    start_offset = partition.log.log_start_offset
    assert start_offset > 0
    crash(world)
    await start(world)
    assert (await reopened(world, partition.topic_partition)).log.log_start_offset == start_offset


@pytest.mark.parametrize("error", [CorruptionError("bad bytes"), StorageError("EIO")])
async def test_retention_of_a_damaged_log_costs_that_log_only(world, orders, monkeypatch, error):
    other = await world.leading("other", 1)
    looked_at = []

    def broken(**_):
        raise error

    monkeypatch.setattr(orders.log.cleanup, "delete_old_segments", broken)
    monkeypatch.setattr(other.log.cleanup, "delete_old_segments", lambda **_: looked_at.append(other) or 0)
    await world.logs.delete_old_segments()
    await world.logs.save_log_starts([orders, other])
    assert orders.offline is error
    assert other.offline is None
    assert looked_at == [other, other]


@pytest.fixture
async def two(make_world, tmp_path, settings):
    """A world with the directories a and b, and a partition in each: (world, the one in a, the one in b)."""
    world = make_world()
    world.logs.release()
    world.settings = replace(settings, log_dirs=(tmp_path / "a", tmp_path / "b"))
    world.logs = world.open_log_dirs()
    world.reconciler = world.make_reconciler()
    world.start_brokers(1)
    world.run()
    partitions = [await world.leading(name, 1) for name in ("first", "second")]
    by_dir = {Path(each.log.directory).parent.name: each for each in partitions}
    return world, by_dir["a"], by_dir["b"]


async def test_new_logs_avoid_a_directory_without_room(two, monkeypatch):
    world, _, _ = two
    monkeypatch.setattr(world.disk, "total_bytes", lambda _: 1 << 30)
    monkeypatch.setattr(world.disk, "free_bytes", lambda path: 1 << (20 if Path(path).name == "a" else 29))
    partitions = [await world.leading(name, 1) for name in ("third", "fourth")]
    assert {Path(each.log.directory).parent.name for each in partitions} == {"b"}


async def test_a_failed_directory_takes_its_partitions_and_no_others(two):
    world, first, second = two
    world.disk.sync_error = StorageError("EIO")
    world.send(first)
    await world.until(lambda: first.offline is not None)
    world.disk.sync_error = None
    assert second.offline is None
    assert world.all_failed == []
    (response,) = (await world.send(second)).partitions
    assert response.base_offset == 0
    third = await world.leading("third", 1)
    assert Path(third.log.directory).parent == Path(second.log.directory).parent
    await world.logs.checkpoint_recovery_points()
    world.disk.sync_error = StorageError("EIO")
    world.send(second)
    await world.until(lambda: world.all_failed)


async def test_a_directory_with_an_offline_partition_is_not_marked_clean(world, orders):
    orders.take_offline(StorageError("EIO"))
    await stop(world)
    await start(world, run=False)
    assert world.logs.found.previous_broker_epoch == -1


@pytest.mark.parametrize(
    ("marks", "said"),
    [((7, 7), 7), ((7, None), -1), ((None, None), -1), ((7, 5), 5), ((5, 7), 5)],
)
async def test_several_directories_say_one_epoch(make_world, tmp_path, settings, marks, said):
    """Markers from two different clean shutdowns mean that one of the disks is an old copy."""
    world = make_world()
    world.logs.release()
    world.settings = replace(settings, log_dirs=(tmp_path / "a", tmp_path / "b"))
    world.logs = world.open_log_dirs()
    for opened, mark in zip(world.logs._dirs, marks, strict=True):
        if mark is not None:
            opened.directory.mark_clean(BrokerEpoch(mark))
    world.logs.release()
    world.logs = world.open_log_dirs()
    assert world.logs.found.previous_broker_epoch == said


async def test_it_tells_its_directories_and_the_logs_that_it_found(world, orders):
    ids = world.logs.found.directory_ids
    assert len(set(ids)) == 1
    assert world.logs.found.held() == ()
    crash(world)
    await start(world, run=False)
    assert world.logs.found.directory_ids == ids
    assert world.logs.found.held() == (
        HeldLogs(topic_id=orders.topic_partition.topic_id, partitions=(orders.topic_partition.partition,)),
    )
    assert world.logs.found.were_synced


async def test_a_log_that_is_in_two_directories_is_refused(make_world, tmp_path, settings):
    """One directory was left out for a while, so its copy of the log is older than the other."""
    world = make_world()
    world.logs.release()
    world.settings = replace(settings, log_dirs=(tmp_path / "a", tmp_path / "b"))
    world.logs = world.open_log_dirs()
    world.reconciler = world.make_reconciler()
    world.start_brokers(1)
    world.run()
    log = Path((await world.leading("orders", 1)).log.directory)
    await stop(world)
    other = next(path for path in (tmp_path / "a", tmp_path / "b") if path != log.parent)
    shutil.copytree(log, other / log.name)
    with pytest.raises(StartupError, match=r"orders-0 is in two log directories"):
        world.open_log_dirs()


async def test_a_try_that_failed_half_way_is_repeated_in_the_same_directory(make_world, tmp_path, settings):
    """A retry in another directory would leave two logs, and the next start could not tell which is right."""
    world = make_world()
    world.logs.release()
    world.settings = replace(settings, log_dirs=(tmp_path / "a", tmp_path / "b"))
    world.logs = world.open_log_dirs()
    world.reconciler = world.make_reconciler()
    world.start_brokers(1)
    world.run()
    first = await world.leading("first", 1)
    key = world.create("second", 1)
    world.disk.sync_error = DiskFullError("no space left on device")
    await world.until(lambda: key in world.reconciler.failed)
    (half,) = tmp_path.glob("*/second-0")
    # By now the other directory is the emptier one.
    world.disk.sync_error = None
    world.delete(first.topic_partition)
    await world.until(lambda: world.replicas.get(key))
    assert [Path(world.replicas.get(key).log.directory)] == list(tmp_path.glob("*/second-0")) == [half]


async def test_a_directory_in_use_or_of_another_cluster_is_refused(world):
    with pytest.raises(StartupError):
        world.open_log_dirs()
    world.logs.stamp("one")
    world.logs.stamp("one")
    with pytest.raises(StartupError):
        world.logs.stamp("two")
    world.logs.release()
    world.logs = world.open_log_dirs()
    assert world.logs.cluster_id == "one"


def online(world) -> list[bool]:
    return [state.is_online for state, _ in world.logs.contents()]


async def test_logs_that_are_opened_at_once_are_spread(two, tmp_path):
    world, _, _ = two
    world.disk.gate.clear()
    keys = [world.create(f"t{number}", 1) for number in range(4)]
    await world.until(lambda: len(list(tmp_path.glob("*/t*-0"))) == 4)
    world.disk.gate.set()
    await world.until(lambda: all(world.replicas.get(key) for key in keys))
    assert [len(list(tmp_path.glob(f"{name}/t*-0"))) for name in "ab"] == [2, 2]


async def test_a_directory_that_was_removed_is_offline_for_good(two, tmp_path):
    world, gone, stays = two
    shutil.rmtree(tmp_path / "a")
    with pytest.raises(StorageError, match="removed or unmounted"):
        await world.logs.checkpoint_watermarks()
    assert gone.offline is not None
    assert world.offline_news.is_set()
    assert world.reconciler.offline() == (
        OfflineReplica(topic_id=gone.topic_partition.topic_id, partition=gone.topic_partition.partition),
    )
    assert (online(world), world.all_failed) == ([False, True], [])
    (tmp_path / "a").mkdir()
    await world.logs.checkpoint_watermarks()
    assert list((tmp_path / "a").iterdir()) == []
    assert online(world) == [False, True]
    (response,) = (await world.send(stays)).partitions
    assert response.error_code is ErrorCode.NONE
    (response,) = world.send(gone).partitions
    assert response.error_code is ErrorCode.KAFKA_STORAGE_ERROR


@pytest.mark.parametrize(("removed", "is_damaged"), [("a", False), ("a/*-0", True)])
async def test_a_missing_file_is_damage_only_while_its_log_directory_is_there(two, tmp_path, removed, is_damaged):
    world, partition, _ = two
    shutil.rmtree(*tmp_path.glob(removed))
    partition.device_failed(UnreadableError("it was removed"))
    assert [each.damaged for each in world.reconciler.offline()] == [is_damaged]
    assert online(world) == [is_damaged, True]


async def test_a_log_of_a_removed_directory_is_not_replaced_in_another(two, tmp_path):
    world, gone, _ = two
    shutil.rmtree(tmp_path / "a")
    gone.take_offline(UnreadableError("it was removed"))
    with pytest.raises(StorageError, match="is offline"):
        await world.logs.set_aside(gone.topic_partition, gone.state)
    assert world.logs.holds(gone.topic_partition)
    assert online(world) == [False, True]


async def test_a_removed_directory_is_not_made_anew_for_a_new_log(two, tmp_path):
    world, gone, stays = two
    world.delete(gone.topic_partition)
    await world.until(lambda: not Path(gone.log.directory).exists())
    # The emptier directory, which would be chosen next.
    shutil.rmtree(tmp_path / "a")
    third = await world.leading("third", 1)
    assert Path(third.log.directory).parent == Path(stays.log.directory).parent
    assert not (tmp_path / "a").exists()
    assert online(world) == [False, True]


async def test_when_the_last_directory_is_gone_the_broker_ends(two, tmp_path):
    world, _, _ = two
    for name in ("a", "b"):
        assert world.all_failed == []
        (tmp_path / name).rename(tmp_path / f"{name}-elsewhere")
        with pytest.raises(StorageError):
            await world.logs.checkpoint_log_starts()
    assert len(world.all_failed) == 1
    await world.logs.close(broker_epoch=BrokerEpoch(7))
    assert not (tmp_path / "a").exists()
    assert not list(tmp_path.glob("*-elsewhere/.kafka_cleanshutdown"))


@with_text_files
async def test_a_checkpoint_that_fails_takes_its_directory_offline_and_spares_the_other(two, tmp_path, monkeypatch):
    world, broken, other = two
    replace_file = world.disk.replace

    async def refused(path, content):
        if Path(path).parent.name == "a":
            raise StorageError(f"cannot write {path}: input/output error")
        await replace_file(path, content)

    monkeypatch.setattr(world.disk, "replace", refused)
    await world.send(other)
    with pytest.raises(StorageError):
        await world.logs.checkpoint_recovery_points()
    assert (broken.offline is not None, other.offline) == (True, None)
    assert f"{other.topic} 0 1\n" in (tmp_path / "b/recovery-point-offset-checkpoint").read_text()
    await stop(world)
    assert not (tmp_path / "a/.kafka_cleanshutdown").exists()
    assert (tmp_path / "b/.kafka_cleanshutdown").exists()


@with_text_files
async def test_a_checkpoint_that_finds_the_disk_full_costs_nothing(two, monkeypatch):
    world, first, second = two

    async def full(path, content):
        raise DiskFullError(f"no space for {path}")

    monkeypatch.setattr(world.disk, "replace", full)
    with pytest.raises(DiskFullError):
        await world.logs.checkpoint_watermarks()
    assert (first.offline, second.offline, online(world)) == (None, None, [True, True])


def register(world) -> None:
    """Register a new start of this broker, as the controller does."""
    lost = world.logs.found.admit_losses(world.store.image)
    command = replace(
        world.registration(1, incarnation=world.consensus.index % 256),
        directories=world.logs.found.directory_ids,
        held=world.logs.found.held() if lost else None,
        logs_synced=True,
    )
    world.commit(command)
    world.commit(UnfenceBroker(node_id=NodeId(1), epoch=world.epoch(1)))


async def test_no_empty_log_takes_the_place_of_the_last_one(world, orders, caplog):
    """The replica waits until an operator accepts an empty log or the old log comes back."""
    await world.send(orders)
    key = orders.topic_partition
    register(world)
    await stop(world)
    (world.path / "orders-0").rename(world.path / "elsewhere")
    await start(world, run=False)
    world.reconciler.start()
    register(world)
    world.reconciler.image_is_current()
    other = await world.leading("other", 1)
    await asyncio.sleep(60)
    assert world.replicas.get(key) is None
    assert not (world.path / "orders-0").exists()
    assert "1 log is missing, and no other replica is known to be complete: orders-0." in caplog.text
    epoch = world.store.image.partition(key).partition_epoch
    world.commit(ElectUncleanLeader(topic_id=key.topic_id, partition=key.partition, partition_epoch=epoch))
    assert (await reopened(world, key)).log.log_end_offset == 0
    assert other.offline is None


async def test_a_lost_log_is_fetched_again_from_the_leader(world, caplog):
    world.start_brokers(1, 2)
    world.run()
    partition = await world.leading("orders", 1, 2)
    register(world)
    await stop(world)
    shutil.rmtree(world.path / "orders-0")
    await start(world, run=False)
    world.reconciler.start()
    register(world)
    assert world.store.image.partition(partition.topic_partition).leader == 2
    world.reconciler.image_is_current()
    await world.until(lambda: world.replicas.get(partition.topic_partition))
    assert "1 log is missing, fetched again from the leaders: orders-0" in caplog.text


async def test_what_was_deleted_meanwhile_is_not_missed(world, orders):
    await stop(world)
    shutil.rmtree(world.path / "orders-0")
    world.delete(orders.topic_partition)
    await start(world)
    await stop(world)
    await start(world)
    assert not world.logs.found.admit_losses(world.store.image)


async def test_a_log_that_was_moved_to_another_directory_keeps_its_checkpoints(two, tmp_path):
    world, moved, _ = two
    for _ in range(3):
        await world.send(moved)
    moved.log.cleanup.advance_log_start(2)
    await stop(world)
    (tmp_path / "a" / "first-0").rename(tmp_path / "b" / "first-0")
    await start(world)
    assert not world.logs.found.admit_losses(world.store.image)
    again = await reopened(world, moved.topic_partition)
    assert (again.log.log_start_offset, again.log.log_end_offset, again.high_watermark) == (2, 3, 3)
    await stop(world)
    await start(world)
    assert not world.logs.found.admit_losses(world.store.image)


async def test_of_two_logs_the_one_that_was_created_after_the_loss_counts(two, tmp_path):
    """A directory was left out for one start, and its logs were fetched again meanwhile."""
    world, lost, _ = two
    key = lost.topic_partition
    await world.send(lost)
    await stop(world)
    both = world.settings
    world.settings = replace(both, log_dirs=(tmp_path / "b",))
    await start(world, run=False)
    world.restart(1)
    world.run()
    for _ in range(2):
        await world.send(await reopened(world, key))
    await stop(world)
    world.settings = both
    await start(world)
    again = await reopened(world, key)
    assert again.log.log_end_offset == 2
    assert [path.parent.name for path in tmp_path.glob("?/first-0*-stray")] == ["a"]


async def test_closing_many_logs_gives_others_their_turn_and_waits_for_no_device_on_the_loop(
    world, monkeypatch, has_state_file
):
    """The same loop sends the keep-alives that a service manager waits for."""
    world.start_brokers(1)
    world.run()
    partitions = [await world.leading(f"t{number}") for number in range(12)]
    pause_at_every_mark()
    world.send(*partitions[::2])
    waited, turns = [], 0
    for name in ("write_atomic", "sync_dir"):
        call = getattr(world.disk, name)
        monkeypatch.setattr(world.disk, name, lambda path, *rest, call=call: (waited.append(path), call(path, *rest)))

    async def count_turns() -> None:
        nonlocal turns
        while True:
            turns += 1
            await asyncio.sleep(0)

    counting = asyncio.create_task(count_turns())
    await world.logs.close(broker_epoch=BrokerEpoch(5))
    counting.cancel()
    passes_over_the_logs = 3 if has_state_file else 4
    assert turns >= passes_over_the_logs * len(partitions)
    assert [path for path in waited if "/t" in path.removeprefix(str(world.path))] == []


@with_text_files
async def test_a_checkpoint_that_says_nothing_new_is_not_written_again(world, monkeypatch):
    world.start_brokers(1)
    world.run()
    partition = await world.leading()
    await world.logs.checkpoint_watermarks()
    written = []
    replace = world.disk.replace
    monkeypatch.setattr(world.disk, "replace", lambda path, data: (written.append(path), replace(path, data))[1])
    await world.logs.checkpoint_watermarks()
    assert written == []
    await world.send(partition)
    await world.logs.checkpoint_watermarks()
    assert {Path(each).name for each in written} == {checkpoint.HIGH_WATERMARK_FILE, checkpoint.RECOVERY_POINT_FILE}


async def test_a_directory_that_cannot_be_opened_is_offline_and_the_others_go_on(two, tmp_path, caplog):
    world, gone, stays = two
    register(world)
    await stop(world)
    (tmp_path / "a").rename(tmp_path / "away")
    (tmp_path / "a").write_text("not a directory")
    await start(world, run=False)
    assert not world.logs.holds(gone.topic_partition)
    world.run()
    await world.send(await reopened(world, stays.topic_partition))
    assert sorted((Path(state.path).name, state.is_online) for state, _ in world.logs.contents()) == [
        ("a", False),
        ("b", True),
    ]
    assert f"the log directory {tmp_path}/a is offline" in caplog.text
    await stop(world)
    (tmp_path / "b").rename(tmp_path / "also away")
    (tmp_path / "b").write_text("not a directory")
    with pytest.raises(StartupError, match=r"/a cannot be used: .*/b cannot be used"):
        world.open_log_dirs()
    (tmp_path / "b").unlink()
    (tmp_path / "also away").rename(tmp_path / "b")
    await start(world)


@pytest.mark.parametrize("step", ["inventory", "segment"])
async def test_what_is_left_of_a_log_that_could_not_be_created_goes_with_its_topic(world, orders, monkeypatch, step):
    def full(*_, **__):
        raise DiskFullError("no space left on device")

    owner, name = (world.logs._dirs[0].directory.state, "add") if step == "inventory" else (Segment, "opened")
    with monkeypatch.context() as patch:
        patch.setattr(owner, name, full)
        key = world.create("new", 1)
        await world.until(lambda: key in world.reconciler.failed)
    assert (world.path / "new-0").exists()
    world.delete(key)
    await world.until(lambda: not list(world.path.glob("new-0*")), timeout_s=0.5)
    assert world.reconciler.failed == {}
    assert orders.offline is None


@pytest.mark.long
@pytest.mark.parametrize("restarts", [False, True])
@with_text_files
async def test_one_write_of_each_checkpoint_serves_all_topics_that_are_created_again(world, monkeypatch, restarts):
    world.start_brokers(1)
    world.run()
    names = [f"t{number}" for number in range(20)]
    old = [await world.leading(name) for name in names]
    await world.send(*old)
    await world.logs.checkpoint_watermarks()
    await world.logs.checkpoint_recovery_points()
    if restarts:
        await stop(world)
    for partition in old:
        world.delete(partition.topic_partition)
    written = []
    replace = world.disk.replace
    monkeypatch.setattr(world.disk, "replace", lambda path, data: (written.append(path), replace(path, data))[1])
    keys = [world.create(name, 1, mark=2) for name in names]
    if restarts:
        await start(world)
    new = [await reopened(world, key) for key in keys]
    assert [(each.offline, each.high_watermark) for each in new] == [(None, 0)] * len(names)
    assert len(written) == len(set(written)) == 2
    for path in written:
        assert not any(checkpoint.read(world.disk, path).values())


async def test_all_logs_of_a_failed_directory_refuse_appends_before_all_replicas_are_offline(world, monkeypatch):
    monkeypatch.setattr(log_dir, "OFFLINE_AT_ONCE", 2)
    world.start_brokers(1)
    world.run()
    partitions = [await world.leading(f"t{number}") for number in range(8)]
    pause_at_every_mark()
    partitions[0].device_failed(StorageError("EIO"))
    assert partitions[-1].offline is None
    (response,) = world.send(partitions[-1]).partitions
    assert response.error_code is ErrorCode.KAFKA_STORAGE_ERROR
    await world.until(lambda: len(world.reconciler.offline()) == len(partitions))


async def test_a_log_of_many_segments_is_opened_and_shortened_in_slices(world, monkeypatch):
    monkeypatch.setattr(retention, "SEGMENTS_AT_ONCE", 2)
    world.start_brokers(1)
    world.run()
    partition = await world.leading("orders", 1)
    for _ in range(12):
        await world.send(partition)
        partition.log._segments.roll()
    await stop(world)
    pause_at_every_mark()
    loaded = []
    load_indexes = Segment.load_indexes
    monkeypatch.setattr(Segment, "load_indexes", lambda self: loaded.append(self) or load_indexes(self))
    await start(world)
    seen = set()
    while not world.replicas:
        seen.add(len(loaded))
        await asyncio.sleep(0)
    assert len(seen) > 6
    again = await reopened(world, partition.topic_partition)
    delete_records_before(again, None)
    deleting = asyncio.create_task(world.logs.delete_old_segments())
    seen = set()
    while not deleting.done():
        seen.add(again.log.segment_count)
        await asyncio.sleep(0)
    assert seen == {13, 11, 9, 7, 5, 3, 1}


async def test_the_checkpoint_of_watermarks_describes_only_the_logs_that_have_moved(world, orders, monkeypatch):
    idle = await world.leading("idle", 1)
    await world.send(idle)
    await world.logs.checkpoint_watermarks()
    await world.send(orders)

    with monkeypatch.context() as patch:
        patch.setattr(idle.log, "describe", lambda *_, **__: pytest.fail("an idle log was described"))
        await world.logs.checkpoint_watermarks()

    state = world.logs._dirs[0].directory.state
    assert [state.logs[each.name].high_watermark for each in (orders, idle)] == [1, 1]


@pytest.mark.parametrize("offset", ["high_watermark", "recovery_point", "start"])
async def test_a_log_has_moved_if_any_of_its_offsets_differs_from_the_saved_one(world, orders, offset):
    await world.send(orders)
    await world.logs.checkpoint_watermarks()
    saved = world.logs._dirs[0].directory.state.logs[orders.name]

    assert not orders.log.has_moved_since(saved)
    assert orders.log.has_moved_since(saved._replace(**{offset: getattr(saved, offset) + 1}))


async def test_a_file_that_waits_for_a_save_is_removed_although_no_offset_has_moved(world, orders):
    await world.logs.checkpoint_watermarks()
    mark = world.path / "orders-0" / "00000000000000000000.start"
    mark.touch()
    crash(world)
    await start(world)
    await reopened(world, orders.topic_partition)

    await world.logs.checkpoint_log_starts()

    assert not mark.exists()
