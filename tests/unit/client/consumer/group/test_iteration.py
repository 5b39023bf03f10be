"""A record of `async for` is done only when the same loop asks for the next one."""

from __future__ import annotations

import asyncio
from contextlib import suppress

import pytest

from raftkafka.client import Consumer
from tests.unit.client.consumer.group.reading import T0, committed, read_three


async def first_of(consumer, read) -> int:
    async def handle(record) -> None:
        seen.append(record.offset)
        consumer.drain()

    seen = []
    match read:
        case "async for":
            async for record in consumer:
                return record.offset
        case "batch":
            async with consumer.batch(10_000) as records:
                return records[0].offset
        case "run":
            await consumer.run(handle)
            return seen[0]
        case "poll":
            return (await consumer.poll(10_000))[T0][0].offset
    return (await anext(consumer)).offset


@pytest.mark.parametrize("group", ["g", None])
@pytest.mark.parametrize("leaves_by", ["break", "an exception"])
@pytest.mark.parametrize(("read", "offset"), [("async for", 2), ("batch", 2), ("run", 2), ("anext", 3), ("poll", 3)])
async def test_the_next_read_begins_with_the_undone_record_unless_it_reads_on(
    topic, member_of, group, leaves_by, read, offset
):
    topic(records=5)
    async with member_of(group) as consumer:
        consumer.assign([T0])
        with suppress(KeyError):
            async for record in consumer:
                if record.offset == 2 and leaves_by == "break":
                    break
                if record.offset == 2:
                    raise KeyError
        assert await first_of(consumer, read) == offset


async def test_a_new_loop_over_the_same_iterator_begins_with_the_undone_record(consumer):
    records = aiter(consumer)
    await read_three(records)
    assert await first_of(records, "async for") == 2


async def test_a_stop_leaves_out_the_record_of_a_break(consumer, coordinator):
    await read_three(consumer)
    await consumer.stop()
    assert committed(coordinator) == 2


async def test_a_commit_after_a_break_makes_the_record_done(consumer, coordinator):
    await read_three(consumer)
    await asyncio.wait_for(consumer.commit(), 10)
    assert (committed(coordinator), await first_of(consumer, "async for")) == (3, 3)


async def test_a_commit_of_another_task_leaves_out_the_current_record(consumer, coordinator):
    async def commit_periodically() -> None:
        await is_third.wait()
        await consumer.commit()

    is_third = asyncio.Event()
    committing = asyncio.create_task(commit_periodically())
    await read_three(consumer)
    is_third.set()
    await committing
    assert committed(coordinator) == 2


async def test_only_the_caller_of_anext_commits_its_record(consumer, coordinator):
    async def commit_elsewhere() -> None:
        await consumer.commit()

    await asyncio.create_task(read_three(consumer))
    await asyncio.ensure_future(anext(consumer))
    await asyncio.create_task(commit_elsewhere())
    assert committed(coordinator) == 3
    await consumer.commit()
    assert committed(coordinator) == 4


async def test_a_loop_may_read_on_in_its_body(consumer):
    seen = []
    async for record in consumer:
        seen.append(record.offset)
        if record.offset == 4:
            break
        seen.append((await anext(consumer) if record.offset else (await consumer.poll(10_000, 1))[T0][0]).offset)
    assert seen == [0, 1, 2, 3, 4]


@pytest.mark.parametrize("read", ["async for", "batch"])
async def test_a_loop_whose_record_another_read_has_taken_over_is_refused(consumer, read):
    outer = aiter(consumer)
    await anext(outer)
    await first_of(consumer, read)
    with pytest.raises(ValueError, match="another read has taken over"):
        await anext(outer)


async def test_a_loop_over_a_consumer_that_does_not_run_ends_at_once():
    assert [each async for each in Consumer()] == []
