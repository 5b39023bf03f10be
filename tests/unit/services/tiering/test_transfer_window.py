"""Transfers share a line evenly, and time out as those of a bucket do. Time is virtual."""

import asyncio

import obstore
import pytest

from raftkafka.adapters.stores.bucket import SLOWEST_BYTES_PER_S, TIMEOUT_S, BucketStore
from raftkafka.ports.object_store import StoreError
from raftkafka.services.object_store.objects import Objects
from raftkafka.settings.values import LogSettings, ObjectStoreSettings

PART = bytes(7_800_000)
MEGABIT = 125_000


class Line:
    """No transfer is faster than `each_bytes_per_s`, as with a distant store. Those of the name "hung" never end."""

    def __init__(self, bytes_per_s, each_bytes_per_s=float("inf")):
        self.bytes_per_s = bytes_per_s
        self.each_bytes_per_s = each_bytes_per_s
        self.objects = Objects(self, cache_bytes=1, prefix=str, settings=LogSettings)
        self.running = 0
        self.most_running = 0
        self.timeouts = 0

    async def carry(self, name, size):
        if name == "hung":
            await asyncio.Event().wait()
        self.running += 1
        self.most_running = max(self.most_running, self.running)
        try:
            while size > 0:
                await asyncio.sleep(1)
                size -= min(self.bytes_per_s / self.running, self.each_bytes_per_s)
        finally:
            self.running -= 1

    async def put(self, name, content):
        try:
            await asyncio.wait_for(self.carry(name, len(content)), TIMEOUT_S + len(content) / SLOWEST_BYTES_PER_S)
        except TimeoutError:
            self.timeouts += 1
            raise StoreError("no answer in time") from None

    def send(self, count, name="part"):
        return asyncio.gather(*[self.objects.put(name, PART) for _ in range(count)])

    def bucket(self, monkeypatch):
        """A bucket whose downloads take this line. It sends no request."""

        async def get_range(client, name, *, start, length):
            await self.carry(name, length)
            return memoryview(PART)[:length]

        monkeypatch.setattr(obstore, "get_range_async", get_range)
        monkeypatch.setattr("raftkafka.adapters.stores.bucket.open_client", lambda *_, **__: self)
        settings = ObjectStoreSettings(url="s3://b", endpoint="http://127.0.0.1:1", region="r", access_key="made-up")
        return BucketStore(settings, secret="made-up", authorities="")


@pytest.mark.parametrize("megabits", [2, 3, 10, 30])
async def test_no_write_times_out_on_a_slow_line(megabits):
    line = Line(megabits * MEGABIT)
    await line.send(14)
    assert line.timeouts == 0


async def test_the_slowest_line_repeats_only_its_first_writes():
    line = Line(MEGABIT)
    await line.send(8)
    assert line.timeouts <= 3


async def test_the_window_follows_the_line():
    line = Line(1_000 * MEGABIT)
    await line.send(36)
    assert line.most_running >= 14
    line.bytes_per_s = 10 * MEGABIT
    await line.send(8)
    line.most_running = 0
    await line.send(14)
    assert line.most_running <= 5


async def test_a_distant_store_gets_many_writes_at_once():
    line = Line(1_000 * MEGABIT, each_bytes_per_s=5 * MEGABIT)
    await line.send(30)
    assert line.most_running >= 8


@pytest.mark.parametrize("began_s_ago", [0, 30, 110])
async def test_a_write_that_keeps_hanging_holds_up_no_other(began_s_ago):
    line = Line(1_000 * MEGABIT)
    hung = line.send(1, "hung")
    await asyncio.sleep(began_s_ago)
    await asyncio.wait_for(line.send(8), 15)
    with pytest.raises(StoreError):
        await hung


@pytest.mark.parametrize(("megabits", "count", "size"), [(10, 64, 2_000_000), (10, 14, len(PART)), (2, 20, 2_000_000)])
async def test_no_download_times_out_on_a_slow_line(monkeypatch, megabits, count, size):
    bucket = Line(megabits * MEGABIT).bucket(monkeypatch)
    await asyncio.gather(*[bucket.get("part", range(size)) for _ in range(count)])


async def test_a_hung_download_holds_up_no_other(monkeypatch):
    bucket = Line(1_000 * MEGABIT).bucket(monkeypatch)
    hung = asyncio.ensure_future(bucket.get("hung", range(len(PART))))
    await asyncio.sleep(1)
    await asyncio.wait_for(asyncio.gather(*[bucket.get("part", range(len(PART))) for _ in range(8)]), 15)
    with pytest.raises(StoreError, match="no answer in time"):
        await hung


async def test_downloads_do_not_wait_for_a_silent_store_one_after_the_other(monkeypatch):
    bucket = Line(1_000 * MEGABIT).bucket(monkeypatch)
    hung = asyncio.gather(*[bucket.get("hung", range(2_000_000)) for _ in range(64)], return_exceptions=True)
    assert all("no answer in time" in str(each) for each in await asyncio.wait_for(hung, 60))
    assert len(await bucket.get("part", range(2_000_000))) == 2_000_000


async def test_a_small_write_does_not_wait_and_cancelled_writes_free_the_window():
    line = Line(3 * MEGABIT)
    parts = line.send(3)
    await asyncio.sleep(1)
    await asyncio.wait_for(line.objects.put("manifest", b"x"), 2)
    parts.cancel()
    await asyncio.gather(parts, return_exceptions=True)
    await asyncio.wait_for(line.send(1), 25)
