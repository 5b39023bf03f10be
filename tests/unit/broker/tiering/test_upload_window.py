"""Writes share a line evenly, and fail after 25 s. Time is virtual."""

import asyncio

import pytest

from raftkafka.broker.object_store.objects import Objects
from raftkafka.model.settings.values import LogSettings
from raftkafka.ports.object_store import StoreError

PART = bytes(7_800_000)
MEGABIT = 125_000


class Line:
    def __init__(self, bytes_per_s):
        self.bytes_per_s = bytes_per_s
        self.objects = Objects(self, cache_bytes=1, prefix=str, settings=LogSettings)
        self.running = 0
        self.most_running = 0
        self.timeouts = 0

    async def put(self, name, content):
        self.running += 1
        self.most_running = max(self.most_running, self.running)
        left = len(content)
        try:
            for _ in range(25):
                await asyncio.sleep(1)
                left -= self.bytes_per_s / self.running
                if left <= 0:
                    return
        finally:
            self.running -= 1
        self.timeouts += 1
        raise StoreError("no answer in time")

    def send(self, count):
        return asyncio.gather(*[self.objects.put("part", PART) for _ in range(count)])


@pytest.mark.parametrize("megabits", [3, 10, 30])
async def test_no_write_times_out_on_a_slow_line(megabits):
    line = Line(megabits * MEGABIT)
    await line.send(14)
    assert line.timeouts == 0


async def test_the_window_follows_the_line():
    line = Line(1_000 * MEGABIT)
    await line.send(36)
    assert line.most_running == 8
    line.bytes_per_s = 10 * MEGABIT
    await line.send(3)
    line.most_running = 0
    await line.send(8)
    assert line.most_running <= 2


async def test_a_small_write_does_not_wait_and_cancelled_writes_free_the_window():
    line = Line(3 * MEGABIT)
    parts = line.send(3)
    await asyncio.sleep(1)
    await asyncio.wait_for(line.objects.put("manifest", b"x"), 2)
    parts.cancel()
    await asyncio.gather(parts, return_exceptions=True)
    await asyncio.wait_for(line.send(1), 25)
