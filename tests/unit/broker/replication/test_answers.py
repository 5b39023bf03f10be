"""Which responses a follower appends, and what it does when it cannot."""

from types import SimpleNamespace

import pytest

from raftkafka.broker.replication import answers
from raftkafka.model.errors import CorruptionError, DiskFullError, ErrorCode, StorageError
from tests.unit.broker.replication.following import EPOCH, LATER, NOT_PAUSED, following
from tests.unit.broker.replication.lone_replica import stored_batch

NEXT = stored_batch(3)
FIVE = b"".join(stored_batch(offset) for offset in range(5))
CHANGES = {
    "no longer followed": lambda follower: follower.followed.remove(follower.key),
    "leading": lambda follower: follower.replica.become(leader=1, isr=(1, 2)),
    "offline": lambda follower: follower.replica.take_offline(CorruptionError("damage")),
    "new epoch": lambda follower: follower.replica.become(leader_epoch=EPOCH + 1),
}


async def test_a_response_moves_the_log_and_ends_the_refusals():
    follower, counted = await following(), []
    follower.followed.throttle = SimpleNamespace(record=lambda _, count: counted.append(count))
    follower.was_refused()
    follower.followed.touched.clear()
    assert follower.take(records=NEXT, high_watermark=3, log_start_offset=2) == len(NEXT)
    assert (follower.offsets, counted) == ((2, 3, 4), [len(NEXT)])
    assert (follower.followed.refusals, list(follower.followed.touched)) == ({}, [follower.key])


async def test_a_response_is_dropped_if_the_replica_has_changed_since_the_request():
    for name, change in CHANGES.items():
        follower = await following()
        change(follower)
        assert follower.take(records=NEXT, high_watermark=3) == 0, name
        assert (follower.log.log_end_offset, follower.replica.high_watermark) == (3, 1), name


async def test_a_response_that_was_not_asked_for_is_dropped():
    follower = await following()
    follower.take(is_asked=False, records=NEXT, high_watermark=3)
    assert follower.offsets == (0, 1, 3)


async def test_a_response_to_another_offset_brings_only_a_watermark_and_only_if_the_log_has_grown():
    follower = await following()
    follower.take(asked=4, records=stored_batch(4), high_watermark=3)
    follower.take(asked=2, error_code=ErrorCode.OFFSET_OUT_OF_RANGE, high_watermark=3)
    assert follower.offsets == (0, 1, 3)
    follower.take(asked=2, records=stored_batch(2) + NEXT, high_watermark=3)
    assert follower.offsets == (0, 3, 3)


async def test_records_that_do_not_continue_the_log_are_asked_for_again_later():
    for end, records in (3, stored_batch(2, count=2)), (0, b"no batch"):
        follower = await following(end=end, watermark=0)
        follower.take(records=records, high_watermark=3)
        assert (follower.offsets, follower.pause_s) == ((0, 0, end), LATER)


async def test_a_log_without_live_records_begins_with_the_whole_first_batch():
    for own_start, leader_start in (3, 2), (0, 3):
        follower = await following(watermark=3)
        follower.log.cleanup.advance_log_start(own_start)
        follower.take(records=stored_batch(2, count=2), log_start_offset=leader_start, high_watermark=leader_start)
        assert follower.offsets == (leader_start, leader_start, 4)


async def test_a_follower_syncs_if_the_leader_counts_syncs_or_too_many_segments_are_unsynced(monkeypatch):
    for reports_syncs, unsynced_max, syncs in (True, 9, 1), (False, 9, 0), (False, 0, 1):
        monkeypatch.setattr("raftkafka.storage.segment.segments.UNSYNCED_MAX", unsynced_max)
        follower = await following(reports_syncs=reports_syncs)
        follower.take(records=NEXT)
        assert len(follower.syncs) == syncs, (reports_syncs, unsynced_max)


async def test_without_a_session_a_served_partition_is_asked_for_last():
    follower = await following()
    follower.followed.partitions["other"], follower.followed.session.refused = None, True
    follower.take()
    assert list(follower.followed.partitions) == [follower.key, "other"]
    follower.take(records=NEXT)
    assert list(follower.followed.partitions) == ["other", follower.key]


async def test_only_a_replica_that_moves_in_waits_for_others_on_its_disk():
    for adding, end, pause_s in ((1,), 3, LATER), ((), 4, NOT_PAUSED):
        follower = await following(adding=adding)
        follower.replica.space.catching_up.add("other")
        follower.take(records=NEXT)
        assert (follower.offsets, follower.pause_s) == ((0, 1, end), pause_s)


@pytest.mark.parametrize(("batches", "size"), [(3, 2 * len(NEXT)), (2, len(FIVE) - 1)], ids=["bytes", "batches"])
async def test_large_records_are_appended_in_pieces_with_pauses_between(monkeypatch, batches, size):
    monkeypatch.setattr(answers, "APPEND_BATCHES", batches)
    monkeypatch.setattr(answers, "APPEND_BYTES", size)
    follower, ends = await following(end=0), []
    monkeypatch.setattr(answers, "pause", lambda: ends.append(follower.log.log_end_offset))
    assert follower.take(records=FIVE, high_watermark=5) == len(FIVE)
    assert (ends, follower.offsets) == ([2, 4], (0, 5, 5))


async def test_the_remaining_pieces_are_dropped_if_the_replica_changes_during_a_pause(monkeypatch):
    monkeypatch.setattr(answers, "APPEND_BATCHES", 1)
    monkeypatch.setattr(answers, "APPEND_BYTES", 1)
    other = await following(end=1)
    more = {
        "another log": lambda follower: setattr(follower.replica, "log", other.log),
        "appended": lambda follower: follower.replica.copy_batch(),
    }
    for name, change in (CHANGES | more).items():
        follower = await following(end=0)
        monkeypatch.setattr(answers, "pause", lambda change=change, follower=follower: change(follower))
        assert follower.take(records=FIVE, high_watermark=5) == len(NEXT), name
        assert (follower.replica.high_watermark, follower.pause_s) == (0, NOT_PAUSED), name


async def test_damage_takes_the_replica_offline_and_a_broken_log_its_disk(monkeypatch):
    for error, is_broken, fails_disk in [
        (CorruptionError("damage"), False, False),
        (StorageError("EIO"), False, True),
        (DiskFullError("in the middle of a change"), True, True),
    ]:
        follower = await following()

        def fail(log, *_, error=error, is_broken=is_broken, **__):
            log.appender.failure = error if is_broken else None
            raise error

        with monkeypatch.context() as patched:
            patched.setattr(type(follower.log), "append_as_follower", fail)
            follower.take(records=NEXT)
        assert (follower.replica.offline, follower.replica.disk_failures) == (error, [error] * fails_disk)


@pytest.mark.parametrize("reports_syncs", [True, False])
async def test_a_full_disk_pauses_the_replica_and_holds_up_no_move(reports_syncs):
    follower = await following(reports_syncs=reports_syncs)
    follower.replica.disk.append_error = DiskFullError("no space")
    follower.take(records=NEXT, high_watermark=3)
    assert (follower.offsets, follower.pause_s, follower.replica.lacks_space) == ((0, 1, 3), LATER, True)
    assert (len(follower.syncs), follower.replica.space.catching_up) == (reports_syncs, set())
