"""The lag of groups: what is unknown, which groups are sampled, and that a large group shares the event loop."""

from __future__ import annotations

import asyncio
from unittest.mock import AsyncMock, Mock

import pytest

from raftkafka.client.admin.group_lag import PartitionReport
from raftkafka.client.admin.group_survey import Located
from raftkafka.client.types import TopicPartition
from raftkafka.console import lag
from raftkafka.console.group_figures import Figures, lag_of
from raftkafka.model.api.groups import ListedGroup
from tests.unit.broker.pausing import STEP_MAX, largest_step, pause_often


def row(committed, end):
    return PartitionReport(partition=TopicPartition("t", 0), current_offset=committed, log_end_offset=end, member=None)


def sampler(monkeypatch, names, partitions):
    """Returns it with the queue of what it tells."""
    groups = [Located(ListedGroup(group_id=each, protocol_type="", group_state="Empty"), 1) for each in names]
    figures = AsyncMock(side_effect=lambda _, __, some: ([Figures(each, 0, partitions) for each in some], True))
    monkeypatch.setattr(lag, "located_groups", AsyncMock(return_value=(groups, True)))
    monkeypatch.setattr(lag, "figures_of", figures)
    told = asyncio.Queue()
    clock = Mock(now_ms=int)
    return lag.LagSamples(broker=Mock(), clients=AsyncMock(), clock=clock, told=lambda _, it: told.put_nowait(it)), told


@pytest.mark.parametrize(
    ("rows", "expected"),
    [
        ([(3, 10), (10, 10)], 7),
        ([(3, 10), (None, 0)], 7),
        ([], None),
        ([(None, 0)], None),
        ([(3, 10), (None, 5)], None),
        ([(3, 10), (3, None)], None),
    ],
)
def test_the_lag_is_unknown_without_a_commit_or_a_leader(rows, expected):
    assert lag_of([row(*each) for each in rows]) == expected


async def test_any_group_is_sampled_from_its_first_request_on(monkeypatch):
    samples, told = sampler(monkeypatch, [f"g{each:04}" for each in range(5_000)], (row(1, 4),))
    assert (await samples.of("g4999", 0))[0] == lag.LagSample(time_ms=0, total_lag=3, by_topic={"t": 3})
    totals = await told.get()
    assert (len(totals), totals["g4999"]) == (lag.UNASKED_MAX + 1, 3)
    assert await samples.of("missing", 0) == []
    samples.stop()


async def test_the_partitions_of_a_group_are_summed_in_slices(monkeypatch):
    summed = []

    class Row:
        partition = TopicPartition("t", 0)

        @property
        def lag(self):
            summed.append(self)
            return 2

    samples, told = sampler(monkeypatch, ["g"], [Row()] * 500)
    pause_often()
    samples.look()
    assert await largest_step(lambda: len(summed), 500) < STEP_MAX
    await told.get()
    assert await samples.of("g", 0) == [lag.LagSample(time_ms=0, total_lag=1_000, by_topic={"t": 1_000})]
    samples.stop()
