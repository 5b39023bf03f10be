"""A folder that is moved away from its journal after a power loss keeps its records, or stays closed until it has them."""

from contextlib import suppress
from dataclasses import replace
from itertools import count
from types import SimpleNamespace

import pytest

from raftkafka.model.errors import CorruptionError, DiskFullError, StartupError
from raftkafka.model.features import LOG_STATE
from raftkafka.storage.journal.layout import JOURNAL_FILE, PAGE_BYTES
from raftkafka.storage.journal.replay import read_journal, replay_now
from raftkafka.storage.recovery.files import REPLAYED_FILE
from raftkafka.storage.segment.segment import file_name
from tests.unit.broker.logs.journaled_node import in_both_forms
from tests.unit.broker.logs.restarted import Restarted, image, key, topic

FULL = DiskFullError("no space left")


async def crashed(*paths, level=LOG_STATE, names="x"):
    """Each log has three records, and only the journal of its directory has the last two."""
    node = Restarted(*paths, level=level)
    node.register(3)
    partitions = [await node.open(name, records=1) for name in names]
    await node.logs.checkpoint_watermarks()  # each directory has a state file from here on
    await node.logs.checkpoint_recovery_points()
    for partition in partitions * 2:
        await node.commit(partition)
    note_registration(node)
    lose_power(node)
    return node


def note_registration(node):
    own = SimpleNamespace(directories=node.logs.found.directory_ids)
    node.registered = replace(image(topic("x")), brokers={1: own}, feature_level=node.level)


def lose_power(node):
    if node.logs is not None:
        node.logs.drop()
    node.logs = None
    node.mend()
    node.disk.crash()


def move(node, source, target, name="x"):
    node.disk.make_dir(target)
    node.disk.rename(f"{source}/{name}-0", f"{target}/{name}-0")
    node.disk.sync_all()


def copy(node, source, target):
    node.disk.make_dir(target)
    node.disk.make_dir(f"{target}/x-0")
    for name in node.disk.list_dir(f"{source}/x-0"):
        node.disk.write_atomic(f"{target}/x-0/{name}", node.disk.read_file(f"{source}/x-0/{name}"))
    node.disk.sync_all()


async def sound_end(node):
    partition = await node.open("x")
    assert (partition.offline, partition.log.saved.doubt) == (None, "")
    return partition.log.log_end_offset


@in_both_forms
@pytest.mark.parametrize("paths", [("/a",), ("/a", "/b")], ids=["new directory", "known directory"])
async def test_the_journal_follows_a_log_to_another_directory(paths, level):
    node = await crashed(*paths, level=level)
    move(node, "/a", "/b")
    found = node.start("/a", "/b")
    assert (found.admit_losses(node.registered), found.were_synced) == (False, True)
    lose_power(node)
    node.start("/b", "/a")
    assert await sound_end(node) == 3
    await node.stop()
    assert [name for name in node.disk.list_dir("/a") if name.startswith(JOURNAL_FILE)] == []


async def test_the_new_directory_knows_how_far_the_journal_has_brought_the_log():
    node = await crashed()
    move(node, "/a", "/b")
    synced = node.disk.read_file(segment := f"/b/x-0/{file_name(0)}")
    node.start("/a", "/b")
    lose_power(node)
    node.disk.write_atomic(segment, synced)
    node.start("/a", "/b")
    assert isinstance((await node.open("x")).offline, CorruptionError)


@pytest.mark.long
@in_both_forms
async def test_a_start_that_fails_at_any_step_is_repeated_without_loss(level):
    for steps_max in count():
        node = await crashed(level=level)
        move(node, "/a", "/b")
        steps = count()

        def on_step(step, path, steps=steps, steps_max=steps_max):
            if next(steps) >= steps_max and step in ("write_at", "append", "write_atomic"):
                raise FULL

        node.disk.on_step = on_step
        with suppress(StartupError):
            node.start("/a", "/b")
        lose_power(node)
        node.start("/a", "/b")
        assert await sound_end(node) == 3, steps_max
        lose_power(node)
        if next(steps) <= steps_max:
            break


@in_both_forms
async def test_a_log_that_returns_after_a_start_without_it_gets_its_records(level):
    for home in ("/a", "/b"):
        node = await crashed("/a", "/b", level=level)
        move(node, "/a", "/away")
        assert node.start("/a", "/b").admit_losses(node.registered)
        node.register(4, topic("x"))
        await node.logs.checkpoint_recovery_points()
        await node.stop()
        move(node, "/away", home)
        node.start("/a", "/b")
        assert await sound_end(node) == 3


@in_both_forms
async def test_a_copy_gets_the_records_once_the_original_is_removed(level):
    node = await crashed(level=level)
    copy(node, "/a", "/b")
    with pytest.raises(StartupError, match="two log directories"):
        node.start("/a", "/b")
    node.disk.remove_tree("/a/x-0")
    node.start("/a", "/b")
    assert await sound_end(node) == 3


@in_both_forms
@pytest.mark.parametrize("returns", [False, True])
async def test_a_journal_that_stays_cannot_undo_a_later_truncation_of_a_moved_log(returns, level):
    node = await crashed(level=level, names="xy")
    move(node, "/a", "/away", "y")  # the journal waits for this log
    move(node, "/a", "/b")
    node.start("/a", "/b")
    log = (await node.open("x")).log
    log.truncation.truncate_to(1)
    await node.logs.flush_all()
    lose_power(node)
    if returns:
        move(node, "/b", "/a")
        node.start("/a", "/b")
        lose_power(node)
    node.start("/a", "/b")
    assert await sound_end(node) == 1


async def test_the_doubt_of_a_damaged_journal_follows_the_log():
    node = await crashed()
    move(node, "/a", "/b")
    node.disk.write_atomic(f"/a/{JOURNAL_FILE}", bytes(PAGE_BYTES))
    node.start("/a", "/b")
    assert "damaged" in (await node.open("x")).log.saved.doubt


async def test_a_moved_log_with_a_gap_is_damaged_and_its_journal_is_kept():
    node = await crashed()
    move(node, "/a", "/b")
    node.disk.write_atomic(f"/b/x-0/{file_name(0)}", b"")
    node.start("/a", "/b")
    assert isinstance((await node.open("x")).offline, CorruptionError)
    await node.logs.checkpoint_recovery_points()
    assert node.disk.exists(f"/a/{JOURNAL_FILE}.0-damaged")


@pytest.mark.parametrize("paths", [("/b",), ("/b", "/new"), ("/new",)])
@pytest.mark.parametrize("moves_back", [False, True])
async def test_a_log_whose_journal_has_left_log_dirs_stays_closed_until_it_returns(paths, moves_back):
    node = await crashed("/a", "/b")
    move(node, "/a", target := paths[-1])
    for known in (node.registered, image()):
        node.start(*paths).admit_losses(known)
        assert not node.logs.found.were_synced
        with pytest.raises(CorruptionError, match="Add that directory again"):
            await node.open("x")
        await node.stop()
    if moves_back:
        move(node, target, "/a")
    node.start("/a", *paths)
    assert await sound_end(node) == 3


async def test_the_other_directories_show_a_crash_that_the_folder_hides():
    node = await crashed("/a", "/b")
    node.disk.write_atomic(f"/a/x-0/{file_name(0, '.index')}", b"")  # from an earlier clean stop
    move(node, "/a", "/b")
    node.start("/b").admit_losses(node.registered)
    with pytest.raises(CorruptionError, match="Add that directory again"):
        await node.open("x")


@pytest.mark.parametrize("records", [0, 2])
@pytest.mark.parametrize("target", ["/b", "/new"])
async def test_a_log_may_leave_its_directory_behind_after_a_clean_stop(target, records):
    node = Restarted("/a", "/b")
    await node.open("x", records=records)
    note_registration(node)
    await node.stop()
    move(node, "/a", target)
    node.start(target).admit_losses(node.registered)
    assert await sound_end(node) == records


async def test_an_unknown_log_is_trusted_if_no_directory_has_left():
    node = await crashed("/a", "/b")
    node.start("/b")
    note_registration(node)
    lose_power(node)
    move(node, "/a", "/b")
    node.start("/b").admit_losses(node.registered)
    assert await sound_end(node) == 1


async def test_an_outdated_copy_is_completed_before_it_is_set_aside():
    node = await crashed()
    size_bytes = node.disk.file_size(f"/a/x-0/{file_name(0)}")
    node.start("/b")
    node.register(5)
    await node.open("x")
    node.start("/a", "/b")
    assert node.disk.file_size(f"/a/x-0.0-stray/{file_name(0)}") == 3 * size_bytes


@pytest.mark.parametrize("cause", ["deleted", "reassigned", "replaced"])
async def test_the_records_of_a_missing_log_that_the_cluster_gives_up_are_dropped_with_a_warning(cause, caplog):
    node = await crashed()
    move(node, "/a", "/away")
    node.start()
    node.register(4, *{"deleted": [], "reassigned": [topic("x", replicas=(2,))], "replaced": [topic("x")]}[cause])
    if cause == "replaced":
        await node.open("x")
    await node.stop()
    assert f"/a/{JOURNAL_FILE} has records of x-0" in caplog.text
    assert node.start().previous_broker_epoch == 7


async def replayed():
    """A crashed node after `rk log replay /a`, as far as the folder shows it."""
    node = await crashed("/a", "/b")
    pieces = read_journal(node.disk, "/a", {key("x"): "/a/x-0"}).pieces[key("x")]
    replay_now(node.disk, "/a/x-0", pieces)
    node.disk.write_atomic(f"/a/x-0/{REPLAYED_FILE}", b"")
    return node


@pytest.mark.parametrize("paths", [("/b",), ("/b", "/new"), ("/new",)])
async def test_a_replayed_log_may_leave_its_directory_behind(paths):
    node = await replayed()
    move(node, "/a", paths[-1])
    for _ in range(2):  # the first start ends before it opens the log
        node.start(*paths).admit_losses(node.registered)
        assert node.logs.found.were_synced
    assert await sound_end(node) == 3


async def test_the_mark_of_a_replay_is_durably_removed_before_the_log_is_used():
    node = await replayed()
    node.start("/a", "/b")
    await node.open("x")
    lose_power(node)
    move(node, "/a", "/b")
    node.start("/b").admit_losses(node.registered)
    with pytest.raises(CorruptionError, match="Add that directory again"):
        await node.open("x")


async def test_a_replayed_log_is_not_doubted_while_it_is_being_opened():
    node = await replayed()
    move(node, "/a", "/b")
    found = node.start("/b")
    node.disk.remove(f"/b/x-0/{REPLAYED_FILE}")  # the first step of its recovery
    found.admit_losses(node.registered)
    assert await sound_end(node) == 3


async def test_a_log_is_doubted_once_the_image_has_the_level_that_can_record_it():
    node = await crashed()
    move(node, "/a", "/new")
    found = node.start("/new")
    for level in (LOG_STATE - 1, LOG_STATE):
        found.check_arrivals(replace(node.registered, feature_level=level))
    with pytest.raises(CorruptionError, match="Add that directory again"):
        await node.open("x")
