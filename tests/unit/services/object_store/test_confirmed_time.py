"""The store confirms no time that is more than the slack after one that it has reached. Time is virtual."""

import asyncio
from types import SimpleNamespace

from raftkafka.ports.object_store import StoreError, Versioned
from raftkafka.services.object_store.steady_clock import SteadyClock
from raftkafka.services.object_store.store_clock import AGAIN_S, SLACK_MS, StoreClock

WRITTEN_MS = 100 * SLACK_MS
AGAIN_MS = int(AGAIN_S * 1_000)


class Store:
    """Its object `owner` was written at `written_ms`. `moved_ms` is how far a test cluster has moved its clock."""

    def __init__(self, moved_ms=0):
        self.written_ms, self.is_down = WRITTEN_MS, False
        wall = SimpleNamespace(now_ms=lambda: 0, moved_ms=moved_ms)
        self.clock = StoreClock(SimpleNamespace(store=self, prefix=lambda: "p"), SteadyClock(wall))

    async def get_versioned(self, name):
        assert name == "p/owner"
        if self.is_down:
            raise StoreError("it is down")
        return Versioned(b"", 1, self.written_ms)


async def test_the_slack_counts_from_the_last_write_and_the_time_since_it_was_read():
    for moved_ms in (0, 7_000):
        store, reached_ms = Store(moved_ms), WRITTEN_MS + moved_ms
        assert await store.clock.doubt(reached_ms + SLACK_MS) is None
        assert (await store.clock.doubt(reached_ms + SLACK_MS + 1)).reached_ms == reached_ms
        store.is_down = True
        await asyncio.sleep(60)
        assert await store.clock.doubt(reached_ms + 60_000 + SLACK_MS) is None
        assert (await store.clock.doubt(reached_ms + 60_001 + SLACK_MS)).reached_ms == reached_ms + 60_000


async def test_another_read_follows_after_a_pause_and_never_takes_time_back():
    store, far_ms = Store(), 2 * WRITTEN_MS
    await store.clock.doubt(far_ms)
    store.written_ms += SLACK_MS
    assert (await store.clock.doubt(far_ms)).reached_ms == WRITTEN_MS
    await asyncio.sleep(AGAIN_S)
    assert (await store.clock.doubt(far_ms)).reached_ms == WRITTEN_MS + SLACK_MS
    store.written_ms = 0
    await asyncio.sleep(AGAIN_S)
    assert (await store.clock.doubt(far_ms)).reached_ms == WRITTEN_MS + SLACK_MS + AGAIN_MS


async def test_a_store_that_is_back_is_no_longer_blamed_for_a_wrong_clock():
    store, far_ms = Store(), WRITTEN_MS + 5 * 3_600_000
    store.is_down = True
    assert "it is down" in (await store.clock.doubt(far_ms)).cause
    store.is_down = False
    await asyncio.sleep(AGAIN_S)
    assert "clock is 5 h ahead" in (await store.clock.doubt(far_ms)).cause
