"""When a follower drops records of its own: its log diverges, is too far behind, or cannot be compared (I3, O4)."""

import asyncio
from types import SimpleNamespace

import pytest

from raftkafka.broker.jobs.task_kinds import TaskKind
from raftkafka.broker.replication import answers
from raftkafka.broker.replication.followed import BEYOND_END
from raftkafka.model.api.fetch import EpochEndOffset
from raftkafka.model.errors import CorruptionError, ErrorCode, StorageError
from raftkafka.model.tiers import Head
from raftkafka.storage.append.truncation import LogTruncation
from raftkafka.storage.replica.producers import ProducerTable
from tests.support.partitions.logs import Logs
from tests.unit.broker.replication.following import EPOCH, LATER, NOT_PAUSED, SOON, following
from tests.unit.broker.replication.lone_replica import stored_batch

OUT_OF_RANGE, MOVED = ErrorCode.OFFSET_OUT_OF_RANGE, ErrorCode.OFFSET_MOVED_TO_TIERED_STORAGE
TIERED, IN_SYNC = {"config": {"is_tiered": True}}, {"isr": (2, 1)}
DIVERGES = EpochEndOffset(epoch=0, end_offset=1)


def uploaded(end, *, start=0, last_epoch=0):
    return TIERED | {"head": Head(manifest="m", start=start, end=end, last_epoch=last_epoch)}


def give_store(follower, *, chunk_end, is_searched=True):
    """The chunk has producer 9. Without `chunk_end`, it is not downloaded yet."""
    producers = None
    if chunk_end is not None:
        producers = ProducerTable(0)
        producers.note(9, 0, 0, chunk_end - 1, chunk_end - 1, 1_000)
    follower.replica.remote = SimpleNamespace(producers_after=lambda *_: producers)
    follower.log.cleanup.is_in_store = lambda: is_searched


async def test_a_truncation_lowers_the_watermark_and_may_go_below_the_log_start():
    for start, offsets in (0, (0, 1, 1)), (2, (1, 1, 1)):
        follower = await following(watermark=3)
        follower.log.cleanup.advance_log_start(start)
        follower.was_refused()
        follower.take(diverging_epoch=DIVERGES)
        assert (follower.offsets, follower.followed.refusals) == (offsets, {})


async def test_a_log_that_was_emptied_since_the_request_is_not_truncated():
    follower = await following(end=0)
    follower.take(error_code=OUT_OF_RANGE, log_start_offset=5)
    follower.take(diverging_epoch=DIVERGES)
    assert follower.offsets == (5, 5, 5)


async def test_a_refused_follower_keeps_its_log_unless_the_leader_has_deleted_what_comes_next():
    for code, start, offsets, pause_s in [
        (OUT_OF_RANGE, 3, (0, 1, 3), LATER),
        (OUT_OF_RANGE, 4, (4, 4, 4), NOT_PAUSED),
        (ErrorCode.NOT_LEADER_OR_FOLLOWER, 4, (0, 1, 3), SOON),
    ]:
        follower = await following()
        follower.take(error_code=code, log_start_offset=start)
        assert (follower.offsets, follower.pause_s) == (offsets, pause_s), (code, start)


async def test_a_long_log_is_dropped_in_steps_that_do_not_count_as_refusals(monkeypatch):
    monkeypatch.setattr(answers, "SEGMENTS_AT_ONCE", 2)
    follower = await following(config={"segment_bytes": len(stored_batch(0))})
    follower.was_refused()
    follower.take(error_code=OUT_OF_RANGE, log_start_offset=9)
    assert (follower.offsets, follower.pause_s) == ((2, 2, 3), SOON)


async def test_a_log_without_live_records_goes_back_to_the_leaders_start_at_once(monkeypatch):
    monkeypatch.setattr(answers, "SEGMENTS_AT_ONCE", 2)
    follower = await following(watermark=3, config={"segment_bytes": len(stored_batch(0))})
    follower.log.cleanup.advance_log_start(3)
    follower.take(error_code=OUT_OF_RANGE, log_start_offset=1)
    assert follower.offsets == (1, 1, 1)


async def test_a_replica_without_space_deletes_what_the_leader_has_deleted_and_is_committed():
    for code, start, offsets in [
        (OUT_OF_RANGE, 1, (1, 2, 3)),
        (OUT_OF_RANGE, 3, (2, 2, 3)),
        (OUT_OF_RANGE, 4, (4, 4, 4)),
        (ErrorCode.NOT_LEADER_OR_FOLLOWER, 4, (0, 2, 3)),
    ]:
        follower = await following(watermark=2)
        follower.take(asked=BEYOND_END, error_code=code, log_start_offset=start)
        assert (follower.offsets, follower.followed.refusals) == (offsets, {}), (code, start)
        assert follower.pause_s < NOT_PAUSED


async def test_a_log_that_ends_at_the_leaders_start_is_dropped_only_if_nothing_vouches_for_it():
    hanging = {"in_transaction": True, "watermark": 3}
    for given, start, is_kept in [
        ({}, 3, True),
        (hanging, 3, False),
        (hanging, 2, True),
        (hanging | IN_SYNC, 3, True),
        (TIERED, 3, False),
        (TIERED | IN_SYNC, 3, True),
        (TIERED | {"watermark": 3}, 3, True),
        (uploaded(3), 3, True),
        (uploaded(3) | hanging, 3, False),
        (uploaded(3, last_epoch=1) | {"watermark": 3}, 3, False),
        (uploaded(5) | IN_SYNC, 3, False),
    ]:
        follower = await following(**given)
        give_store(follower, chunk_end=3)
        follower.take(log_start_offset=start)
        assert bool(follower.log.size_bytes) is is_kept, (given, start)
        assert follower.offsets[1:] == (given.get("watermark", 1) if is_kept else 3, 3), (given, start)


async def test_a_dropped_log_keeps_its_producers_across_a_restart_but_no_open_transaction():
    follower = await following(end=2, in_transaction=True, leader_epoch=1)
    follower.replica.become(leader=1, isr=(1, 2))
    follower.replica.produce(b"without a producer")
    follower.replica.become(leader=2, isr=(2,), leader_epoch=EPOCH)
    follower.replica.disk.sync_all()
    follower.take(log_start_offset=3)
    follower.replica.disk.crash()
    log = await Logs().open(follower.replica.disk, log_start_offset=3)
    assert (log.log_end_offset, list(log.producers.entries), log.producers.open_producers()) == (3, [7], [])


async def test_a_tiered_log_with_a_transaction_that_may_hang_takes_the_producers_of_the_store():
    follower = await following(**uploaded(3), in_transaction=True, watermark=3)
    give_store(follower, chunk_end=3)
    follower.take(log_start_offset=3)
    assert list(follower.log.producers.entries) == [9]


async def test_an_unverified_log_stays_until_its_records_are_found_in_the_store():
    follower = await following(**uploaded(5))
    give_store(follower, chunk_end=5, is_searched=False)
    follower.take(log_start_offset=3, records=stored_batch(3))
    assert (follower.offsets, follower.pause_s) == ((0, 1, 3), SOON)


async def test_a_follower_behind_the_leaders_disk_starts_after_a_chunk_with_its_producers():
    for head_start, chunk_end, offsets, producers in (0, 6, (6, 6, 6), [9]), (5, None, (5, 5, 5), []):
        follower = await following(**uploaded(8, start=head_start))
        give_store(follower, chunk_end=chunk_end)
        follower.was_refused()
        follower.take(error_code=MOVED, log_start_offset=5)
        assert (follower.offsets, list(follower.log.producers.entries)) == (offsets, producers)
        assert follower.followed.refusals == {}


async def test_it_keeps_every_segment_until_it_has_searched_the_store(monkeypatch):
    monkeypatch.setattr(answers, "SEGMENTS_AT_ONCE", 1)
    follower = await following(**uploaded(8) | {"config": {"is_tiered": True, "segment_bytes": len(stored_batch(0))}})
    give_store(follower, chunk_end=6, is_searched=False)
    follower.take(error_code=MOVED, log_start_offset=5)
    assert (follower.offsets, follower.pause_s) == ((0, 1, 3), SOON)


@pytest.mark.parametrize("has_store", [True, False])
async def test_it_keeps_its_log_until_it_has_the_producers_of_the_chunk(has_store):
    follower = await following(**uploaded(8))
    give_store(follower, chunk_end=None)
    if not has_store:
        follower.replica.remote = None
    follower.take(error_code=MOVED, log_start_offset=5)
    assert (follower.offsets, follower.pause_s) == ((0, 1, 3), SOON)


@pytest.fixture
async def deeply_diverged(monkeypatch):
    """Its truncation needs a read of the log."""
    monkeypatch.setattr(ProducerTable, "can_undo", lambda *_: False)
    return await following()


async def test_a_deep_truncation_is_made_at_the_next_response_once_it_is_prepared(deeply_diverged):
    deeply_diverged.take(diverging_epoch=DIVERGES)
    assert (deeply_diverged.offsets, deeply_diverged.pause_s) == ((0, 1, 3), SOON)
    await asyncio.sleep(SOON)
    deeply_diverged.take(diverging_epoch=DIVERGES)
    assert deeply_diverged.offsets == (0, 1, 1)


async def test_a_follower_that_stops_ends_the_preparation(deeply_diverged, monkeypatch):
    reading = asyncio.get_running_loop().create_future()
    monkeypatch.setattr(LogTruncation, "prepare_truncation", lambda *_: reading)
    deeply_diverged.take(diverging_epoch=DIVERGES)
    await asyncio.sleep(SOON)
    assert TaskKind.TRUNCATIONS in [each.get_name() for each in asyncio.all_tasks()]
    deeply_diverged.answers.stop()
    assert reading.cancelled()


@pytest.mark.parametrize("error", [CorruptionError("damage"), StorageError("EIO"), ZeroDivisionError()], ids=repr)
async def test_a_failed_preparation_is_damage_a_failed_disk_or_a_bug(deeply_diverged, monkeypatch, failed_tasks, error):
    async def fail(*_):
        raise error

    monkeypatch.setattr(LogTruncation, "prepare_truncation", fail)
    deeply_diverged.take(diverging_epoch=DIVERGES)
    await asyncio.sleep(SOON)
    replica, is_bug = deeply_diverged.replica, isinstance(error, ZeroDivisionError)
    assert (replica.offline, failed_tasks) == ((None, [TaskKind.TRUNCATIONS]) if is_bug else (error, []))
    assert replica.disk_failures == [error] * (type(error) is StorageError)
