"""A timeout that grows while it runs, in virtual time."""

from __future__ import annotations

import asyncio

import pytest

from raftkafka.adapters.peers.patient_timeout import ROUND_TRIPS, PatientTimeout, Timeouts
from tests.simulation.raft.clock import SimLoop


@pytest.mark.parametrize(
    ("slack_s", "stall_s", "expected_s"),
    [(0, 0, 2), (1, 0, 2 + ROUND_TRIPS), (0, 1.5, 3), (0, 60, 63)],
    ids=["healthy", "slow", "stalled", "frozen"],
)
def test_what_happens_during_the_wait_moves_its_end(slack_s, stall_s, expected_s):
    loop, slacks_s = SimLoop(), [0]

    def meanwhile():
        slacks_s.append(slack_s)
        loop.now += stall_s

    async def wait():
        began = loop.now
        loop.call_later(1, meanwhile)
        with pytest.raises(TimeoutError), PatientTimeout(Timeouts(lambda _: slacks_s[-1]), 1, 2):
            await asyncio.sleep(1_000)
        return loop.now - began

    try:
        assert loop.run_until_complete(wait()) == pytest.approx(expected_s)
    finally:
        loop.finish()


def in_virtual_time(story):
    loop = SimLoop()

    async def run():
        return await story(Timeouts(lambda _: 0))

    try:
        return loop.run_until_complete(run())
    finally:
        loop.finish()


async def expires_after_s(timeouts, base_s):
    began = timeouts.loop.time()
    with pytest.raises(TimeoutError), PatientTimeout(timeouts, 1, base_s):
        await asyncio.sleep(1_000)
    assert not asyncio.current_task().cancelling()
    return timeouts.loop.time() - began


def test_timeouts_that_share_the_timer_each_expire_on_time():
    async def story(timeouts):
        with PatientTimeout(timeouts, 1, 2):
            await asyncio.sleep(1)
        return await asyncio.gather(*[expires_after_s(timeouts, base_s) for base_s in (5, 0.5, 3, 3)])

    assert in_virtual_time(story) == pytest.approx([5, 0.5, 3, 3])


def test_a_later_timeout_keeps_the_timer():
    async def story(timeouts):
        moments = set()
        for _ in range(5):
            with PatientTimeout(timeouts, 1, 10):
                await asyncio.sleep(1)
                moments.add(timeouts.timer_at)
        return moments

    assert len(in_virtual_time(story)) == 1


def test_a_cancellation_at_the_moment_of_expiry_stays_a_cancellation():
    async def story(timeouts):
        async def wait():
            with PatientTimeout(timeouts, 1, 2):
                try:
                    await asyncio.sleep(1_000)
                finally:
                    task.cancel()

        task = asyncio.create_task(wait())
        await asyncio.wait([task])
        return task.cancelled()

    assert in_virtual_time(story)


def test_the_timer_ends_with_the_last_timeout_after_closing():
    async def story(timeouts):
        waiting = asyncio.create_task(expires_after_s(timeouts, 2))
        with PatientTimeout(timeouts, 1, 10):
            await asyncio.sleep(1)
            timeouts.close()
            assert await waiting == pytest.approx(2)
        return timeouts.timer_at

    assert in_virtual_time(story) == float("inf")
