"""The events of a stream that follows a topic.

`message` is a match. `skipped` counts offsets that were passed unexamined. `undecoded` counts further records that may
match but could not be decoded. `decided` gives the outcome for a message that was sent as open.
`without_leader` lists the partitions that cannot be read, whenever that list changes.
"""

from __future__ import annotations

import asyncio
from collections import deque
from collections.abc import AsyncIterator
from typing import Final

from raftkafka.client.consumer.marking import MarkingConsumer
from raftkafka.client.types import TopicPartition
from raftkafka.console.api.schema import as_json
from raftkafka.console.context import Context
from raftkafka.console.examining import examine
from raftkafka.console.followed import Followed
from raftkafka.console.matching import Filter
from raftkafka.console.streams import Event
from raftkafka.record.cursor import Cursor, Wanted

FETCH_BYTES: Final = 256 << 10
ROUND: Final = 100
PAUSE_S: Final = 0.25
"""For each round of messages that are sent: a page cannot show them faster, and the node has other work."""
BEHIND_MAX: Final = 1_000
"""A page that lags by more messages skips ahead."""
BEHIND_MAX_S: Final = 30.0
"""With a filter, it skips only if it would also need longer than this to catch up."""
OPEN_MAX: Final = 1_000
"""Only the latest open messages get their outcome."""
_CHECK_S: Final = 1.0

_Unread = deque[tuple[TopicPartition, Cursor]]
"""What is left of the last poll, in its order."""


async def follow(context: Context, followed: Followed, wanted: Filter) -> AsyncIterator[Event | None]:
    now = asyncio.get_running_loop().time
    is_schedule = followed.topic.name in context.broker.view.schedules_of(followed.topic.name)
    async with context.clients.consumer(FETCH_BYTES) as consumer, followed.read_by(consumer):
        without_leader: list[int] = []
        yield None
        undecided: list[tuple[TopicPartition, int, int]] = []
        unread: _Unread = deque()
        checked, busy_s, scanned = now(), 0.0, 0
        while True:
            if not unread:
                unread += [
                    (each.topic_partition, Cursor(each.records, each.first_offset))
                    for each in await consumer.poll_batches(500)
                ]
            began, seen = now(), []
            if unread:
                place, cursor = unread[0]
                seen = await examine(
                    place,
                    cursor,
                    Wanted(ROUND),
                    context=context,
                    consumer=consumer,
                    wanted=wanted,
                    is_schedule=is_schedule,
                )
                if cursor.batch is None:
                    unread.popleft()
            # The consumer may hold records from before a withdrawal, or from a new topic with the same name.
            await context.broker.admit_to_records(followed.topic)
            await followed.update(consumer)
            if followed.without_leader != without_leader:
                without_leader = followed.without_leader
                yield "without_leader", {"partitions": without_leader}
            shown = [each.message for each in seen if each.message is not None]
            for each in shown:
                if each.transaction == "open":
                    undecided += [(place, *pair) for pair in consumer.writers(place, [each.offset]).items()]
                await context.workload.pace.pause()
                yield "message", as_json(each)
            if undecoded := sum([each.is_undecoded for each in seen]):
                yield "undecoded", {"undecoded": undecoded}
            yield None
            del undecided[:-OPEN_MAX]
            # Examining takes at most half of the node's time.
            await asyncio.sleep(max(PAUSE_S * len(shown) / ROUND, min(now() - began, PAUSE_S)))
            busy_s, scanned = busy_s + now() - began, scanned + len(seen)
            if now() - checked >= _CHECK_S:
                async for event in _decided(consumer, undecided):
                    yield event
                if scanned and followed.led:
                    most = BEHIND_MAX if wanted == Filter() else max(BEHIND_MAX, BEHIND_MAX_S * scanned / busy_s)
                    if skipped := await _skip(consumer, followed.led, unread, most):
                        yield "skipped", {"count": skipped}
                checked, busy_s, scanned = now(), 0.0, 0


async def _decided(consumer: MarkingConsumer, undecided: list[tuple[TopicPartition, int, int]]) -> AsyncIterator[Event]:
    """Report and remove the messages whose transactions have ended."""
    for place in {each[0] for each in undecided}:
        writers = {offset: writer for each, offset, writer in undecided if each == place}
        marks = await consumer.marks(place, writers)
        undecided[:] = [each for each in undecided if each[0] != place or marks.get(each[1]) == "open"]
        for offset in writers:
            if marks.get(offset) != "open":
                yield "decided", {"partition": place.partition, "offset": offset, "transaction": marks.get(offset)}


async def _skip(consumer: MarkingConsumer, partitions: list[TopicPartition], unread: _Unread, most: float) -> int:
    """Seek close to the end if the page lags by more than `most` offsets. Return how many it has skipped."""
    places = {each: await consumer.position(each) for each in partitions}
    places |= {each: cursor.offset for each, cursor in reversed(unread)}
    ends = await consumer.end_offsets(partitions)
    if sum(ends[each] - places[each] for each in partitions) <= most:
        return 0
    left = ROUND // len(partitions)
    targets = {each: ends[each] - left for each in partitions if ends[each] - left > places[each]}
    for each, target in targets.items():
        consumer.seek(each, target)
    kept = [each for each in unread if each[0] not in targets]
    unread.clear()
    unread += kept
    return sum([target - places[each] for each, target in targets.items()])
