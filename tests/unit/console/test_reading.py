"""Reading all partitions by time: for any bounds, consecutive pages are in order and have no gaps."""

from __future__ import annotations

import asyncio
from collections.abc import Iterable
from functools import cache
from random import Random
from typing import Any, Final

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from raftkafka.client.portions import Portions
from raftkafka.client.types import Batch, TopicPartition
from raftkafka.console import lanes, reading
from raftkafka.console.api.contents import message
from raftkafka.console.lanes import Seen
from raftkafka.console.reading import Budget, Reading
from raftkafka.model.errors import ApiError
from raftkafka.record.build import encode_records
from raftkafka.record.iterate import Record
from raftkafka.schemas.decoder import DecodedRecord
from tests.support.example_counts import examples

NOTHING: Final = DecodedRecord(key=None, value=None, headers=())
ODD_TIMES: Final = (-(2**63), -5, -1, 0, 1_700_000_000 * 10**9, 2**63 - 1)
Logs = list[list[Record]]


class Consumer:
    """Returns the logs' records a few at a time, and none from the partitions in `silent`."""

    def __init__(self, logs: Logs, random: Random, silent: frozenset[int] = frozenset()) -> None:
        self._logs = logs
        self._random = random
        self._silent = silent
        self._positions: dict[TopicPartition, int] = {}

    def why_unreadable(self, topic: str) -> None:
        return None

    def assign(self, partitions: Iterable[TopicPartition]) -> None:
        self._positions = {each: self._positions.get(each, -1) for each in partitions}

    def seek(self, partition: TopicPartition, offset: int) -> None:
        self._positions[partition] = offset

    async def position(self, partition: TopicPartition) -> int:
        return self._positions[partition]

    async def poll_batches(self, timeout_ms: int) -> list[Batch]:
        assert timeout_ms > 0
        await asyncio.sleep(0)
        polled = []
        for each in self._positions:
            if each.partition in self._silent:
                continue
            log = self._logs[each.partition]
            for _ in range(self._random.randint(1, 2)):
                position = self._positions[each]
                there = [record for record in log if record.offset >= position][: self._random.randint(1, 20)]
                self._positions[each] = there[-1].offset + 1 if there else end_of(log)
                if there:
                    batches = b"".join(map(batch_of, there))
                    polled.append(Batch(each, memoryview(batches), position, there[-1].offset + 1))
        return polled


@cache
def batch_of(record: Record) -> bytes:
    return bytes(encode_records([(record.key, record.value, record.timestamp_ms, ())], base_offset=record.offset))


async def every(partition, cursor, wanted):
    async with Portions().next(partition, cursor, wanted) as portion:
        return [Seen(each, message(partition.partition, each, NOTHING, None)) for each in portion.records]


async def odd(partition, cursor, wanted):
    seen = await every(partition, cursor, wanted)
    for each in seen:
        if not each.offset % 2:
            each.message, each.shown_bytes = None, 0
    return seen


def end_of(log: list[Record]) -> int:
    """The end offset, as if compaction had removed the last record."""
    return log[-1].offset + 2 if log else 5


def logs_of(gaps: list[list[tuple[int, int]]]) -> Logs:
    """Each record is given as (offsets missing before it, milliseconds since the previous record)."""
    logs = []
    for partition in gaps:
        log: list[Record] = []
        offset, time_ms = 3, 1_000
        for missing, later_ms in partition:
            offset, time_ms = offset + missing + 1, time_ms + later_ms
            log.append(Record(offset, time_ms, None, b"odd" if offset % 2 else b"even", ()))
        logs.append(log)
    return logs


async def pages(
    logs: Logs, *, backward: bool, limit: int, examine: Any = every, seed: int = 0
) -> list[list[tuple[int, int, int]]]:
    """Time, partition and offset of all messages, page after page."""
    first = {TopicPartition("t", number): 0 for number in range(len(logs))}
    last = {TopicPartition("t", number): end_of(log) for number, log in enumerate(logs)}
    places, ends = (last, first) if backward else (first, last)
    found = []
    while places != ends:
        budget = Budget(records=limit, answer_bytes=1 << 20, until=asyncio.get_running_loop().time() + 60)
        consumer: Any = Consumer(logs, Random(seed))
        one = Reading(consumer, examine=examine, budget=budget, starts=places, ends=ends, backward=backward)
        await one.read()
        assert one.places != places, "each request gets further"
        places = one.places
        found.append([(each.timestamp_ms, each.partition, each.offset) for each in budget.found])
    return found


def everything(logs: Logs) -> list[tuple[int, int, int]]:
    return [(each.timestamp_ms, number, each.offset) for number, log in enumerate(logs) for each in log]


LOGS = st.lists(st.lists(st.tuples(st.integers(0, 3), st.integers(0, 40)), max_size=60), min_size=1, max_size=5)


@settings(max_examples=examples(200))
@given(LOGS, st.booleans(), st.integers(1, 30), st.booleans(), st.integers(1, 40), st.integers(0, 9))
def test_pages_are_the_whole_in_order(
    gaps: list[list[tuple[int, int]]], backward: bool, limit: int, searches: bool, scanned_max: int, seed: int
) -> None:
    logs = logs_of(gaps)
    examine = odd if searches else every
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(reading, "SCANNED_RECORDS_MAX", scanned_max)
        found = asyncio.run(pages(logs, backward=backward, limit=limit, examine=examine, seed=seed))
    expected = [each for each in everything(logs) if not searches or each[2] % 2]
    assert [each for page in found for each in page] == sorted(expected, reverse=backward)
    assert all(len(page) <= limit for page in found)


@pytest.mark.parametrize("backward", [False, True])
@pytest.mark.parametrize("missing", [5_000, 10**9, 10**12])
async def test_a_huge_gap_takes_few_reads_and_hides_no_record(monkeypatch, backward, missing):
    seeks, seek = [], Consumer.seek
    monkeypatch.setattr(Consumer, "seek", lambda *arguments: (seeks.append(arguments), seek(*arguments)))
    logs = logs_of([[*[(0, 1)] * 30, (missing, 1), (0, 1), (missing, 1), *[(0, 1)] * 30]])
    found = await pages(logs, backward=backward, limit=100)
    assert found == [sorted(everything(logs), reverse=backward)]
    assert len(seeks) < 150


@settings(max_examples=examples(100), deadline=None)
@given(LOGS, st.booleans(), st.integers(1, 30), st.booleans(), st.integers(1, 3_000), st.integers(0, 9))
def test_windows_that_are_cut_for_their_bytes_leave_no_gap(gaps, backward, limit, searches, ahead_bytes, seed):
    logs = logs_of(gaps)
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(reading, "_ROUND", 2)
        for module in (reading, lanes):
            patch.setattr(module, "AHEAD_BYTES_MAX", ahead_bytes)
        found = asyncio.run(pages(logs, backward=backward, limit=limit, examine=odd if searches else every, seed=seed))
    expected = [each for each in everything(logs) if not searches or each[2] % 2]
    assert [each for page in found for each in page] == sorted(expected, reverse=backward)


@pytest.mark.parametrize("backward", [False, True])
async def test_a_window_ends_early_if_its_records_are_large(backward):
    logs, examined = logs_of([[(0, 1)] * 40]), []

    async def large(partition, cursor, wanted):
        seen = await every(partition, cursor, wanted._replace(most=1))
        for each in seen:
            each.size = reading.SCANNED_BYTES_MAX
            examined.append(each.offset)
        return seen

    starts, ends = ({TopicPartition("t", 0): offset} for offset in ((44, 4) if backward else (4, 44)))
    budget = Budget(records=9, answer_bytes=1 << 20, until=asyncio.get_running_loop().time() + 60)
    consumer = Consumer(logs, Random(0))
    await Reading(consumer, examine=large, budget=budget, starts=starts, ends=ends, backward=backward).read()
    assert examined == ([36, 43] if backward else [4])
    assert [each.offset for each in budget.found] == examined[-1:]


@settings(max_examples=examples(100))
@given(LOGS, st.booleans(), st.integers(1, 30), st.randoms(use_true_random=False))
def test_nothing_is_lost_where_times_are_out_of_order(
    gaps: list[list[tuple[int, int]]], backward: bool, limit: int, random: Random
) -> None:
    logs = [
        [each._replace(timestamp_ms=random.choice([random.choice(ODD_TIMES), random.randrange(9_999)])) for each in log]
        for log in logs_of(gaps)
    ]
    found = [each for page in asyncio.run(pages(logs, backward=backward, limit=limit)) for each in page]
    assert sorted(found) == sorted(everything(logs))


@pytest.mark.parametrize("backward", [False, True])
def test_one_wrong_time_does_not_hold_back_its_partition(backward: bool) -> None:
    """The wrong timestamp is far in the future when reading forwards, and far in the past when reading backwards."""
    logs = logs_of([[(0, 10)] * 300, [(0, 10)] * 300])
    at = -1 if backward else 0
    wrong = logs[0][at] = logs[0][at]._replace(timestamp_ms=0 if backward else 10**9)
    first = asyncio.run(pages(logs, backward=backward, limit=40))[0]
    assert (wrong.timestamp_ms, 0, wrong.offset) in first
    assert [number for _, number, _ in first].count(0) == 20


@pytest.mark.parametrize("backward", [False, True])
@pytest.mark.parametrize("time_ms", ODD_TIMES)
def test_a_time_that_is_no_date_leaves_the_others_in_order(backward: bool, time_ms: int) -> None:
    logs = logs_of([[(0, 10)] * 300, [(0, 10)] * 300])
    logs[0][150:153] = [each._replace(timestamp_ms=time_ms) for each in logs[0][150:153]]
    found = [each for page in asyncio.run(pages(logs, backward=backward, limit=100)) for each in page]
    assert sorted(found) == sorted(everything(logs))
    others = [each for each in found if each[0] != time_ms]
    assert others == sorted(others, reverse=backward)


def test_a_partition_that_does_not_answer_is_an_error_not_a_gap(monkeypatch: pytest.MonkeyPatch) -> None:
    async def read() -> None:
        consumer: Any = Consumer(logs_of([[(0, 1)] * 5] * 2), Random(0), frozenset({1}))
        starts = {TopicPartition("t", 0): 0, TopicPartition("t", 1): 0}
        budget = Budget(records=5, answer_bytes=1 << 20, until=asyncio.get_running_loop().time() + 0.05)
        one = Reading(
            consumer, examine=every, budget=budget, starts=starts, ends=dict.fromkeys(starts, 9), backward=False
        )
        await one.read()

    with pytest.raises(ApiError, match="t-1"):
        asyncio.run(read())


async def test_the_first_pass_over_many_partitions_goes_on_while_it_makes_progress(monkeypatch):
    monkeypatch.setattr(reading, "_ROUND", 2)
    loop, logs = asyncio.get_running_loop(), logs_of([[(0, 1)]] * 7)
    consumer, now_s = Consumer(logs, Random(0)), [loop.time()]
    poll = consumer.poll_batches

    async def slow_poll(*given):
        now_s[0] += reading.TIME_MAX_S / 4
        return await poll(*given)

    monkeypatch.setattr(consumer, "poll_batches", slow_poll)
    monkeypatch.setattr(loop, "time", lambda: now_s[0])
    budget = Budget(records=7, answer_bytes=1 << 20, until=now_s[0] + reading.TIME_MAX_S / 2)
    starts, ends = ({TopicPartition("t", at): offset for at in range(7)} for offset in (4, 5))
    await Reading(consumer, examine=every, budget=budget, starts=starts, ends=ends, backward=False).read()
    assert [each.partition for each in budget.found] == list(range(7))
