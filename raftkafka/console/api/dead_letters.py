"""Reads a page of a share group's dead letters. One request reads a bounded part of the dead-letter topic."""

from __future__ import annotations

import asyncio
import re
from contextlib import aclosing
from typing import Annotated, Final

from raftkafka.broker.turns import in_slices
from raftkafka.client.admin.dead_letters import DeadLetter
from raftkafka.client.admin.waiting_letters import WaitingLetters
from raftkafka.client.jobs.settled import SettledLetters
from raftkafka.console.api.contents import Binary, Text, content
from raftkafka.console.api.errors import bad_request
from raftkafka.console.api.listing import After, Limit, Next
from raftkafka.console.api.schema import Says, Size
from raftkafka.console.context import Context
from raftkafka.console.examining import decoded
from raftkafka.console.letter_search import Sought
from raftkafka.model.api.cluster import TopicMetadata
from raftkafka.model.api.share_fetch import FAILURE_TEXT_MAX_BYTES, FAILURE_TYPE_MAX_BYTES
from raftkafka.model.frozen import frozen
from raftkafka.record.iterate import Record

SCANNED_MAX: Final = 5_000
SCAN_S: Final = 2.0
"""A request reads no further records once it has read so many, or for so long."""
_SHOWN_BYTES: Final = 200
_CURSOR: Final = re.compile(r"([0-9a-f]{8})-([0-9]{1,9})-([0-9]{1,18})")
"""The start of the topic's id, a partition and an offset."""


@frozen
class LettersQuery:
    search: Annotated[
        str, Size(0, 1_000), Says("a case-insensitive substring of the error, place, key, value or a header")
    ] = ""
    passed: Annotated[bool, Says("also the letters that no longer wait")] = False
    after: After = None
    limit: Limit = 50


@frozen
class Letter:
    """A dead letter. `partition` and `offset` are its place in the dead-letter topic."""

    partition: int
    offset: int
    timestamp_ms: int
    source_topic: str | None
    source_partition: int | None
    source_offset: int | None
    delivery_count: int | None
    cause: str
    key: Text | Binary | None
    value: Text | Binary | None
    error_type: Annotated[str | None, Says("of the last attempt; null unless the worker has reported it")]
    error_text: str | None
    omitted: Annotated[str | None, Says("why the letter lacks the key and value of its record")]
    waits: Annotated[bool, Says("false once it was sent back, skipped or discarded")]


@frozen
class Letters:
    topic: Annotated[str | None, Says("null if the group has no dead-letter topic")]
    topic_id: str | None
    letters: Annotated[tuple[Letter, ...], Says("by partition and offset")]
    next: Next


async def letters_page(context: Context, group: str, topic: TopicMetadata, query: LettersQuery) -> Letters:
    admin = await context.admin()
    waiting = await admin.waiting_letters(group, topic.name)
    progress = dict(waiting.starts)
    if query.passed:
        waiting.starts |= waiting.firsts
    seek(waiting, topic, query.after)
    settled, sought = SettledLetters(admin, group, must_know=False), Sought(query.search)
    shown: list[Letter] = []
    now = asyncio.get_running_loop().time
    async with context.workload.whole_reads, aclosing(waiting.pages(SCANNED_MAX)) as pages:
        deadline = now() + SCAN_S
        async for page in pages:
            found = await in_slices(sought.letters_among, page.letters)
            unsettled = await settled.others([each for each in found if each.offset >= progress[page.partition]])
            waits = {each.offset for each in unsettled}
            for each in found if query.passed else unsettled:
                if len(shown) == query.limit:
                    waiting.starts[page.partition] = each.offset
                    break
                shown.append(await _letter(context, each, waits=each.offset in waits))
            if len(shown) == query.limit or now() > deadline:
                break
    return Letters(topic=topic.name, topic_id=topic.topic_id.hex(), letters=tuple(shown), next=cursor(waiting, topic))


def seek(waiting: WaitingLetters, topic: TopicMetadata, after: str | None) -> None:
    """Leave out the letters before a `cursor`. One of another topic leaves out none. Raises HttpError."""
    if after is None:
        return
    if (found := _CURSOR.fullmatch(after)) is None:
        raise bad_request("after: this is no place in a list of dead letters")
    if topic.topic_id.hex().startswith(found[1]):
        waiting.skip_to(int(found[2]), int(found[3]))


def cursor(waiting: WaitingLetters, topic: TopicMetadata) -> str | None:
    """Where the unread letters begin, or None at the end."""
    for place, end in waiting.ends.items():
        if waiting.starts[place] < end:
            return f"{topic.topic_id.hex()[:8]}-{place.partition}-{waiting.starts[place]}"
    return None


async def _letter(context: Context, letter: DeadLetter, *, waits: bool) -> Letter:
    record = Record(letter.offset, letter.timestamp_ms, letter.key, letter.value, tuple(letter.headers))
    (parts,) = await decoded(context, (letter.source or letter.partition).topic, [record], 0)
    return Letter(
        partition=letter.partition.partition,
        offset=letter.offset,
        timestamp_ms=letter.timestamp_ms,
        source_topic=None if letter.source is None else letter.source.topic,
        source_partition=None if letter.source is None else letter.source.partition,
        source_offset=letter.source_offset,
        delivery_count=letter.delivery_count,
        key=content(letter.key, _SHOWN_BYTES, parts.key),
        value=content(letter.value, _SHOWN_BYTES, parts.value),
        # A broker's letter is within these limits, but any client that may write to the topic can choose the headers.
        cause=letter.cause[:FAILURE_TEXT_MAX_BYTES],
        error_type=letter.error_type and letter.error_type[:FAILURE_TYPE_MAX_BYTES],
        error_text=letter.error_text and letter.error_text[:FAILURE_TEXT_MAX_BYTES],
        omitted=letter.omitted and letter.omitted[:FAILURE_TEXT_MAX_BYTES],
        waits=waits,
    )
