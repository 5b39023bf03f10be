"""A timeout that grows while it runs, in virtual time."""

from __future__ import annotations

import asyncio

import pytest

from raftkafka.adapters.peers.patient_timeout import ROUND_TRIPS, PatientTimeout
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
        with pytest.raises(TimeoutError):
            async with PatientTimeout(2, lambda: slacks_s[-1]):
                await asyncio.sleep(1_000)
        return loop.now - began

    try:
        assert loop.run_until_complete(wait()) == pytest.approx(expected_s)
    finally:
        loop.finish()
