"""A log opens only after its replay, and the journal stays until all of it is applied or given up."""

from contextlib import closing, suppress
from itertools import count
from random import Random

import pytest

from raftkafka.broker.logs import journal_checkpointer
from raftkafka.broker.metadata_store import MetadataStore
from raftkafka.metadata.image import Topic
from raftkafka.model.errors import DiskFullError, FileError, StorageError, SyncFailedError
from raftkafka.model.features import LOG_STATE
from raftkafka.model.ids import TopicIdPartition
from raftkafka.record.build import encode_values
from raftkafka.storage.directory import folders
from raftkafka.storage.directory.state_format import read_state
from raftkafka.storage.journal.layout import PAGE_BYTES
from tests.unit.broker.logs.journaled_node import (
    FULL,
    JOURNAL,
    LED_HERE,
    Node,
    acknowledged,
    in_both_forms,
    key_of,
    segment_of,
    settle,
    started,
)

KEPT = ["write-journal.0-damaged"]


async def crashed(*topics, level=LOG_STATE):
    """A node that has lost power while the second record of each log was durable only in the journal."""
    node = Node(level)
    await node.produce(*await node.begin(*topics))
    node.lose_power()
    return node


@in_both_forms
async def test_the_first_log_to_open_replays_all_and_a_new_journal_follows(monkeypatch, level):
    monkeypatch.setattr(journal_checkpointer, "REPLAYS_AT_ONCE", 2)
    node = await crashed(*"abc", level=level)
    node.start()
    a = await node.open("a")
    assert (node.journal_files(), node.checkpointer.may_name(key_of("a"))) == ([], False)
    await node.produce(a)
    await node.produce(a)
    assert len(node.live_commits()) == 1
    assert await node.ends_after_power_loss(*"abc") == [4, 2, 2]


async def test_the_state_durably_learns_the_end_of_a_log_before_the_journal_goes():
    node = await crashed("a")
    node.start()
    await node.checkpointer.replay()
    node.lose_power()
    assert (node.journal_files(), read_state(node.disk, "/data").logs["a", 0].durable_end) == ([], 2)


async def with_unlisted_log():
    """A node that starts after a crash between the creation of a folder and its line in the state."""
    node = Node()
    node.start()
    await node.open("a")
    await node.directory.forget(("a", 0))
    node.lose_power()
    node.start()
    return node


async def test_the_state_durably_learns_the_end_of_an_unlisted_log_before_its_first_append():
    node = await with_unlisted_log()
    await node.open("a")
    node.lose_power()
    assert read_state(node.disk, "/data").logs["a", 0].durable_end == 0


async def test_a_stop_during_the_opening_of_a_copied_log_does_not_pass_it_off_as_synced():
    node = Node()
    node.start()
    await node.logs.close(broker_epoch=1)
    node.disk.make_dir("/data/a-0")
    node.disk.write_atomic("/data/a-0/partition.metadata", folders.encode_partition_metadata(key_of("a").topic_id))
    node.disk.sync_dir("/data")
    with closing(node.disk.open(segment_of("a"), create=True)) as file:
        file.append((encode_values([b"copied"], timestamp_ms=1_000),))
    node.disk.sync_dir("/data/a-0")
    node.start()
    node.disk.holding = ("log-state",)
    (await started(node.open("a"))).cancel()
    await node.disk.end_syncs()
    await node.logs.close(broker_epoch=1)
    node.start()
    await node.open("a")
    await settle()
    assert await node.ends_after_power_loss("a") == [1]


async def test_a_log_whose_directory_fails_while_it_opens_is_offline():
    node = await with_unlisted_log()
    node.disk.holding = ("log-state",)
    opening = await started(node.open("a"))
    node.directory.fail(failure := StorageError("input/output error"))
    await node.disk.end_syncs()
    assert (await opening).offline is failure


async def test_an_unlisted_log_opens_on_a_full_disk():
    node = await with_unlisted_log()
    node.disk.fail("append", "log-state", FULL)
    assert ((await node.open("a")).offline, node.failures) == (None, [])


@pytest.mark.parametrize("step", ["checkpoint", "close"])
async def test_a_checkpoint_or_a_stop_replays_the_logs_that_were_not_opened(step):
    node = await crashed("a")
    node.start()
    await getattr(node.checkpointer, step)()
    assert node.journal_files() == []
    assert await node.ends_after_power_loss("a") == [2]


@pytest.mark.parametrize("error", [FULL, FileError("permission denied")], ids=["full disk", "one file"])
async def test_a_log_that_cannot_be_replayed_stays_closed_alone_and_keeps_the_journal(error, caplog):
    node = await crashed("a", "b", "c")
    content = node.disk.read_file(JOURNAL)
    node.start()
    node.disk.fail("write_at", (segment_of("b"), segment_of("c")), error)
    a = await node.open("a")
    assert f"2 logs stay closed until they can be replayed: {error}" in caplog.text
    with pytest.raises(type(error), match=f"cannot be replayed: {error}"):
        await node.open("b")
    await node.produce(a)
    assert (acknowledged(a), node.disk.read_file(JOURNAL), node.failures) == ([3], content, [])
    node.disk.fail()
    assert (await node.open("b")).log.log_end_offset == 2
    assert node.journal_files() == ["write-journal"], "a retry concerns only the log that is opened"
    assert (await node.open("c")).log.log_end_offset == 2
    assert node.journal_files() == []


async def test_a_stop_is_not_clean_while_a_log_is_not_replayed():
    node = await crashed("a")
    node.start()
    node.disk.fail("write_at", ".log", FULL)
    with pytest.raises(StorageError, match="1 logs stay closed until they can be replayed: no space left"):
        await node.checkpointer.close()
    assert await node.ends_after_power_loss("a") == [2]


@pytest.mark.parametrize(("step", "suffix"), [("sync", ".log"), ("remove", JOURNAL)])
async def test_a_device_that_fails_during_the_replay_takes_the_directory_offline_and_is_not_tried_again(step, suffix):
    node = await crashed("a")
    node.start()
    node.disk.fail(step, suffix, error := SyncFailedError("input/output error"))
    with pytest.raises(SyncFailedError):
        await node.checkpointer.replay()
    node.disk.fail()
    with pytest.raises(StorageError, match="is offline"):
        await node.checkpointer.replay()
    assert (node.failures, node.journal_files()) == ([error], ["write-journal"])
    assert await node.ends_after_power_loss("a") == [2]


async def test_a_failed_replay_returns_only_once_its_other_logs_are_no_longer_written():
    node = await crashed("a", "b")
    node.start()
    node.disk.holding = (".log",)
    replay = await started(node.checkpointer.replay())
    await node.disk.end_sync(0, error := SyncFailedError("input/output error"))
    assert not replay.done()
    await node.disk.end_syncs()
    assert replay.exception() is error


async def test_after_a_cancelled_replay_each_log_is_replayed_before_it_opens(monkeypatch):
    monkeypatch.setattr(journal_checkpointer, "REPLAYS_AT_ONCE", 1)
    node = await crashed("a", "b")
    node.start()
    node.disk.holding = (".log",)
    (await started(node.checkpointer.replay())).cancel()
    node.disk.holding = ()
    assert [(await node.open(topic)).log.log_end_offset for topic in "ba"] == [2, 2]


async def test_a_replayed_journal_that_cannot_be_removed_yet_keeps_no_log_closed_and_is_not_replaced():
    node = await crashed("a", level=LOG_STATE - 1)
    content = node.disk.read_file(JOURNAL)
    node.start()
    node.disk.fail("remove", JOURNAL, FULL)
    await node.produce(a := await node.open("a"))
    assert (acknowledged(a), node.disk.read_file(JOURNAL), node.failures) == ([3], content, [])
    with pytest.raises(StorageError, match="the disk is full"):
        await node.checkpointer.close()


@in_both_forms
async def test_while_the_old_journal_stays_it_cannot_undo_a_truncation_or_fill_a_new_log(level):
    node = await crashed("a", "b", "c", level=level)
    node.start()
    node.disk.fail("write_at", segment_of("c"), FULL)
    a, b = await node.open("a"), await node.open("b")
    a.log.truncation.truncate_to(1)
    await node.logs.sync_files(a)
    await node.logs.delete(b)
    await node.open("b")
    await settle()
    assert await node.ends_after_power_loss("a", "b", "c") == [1, 0, 2]


async def opens_within(node, topic, steps_max):
    """Whether the log opens before the disk is full, which it is after so many steps. Log `a` cannot be replayed."""
    steps = count()

    def interrupt(step, path):
        if (step, path) == ("write_at", segment_of("a")) or next(steps) >= steps_max:
            raise FULL

    node.disk.on_step = interrupt
    try:
        await node.open(topic)
    except StorageError:
        return False
    assert steps_max > 3
    return True


async def with_journal_that_stays(*topics, level=LOG_STATE):
    node = await crashed("a", *topics, level=level)
    node.start()
    node.disk.fail("write_at", segment_of("a"), FULL)
    return node


@in_both_forms
async def test_the_old_journal_fills_no_new_log_whose_creation_was_interrupted(level):
    for steps_max in count():
        node = await with_journal_that_stays("b", level=level)
        await node.logs.delete(await node.open("b"))
        is_open = await opens_within(node, "b", steps_max)
        assert await node.ends_after_power_loss("a", "b") == [2, 0], steps_max
        if is_open:
            break


@in_both_forms
async def test_the_old_journal_cannot_undo_a_truncation_of_a_log_that_returns_after_a_failed_deletion(level):
    for steps_max in count():
        node = await with_journal_that_stays("b", level=level)
        b = await node.open("b")
        b.log.truncation.truncate_to(1)
        await node.logs.sync_files(b)
        node.disk.fail("rename", "-delete", FULL)
        with pytest.raises(DiskFullError):
            await node.logs.delete(b)
        is_open = await opens_within(node, "b", steps_max)
        assert await node.ends_after_power_loss("a", "b") == [2, 1], steps_max
        if is_open:
            break


async def with_replaced_record(level):
    """The journal has a record of `b` that was truncated, and lacks its successor."""
    node = Node(level)
    [b] = await node.begin("b")
    await node.produce(b, value=b"truncated")
    b.log.truncation.truncate_to(1)
    node.append(b, value=b"successor")
    await node.logs.sync_files(b)
    await node.produce(b)
    return node, b


async def ends_within(node, work, steps_max, *, in_place):
    """Whether the work ends before the disk is full, which it is after so many steps."""
    steps = count()

    def interrupt(step, path):
        if in_place and step == "rename" and path.endswith("-delete"):
            raise FileError("a mount point cannot be renamed")
        if next(steps) >= steps_max:
            raise FULL

    node.disk.on_step = interrupt
    with suppress(StorageError):
        await work
    return next(steps) <= steps_max


@in_both_forms
@pytest.mark.parametrize("in_place", [False, True], ids=["renamed", "in place"])
async def test_an_interrupted_deletion_and_return_leave_the_log_as_it_was_or_empty(level, in_place):
    ends = set()
    for deletion_steps in count():
        for creation_steps in range(8):  # until the state has forgotten the old log
            node, b = await with_replaced_record(level)
            is_deleted = await ends_within(node, node.logs.delete(b), deletion_steps, in_place=in_place)
            await ends_within(node, node.open("b"), creation_steps, in_place=in_place)
            ends.update(await node.ends_after_power_loss("b"))
            assert b"truncated" not in node.disk.read_file(segment_of("b")), (deletion_steps, creation_steps)
        if is_deleted:
            break
    assert ends == {3, 0}


class Killed(BaseException):
    pass


async def leaves_in_place_within(node, partition, steps_max, *, is_deleted):
    """Whether the log is deleted or set aside before a kill after so many steps. Its directory cannot be renamed."""
    disk, steps = node.disk, count()
    remove_tree = disk.remove_tree

    def remove_backwards(path):  # a file system lists in any order
        for name in reversed(disk.list_dir(path)):
            disk.remove(f"{path}/{name}")
        remove_tree(path)

    def interrupt(step, path):
        if next(steps) >= steps_max:
            raise Killed
        if step == "rename" and path.endswith(("-delete", "-stray")):
            raise FileError("a directory of a lower layer cannot be renamed")
        if step in ("append", "write_atomic"):
            raise FULL

    disk.on_step, disk.remove_tree = interrupt, remove_backwards
    with suppress(Killed):
        if is_deleted:
            await node.logs.delete(partition)
        else:
            folders.move_aside(disk, "/data/b-0")
    node.logs.drop()
    disk.fail()
    disk.remove_tree = remove_tree
    return next(steps) <= steps_max


@in_both_forms
@pytest.mark.parametrize("is_deleted", [True, False], ids=["deleted", "set aside"])
async def test_a_log_that_leaves_a_full_disk_file_by_file_never_gets_a_truncated_record_back(level, is_deleted):
    for steps_max in count():
        for seed in range(4):
            node, b = await with_replaced_record(level)
            has_left = await leaves_in_place_within(node, b, steps_max, is_deleted=is_deleted)
            if seed:
                node.disk.crash(Random(seed))
            node.start()
            assert (await node.open("b")).log.log_end_offset in (0, 3), (steps_max, seed)
            assert b"truncated" not in node.disk.read_file(segment_of("b")), (steps_max, seed)
        if has_left:
            break


@pytest.mark.parametrize(
    ("stuck", "left"), [("0.index", ["0.index"]), ("0.log", ["0.log", "journal-voids"])], ids=["an index", "a segment"]
)
async def test_a_file_that_cannot_be_removed_in_place_keeps_only_the_voids_that_it_needs(stuck, left):
    disk = Node().disk
    disk.make_dir("/data/b-0")
    for name in ("0.index", "0.log", "5.log", "journal-voids", "leader-epoch-checkpoint"):
        disk.write_atomic(f"/data/b-0/{name}", b"")
    disk.fail("remove", stuck, FileError("permission denied"))
    with pytest.raises(FileError, match="permission denied"):
        folders.remove(disk, "/data/b-0")
    assert disk.list_dir("/data/b-0") == left


@in_both_forms
async def test_a_new_topic_opens_although_the_directory_of_its_predecessor_cannot_be_synced(level):
    node = await crashed("b", level=level)
    node.disk.write_atomic("/data/b-0/old", b"")

    def deny(step, path):
        is_within = path.startswith("/data/b-0/") or (path == "/data/b-0" and step.startswith("sync"))
        if is_within and node.disk.exists("/data/b-0/old"):
            raise FileError("permission denied")

    node.disk.on_step = deny
    node.start()
    key = TopicIdPartition(b"another topic id", 0)
    partition = await node.logs.open(key, Topic(name="b", topic_id=key.topic_id, configs={}, partitions=(LED_HERE,)))
    assert (partition.offline, partition.log.log_end_offset) == (None, 0)


async def test_a_log_that_is_created_beside_the_old_journal_has_a_known_end_from_the_start():
    node = await with_journal_that_stays()
    await node.open("b")
    node.lose_power()
    assert read_state(node.disk, "/data").logs["b", 0].durable_end == 0


async def test_a_new_log_does_not_repeat_the_failed_replay_of_another():
    node = await with_journal_that_stays()
    await node.checkpointer.replay()
    paths = []
    node.disk.on_step = lambda step, path: paths.append(path)
    await node.open("b")
    assert (segment_of("b") in paths, segment_of("a") in paths) == (True, False)


@in_both_forms
async def test_a_void_outlasts_a_head_that_is_not_durable(level):
    node = Node(level)
    a, b = await node.begin("a", "b")
    await node.produce(b, value=b"truncated")
    b.log.truncation.truncate_to(1)
    node.append(b, value=b"successor")
    await node.logs.sync_files(b)
    await node.produce(b)
    await node.logs.sync_files(b)
    mark = node.journal.mark()
    await node.produce(a)
    node.journal.write_head(mark)
    node.logs.drop()  # before the sync of that head
    node.start()
    node.disk.fail("sync", segment_of("a"), FileError("permission denied"))
    b = await node.open("b")
    b.log.truncation.truncate_to(2)
    await node.logs.sync_files(b)
    assert await node.ends_after_power_loss("a", "b") == [2, 2]
    assert b"successor" in node.disk.read_file(segment_of("b"))


@in_both_forms
@pytest.mark.parametrize("stays", [False, True], ids=["the journal goes", "the journal stays"])
async def test_a_new_log_gets_no_entries_that_a_power_loss_makes_live_again(level, stays):
    node = Node(level)
    a, b = await node.begin("a", "b")
    await node.produce(b)
    mark = node.journal.mark()
    await node.produce(a)
    await node.logs.delete(b)
    node.journal.write_head(mark)
    node.logs.drop()  # before the sync of that head
    node.start()
    if stays:
        node.disk.fail("sync", segment_of("a"), FileError("permission denied"))
    await node.open("b")
    assert bool(node.journal_files()) == stays
    await node.logs.checkpoint_watermarks()
    assert await node.ends_after_power_loss("a", "b") == [2, 0]


async def test_the_journal_waits_for_a_missing_log_until_that_is_replaced():
    node = await crashed("a", "b")
    node.disk.host.lose_directory("/data/b-0")
    node.start()
    await node.open("a")
    with pytest.raises(FileError, match="the directory of a log is missing"):
        await node.checkpointer.before_open(key_of("b"))
    assert node.journal_files() == ["write-journal"]
    assert (await node.open("b")).log.log_end_offset == 0
    assert node.journal_files() == []


async def test_a_new_log_never_gets_the_entries_that_its_predecessor_could_not_take():
    node = await crashed("a")
    node.start()
    node.disk.fail("write_at", ".log", FULL)
    with pytest.raises(DiskFullError):
        await node.open("a")
    node.disk.fail()
    size_bytes = node.disk.file_size(segment_of("a"))
    await node.checkpointer.before_create(key_of("a"))
    assert (node.journal_files(), node.disk.file_size(segment_of("a"))) == ([], size_bytes)


async def test_the_entries_of_a_log_that_was_deleted_before_the_crash_are_dropped():
    node = Node()
    await node.produce(*(partitions := await node.begin("a", "b")))
    await node.logs.delete(partitions[1])
    assert await node.ends_after_power_loss("a") == [2]
    assert node.journal_files() == []


async def test_the_journal_is_kept_if_it_is_damaged():
    node = await crashed("a")
    node.disk.flip(JOURNAL, PAGE_BYTES + 99)
    node.start()
    await node.checkpointer.replay()
    assert (node.journal_files(), node.logs.found.were_synced) == (KEPT, False)


async def test_a_replay_that_finds_a_gap_keeps_the_journal_and_has_only_that_log_read_completely():
    node = Node()
    partitions = await node.begin("a", "b")
    for partition in partitions:
        partition.log.cleanup.close_active(at_least=1)
    await node.produce(*partitions)
    await node.logs.checkpoint_recovery_points()
    await node.produce(*partitions)
    node.lose_power()
    node.disk.write_atomic(segment_of("a").replace("0.log", "1.log"), b"")
    node.start()
    await node.checkpointer.replay()
    logs = read_state(node.disk, "/data").logs
    assert (node.journal_files(), [len(logs[topic, 0].segments) for topic in "ab"]) == (KEPT, [0, 1])
    assert [(await node.open(topic)).offline is None for topic in "ab"] == [False, True]


async def test_a_damaged_journal_is_not_overwritten_while_it_cannot_be_set_aside():
    node = await crashed("a")
    node.disk.write_atomic(JOURNAL, b"damaged")
    node.start()
    node.disk.fail("rename", "-damaged", FULL)
    await node.produce(await node.open("a"))
    assert node.disk.read_file(JOURNAL) == b"damaged"


async def test_a_log_that_is_deleted_before_its_replay_no_longer_keeps_the_journal():
    node = await crashed("a")
    node.start()
    node.disk.fail("write_at", ".log", FULL)
    await node.logs.delete_strays(MetadataStore().image)
    await node.checkpointer.replay()
    assert (node.journal_files(), node.disk.exists("/data/a-0")) == ([], False)


async def test_a_log_is_replayed_where_its_topic_id_is_found():
    node = await crashed("a")
    size_bytes = node.disk.file_size(segment_of("a"))
    node.disk.rename("/data/a-0", "/data/b-0")
    node.start()
    await node.checkpointer.replay()
    assert (node.journal_files(), node.disk.file_size(segment_of("b"))) == ([], 2 * size_bytes)
