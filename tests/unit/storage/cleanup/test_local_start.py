"""How the start of a tiered log on this disk follows its leader, its uploads and its local retention (O4, O6)."""

import contextvars

import pytest

from raftkafka.model.errors import DiskFullError
from raftkafka.model.slices import PAUSE
from raftkafka.storage.replica.producers import ProducerTable
from tests.unit.storage.cleanup.scripted import BATCH_BYTES, NOW_MS, scripted


async def tiered(script="a | b | c | d", *, tier_end=3, **config):
    """A follower. `asked` has the starts for which it wants the store searched."""
    log = await scripted(script, **{"is_tiered": True, "uploads": True, **config})
    log.asked, log.state, log.cleanup = [], log.log.appender, log.log.cleanup
    log.state.tier_end, log.state.high_watermark = tier_end, log.log.log_end_offset
    log.cleanup.ask_removal = log.asked.append
    return log


def delete_records(log, start):
    log.state.tier_start = start
    log.cleanup.advance_log_start(start)


async def test_a_follower_passes_only_records_that_are_deleted_or_were_just_found_in_the_store():
    log = await tiered()
    delete_records(log, 1)
    with log.cleanup.found_in_store(2):
        pass
    assert not log.cleanup.advance_log_start(9)
    assert (log.log.log_start_offset, log.asked) == (1, [4])
    with log.cleanup.found_in_store(2):
        assert log.cleanup.advance_log_start(3)
    log.cleanup.advance_log_start(2)
    assert (log.log.log_start_offset, log.asked) == (2, [4, 3])


async def test_a_leader_raises_its_start_without_a_search():
    log = await tiered()
    log.state.leader = object()
    log.cleanup.advance_log_start(2)
    assert (log.log.log_start_offset, log.asked) == (2, [])


@pytest.mark.parametrize(("change", "start"), [({}, 3), ({"leader_epoch": 9}, 0), ({"leader": object()}, 0)])
async def test_the_leaders_start_is_adopted_in_steps_and_only_while_that_leader_is_followed(change, start):
    log = await tiered()
    log.cleanup.advance_log_start(3)
    for name, value in change.items():
        setattr(log.state, name, value)
    for log.state.tier_start in (1, 4):
        log.cleanup.follow_leader_start()
    assert log.log.log_start_offset == start


async def test_a_start_that_was_adopted_does_not_apply_to_a_log_that_has_started_again():
    log = await tiered()
    log.cleanup.advance_log_start(3)
    log.state.tier_start = 3
    log.cleanup.follow_leader_start()
    log.log.truncation.truncate_fully_and_start_at(0)
    log.state.tier_start, log.asked[:] = 0, []
    log.write("a b c")
    log.cleanup.follow_leader_start()
    assert (log.log.log_start_offset, log.asked) == (0, [])


async def test_the_size_limit_of_the_disk_counts_what_is_left_after_a_segment():
    for limit, asked in [(2 * BATCH_BYTES + 1, [1]), (2 * BATCH_BYTES, [2])]:
        log = await tiered(local_retention_bytes=limit)
        assert (log.expire(), log.asked) == (0, asked)


async def test_a_record_from_this_very_moment_is_not_from_the_future():
    log = await tiered("", tier_end=1, local_retention_ms=10)
    log.write("a |", time_ms=2 * NOW_MS)
    log.state.high_watermark = 1
    log.expire(2 * NOW_MS)
    assert log.asked == []


async def test_deleted_segments_that_were_never_uploaded_hold_up_no_local_retention():
    log = await tiered("a | b", tier_end=0, local_retention_ms=0)
    delete_records(log, 1)
    assert (log.expire(NOW_MS + 1), log.offsets()) == (1, [1, 2])


async def test_the_active_segment_is_closed_only_if_nothing_before_it_waits_for_an_upload():
    log = await tiered(tier_end=2, local_retention_ms=0)
    log.expire(NOW_MS + 1)
    assert (log.asked, log.offsets()) == ([2], [0, 1, 2, 3])


async def test_passed_segments_go_in_steps_and_only_the_last_step_judges_the_rest():
    log = await tiered(tier_end=4, local_retention_ms=0)
    delete_records(log, 3)
    assert (log.expire(NOW_MS + 1, most=2), log.asked) == (2, [])
    assert (log.expire(NOW_MS + 1, most=2), log.asked) == (1, [4])
    delete_records(log, 4)
    assert log.expire() == 1
    log.asked.clear()
    assert (log.expire(), log.offsets(), log.asked) == (0, [4], [])


async def test_the_segments_that_a_full_disk_may_give_up_are_uploaded_and_committed():
    log = await tiered()
    for at_least, count in [(0, 0), (1, 1), (BATCH_BYTES, 1), (BATCH_BYTES + 1, 2), (1 << 30, 3)]:
        assert log.cleanup.uploaded(at_least=at_least) == (count, count * BATCH_BYTES), at_least
    log.state.high_watermark = 2
    assert log.cleanup.uploaded(at_least=1 << 30) == (2, 2 * BATCH_BYTES)


async def test_the_active_segment_is_closed_once_it_has_the_size_and_leaves_a_snapshot():
    log = await tiered("a@7")
    for at_least, offsets in [(BATCH_BYTES + 1, [0]), (BATCH_BYTES, [0, 1]), (0, [0, 1])]:
        log.cleanup.close_active(at_least=at_least)
        assert log.offsets() == offsets
    assert log.offsets(".snapshot") == [1]


async def test_an_upload_is_due_once_the_log_after_it_has_the_lag():
    log = await tiered(tier_end=0, copy_lag_ms=-1, copy_lag_bytes=2 * BATCH_BYTES)
    assert [each.is_due for each in log.cleanup.unsent(stable=4, now_ms=NOW_MS)] == [True, True, False]


async def test_another_upload_takes_the_parts_of_the_segments_between_two_offsets_at_once():
    log = await tiered("a b | c d | e f | g")
    for start, end, pieces in [(2, 4, [(4, 2)]), (1, 5, [(2, 1), (4, 2), (5, 2)])]:
        expected = [(piece_end, count * BATCH_BYTES, NOW_MS, True) for piece_end, count in pieces]
        assert log.cleanup.between(start, end) == expected


async def test_only_an_empty_log_without_a_snapshot_lacks_its_producers():
    log = await tiered("a")
    assert not log.cleanup.lacks_producers
    log.log.truncation.truncate_fully_and_start_at(5)
    assert log.cleanup.lacks_producers
    log.log.truncation.truncate_fully_and_start_at(6, ProducerTable(6))
    assert not log.cleanup.lacks_producers


@pytest.mark.parametrize("how", ["prepared", "at once", "on a full disk"])
async def test_the_producers_of_a_segment_are_durable_when_it_has_left(how):
    """The snapshot of its roll is not synced yet."""
    log, pauses = await tiered("a@7 | b"), []
    delete_records(log, 1)

    def refuse(step, path):
        if step == "write_atomic" and path.endswith(".snapshot") and log.disk.exists(log.path(0)):
            raise DiskFullError("no space left on device")

    if how == "prepared":
        context = contextvars.copy_context()
        context.run(PAUSE.set, lambda: pauses.append(1))
        context.run(log.cleanup.prepare_retention, now_ms=NOW_MS, most=4)
        assert pauses
        log.disk.on_step = lambda step, _: step != "write_atomic" or pytest.fail("the snapshot is written again")
    elif how == "on a full disk":
        log.disk.on_step = refuse
    assert log.expire() == 1
    log.disk.on_step = lambda *_: None
    log.disk.host.directory(log.log.directory).sync()
    log.disk.crash()
    await log.open(log_start_offset=1)
    assert list(log.log.producers.entries) == [7]
