"""The turns of `Consumer.run`: which record a handler gets next, and from where a partition goes on afterwards."""

from __future__ import annotations

import asyncio
import threading
from concurrent.futures import Future
from contextlib import suppress

import pytest

from raftkafka.client import TopicPartition
from raftkafka.client.consumer.dispatch import TURN_S, Dispatch
from raftkafka.client.consumer.fetch_state import PartitionFetch
from raftkafka.client.consumer.fetched import receive
from raftkafka.client.outputs import Outputs
from raftkafka.record.build import encode_values
from tests.unit.client.virtual_time import in_virtual_time, settled

T0, T1 = TopicPartition("t", 0), TopicPartition("t", 1)


class Run:
    """A fetcher with three records in each of two partitions, and their dispatch to `handle`."""

    def __init__(self, handle, *, concurrency=2, threads=None):
        self.states, self.arrived, self.seen = [PartitionFetch(T0), PartitionFetch(T1)], asyncio.Event(), []
        for state in self.states:
            state.seek(0)
            state.buffered.add(receive(encode_values([b"v"] * 3, timestamp_ms=1), 0, check_crcs=False))
        self._order = list(self.states)

        async def handler(record):
            self.seen.append((record.partition, record.offset))
            await handle(record)

        self.dispatch = Dispatch(
            self, handler, concurrency=concurrency, overdue_s=5, threads=threads or {}, outputs=Outputs()
        )

    def readable(self):
        return [each for each in self._order if each.buffered and not each.paused]

    def last_in_turn(self, state):
        self._order.sort(key=lambda each: each is state)

    def found(self):
        self.arrived.set()

    async def until_idle(self):
        self.dispatch.start_turns()
        while self.dispatch.busy:
            self.arrived.clear()
            await self.arrived.wait()
            self.dispatch.start_turns()

    def finished(self):
        """What a commit would cover."""
        return [each.buffered.position if each.current_from < 0 else each.current_from for each in self.states]


async def a_second(record):
    await asyncio.sleep(1)


@pytest.mark.parametrize(
    ("seconds", "order"), [(0, [0, 0, 0, 1, 1, 1]), (0.6 * TURN_S, [0, 0, 1, 1, 0, 1]), (1, [0, 1, 0, 1, 0, 1])]
)
@in_virtual_time
async def test_a_partition_gives_way_to_the_next_when_its_turn_is_over(seconds, order, caplog):
    run = Run(lambda _: asyncio.sleep(seconds), concurrency=1)
    await run.until_idle()
    assert ([partition for partition, _ in run.seen], run.finished()) == (order, [3, 3])
    await asyncio.sleep(10)
    assert (run.dispatch.is_over, caplog.text) == (False, "")


@in_virtual_time
async def test_a_partition_has_one_handler_even_if_places_are_free():
    run = Run(a_second, concurrency=8)
    for _ in range(2):
        run.dispatch.start_turns()
        await settled()
    assert run.seen == [(0, 0), (1, 0)]


@in_virtual_time
async def test_a_handler_that_never_waits_lets_the_loop_run_after_each_slice():
    loop, turned = asyncio.get_running_loop(), []

    async def block(record):
        loop._virtual_time += TURN_S / 4
        loop.call_soon(lambda: turned.append(len(run.seen)))

    run = Run(block, concurrency=1)
    await run.until_idle()
    assert turned[1:3] == [2, 3]


@pytest.mark.parametrize("how", ["paused", "drained"])
@in_virtual_time
async def test_no_further_record_follows_a_pause_or_a_drain(how):
    async def handle(record):
        run.states[record.partition].paused = how == "paused"
        if how == "drained":
            run.arrived.clear()
            run.dispatch.drain()
            assert (run.arrived.is_set(), run.dispatch.is_over) == (True, False)

    run = Run(handle, concurrency=1)
    await run.until_idle()
    assert (run.finished(), run.dispatch.error) == ([1, 1] if how == "paused" else [1, 0], None)
    assert run.dispatch.is_over == (how == "drained")


@in_virtual_time
async def test_a_release_waits_only_for_its_partitions_while_the_others_go_on():
    run = Run(lambda record: asyncio.sleep(2.5 if record.partition == 0 else 1))
    run.dispatch.start_turns()
    await settled()
    await run.dispatch.release([T0])
    assert (run.seen, run.finished()) == ([(0, 0), (1, 0), (1, 1), (1, 2)], [1, 2])
    await run.until_idle()
    assert run.finished() == [3, 3], "the partition has stayed after all"


@in_virtual_time
async def test_a_partition_that_is_being_released_gets_no_further_record():
    run = Run(lambda record: asyncio.sleep(TURN_S / 10 if record.partition == 0 else 1))
    run.dispatch.start_turns()
    await settled()
    await run.dispatch.release([T0, T1])
    assert run.finished() == [1, 1]


@in_virtual_time
async def test_the_first_error_ends_the_run_and_the_failed_records_come_again(caplog):
    async def handle(record):
        await asyncio.sleep(1 + record.partition)
        raise KeyError(record.partition) from OSError()

    run = Run(handle)
    run.dispatch.start_turns()
    await asyncio.sleep(1.5)
    assert not run.dispatch.is_over
    await run.until_idle()
    error = run.dispatch.error
    assert (run.dispatch.is_over, error.args, type(error.__cause__)) == (True, (0,), OSError)
    assert [each.buffered.position for each in run.states] == [0, 0]
    assert "a further error" in caplog.text


@in_virtual_time
async def test_a_handler_that_awaits_something_cancelled_fails_the_run():
    async def handle(record):
        raise asyncio.CancelledError

    run = Run(handle, concurrency=1)
    await run.until_idle()
    error = run.dispatch.error
    assert (type(error), type(error.__cause__), run.finished()) == (RuntimeError, asyncio.CancelledError, [0, 0])


@in_virtual_time
async def test_closing_cancels_each_handler_once_and_finishes_none_of_their_records():
    cleaned = []

    async def handle(record):
        with suppress(*[asyncio.CancelledError] * record.partition):
            await asyncio.sleep(100)
        await asyncio.sleep(1)
        cleaned.append(record.partition)

    run = Run(handle)
    run.dispatch.start_turns()
    await settled()
    closing = asyncio.create_task(run.dispatch.close())
    await settled()
    assert [each.buffered.position for each in run.states] == [0, 0]
    await run.dispatch.close()
    assert (cleaned, run.finished(), run.dispatch.error, run.dispatch.is_over) == ([1], [0, 0], None, True)
    await closing


@pytest.mark.parametrize("is_run_cancelled", [False, True])
@in_virtual_time
async def test_a_swallowed_cancellation_leaves_its_record_unfinished_only_if_the_run_was_cancelled(is_run_cancelled):
    """At its end, a program cancels all tasks at once. A task group also leaves its task marked as cancelled."""
    marks = []

    async def handle(record):
        marks.append(asyncio.current_task().cancelling())
        asyncio.current_task().cancel()
        with suppress(asyncio.CancelledError):
            await asyncio.sleep(1)

    async def absorb():
        asyncio.current_task().cancel()
        with suppress(asyncio.CancelledError):
            await asyncio.sleep(1)

    await absorb()  # before the run, so it does not count
    run = Run(handle)
    if is_run_cancelled:
        await absorb()
    await run.until_idle()
    assert (run.finished(), set(marks)) == ([0, 0] if is_run_cancelled else [3, 3], {0})


@in_virtual_time
async def test_a_handler_is_not_taken_for_cancelled_because_only_the_run_was():
    run = Run(a_second)
    asyncio.current_task().cancel()
    with suppress(asyncio.CancelledError):
        await asyncio.sleep(1)
    await run.until_idle()
    assert run.finished() == [3, 3]


@in_virtual_time
async def test_a_partition_waits_for_the_thread_of_an_earlier_run():
    threads = {T0: Future(), T1: Future()}
    threads[T1].set_exception(KeyError())
    run = Run(a_second, threads=threads)
    running = asyncio.create_task(run.until_idle())
    await asyncio.sleep(4)
    assert run.finished() == [0, 3]
    threads[T0].set_result(None)
    await running
    assert run.finished() == [3, 3]


async def test_a_plain_handler_is_awaited_in_a_thread_that_ends_with_the_run():
    def handle(record):
        threads.add(threading.current_thread())
        if record.offset == 2:
            raise KeyError

    run, threads = Run(None), set()
    run.dispatch = Dispatch(run, handle, concurrency=2, overdue_s=100, threads={}, outputs=Outputs())
    await run.until_idle()
    await run.dispatch.close()
    assert (max(run.finished()), type(run.dispatch.error)) == (2, KeyError)
    assert threading.current_thread() not in threads
    for each in threads:
        each.join(10)
        assert not each.is_alive()


@in_virtual_time
async def test_a_handler_that_closes_the_run_goes_on_but_its_record_is_repeated():
    async def handle(record):
        await run.dispatch.close()
        await asyncio.sleep(1)
        went_on.set()

    run, went_on = Run(handle, concurrency=1), asyncio.Event()
    await run.until_idle()
    assert (run.dispatch.is_over, went_on.is_set()) == (True, False)
    await went_on.wait()
    assert run.finished() == [0, 0]


@in_virtual_time
async def test_an_exit_ends_the_run_while_other_handlers_still_work():
    run = Run(a_second)
    run.dispatch.start_turns()
    run.dispatch.fail(SystemExit())
    assert (run.dispatch.is_over, len(run.dispatch.busy)) == (True, 2)
