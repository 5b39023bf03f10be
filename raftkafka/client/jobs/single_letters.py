"""Settles one dead letter ahead of the progress of its group's redrives.

That happens in a turn of the redrives, and leaves a mark that later ones heed. Invariant: a letter is marked as sent only
after its copy is stored, so a crash in between repeats the record, and does not lose it.
"""

from __future__ import annotations

from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import aclosing, asynccontextmanager
from typing import TYPE_CHECKING

from raftkafka.client.admin.dead_letters import RECORDS_MAX, DeadLetter, LogReader, letter_of
from raftkafka.client.admin.redrive_records import FailedRecords
from raftkafka.client.admin.redrive_targets import Targets
from raftkafka.client.admin.redrive_turns import Turns
from raftkafka.client.jobs.marks import Kind, Mark
from raftkafka.client.jobs.settled import SettledLetters, mark_of
from raftkafka.client.types import TopicPartition
from raftkafka.model.errors import ApiError, ErrorCode

if TYPE_CHECKING:
    from raftkafka.client.admin.admin import Admin
    from raftkafka.client.producer.producer import Producer


@asynccontextmanager
async def redrive_turn(admin: Admin, group: str, topic: str) -> AsyncIterator[Turns]:
    """No other client sends the group's letters in `topic` during the block. Raises RaftKafkaError."""
    turns = Turns(group, topic, router=admin._router, random=admin._random, timeout_s=admin._timeout_s)
    await turns.store((await admin._waiting_letters(group, topic, None)).starts)  # as in `Redrive.run`
    try:
        await turns.take()
        yield turns
    finally:
        await turns.release()
    await _pass_settled(admin, group, topic, turns)


async def read_letter(admin: Admin, group: str, place: TopicPartition, offset: int) -> DeadLetter | None:
    """With all its headers. None unless a letter of the group is there. Raises RaftKafkaError."""
    record = await _reader(admin).record_at(place, offset)
    return None if record is None else letter_of(group, place, record)


async def send_if_waiting(admin: Admin, group: str, letter: DeadLetter) -> str | None:
    """Returns the retry topic, or None if the letter was settled before. Raises as `send`."""
    async with redrive_turn(admin, group, letter.partition.topic) as turns:
        is_passed = letter.offset < await turns.progress(letter.partition)
        if is_passed or not await SettledLetters(admin, group, must_know=True).others([letter]):
            return None
        return await send(admin, group, letter)


async def send(
    admin: Admin, group: str, letter: DeadLetter, first: Callable[[Producer], Awaitable[None]] | None = None
) -> str:
    """Send the letter's record back in a turn, and return the retry topic. `first` runs just before the write.

    Raises:
        RaftKafkaError: INVALID_REQUEST if the letter cannot be sent back. It then keeps waiting.
    """
    copy = await FailedRecords(admin, _reader(admin), group).record_of(letter)
    if isinstance(copy, str):
        raise ApiError(ErrorCode.INVALID_REQUEST, f"the letter cannot be sent back: {copy}")
    targets, (marks, key) = Targets(admin, group), mark_of(admin, group, letter)
    await targets.prepare(copy.origin.topic, creates=True)
    await marks.provide()
    async with admin._producer_of_copies() as producer:
        await marks.write(producer, key, None)  # proves the right to mark the letter, before the record is sent
        if first is not None:
            await first(producer)
        topic = targets.name(copy.origin.topic)
        await producer.send_and_wait(topic, copy.value, key=copy.key, headers=copy.origin.put_in(copy.headers))
        await marks.write(producer, key, Mark(Kind.RETRIED, letter.partition, letter.offset))
    return topic


def _reader(admin: Admin) -> LogReader:
    return LogReader(admin._router, admin._timeout_s, portions=admin._portions)


async def _pass_settled(admin: Admin, group: str, topic: str, turns: Turns) -> None:
    """Retention keeps a letter until the progress of redrives has passed it."""
    waiting = await admin._waiting_letters(group, topic, None, needs_all_headers=False)
    settled = SettledLetters(admin, group, must_know=False)
    passed, stopped = {}, set()
    async with aclosing(waiting.pages(10 * RECORDS_MAX)) as pages:
        async for page in pages:
            if page.partition not in stopped:
                others = await settled.others(page.letters)
                passed[page.partition] = others[0].offset if others else page.next_offset
                if others:
                    stopped.add(page.partition)
    await turns.store(passed)
