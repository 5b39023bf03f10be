"""A log is deleted only if the cluster's own history orders it. Any other log that must go keeps its files."""

import asyncio

import pytest

from raftkafka.broker.jobs.problems import node_problems
from raftkafka.broker.jobs.task_kinds import TaskKind
from raftkafka.broker.logs import log_remover
from raftkafka.broker.logs.damaged_copies import LOOK_S
from raftkafka.model.errors import CorruptionError, DiskFullError, FileError, StorageError
from raftkafka.model.features import LOG_STATE
from raftkafka.storage.directory.folders import PARTITION_METADATA_FILE, encode_partition_metadata
from tests.unit.broker.logs.restarted import LOGS, Restarted, image, journaled, key, stopped, topic

KEPT = "x-0.0-stray"
FULL = DiskFullError("no space")


def problems():
    return [each.key.subject for each in node_problems().current(TaskKind.REPLICA_LOG)]


async def unproven(*names):
    """A node whose logs were written in a history that it knows nothing of."""
    node = await stopped(*names)
    node.start()
    assert not node.logs.history.load()
    return node


async def test_a_deleted_log_is_closed_and_no_later_pass_or_start_misses_it():
    node = await stopped("x")
    node.start()
    partition = await node.open("x")
    await node.logs.delete(partition)
    assert (node.folders(), node.logs.holds(key("x")), node.logs.online_partitions()) == ([], False, [])
    assert (partition.log.reads.is_closed, node.logs.found.held()) == (True, ())
    assert (await node.open("x")).log.log_end_offset == 0


async def test_a_log_of_an_unknown_history_is_kept_when_its_partition_is_deleted(caplog):
    node = await unproven("x")
    partition = await node.open("x", records=1)
    files = node.disk.list_dir("/a/x-0")
    await node.logs.delete(partition)
    assert (node.folders(), node.disk.list_dir(f"/a/{KEPT}"), node.logs.holds(key("x"))) == ([KEPT], files, False)
    assert "another history" in caplog.text


async def test_the_next_pass_finishes_a_deletion_that_has_failed():
    node = Restarted()
    partition = await node.open("x")
    node.fail(FULL, "rename")
    with pytest.raises(DiskFullError):
        await node.logs.delete(partition)
    assert (node.folders(), node.logs.holds(key("x"))) == (["x-0"], True)
    node.mend()
    await node.logs.delete_strays(image())
    assert (node.folders(), node.logs.holds(key("x"))) == ([], False)


async def test_a_pass_deletes_only_closed_logs_that_belong_elsewhere(monkeypatch):
    monkeypatch.setattr(log_remover, "STRAYS_AT_ONCE", 2)
    names = ["deleted", "gone", "moved", "open", "wanted"]
    node = await stopped(*names)
    node.start()
    await node.open("open")
    await node.logs.delete_strays(image(topic("moved", replicas=(2,)), topic("wanted", replicas=(2, 1))))
    assert node.folders() == ["open-0", "wanted-0"]
    assert [name for name in names if node.logs.holds(key(name))] == ["open", "wanted"]
    assert len(node.logs.found.held()) == 2


async def test_a_stray_of_an_unknown_history_is_kept_and_later_logs_are_deleted():
    node = await unproven("x")
    await node.logs.delete_strays(image())
    assert node.folders() == [KEPT]
    await node.logs.delete(await node.open("x"))
    assert node.folders() == [KEPT]


async def test_a_stray_that_could_not_be_set_aside_is_a_problem_and_no_later_pass_deletes_it():
    node = await unproven("x")
    node.fail(FULL, "rename")
    await node.logs.delete_strays(image())
    assert (node.folders(), problems()) == (["x-0"], ["the unneeded log of x-0"])
    node.mend()
    await node.logs.delete_strays(image())
    assert (node.folders(), problems()) == ([KEPT], [])


async def test_a_stray_whose_topic_id_differs_from_the_listed_one_is_kept(caplog):
    node = await stopped("x")
    node.disk.write_atomic(f"/a/x-0/{PARTITION_METADATA_FILE}", encode_partition_metadata(key("x", b"!").topic_id))
    node.start()
    await node.logs.delete_strays(image())
    assert node.folders() == [KEPT]
    assert "its topic id may be damaged" in caplog.text


async def test_the_log_of_a_topic_that_was_recreated_while_the_node_was_down_is_deleted():
    node = await stopped("x")
    node.start()
    assert (await node.open("x", mark=b"!")).log.log_end_offset == 0
    await node.logs.delete_strays(image(topic("x", mark=b"!")))
    assert (node.folders(), node.logs.holds(key("x"))) == (["x-0"], False)


@pytest.mark.parametrize("doubt", ["history", "damaged id", "no checksum"])
async def test_a_log_in_the_folder_of_a_new_one_is_kept_unless_it_is_known_to_be_a_deleted_topics(doubt):
    node = await stopped("x", level=LOG_STATE - (doubt == "no checksum"))
    if doubt == "damaged id":
        node.disk.write_atomic(f"/a/x-0/{PARTITION_METADATA_FILE}", encode_partition_metadata(key("x", b"?").topic_id))
    node.start()
    if doubt == "history":
        assert not node.logs.history.load()
    await node.open("x", mark=b"!")
    assert node.folders() == ["x-0", KEPT]


async def test_an_unfinished_deletion_spares_the_log_of_a_new_topic_with_the_same_name():
    node = Restarted()
    old = await node.open("x")
    node.fail(FULL, "rename")
    with pytest.raises(DiskFullError):
        await node.logs.delete(old)
    node.mend()
    await node.open("x", mark=b"!")
    await node.logs.delete_strays(image(topic("x", mark=b"!")))
    assert (node.folders(), node.logs.holds(key("x"))) == (["x-0", KEPT], False)


async def test_a_pass_removes_the_files_that_a_deletion_has_left():
    node = Restarted()
    partition = await node.open("x")
    node.fail(FileError("not permitted"), "remove")
    await node.logs.delete(partition)
    assert len(node.folders()) == 1
    node.mend()
    await node.logs.delete_strays(image())
    assert node.folders() == []


async def test_a_device_that_fails_ends_the_pass_in_its_directory(monkeypatch):
    monkeypatch.setattr(log_remover, "STRAYS_AT_ONCE", 1)
    node = await stopped("x", "y")
    node.start()

    def fail_once(step, path):
        if step == "sync_dir":
            node.mend()
            raise StorageError("EIO")

    node.disk.on_step = fail_once
    await node.logs.delete_strays(image())
    first, second = node.folders()
    assert (first.endswith("-delete"), second, problems()) == (True, "y-0", [])
    assert not node.logs.contents()[0][0].is_online


async def test_an_unexpected_error_ends_the_pass_once_the_other_deletions_are_done():
    node = await stopped("x", "y")
    node.start()
    node.fail(ValueError("a bug"), "rename", "x-0")
    with pytest.raises(ValueError, match="a bug"):
        await node.logs.delete_strays(image())
    assert node.folders() == ["x-0"]


async def test_a_damaged_log_is_kept_as_it_is_and_an_empty_one_takes_its_place(caplog):
    node = Restarted()
    partition = await node.open("x", records=1)
    files = node.disk.list_dir("/a/x-0")
    await node.logs.set_aside(key("x"), topic("x").partitions[0])
    assert (node.folders(), node.disk.list_dir(f"/a/{KEPT}")) == ([KEPT], files)
    assert (node.logs.holds(key("x")), partition.log.reads.is_closed) == (False, True)
    assert f"/a/{KEPT}" in caplog.text
    assert (await node.open("x")).log.log_end_offset == 0
    node.logs.drop()


async def test_a_damaged_log_stays_closed_until_a_second_try_has_set_it_aside():
    node, state = Restarted(), topic("x").partitions[0]
    (await node.open("x", records=1)).take_offline(CorruptionError("bad bytes"))
    node.fail(FULL, "rename")
    with pytest.raises(DiskFullError):
        await node.logs.set_aside(key("x"), state)
    node.mend()
    with pytest.raises(CorruptionError, match="bad bytes"):
        await node.open("x")
    await node.logs.set_aside(key("x"), state)
    assert node.folders() == [KEPT]
    node.logs.drop()


async def test_a_damaged_log_that_is_no_longer_needed_does_not_spoil_the_clean_stop():
    node = Restarted()
    (await node.open("x")).take_offline(CorruptionError("bad bytes"))
    node.fail(FULL, "rename")
    with pytest.raises(DiskFullError):
        await node.logs.set_aside(key("x"), topic("x").partitions[0])
    node.mend()
    await node.logs.delete_strays(image())
    await node.stop(7)
    assert node.start().previous_broker_epoch == 7


async def test_nothing_is_set_aside_of_a_log_that_was_never_created():
    node = Restarted()
    node.fail(FULL, "create", "x-0")
    with pytest.raises(DiskFullError):
        await node.open("x")
    node.mend()
    await node.logs.set_aside(key("x"), topic("x").partitions[0])
    assert node.folders() == ["x-0"]


@pytest.mark.parametrize("is_damaged", [False, True])
async def test_a_log_leaves_only_after_its_running_sync(is_damaged):
    node = Restarted()
    partition = await node.open("x")
    node.disk.sync_s = (1, 1)
    partition.append(LOGS.batch(b"value"), -1, False, 1_000)
    await asyncio.sleep(0.1)
    state = topic("x").partitions[0]
    leaving = asyncio.ensure_future(node.logs.set_aside(key("x"), state) if is_damaged else node.logs.delete(partition))
    await asyncio.sleep(0.1)
    assert (node.folders(), partition.log.reads.is_closed) == (["x-0"], False)
    await leaving
    assert partition.log.flushed_offset == 1
    node.logs.drop()


async def test_a_stray_that_is_kept_gets_the_records_that_only_the_journal_has():
    node, _ = await journaled()
    node.logs.drop()
    node.disk.crash()
    node.logs = None
    node.start()
    node.logs.history.load()
    await node.logs.delete_strays(image())
    assert node.disk.read_file(f"/a/{KEPT}/{0:020d}.log").count(b"value") == 3


@pytest.mark.parametrize("is_open", [True, False])
async def test_a_damaged_copy_is_not_removed_for_a_replacement_that_is_no_longer_needed(is_open):
    node = Restarted()
    await node.open("x", records=1)
    await node.logs.set_aside(key("x"), topic("x", replicas=(2, 3)).partitions[0])
    if is_open:
        await node.logs.delete(await node.logs.open(key("x"), topic("x")))
    else:
        node.fail(FileError("not permitted"), "create", "x-0")
        with pytest.raises(FileError):
            await node.open("x")
        await node.logs.delete_strays(image())
    node.disk.capacity_bytes = node.disk.used_bytes()
    await asyncio.sleep(3 * LOOK_S)
    assert node.folders() == [KEPT]
    node.logs.drop()
