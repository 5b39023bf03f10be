"""Sampling the lag of a large group shares the event loop."""

from __future__ import annotations

import asyncio
from unittest.mock import AsyncMock, Mock

from raftkafka.client.types import TopicPartition
from raftkafka.console import lag
from tests.unit.broker.pausing import STEP_MAX, largest_step, pause_often


async def test_the_partitions_of_a_group_are_summed_in_slices(monkeypatch):
    summed = []

    class Row:
        partition = TopicPartition("t", 0)

        @property
        def lag(self):
            summed.append(self)
            return 2

    found = Mock(group=Mock(group_id="g"), partitions=[Row()] * 500)
    monkeypatch.setattr(lag, "group_names", AsyncMock(return_value=["g"]))
    monkeypatch.setattr(lag, "reports_of", AsyncMock(return_value=[found]))
    sampled = asyncio.Event()
    samples = lag.LagSamples(broker=Mock(), clients=AsyncMock(), clock=Mock(now_ms=int), told=lambda *_: sampled.set())
    pause_often()
    samples.look()
    assert await largest_step(lambda: len(summed), 500) < STEP_MAX
    await sampled.wait()
    assert samples.of("g", 0) == [lag.LagSample(time_ms=0, total_lag=1_000, by_topic={"t": 1_000})]
    samples.stop()
