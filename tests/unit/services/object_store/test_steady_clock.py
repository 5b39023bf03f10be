"""The clock of deletions follows a jump ahead only after a day. Time is virtual."""

import asyncio

import pytest

from raftkafka.services.object_store.steady_clock import SLACK_MS, WAIT_MS, SteadyClock
from raftkafka.testing.clock import MovableClock

YEAR_MS = 365 * 86_400_000


class Wall:
    jumped_ms = 0

    def now_ms(self):
        return int(asyncio.get_running_loop().time() * 1000) + self.jumped_ms


def behind_ms(wall, steady):
    return pytest.approx(wall.now_ms() - steady.now_ms(), abs=5)


async def test_each_jump_ahead_waits_for_its_own_day():
    steady = SteadyClock(wall := Wall())
    for years in (1, 2):
        wall.jumped_ms += YEAR_MS
        assert behind_ms(wall, steady) == years * YEAR_MS
        await asyncio.sleep(WAIT_MS / 1000 - 1)
        assert behind_ms(wall, steady) == years * YEAR_MS
    await asyncio.sleep(2)
    assert (behind_ms(wall, steady), steady.jump()) == (0, None)


async def test_a_small_step_a_jump_back_and_its_correction_count_at_once():
    steady = SteadyClock(wall := Wall())
    for wall.jumped_ms in (SLACK_MS - 5, -YEAR_MS, 0):
        assert behind_ms(wall, steady) == 0


async def test_the_advance_of_a_test_cluster_is_time_that_has_passed():
    steady = SteadyClock(wall := MovableClock())
    before_ms = steady.elapsed_ms()
    wall.advance(YEAR_MS / 1000)
    assert steady.elapsed_ms() - before_ms >= YEAR_MS
    jump = steady.jump()
    assert jump is None or jump.ahead_ms < YEAR_MS // 2  # Real time passes here, and the loop's does not.
