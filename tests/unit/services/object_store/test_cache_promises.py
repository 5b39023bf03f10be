"""The cache stays within its capacity (O8), and its downloads outlive their readers (O7)."""

import asyncio
from functools import partial

import pytest

from raftkafka.ports.object_store import BadObjectError
from raftkafka.services.object_store.cache import Cache, loaded

SIZE = 1 << 20


class Readers:
    def __init__(self, values):
        self.cache, self.downloads, self.peak_bytes = Cache(values * SIZE), [], 0
        self.answers, self.error = asyncio.Event(), None
        self.answers.set()

    async def _load(self, key, size):
        self.downloads.append(key)
        await self.answers.wait()
        self.peak_bytes = max(self.peak_bytes, self.cache.size_bytes)
        if self.error:
            raise self.error
        return f"value {key}", size

    async def read(self, key, size=SIZE):
        value = await loaded(lambda: self.cache.hold(key, size, partial(self._load, key, size)).get())
        self.cache.release(key)
        return value


async def test_more_readers_than_fit_take_turns_and_download_each_value_once():
    readers = Readers(3)
    assert await asyncio.gather(*map(readers.read, range(20))) == [f"value {each}" for each in range(20)]
    assert sorted(readers.downloads) == list(range(20))
    assert 0 < readers.peak_bytes <= 3 * SIZE


async def test_readers_share_a_download_and_the_least_recent_value_leaves_first():
    readers = Readers(2)
    await asyncio.gather(readers.read("a"), readers.read("a"))
    for key in "bacab":
        await readers.read(key)
    assert readers.downloads == list("abcb")


async def test_a_download_outlives_its_reader():
    readers = Readers(1)
    readers.answers.clear()
    for _ in range(3):
        with pytest.raises(TimeoutError):
            await asyncio.wait_for(readers.read("a"), 0.001)
    readers.answers.set()
    assert (await readers.read("a"), readers.downloads) == ("value a", ["a"])


async def test_a_value_above_the_capacity_is_served_and_then_makes_room():
    readers = Readers(1)
    assert await asyncio.gather(readers.read("a"), readers.read("b", 5 * SIZE)) == ["value a", "value b"]
    await readers.read("c")
    assert readers.cache.size_bytes == SIZE


async def test_a_reader_that_stays_away_loses_its_room(monkeypatch):
    monkeypatch.setattr("raftkafka.services.object_store.cache.HOLD_S", 0.002)
    readers = Readers(1)
    readers.cache.hold("a", SIZE, partial(readers._load, "a", SIZE))
    assert await readers.read("b") == "value b"


async def test_a_failure_is_repeated_for_a_while_and_takes_no_room(monkeypatch):
    monkeypatch.setattr("raftkafka.services.object_store.cache.RETRY_S", 1_000)
    readers = Readers(2)
    readers.error = BadObjectError("a is missing")
    for _ in range(2):
        with pytest.raises(BadObjectError, match="a is missing"):
            await readers.read("a")
    assert readers.downloads == ["a"]
    assert readers.cache.size_bytes < SIZE
    monkeypatch.setattr("raftkafka.services.object_store.cache.RETRY_S", 0)
    readers.error = None
    assert await readers.read("a") == "value a"


async def test_idle_values_are_forgotten(monkeypatch):
    readers = Readers(2)
    await readers.read("a")
    readers.cache.drop_idle()
    assert readers.cache.size_bytes == SIZE
    monkeypatch.setattr("raftkafka.services.object_store.cache.IDLE_S", -1)
    readers.cache.drop_idle()
    assert readers.cache.size_bytes == 0
