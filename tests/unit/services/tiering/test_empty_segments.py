"""A consumer's read passes the remote segments that compaction had emptied."""

import asyncio

from raftkafka.record.copying import filler
from raftkafka.record.header import iter_headers
from raftkafka.services.tiering import block_reads
from tests.unit.services.tiering.uploaded import NOW_MS, uploaded

EMPTIED = 12


async def fill(tier):
    """Only the store has the empty segments, and one with a record after them."""
    for offset in range(EMPTIED):
        tier.log.append_as_follower(filler(offset, 0), now_ms=NOW_MS)
        tier.roll()
    tier.append(1)
    tier.roll()
    await tier.upload()
    tier.log.appender.log_start_offset = tier.head.end
    tier.restart()


async def offsets_read(tier, offset, end):
    downloaded = asyncio.Event()
    while (read := tier.remote.read(tier, offset, max_bytes=1 << 20, end=end, wake=downloaded.set)) is None:
        await downloaded.wait()
        downloaded.clear()
    return [header.base_offset for _, header in iter_headers(read.records)]


async def test_the_read_ends_with_the_next_record_or_with_the_last_batch_that_it_may_return():
    async with uploaded() as tier:
        await fill(tier)
        assert await offsets_read(tier, 0, EMPTIED + 1) == [EMPTIED]
        assert await offsets_read(tier, 0, 5) == [4]
        tier.log.appender.log_start_offset = 7
        assert await offsets_read(tier, 0, EMPTIED + 1) == [6]


async def test_an_attempt_resumes_where_the_last_one_had_to_wait(monkeypatch):
    async with uploaded() as tier:
        await fill(tier)
        read, offsets = block_reads.read, []
        monkeypatch.setattr(
            block_reads, "read", lambda *given, **more: offsets.append(given[2]) or read(*given, **more)
        )
        await offsets_read(tier, 0, EMPTIED + 1)
        assert offsets == sorted(offsets)
