"""A truncated log ends with its last batch, also where compaction has left a gap before the cut."""

import pytest

from tests.unit.storage.cleanup.scripted import COMPACT, scripted


@pytest.mark.parametrize("index_interval_bytes", [1, 4_096])
@pytest.mark.parametrize(("offset", "end", "kept"), [(2, 1, "x"), (3, 3, "x a")])
async def test_a_segment_that_rolls_after_the_cut_is_not_damaged(offset, end, kept, index_interval_bytes):
    log = await scripted(index_interval_bytes=index_interval_bytes, **COMPACT)
    await log.clean("x a a b")
    log.log.truncation.truncate_to(offset)
    log.write("| c")
    await log.clean("d")
    log.disk.crash()
    await log.open()
    assert (await log.shown(), log.log.log_end_offset, log.log.corruption) == (f"{kept} c d", end + 2, None)


async def test_a_cut_at_a_log_start_after_a_gap_keeps_the_producers():
    log = await scripted(**COMPACT)
    await log.clean("x@7 a a b")
    log.log.cleanup.advance_log_start(2)
    log.log.truncation.truncate_to(2)
    assert (log.log.log_start_offset, log.log.log_end_offset, list(log.log.producers.packed)) == (2, 2, [7])
    log.write("c")
    await log.reopen()
    assert (await log.shown(), list(log.log.producers.packed)) == ("c", [7])
