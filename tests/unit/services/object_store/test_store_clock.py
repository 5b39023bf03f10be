"""The store confirms a node's time with one read, and a store that gives no answer confirms none. Time is virtual."""

import asyncio
from unittest.mock import AsyncMock, Mock

import pytest

from raftkafka.ports.object_store import StoreError, Versioned
from raftkafka.services.object_store.steady_clock import SteadyClock
from raftkafka.services.object_store.store_clock import AGAIN_S, SLACK_MS, StoreClock
from raftkafka.testing.clock import MovableClock


def clocks(*answers):
    """Each answer is an error, None for a missing object, or a function from the node's time to the object's."""
    wall = MovableClock()
    now_ms = wall.now_ms()
    read = AsyncMock(side_effect=[Versioned(b"", 1, each(now_ms)) if callable(each) else each for each in answers])
    objects = Mock(store=Mock(get_versioned=read, describe=str), prefix=lambda: "p")
    return wall, StoreClock(objects, SteadyClock(wall))


@pytest.mark.parametrize("answer", [lambda now_ms: now_ms - SLACK_MS // 2, lambda _: None], ids=["recent", "no time"])
async def test_one_read_confirms_a_right_clock_also_in_a_test_cluster_that_moves_it(answer):
    wall, store = clocks(answer)
    for _ in range(3):
        wall.advance(86_400)
        assert await store.doubt(wall.now_ms()) is None
        await asyncio.sleep(AGAIN_S)


@pytest.mark.parametrize(
    ("answer", "cause"),
    [
        (StoreError("it is down"), "it is down"),
        (None, "p/owner is missing"),
        (lambda _: 5, "h ahead of the object store"),
    ],
)
async def test_a_doubt_lasts_until_the_store_has_a_recent_write(answer, cause):
    wall, store = clocks(answer, lambda now_ms: now_ms)
    for _ in range(2):
        doubt = await store.doubt(wall.now_ms())
        assert cause in doubt.cause
        assert doubt.reached_ms < 10
    await asyncio.sleep(2 * AGAIN_S)
    assert await store.doubt(wall.now_ms()) is None
