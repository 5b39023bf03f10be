"""Large fetches pause, stay correct when partitions change meanwhile, and do not crowd out other work."""

from __future__ import annotations

import asyncio
import contextvars

import pytest

from raftkafka.broker.fetch import records, request
from raftkafka.broker.fetch.lane import Lane
from raftkafka.broker.turns import in_slices
from raftkafka.model import slices
from raftkafka.model.errors import ErrorCode
from raftkafka.model.slices import PAUSE
from raftkafka.storage.replica.rounds import ITEMS_PER_S, STEP_S, Rounds
from tests.unit.broker.fetch.asker import Asker, names


@pytest.fixture
async def topics(world, monkeypatch):
    monkeypatch.setattr(slices, "FEW_ROWS", 0)
    world.start_brokers(1, 2)
    world.run()
    return [await world.leading(name, 1, 2) for name in ("a", "b", "c")]


def at_marks(happen, function):
    """Call `function`, and `happen(number)` at each of its marks."""
    numbers, outside, inside = iter(range(1 << 30)), contextvars.copy_context(), contextvars.copy_context()
    inside.run(PAUSE.set, lambda: outside.run(happen, next(numbers)))
    return inside.run(function)


def test_a_small_part_of_a_large_buffer_does_not_keep_it_alive():
    buffer = memoryview(bytearray(1_000))
    assert records.trimmed(buffer[:100]) == (bytes(100), 100)
    assert records.trimmed(buffer[:900])[1] == 1_000


@pytest.mark.parametrize("mark", range(6))
async def test_an_append_during_a_pause_is_not_missed(world, topics, mark):
    follower = Asker(world, follower=2)
    follower.ask(*(follower.row(each, 0) for each in topics))
    rows = [follower.row(each, 0) for each in topics]
    began = asyncio.get_running_loop().time()
    answer = at_marks(
        lambda number: number == mark + 3 and world.send(topics[0], acks=1),
        lambda: follower.ask(*rows, max_wait_ms=10_000),
    )
    assert names(await answer if asyncio.isfuture(answer) else answer) == ["a"]
    assert asyncio.get_running_loop().time() == began


async def test_a_partition_that_loses_its_leadership_during_a_pause_tells_no_watermark(world, topics):
    follower = Asker(world, follower=2)

    def happen(number: int) -> None:
        if topics[0].is_leader and len(topics[0].waiting_fetches):
            topics[0].close()

    answer = at_marks(happen, lambda: follower.ask(*(follower.row(each, 0) for each in topics)))
    assert [each.error_code for each in answer.partitions] == [ErrorCode.NOT_LEADER_OR_FOLLOWER, 0, 0]


async def test_a_follower_gets_many_partitions_in_several_responses(world, topics, monkeypatch):
    monkeypatch.setattr(request, "ROWS_MAX", 2)
    follower = Asker(world, follower=2)
    follower.ask(*(follower.row(each, 0) for each in topics))
    for each in topics:
        world.send(each, acks=1)
    assert names(follower.ask()) == ["a", "b"]
    assert names(follower.ask(*(follower.row(each, 1, last_fetched_epoch=0) for each in topics[:2])))[0] == "c"


async def test_other_work_overtakes_a_burst_in_a_lane():
    lane, order = Lane(in_slices), []

    def work(number: int) -> None:
        order.append(number)
        if number == 3:
            in_slices(order.append, "other")

    for number in range(100):
        lane.add(lambda number=number: work(number))
    assert not order
    await asyncio.sleep(0.01)
    assert order == [0, 1, 2, 3, 4, "other", *range(5, 100)]


@pytest.mark.parametrize(("count", "per_step"), [(100, 100), (5_000, ITEMS_PER_S * STEP_S), (64_000, 2_000)])
def test_rounds_visit_everything_in_time_and_little_at_once(count, per_step):
    rounds = Rounds(now=0.0, longest_s=8.0)
    assert not rounds.due(range(count), STEP_S / 2)
    steps = [rounds.due(range(count), step * STEP_S) for step in range(1, 33)]
    assert max(map(len, steps)) == per_step
    assert len({item for step in steps for item in step}) == count
