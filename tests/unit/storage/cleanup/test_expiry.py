"""A log knows up to where tombstones and markers have expired, and keeps those that a follower is about to copy (I3)."""

import pytest

from raftkafka.storage.cleanup.expiry import EXPIRED_SUFFIX
from raftkafka.storage.replica.catching_up import PATIENCE_MIN_MS
from tests.unit.storage.cleanup.scripted import COMPACT, HORIZON_MS, scripted

TOMBSTONE = "x a -a y"
MARKER = "x a@7t abort@7 b@7t commit@7"


async def about_to_expire(written):
    """The batch at offset 2 expires in the next cleaning at HORIZON_MS."""
    log = await scripted(**COMPACT)
    await log.clean(written)
    await log.clean("z")
    assert log.log.expiry.until == 0
    return log


@pytest.mark.parametrize("written", [TOMBSTONE, MARKER])
async def test_an_expiry_is_known_after_a_restart(written):
    log = await about_to_expire(written)
    await log.clean("z", now_ms=HORIZON_MS)
    assert (log.log.expiry.until, log.offsets(EXPIRED_SUFFIX)) == (3, [3])
    for _ in range(2):  # The first start must not remove the file as an unfinished one.
        await log.reopen()
        assert log.log.expiry.until == 3


async def test_an_expiry_is_durable_before_its_segment_is_replaced():
    log, steps = await about_to_expire(TOMBSTONE), []
    log.disk.on_step = lambda *step: steps.append(" ".join(map(str, step)))
    await log.clean("z", now_ms=HORIZON_MS)
    marked = next(at for at, each in enumerate(steps) if log.path(3, EXPIRED_SUFFIX) in each)
    published = next(at for at, each in enumerate(steps) if each.startswith("rename"))
    assert any(each.startswith("sync") and each.endswith(log.log.directory) for each in steps[marked:published])


async def test_a_compacted_log_without_the_file_may_have_lost_anything():
    log = await about_to_expire(TOMBSTONE)
    log.disk.remove(log.path(0, EXPIRED_SUFFIX))
    await log.reopen()
    end = log.log.log_end_offset
    assert log.log.expiry.until == end
    log.log.expiry.begin_leading(end)
    log.write("z")
    await log.reopen()
    assert log.log.expiry.until == end


async def test_a_log_that_was_never_compacted_has_lost_nothing():
    log = await scripted(TOMBSTONE, **COMPACT)
    await log.reopen()
    log.log.expiry.begin_leading(4)
    assert (log.log.expiry.until, log.offsets(EXPIRED_SUFFIX)) == (0, [])


async def test_a_copied_gap_counts_up_to_the_leaders_watermark_until_this_replica_leads():
    log = await scripted("a b", **COMPACT)
    log.log.expiry.copied_gap(end=2, leader_watermark=0)
    assert log.log.expiry.until == 0
    log.log.expiry.copied_gap(end=2, leader_watermark=9)
    log.log.expiry.copied_gap(end=9, leader_watermark=20)
    await log.reopen()
    assert log.log.expiry.until == 9
    log.log.expiry.begin_leading(2)
    await log.reopen()
    assert (log.log.expiry.until, log.offsets(EXPIRED_SUFFIX)) == (2, [2])


@pytest.mark.parametrize(("written", "needed"), [(TOMBSTONE, "-a"), (MARKER, "abort@7")])
async def test_nothing_expires_ahead_of_a_follower_until_it_has_stood_still_for_too_long(written, needed):
    log = await about_to_expire(written)
    followers = log.log.expiry.catching_up
    for end, now_ms in (1, HORIZON_MS), (2, HORIZON_MS + PATIENCE_MIN_MS), (2, HORIZON_MS + 2 * PATIENCE_MIN_MS - 1):
        followers.note(2, 1, end)
        await log.clean("z", now_ms=now_ms)
        assert needed in (await log.shown()).split()
        assert followers.is_complete(2, 1)
    await log.clean("z", now_ms=HORIZON_MS + 2 * PATIENCE_MIN_MS)
    assert needed not in (await log.shown()).split()
    assert not followers.is_complete(2, 1)


async def test_a_follower_that_has_passed_a_marker_does_not_keep_it():
    log = await about_to_expire(MARKER)
    log.log.expiry.catching_up.note(2, 1, 3)
    await log.clean("z", now_ms=HORIZON_MS)
    assert "abort@7" not in await log.shown()
    assert log.log.expiry.catching_up.is_complete(2, 1)
