"""Which records a consumer commits when its reader ends."""

from __future__ import annotations

import asyncio
import inspect
from contextlib import suppress
from unittest.mock import AsyncMock, Mock

import pytest

from raftkafka.client import (
    ApiError,
    Consumer,
    ErrorCode,
    WrongThreadError,
)
from raftkafka.model.api.committed_offsets import OffsetCommit
from tests.support.waiting import eventually
from tests.unit.client.consumer.group.reading import T0, committed, read_three


async def poll_three(consumer) -> None:
    assert len((await consumer.poll(10_000, 3))[T0]) == 3


def in_task(call):
    return asyncio.ensure_future(call)


@pytest.mark.parametrize("wrap", [lambda call: call, in_task, asyncio.shield, asyncio.gather])
@pytest.mark.parametrize("error", [None, KeyError, asyncio.CancelledError, SystemExit])
async def test_stop_in_a_finally_block_knows_of_the_exception(consumer, coordinator, wrap, error):
    with suppress(KeyError, asyncio.CancelledError, SystemExit):
        try:
            await in_task(poll_three(consumer))
            if error:
                raise error
        finally:
            await wrap(consumer.stop())
    assert committed(coordinator) == (0 if error else 3)


@pytest.mark.parametrize("wrap", [lambda call: call, in_task, lambda call: asyncio.wait_for(call, 100)])
@pytest.mark.parametrize(
    ("end", "offset"),
    [("returns", 3), ("raises", 0), ("is cancelled", 0), ("ignores its cancellation", 0), ("works", 0)],
)
async def test_the_last_poll_of_another_task_counts_only_if_it_has_returned(consumer, coordinator, end, offset, wrap):
    has_read = asyncio.Event()

    async def read() -> None:
        await wrap(consumer.poll(10_000, 3))
        has_read.set()
        if end == "raises":
            raise KeyError
        with suppress(asyncio.CancelledError if end == "ignores its cancellation" else ()):
            await asyncio.sleep(0 if end == "returns" else 100)

    reader = asyncio.create_task(read())
    await has_read.wait()
    if "cancel" in end:
        reader.cancel()
    if end != "works":
        await asyncio.wait([reader])
    await consumer.stop()
    assert committed(coordinator) == offset
    reader.cancel()


async def test_a_signal_handler_that_interrupts_the_reader_does_not_speak_for_it(consumer, coordinator):
    def on_signal():
        return asyncio.create_task(consumer.stop())

    await poll_three(consumer)
    await on_signal()
    assert committed(coordinator) == 0


async def test_a_reader_that_waits_has_finished_its_records(consumer, coordinator):
    async def read() -> None:
        async for record in consumer:
            seen.append(record.offset)

    seen = []
    reader = asyncio.create_task(read())
    await eventually(lambda: len(seen) == 5)
    await consumer.stop()
    await reader
    assert committed(coordinator) == 5


async def test_a_program_that_runs_within_an_except_block_ends_in_good_order(consumer, coordinator):
    try:
        raise KeyError
    except KeyError:
        await poll_three(consumer)
        await consumer.stop()
    assert committed(coordinator) == 3


async def test_a_task_that_follows_a_failed_poller_gets_its_records_again(consumer, caplog):
    async def fail() -> None:
        await poll_three(consumer)
        raise KeyError

    await asyncio.wait([asyncio.create_task(fail())])
    assert (await anext(consumer)).offset == 0
    assert "KeyError" in caplog.text


async def test_a_plain_commit_makes_up_for_one_during_an_exception(consumer, coordinator):
    await read_three(consumer)
    try:
        raise KeyError
    except KeyError:
        await consumer.commit()
    await consumer.commit()
    await consumer.stop()
    assert committed(coordinator) == 3


async def test_unsubscribe_after_an_exception_leaves_out_the_last_record(consumer, coordinator):
    await read_three(consumer)
    try:
        raise KeyError
    except KeyError:
        await consumer.unsubscribe()
    assert committed(coordinator) == 2


async def test_a_commit_during_an_exception_is_completed_when_the_program_reads_on(topic, member_of, coordinator):
    topic(records=5)
    async with member_of(enable_auto_commit=False) as consumer:
        consumer.subscribe(["t"])
        await read_three(consumer)
        try:
            raise KeyError
        except KeyError:
            await consumer.commit()
        assert committed(coordinator) == 2
        assert (await anext(consumer)).offset == 3
        assert committed(coordinator) == 3


async def test_a_commit_can_be_repeated_in_the_handler_of_its_own_error(consumer, coordinator):
    await read_three(consumer)
    coordinator.refuse(OffsetCommit, ErrorCode.OFFSET_METADATA_TOO_LARGE)
    try:
        await consumer.commit()
    except ApiError:
        await consumer.commit()
    await anext(consumer)
    assert committed(coordinator) == 3


def test_the_methods_that_note_their_caller_are_still_coroutine_functions():
    for name in ("poll", "commit", "stop", "__anext__", "__aexit__"):
        assert inspect.iscoroutinefunction(getattr(Consumer(), name))
    assert isinstance(Mock(spec=Consumer).poll, AsyncMock)


async def test_calls_from_another_thread_are_refused_or_work(consumer, coordinator):
    loop = asyncio.get_running_loop()

    def in_loop(call):
        return asyncio.run_coroutine_threadsafe(call(), loop).result()

    assert len((await asyncio.to_thread(in_loop, lambda: consumer.poll(10_000)))[T0]) == 5
    for call in (lambda: consumer.seek(T0, 0), consumer.seek_to_beginning, lambda: consumer.subscribe(["u"])):
        with pytest.raises(WrongThreadError):
            await asyncio.to_thread(call)
    with pytest.raises(WrongThreadError):
        await asyncio.to_thread(lambda: asyncio.run(consumer.commit()))
    await asyncio.to_thread(in_loop, consumer.stop)
    assert committed(coordinator) == 5
