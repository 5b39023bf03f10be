"""When commits are released, and how the journal begins and ends while a node runs."""

import asyncio
from unittest.mock import Mock

import pytest

from raftkafka.broker.jobs.problems import ProblemKey, node_problems
from raftkafka.broker.jobs.task_kinds import TaskKind
from raftkafka.broker.logs import flusher, journal_checkpointer
from raftkafka.broker.logs.journal_checkpointer import RETRY_S
from raftkafka.broker.logs.late_sync import AFTER_JOURNAL_S, AFTER_SEGMENTS_S
from raftkafka.model.errors import FileError, StorageError, SyncFailedError
from raftkafka.model.features import LOG_STATE
from raftkafka.storage.directory.state_format import STATE_FILES, read_state
from raftkafka.storage.journal.layout import EXPECTED_FILE, decode_expected
from tests.unit.broker.logs.journaled_node import (
    FULL,
    JOURNAL,
    Node,
    acknowledged,
    in_both_forms,
    key_of,
    segment_of,
    settle,
    started,
)

BROKEN = SyncFailedError("input/output error")


async def with_entries(*topics, level=LOG_STATE):
    """A node whose logs each have a second record, which is durable only in commit 1."""
    node = Node(level)
    partitions = await node.begin(*topics)
    await node.produce(*partitions)
    node.disk.synced.clear()
    return node, *partitions


def is_synced(node, topic):
    inode = node.disk.host.inode(segment_of(topic))
    return inode.durable == inode.content


def later_syncs(partition):
    """A mock that is called by each sync of this log from now on."""
    partition.log.files_to_sync = Mock(wraps=partition.log.files_to_sync)
    return partition.log.files_to_sync


# Checkpoints


async def test_a_commit_is_released_only_after_its_segments_then_the_state_and_then_the_head_are_synced():
    node, _ = await with_entries("a")
    await settle(2 * AFTER_JOURNAL_S)
    node.disk.holding = (".log", JOURNAL)
    checkpoint = await started(node.checkpointer.checkpoint())
    assert node.live_commits() == [1]
    node.disk.holding += STATE_FILES
    await node.disk.end_sync()
    assert (is_synced(node, "a"), node.live_commits()) == (True, [1])
    node.disk.holding = (JOURNAL,)
    await node.disk.end_sync()
    assert (node.live_commits(), node.journal.is_live(1), checkpoint.done()) == ([], True, False)
    await node.disk.end_syncs()
    assert (node.journal.is_live(1), checkpoint.done()) == (False, True)
    node.lose_power()
    assert (node.live_commits(), read_state(node.disk, "/data").logs["a", 0].durable_end) == ([], 2)


@in_both_forms
async def test_an_append_during_a_checkpoint_stays_in_the_journal_until_the_next_one(level):
    node, a = await with_entries("a", level=level)
    node.disk.holding = (".log",)
    await started(node.checkpointer.checkpoint())
    await node.produce(a)
    await node.disk.end_syncs()
    assert (acknowledged(a), node.live_commits(), is_synced(node, "a")) == ([3], [2], False)
    await node.checkpointer.checkpoint()
    assert node.live_commits() == []
    assert await node.ends_after_power_loss("a") == [3]


async def test_a_checkpoint_syncs_only_what_relies_on_the_journal_and_frees_the_places_of_those_logs():
    node = Node()
    node.disk.files_max = 138  # enough for one log
    a, b = await node.begin("a", "b")
    await node.checkpointer.checkpoint()
    for partition in (a, b):
        await node.produce(partition)
    await node.checkpointer.checkpoint()
    await node.checkpointer.checkpoint()
    await node.produce(b)
    assert node.disk.synced_paths() == [JOURNAL, segment_of("b"), segment_of("a"), JOURNAL, JOURNAL]


async def test_no_commit_is_released_after_the_sync_of_a_segment_has_failed():
    node, _ = await with_entries("a")
    node.disk.fail("sync", ".log", BROKEN)
    for _ in range(2):
        with pytest.raises(StorageError, match="is offline"):
            await node.checkpointer.checkpoint()
    assert await node.ends_after_power_loss("a") == [2]


async def test_an_offline_directory_gets_no_checkpoint():
    node = Node()
    await node.begin("a")
    node.directory.fail(BROKEN)
    with pytest.raises(StorageError, match="is offline"):
        await node.checkpointer.checkpoint()


async def test_a_log_whose_side_file_fails_still_has_its_segment_synced_before_the_release():
    node, a = await with_entries("a", level=LOG_STATE - 1)
    a.appender.begin_epoch(1)
    node.disk.fail("create", ".next", FileError("permission denied"))
    await node.checkpointer.checkpoint()
    assert (a.offline is not None, node.live_commits(), is_synced(node, "a")) == (True, [], True)


@in_both_forms
async def test_a_full_disk_does_not_keep_a_checkpoint_from_making_room(level):
    node, _ = await with_entries("a", level=level)
    node.disk.append_error = FULL
    await node.checkpointer.checkpoint()
    assert (node.live_commits(), node.failures) == ([], [])


async def test_without_a_state_a_checkpoint_notes_the_size_that_its_sync_has_covered():
    node, a = await with_entries("a", level=LOG_STATE - 1)
    size_bytes = node.disk.file_size(JOURNAL)
    node.disk.holding = (JOURNAL,)
    await started(node.checkpointer.checkpoint())
    await node.produce(a)
    await node.disk.end_sync()
    assert decode_expected(node.disk.read_file(f"/data/{EXPECTED_FILE}")) == size_bytes < node.disk.file_size(JOURNAL)


async def test_a_checkpoint_syncs_a_few_logs_at_a_time_unless_it_must_hurry(monkeypatch):
    node = Node()
    partitions = await node.begin(*"abcde")
    for portion_share, hurry_factor, closes, first_count in [
        (0, 2, False, 1),
        (0.5, 2, False, 2),
        (9, 2, False, 4),
        (0, 1, False, 5),
        (0, 2, True, 5),
    ]:
        await node.produce(*partitions)
        monkeypatch.setattr(journal_checkpointer, "PORTION_BYTES", int(node.journal.used_bytes * portion_share))
        monkeypatch.setattr(journal_checkpointer, "HURRY_FROM_SHARE", node.journal.used_share * hurry_factor)
        node.disk.holding = (".log",)
        node.disk.synced.clear()
        work = await started(node.checkpointer.close() if closes else node.checkpointer.checkpoint())
        assert sum(file.path.endswith(".log") for files in node.disk.synced for file in files) == first_count
        await node.disk.end_syncs()
        await work
        assert all(is_synced(node, topic) for topic in "abcde")


async def test_writes_go_on_and_warn_if_the_journal_fills_up_during_its_checkpoint(caplog):
    node = Node(journal_bytes=12 << 10)
    a, b = await node.begin("a", "b")
    await node.produce(a)
    await node.checkpointer.checkpoint()
    assert "filled up" not in caplog.text
    await node.produce(a)
    node.disk.holding = (segment_of("a"),)
    await started(node.checkpointer.checkpoint())
    for _ in range(5):
        await node.produce(b, value=bytes(1_500))
    assert (acknowledged(b), segment_of("b") in node.disk.synced_paths()) == ([6], True)
    await node.disk.end_syncs()
    assert "filled up" in caplog.text


async def test_the_journal_is_not_changed_while_it_is_at_rest():
    node, _ = await with_entries("a")
    async with node.checkpointer.at_rest():
        checkpoint = await started(node.checkpointer.checkpoint())
        assert node.live_commits() == [1]
        # Without a journal of an earlier process, these need not wait.
        await node.checkpointer.before_open(key_of("a"))
        await node.checkpointer.replay()
    await checkpoint
    assert node.live_commits() == []


# Logs that leave


async def test_a_log_leaves_only_after_its_commits_have_ended_and_its_entries_are_synced_in_its_segment():
    node = Node()
    node.disk.files_max = 138  # enough for one log
    a, b = await node.begin("a", "b")
    node.disk.holding = (JOURNAL, ".log")
    removal = asyncio.ensure_future(node.checkpointer.before_removal(a))
    await node.produce(a)  # its request still waits for a commit when the removal begins
    await node.disk.end_sync()
    assert not removal.done()
    await node.disk.end_syncs()
    assert (removal.done(), is_synced(node, "a")) == (True, True)
    await node.produce(b)
    assert node.disk.synced_paths() == [JOURNAL, segment_of("a"), JOURNAL]


async def test_a_log_without_entries_leaves_after_its_running_sync_and_gets_no_further_one():
    node = Node()
    [a] = await node.begin("a")
    node.disk.holding = (".log",)
    for _ in range(2):
        await node.produce(a, value=bytes(9_000))
    removal = await started(node.checkpointer.before_removal(a))
    assert not removal.done()
    await node.disk.end_syncs()
    assert (removal.done(), node.disk.synced_paths()) == (True, [segment_of("a")])
    assert not node.checkpointer.may_name(key_of("a"))


async def test_the_journal_may_name_a_log_that_has_left_until_its_last_commit_is_released(monkeypatch):
    monkeypatch.setattr(journal_checkpointer, "PORTION_BYTES", 0)  # one log at a time
    node, a, b = await with_entries("a", "b")
    node.disk.holding = (segment_of("a"),)
    await started(node.checkpointer.checkpoint())
    await node.produce(b)
    await node.logs.delete(b)
    await node.disk.end_syncs()
    assert [node.checkpointer.may_name(key_of(topic)) for topic in "ab"] == [False, True]
    await node.produce(a)
    node.disk.synced.clear()
    await node.open("c")
    assert node.disk.synced_paths() == []
    await node.open("b")
    assert (node.checkpointer.may_name(key_of("b")), node.live_commits()) == (False, [])
    assert await node.ends_after_power_loss("a", "b") == [3, 0]


async def test_a_checkpoint_skips_a_log_that_was_deleted_before_its_portion(monkeypatch):
    monkeypatch.setattr(journal_checkpointer, "PORTION_BYTES", 0)  # one log at a time
    node, _, b = await with_entries("a", "b")
    node.disk.holding = (segment_of("a"),)
    await started(node.checkpointer.checkpoint())
    await node.logs.delete(b)
    syncs = later_syncs(b)
    await node.disk.end_syncs()
    assert (syncs.call_count, node.live_commits()) == (0, [])


async def test_a_checkpoint_does_not_return_to_an_offline_log_that_was_deleted_meanwhile():
    node, a, _ = await with_entries("a", "b", level=LOG_STATE - 1)
    a.appender.begin_epoch(1)
    node.disk.fail("create", ".next", FileError("permission denied"))
    node.disk.holding = (segment_of("b"),)
    await started(node.checkpointer.checkpoint())
    node.disk.fail()
    await node.logs.delete(a)
    assert (a.offline is not None, node.live_commits()) == (True, [1])
    syncs = later_syncs(a)
    await node.disk.end_syncs()
    assert (syncs.call_count, node.live_commits()) == (0, [])


async def test_a_sync_that_is_requested_while_a_log_leaves_is_dropped(monkeypatch):
    monkeypatch.setattr(flusher, "SYNCS_AT_ONCE", 1)
    monkeypatch.setattr(flusher, "SHARE", 1)
    node, _, a = await with_entries("b", "a")
    node.disk.holding = (".log",)
    removal = await started(node.checkpointer.before_removal(a))
    await started(node.checkpointer.checkpoint())
    await node.disk.end_sync()
    assert (removal.done(), len(node.disk.held)) == (True, 1)
    syncs = later_syncs(a)
    await node.disk.end_syncs()
    assert (syncs.call_count, node.live_commits()) == (0, [])


# The beginning and the end


async def test_a_journal_that_finds_no_space_is_a_problem_and_is_tried_again_after_a_pause():
    node, problem = Node(), ProblemKey(TaskKind.JOURNAL_CHECKPOINT, JOURNAL)
    node.start()
    node.disk.fail("create", f"{JOURNAL}.tmp", FULL)
    await node.produce(a := await node.open("a"))
    node.disk.fail()
    await node.produce(a)
    assert (acknowledged(a), node.journal_files(), node.failures) == ([2], [], [])
    assert node_problems().get(problem).causes == ("each log is fsynced by itself: no space left",)
    await settle(RETRY_S)
    await node.produce(a)
    assert (node.journal_files(), node_problems().get(problem)) == (["write-journal"], None)


async def test_a_device_that_fails_while_the_journal_begins_takes_the_directory_offline(failed_tasks):
    node = Node()
    node.start()
    node.disk.fail("sync", f"{JOURNAL}.tmp", BROKEN)
    await node.produce(await node.open("a"))
    assert (node.failures, failed_tasks) == ([BROKEN], [])


@in_both_forms
async def test_a_clean_stop_waits_for_the_commits_syncs_the_segments_and_durably_removes_the_journal(level):
    node, a, b = await with_entries("a", "b", level=level)
    node.disk.holding = (JOURNAL,)
    node.append(b)
    closing = await started(node.checkpointer.close())
    assert not closing.done()
    node.disk.holding = (".log",)
    await node.disk.end_sync()
    await node.produce(a)  # a late request
    assert (node.journal_files(), node.live_commits()) == (["write-journal"], [1, 2])
    await node.disk.end_syncs()
    await closing
    await node.produce(a)
    node.disk.crash()
    assert node.journal_files() == []
    assert await node.ends_after_power_loss("a", "b") == acknowledged(a, b) == [4, 3]


async def test_a_clean_stop_ends_a_journal_whose_file_is_gone_or_whose_creation_has_not_finished():
    node, _ = await with_entries("a")
    node.disk.remove(JOURNAL)
    node.disk.sync_dir("/data")
    await node.checkpointer.close()
    assert await node.ends_after_power_loss("a") == [2]
    node.disk.write_atomic(JOURNAL, b"")
    await node.checkpointer.close()
    assert node.journal_files() == []


@pytest.mark.parametrize(("error", "goes_offline"), [(BROKEN, True), (FULL, False)])
async def test_a_journal_that_cannot_be_removed_fails_the_stop(error, goes_offline):
    node, _ = await with_entries("a")
    node.disk.fail("remove", JOURNAL, error)
    with pytest.raises(type(error)):
        await node.checkpointer.close()
    assert bool(node.failures) == goes_offline


@pytest.mark.parametrize("is_killed", [False, True])
async def test_a_stop_keeps_a_journal_from_beginning(is_killed):
    node = Node()
    node.start()
    a = await node.open("a")
    async with node.checkpointer.at_rest():
        await node.produce(a)
        if is_killed:
            node.checkpointer.stop()
        else:
            await started(node.checkpointer.close())
        node.disk.synced.clear()
    await node.produce(a)
    assert [files for files in node.disk.synced if JOURNAL in files[0].path] == []


async def test_after_a_kill_nothing_more_is_written():
    node, a = await with_entries("a")
    await node.produce(a)
    node.disk.holding = (".log",)
    node.writer.on_filling()
    await settle()
    node.checkpointer.stop()
    await node.disk.end_syncs()
    noted = node.directory.directory.state.directory.journal
    node.writer.on_filling()
    await settle(2 * AFTER_SEGMENTS_S)
    assert asyncio.all_tasks() == {asyncio.current_task()}
    await node.checkpointer.checkpoint()
    await settle(RETRY_S)
    assert (node.live_commits(), node.directory.directory.state.directory.journal) == ([1, 2], noted)
    assert node.journal.handles == []
