"""When the journal's writer acknowledges appends, and what it does if a commit cannot be written or synced."""

import asyncio

import pytest

from raftkafka.broker.jobs.task_kinds import TaskKind
from raftkafka.broker.logs import journal_writer
from raftkafka.broker.logs.journal_writer import journaled_logs_max
from raftkafka.broker.logs.late_sync import AFTER_JOURNAL_S
from raftkafka.model.errors import DiskFullError, FileError, StorageError, SyncFailedError
from raftkafka.storage.directory.state import ExpectedJournal
from raftkafka.storage.directory.state_format import read_state
from raftkafka.storage.journal.layout import COMMIT, PAGE_BYTES
from raftkafka.storage.journal.ring import SYNCS_AT_ONCE
from tests.unit.broker.logs.journaled_node import (
    FULL,
    JOURNAL,
    Node,
    acknowledged,
    in_both_forms,
    segment_of,
    settle,
    started,
)

BROKEN = SyncFailedError("input/output error")
REMOVED = FileError(f"{JOURNAL} was removed")


async def held_commits(node, *partitions):
    """Give each partition a commit of its own, whose sync waits."""
    node.disk.holding = (JOURNAL,)
    for partition in partitions:
        await node.produce(partition)


# The order of commits


@in_both_forms
async def test_the_appends_of_a_turn_share_one_sync_and_survive_a_power_loss_once_it_has_ended(level):
    node = Node(level)
    both = await node.begin("a", "b")
    node.disk.holding = (JOURNAL,)
    await node.produce(*both, *both)
    assert acknowledged(*both) == [1, 1]
    await node.disk.end_syncs()
    assert (acknowledged(*both), node.disk.synced_paths()) == ([3, 3], [JOURNAL])
    assert await node.ends_after_power_loss("a", "b") == [3, 3]


async def test_commits_end_in_order_and_each_running_one_has_its_own_open_file():
    node = Node()
    [a] = await node.begin("a")
    await held_commits(node, *[a] * (SYNCS_AT_ONCE + 2))
    assert len({file for [file] in node.disk.synced}) == len(node.disk.held) == SYNCS_AT_ONCE
    await node.disk.end_sync(1)
    assert (acknowledged(a), len(node.disk.held)) == ([1], SYNCS_AT_ONCE - 1)
    await node.disk.end_sync(0)
    assert acknowledged(a) == [3]
    await node.disk.end_syncs()
    assert (acknowledged(a), node.disk.synced_paths()) == ([7], [JOURNAL] * (SYNCS_AT_ONCE + 1))


async def test_a_commit_vouches_only_for_those_that_have_ended_and_avoids_the_pages_of_the_others():
    node = Node()
    [a] = await node.begin("a")
    await node.produce(a)
    await held_commits(node, a, a, a)
    content = node.disk.read_file(JOURNAL)
    positions = [content.index(node.journal.head.journal_id + each.to_bytes(8), PAGE_BYTES) for each in (1, 2, 3, 4)]
    assert [position // PAGE_BYTES for position in positions] == [1, 1, 2, 3]
    assert [COMMIT.unpack_from(content, position)[2] for position in positions] == [1, 2, 2, 2]


async def test_partitions_that_do_not_fit_into_a_commit_get_the_next_one_without_waiting_for_its_sync(monkeypatch):
    monkeypatch.setattr(journal_writer, "ROWS_MAX", 2)
    node = Node()
    partitions = await node.begin("a", "b", "c")
    node.disk.holding = (JOURNAL,)
    await node.produce(*partitions)
    assert len(node.disk.held) == 2
    await node.disk.end_sync()
    assert acknowledged(*partitions) == [2, 2, 1]
    await node.disk.end_sync()
    assert (acknowledged(*partitions), node.disk.synced_paths()) == ([2, 2, 2], [JOURNAL] * 2)


async def test_the_state_soon_says_which_commits_are_durable():
    node = Node()
    [a] = await node.begin("a")
    journal_id = node.journal.head.journal_id
    await node.produce(a)
    size_bytes = node.disk.file_size(JOURNAL)
    await held_commits(node, a)
    await settle(2 * AFTER_JOURNAL_S)
    assert read_state(node.disk, "/data").directory.journal == ExpectedJournal(journal_id, 1, 2, size_bytes)
    await node.disk.end_syncs()
    await node.checkpointer.checkpoint()
    await settle(2 * AFTER_JOURNAL_S)
    node.lose_power()
    size_bytes = node.disk.file_size(JOURNAL)
    assert read_state(node.disk, "/data").directory.journal == ExpectedJournal(journal_id, 3, 3, size_bytes)


async def test_a_partition_that_fails_to_announce_its_watermark_keeps_no_other_from_it(failed_tasks):
    node = Node()
    a, b = await node.begin("a", "b")
    announced = []
    a.watermark_moved, b.watermark_moved = lambda: 1 / 0, lambda: announced.append(b.high_watermark)
    await node.produce(a, b)
    assert (announced, failed_tasks, node.failures) == ([2], [TaskKind.JOURNAL_COMMIT], [])


async def test_a_commit_announces_only_watermarks_that_it_has_moved():
    node = Node()
    a, b = await node.begin("a", "b")
    node.disk.holding = (JOURNAL,)
    await node.produce(a, b)
    await node.logs.sync_files(a)
    b.leave()
    announced = []
    a.watermark_moved = b.watermark_moved = lambda: announced.append(True)
    await node.disk.end_syncs()
    assert (announced, acknowledged(a, b), b.log.flushed_offset) == ([], [2, 1], 2)


# Waiting for a sync


async def test_a_caller_waits_for_the_requests_before_its_call_and_for_no_later_one():
    node = Node()
    a, b = await node.begin("a", "b")
    await held_commits(node, a)
    cancelled, first = await started(node.writer.next_sync([a])), await started(node.writer.next_sync([a]))
    cancelled.cancel()
    second = asyncio.ensure_future(node.writer.next_sync([b]))
    await held_commits(node, b, a)
    progress = [(first.done(), second.done())]
    for _ in range(2):
        await node.disk.end_sync()
        progress.append((first.done(), second.done()))
    assert progress == [(False, False), (True, False), (True, True)]


async def test_a_caller_waits_for_the_own_sync_of_a_log_only_if_it_lacks_records():
    node = Node()
    a, b = await node.begin("a", "b")
    await node.produce(b)
    node.disk.holding = (".log",)
    await started(node.logs.sync_files(b))
    node.append(a, value=bytes(9_000))
    large, journaled = await started(node.writer.next_sync([a])), await started(node.writer.next_sync([b]))
    assert (large.done(), journaled.done()) == (False, True)
    await node.disk.end_syncs()
    assert (large.done(), acknowledged(a)) == (True, [2])


# What the journal leaves to the flusher


async def test_an_entry_takes_at_most_half_a_commit_and_at_most_its_own_limit(monkeypatch):
    node = Node()
    [a] = await node.begin("a")
    for limit, value_bytes, path in [
        (9_999, 8_000, JOURNAL),
        (9_999, 8_200, None),
        (500, 400, JOURNAL),
        (500, 500, None),
    ]:
        monkeypatch.setattr(journal_writer, "ENTRY_MAX_BYTES", limit)
        await node.produce(a, value=bytes(value_bytes))
        assert node.disk.synced_paths() == [path or segment_of("a")], (limit, value_bytes)
    assert await node.ends_after_power_loss("a") == acknowledged(a) == [5]


def test_the_descriptors_that_journals_take_leave_a_reserve_and_half_of_the_rest():
    disk = Node().disk
    disk.files_max = 1_128
    assert [journaled_logs_max(disk, directories) + SYNCS_AT_ONCE for directories in (1, 5)] == [500, 100]


async def test_a_node_says_once_that_it_lacks_descriptors_for_its_busy_logs(caplog):
    node = Node()
    node.disk.files_max = 138  # enough for one log
    a, b = await node.begin("a", "b")
    await node.produce(a)
    assert not caplog.messages
    for _ in range(2):
        await node.produce(a, b)
    assert ["ulimit -n" in each for each in caplog.messages] == [True]


async def test_if_a_commit_finds_no_space_its_logs_are_synced_by_themselves():
    node = Node()
    both = await node.begin("a", "b")
    await node.produce(*both)
    node.disk.fail("write_at", JOURNAL, FULL)
    node.disk.holding = (".log",)
    await node.produce(*both)
    assert (acknowledged(*both), node.failures) == ([2, 2], [])
    node.disk.fail()
    await node.produce(both[0])
    assert acknowledged(*both) == [4, 2], "the next entry has the bytes of the abandoned one too"
    await node.disk.end_syncs()
    assert await node.ends_after_power_loss("a", "b") == acknowledged(*both) == [4, 3]


async def test_if_the_head_finds_no_space_the_commits_stay_live_and_the_directory_stays_online():
    node = Node()
    [a] = await node.begin("a")
    await node.produce(a)
    node.disk.fail("write_at", JOURNAL, FULL)
    with pytest.raises(DiskFullError):
        await node.checkpointer.checkpoint()
    await settle()
    assert (node.journal.is_live(1), node.failures) == (True, [])
    assert node.disk.synced_paths() == [JOURNAL, segment_of("a")]
    node.disk.fail()
    await node.produce(a)
    assert node.live_commits() == [1, 2]


# When a checkpoint begins


async def test_a_checkpoint_begins_once_half_of_the_journal_is_in_use(failed_tasks):
    for used_bytes, is_released in [(8 * PAGE_BYTES - 1, False), (8 * PAGE_BYTES, True)]:
        node = Node(journal_bytes=16 * PAGE_BYTES)
        [a] = await node.begin("a")
        await node.produce(a, value=bytes(100))
        overhead_bytes = node.journal.used_bytes - 100
        for _ in range(7):
            await node.produce(a, value=bytes(PAGE_BYTES - 2 * overhead_bytes))
        rest_bytes = used_bytes - node.journal.used_bytes
        await node.produce(a, value=bytes(rest_bytes // 2 - overhead_bytes))
        await node.produce(a, value=bytes(rest_bytes - rest_bytes // 2 - overhead_bytes))
        assert (len(node.live_commits()), failed_tasks) == (0 if is_released else 10, [])


@pytest.mark.parametrize(("topics", "portions"), [("a", 2), ("abc", 3)])
async def test_a_checkpoint_begins_once_each_log_has_a_portion_to_sync_on_average(monkeypatch, topics, portions):
    node = Node()
    partitions = await node.begin(*topics)
    for partition in partitions:
        await node.produce(partition)
    monkeypatch.setattr(journal_writer, "PORTION_BYTES", node.journal.used_bytes // len(topics) * 2)
    monkeypatch.setattr(journal_writer, "PORTIONS_MIN", 2)
    for _ in range(2 * portions - len(topics)):
        assert node.live_commits()
        await node.produce(partitions[0])
    assert node.live_commits() == []


# Failures


async def test_after_a_failed_sync_nothing_is_acknowledged_or_synced_and_every_wait_ends():
    node = Node()
    a, b = await node.begin("a", "b")
    await held_commits(node, *[a] * SYNCS_AT_ONCE, b)
    waiting, release = (
        await started(node.writer.next_sync([b])),
        await started(node.writer.release(node.journal.mark())),
    )
    await node.disk.end_sync(1, BROKEN)
    assert (node.failures, waiting.done(), release.exception()) == ([BROKEN], True, BROKEN)
    node.writer.request(b)
    await node.disk.end_sync(1, REMOVED)
    await node.disk.end_syncs()
    assert ([each.log.flushed_offset for each in (a, b)], node.disk.synced_paths()) == ([1, 1], [JOURNAL] * 4)
    await node.writer.next_sync([b])
    with pytest.raises(StorageError, match="has failed"):
        await node.writer.release(node.journal.mark())


@pytest.mark.parametrize(
    ("error", "reported"), [(StorageError("bad device"), []), (KeyError(), [TaskKind.JOURNAL_COMMIT])]
)
async def test_a_failed_write_takes_the_directory_offline(failed_tasks, error, reported):
    node = Node()
    [a] = await node.begin("a")
    node.disk.fail("write_at", JOURNAL, error)
    await node.produce(a)
    assert ([type(each) for each in node.failures], failed_tasks) == ([StorageError], reported)
    assert (acknowledged(a), node.disk.synced_paths()) == ([1], [])


async def test_a_request_from_just_before_a_failure_gets_no_commit():
    node = Node()
    a, b = await node.begin("a", "b")

    def fail_after_a_request(step, path):
        if (step, path) == ("sync", JOURNAL):
            asyncio.get_running_loop().call_soon(node.append, b)
            raise BROKEN

    node.disk.on_step = fail_after_a_request
    await node.produce(a)
    assert (node.failures, b.log.log_end_offset, node.disk.synced_paths()) == ([BROKEN], 2, [JOURNAL])


async def test_a_sync_that_the_closing_loop_cancels_acknowledges_nothing_and_is_no_failure_of_the_disk():
    node = Node()
    [a] = await node.begin("a")
    await held_commits(node, a)
    waiting = await started(node.writer.next_sync([a]))
    node.disk.held.pop().cancel()
    await settle()
    assert (waiting.done(), acknowledged(a), node.failures) == (True, [1], [])
    await node.produce(a)
    assert node.disk.held == []


@in_both_forms
async def test_if_another_program_removes_the_journal_the_logs_are_synced_and_a_new_one_begins(level):
    node = Node(level)
    a, b, c = await node.begin("a", "b", "c")
    await node.produce(c)
    await held_commits(node, a, b, a)
    node.disk.holding = ()
    node.disk.remove(JOURNAL)
    waiting = await started(node.writer.next_sync([a]))
    async with node.checkpointer.at_rest():
        await node.disk.end_sync(0, REMOVED)
        assert (waiting.done(), acknowledged(a, b, c)) == (True, [3, 2, 2])
    await settle()
    content = node.disk.read_file(JOURNAL)
    await node.disk.end_sync(0, REMOVED)  # it concerns the old file
    await node.disk.end_syncs()
    assert node.disk.read_file(JOURNAL) == content
    node.disk.synced.clear()
    await node.produce(a)
    assert (acknowledged(a), node.disk.synced_paths(), node.failures) == ([4], [JOURNAL], [])
    assert await node.ends_after_power_loss("a", "b", "c") == [4, 2, 2]


async def test_a_new_journal_inherits_neither_a_head_nor_a_size_from_a_removed_one():
    node = Node()
    [a] = await node.begin("a")
    for _ in range(2):
        await node.produce(a)  # the state will note the second one only after a pause
    await held_commits(node, *[a] * SYNCS_AT_ONCE)
    checkpoint = await started(node.checkpointer.checkpoint())
    node.disk.holding = ()
    await node.disk.end_sync(0, REMOVED)
    await settle(2 * AFTER_JOURNAL_S)
    assert (checkpoint.done(), node.failures) == (True, [])
    assert await node.ends_after_power_loss("a") == acknowledged(a) == [7]


async def test_a_checkpoint_ends_a_journal_that_is_removed_while_it_syncs_the_segments():
    node = Node()
    [a] = await node.begin("a")
    await node.produce(a)
    node.disk.holding = (".log", JOURNAL)
    checkpoint = await started(node.checkpointer.checkpoint())
    await node.produce(a)
    await node.disk.end_sync(1, REMOVED)
    await node.disk.end_syncs()
    await checkpoint
    assert await node.ends_after_power_loss("a") == acknowledged(a) == [3]
