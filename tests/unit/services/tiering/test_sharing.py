"""Readers share the cache and a store with 50 ms to the first byte. Time is virtual, and a block has two batches."""

import asyncio
from functools import partial
from types import SimpleNamespace

import pytest

from raftkafka.record.build import encode_values
from raftkafka.record.header import stamp
from raftkafka.services.object_store import cache
from raftkafka.services.object_store.objects import Objects
from raftkafka.services.tiering import block_reads
from raftkafka.settings.values import LogSettings
from raftkafka.storage.read import runs
from raftkafka.storage.replica.epochs import EpochHistory
from raftkafka.storage.tier import blocks, formats, names

DELAY_S = 0.05
BATCH = bytes(encode_values([bytes(2_000)], timestamp_ms=1))
BLOCK = 2 * len(BATCH)


class Tier:
    """A store with one partition, which each reader may see under a directory of its own."""

    def __init__(self, *, cached_blocks, chunks, chunk_blocks=1):
        self.objects = Objects(self, cache_bytes=cached_blocks * BLOCK, prefix=str, settings=LogSettings)
        self.objects.directory = str
        self.pieces = 0
        """With ten pieces, the downloads share a network that carries one block in a second."""
        self.end = 2 * chunks * chunk_blocks
        self.stored, self.downloads, self.running, self.most_running = {}, [], 0, 0
        entries = [self._chunk(start, start + 2 * chunk_blocks) for start in range(0, self.end, 2 * chunk_blocks)]
        self.stored["m"] = formats.encode_manifest("m", formats.Manifest(entries, EpochHistory()))

    def _chunk(self, start, end):
        content, stem = bytearray(BATCH * (end - start)), names.new_stem(1, lambda _: start)
        for at in range(end - start):
            stamp(content, at * len(BATCH), start + at, 0)
        name, self.stored[f"{stem}.0"] = stem + names.INDEX, bytes(content)
        self.stored[name] = formats.encode_index(name, blocks.split(content, 0), [(0, start)], b"", b"")
        return formats.Entry(name, start, end, len(content), 1, 1)

    async def get(self, name, span=None):
        self.running += span is not None
        self.most_running = max(self.most_running, self.running)
        for _ in range(self.pieces if span else 0):
            await asyncio.sleep(self.running / 10)
        await asyncio.sleep(DELAY_S)
        content = self.stored[name.partition("/")[2]]
        if span is None:
            return content
        assert self.objects.blocks.size_bytes <= self.objects.blocks.capacity_bytes
        self.running -= 1
        self.downloads.append((name, span.start))
        return content[span.start : span.stop]

    def close(self):
        pass

    async def read(self, offsets, *, directory="p", pause_s=0.001):
        """Read one batch at a time, and return the seconds that this took."""
        head, log = SimpleNamespace(manifest="m"), SimpleNamespace(log_start_offset=self.end)
        partition, now = SimpleNamespace(topic_partition=directory, head=head, log=log), asyncio.get_running_loop().time
        began = now()
        for offset in offsets:
            attempt = partial(block_reads.read, self.objects, partition, offset, max_bytes=len(BATCH), end=self.end)
            result = await cache.loaded(attempt)
            assert (result.first_offset, result.next_offset) == (offset, offset + 1)
            await asyncio.sleep(pause_s)
        return now() - began


@pytest.fixture
async def tier_of(monkeypatch):
    monkeypatch.setattr(blocks, "BLOCK_BYTES", BLOCK)
    made = []
    yield lambda **shape: made.append(Tier(**shape)) or made[-1]
    for each in made:
        await each.objects.stop()


async def test_a_look_at_one_batch_downloads_one_block(tier_of):
    tier = tier_of(cached_blocks=128, chunks=5)
    await tier.read([2], pause_s=1)
    assert len(tier.downloads) == 1


@pytest.mark.long
@pytest.mark.parametrize(("chunks", "chunk_blocks"), [(1, 400), (8, 50), (400, 1)])
async def test_a_quick_reader_hardly_waits_for_the_store(tier_of, chunks, chunk_blocks):
    tier = tier_of(cached_blocks=128, chunks=chunks, chunk_blocks=chunk_blocks)
    assert await tier.read(range(800)) < 800 * 0.001 + 10 * DELAY_S
    assert len(tier.downloads) == 400


async def test_a_slow_reader_downloads_little_ahead(tier_of):
    tier = tier_of(cached_blocks=128, chunks=1, chunk_blocks=100)
    await tier.read(range(40), pause_s=1)
    assert len(tier.downloads) <= 21


@pytest.mark.long
@pytest.mark.parametrize("count", [10, 100, 300])
async def test_readers_end_together_and_download_nothing_twice(tier_of, count):
    tier = tier_of(cached_blocks=128, chunks=1, chunk_blocks=3_000 // count)
    times_s = await asyncio.gather(*[tier.read(range(tier.end), directory=each) for each in range(count)])
    assert max(times_s) < 1.5 * sum(times_s) / count
    assert max(times_s) < 2 * 3_000 * DELAY_S / 100
    assert len(tier.downloads) == 3_000
    assert tier.most_running <= cache.DOWNLOADS_MAX


@pytest.mark.parametrize("pause_s", [0.1, 1, 1_000])
async def test_slow_readers_that_fill_the_cache_do_not_stop_another(tier_of, pause_s):
    tier = tier_of(cached_blocks=8, chunks=1, chunk_blocks=100)
    slow = [asyncio.ensure_future(tier.read(range(200), directory=each, pause_s=pause_s)) for each in range(12)]
    await asyncio.sleep(0.2)
    assert await tier.read(range(40)) < 20 * 5 * DELAY_S
    for each in slow:
        each.cancel()


@pytest.mark.long
async def test_fewer_downloads_share_a_slow_network(tier_of):
    tier = tier_of(cached_blocks=128, chunks=1, chunk_blocks=4)
    tier.pieces = 10
    reading = asyncio.gather(*[tier.read(range(8), directory=each) for each in range(100)])
    await asyncio.sleep(300)
    assert 0 < tier.running < 20
    await reading


async def test_a_reader_that_never_finishes_its_block_loses_its_turn(tier_of):
    tier = tier_of(cached_blocks=1, chunks=2)
    busy = asyncio.ensure_future(tier.read([0] * 1_000, pause_s=0.1))
    await asyncio.sleep(0.5)
    assert await tier.read([2]) < cache.HOLD_S + 1
    busy.cancel()


@pytest.mark.long
async def test_readers_end_although_their_indexes_do_not_fit(tier_of):
    tier = tier_of(cached_blocks=8, chunks=1, chunk_blocks=20)
    tier.objects.lists.capacity_bytes = 64 << 10
    async with asyncio.timeout(600):
        await asyncio.gather(*[tier.read(range(10), directory=each) for each in range(100)])
    assert len(tier.downloads) < 3 * 500


async def test_a_download_that_no_reader_waits_for_leaves_the_queue(tier_of):
    tier = tier_of(cached_blocks=1, chunks=1, chunk_blocks=3)
    busy = asyncio.ensure_future(tier.read([0] * 100, pause_s=0.1))
    await asyncio.sleep(0.2)
    with pytest.raises(TimeoutError):
        await asyncio.wait_for(tier.read([2]), 0.1)
    await busy
    assert len(tier.downloads) == 1


async def test_small_reads_verify_each_batch_once(tier_of, monkeypatch):
    monkeypatch.setattr(blocks, "BLOCK_BYTES", 50 * BLOCK)
    tier, verified, run_in = tier_of(cached_blocks=50, chunks=1, chunk_blocks=50), [], runs.run_in
    monkeypatch.setattr(runs, "run_in", lambda *given: verified.append(run_in(*given)) or verified[-1])
    await tier.read(range(100))
    assert sum(size for size, *_ in verified) == 50 * BLOCK
    await tier.read([70, 30, 31, 99, 0])
