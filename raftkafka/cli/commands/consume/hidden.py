"""The committed records that an open transaction hides from `rk consume --until-end`.

With `read_committed`, a partition ends at its first open transaction. A copy or a count that stopped there would lack
the records that other producers have written since.
"""

from __future__ import annotations

import asyncio
from collections.abc import Mapping
from typing import Final

from raftkafka.cli.command_config import client_options
from raftkafka.cli.commands.consume.formats import MarkedRecord
from raftkafka.cli.commands.consume.transactions import Marking
from raftkafka.client.consumer.consumer import Consumer
from raftkafka.client.types import TopicPartition

_POLL_MS: Final = 100


async def await_hidden_records(
    consumer: Consumer,
    ends: dict[TopicPartition, int],
    written: Mapping[TopicPartition, int],
    waiting_for: tuple[str, int],
) -> bool:
    """Raise the stable `ends` toward the high watermarks in `written`, where committed records lie between them.

    Returns whether some of these are still hidden after the timeout. Raises ApiError.
    """
    now = asyncio.get_running_loop().time
    deadline = now() + waiting_for[1] / 1000
    blocked = await _with_committed_records(ends, written, waiting_for)
    while (blocked := [each for each in blocked if ends[each] < written[each]]) and now() < deadline:
        await asyncio.sleep(_POLL_MS / 1000)
        ends |= {each: min(end, written[each]) for each, end in (await consumer.end_offsets(blocked)).items()}
    return bool(await _with_committed_records(ends, {each: written[each] for each in blocked}, waiting_for))


async def _with_committed_records(
    starts: Mapping[TopicPartition, int], stops: Mapping[TopicPartition, int], waiting_for: tuple[str, int]
) -> list[TopicPartition]:
    """The partitions of `stops` that have a record between these offsets which is neither open nor aborted."""
    found: list[TopicPartition] = []
    unread = [each for each in stops if starts[each] < stops[each]]
    if not unread:
        return found
    servers, timeout_ms = waiting_for
    settings = {**client_options(), "default_api_timeout_ms": timeout_ms, "auto_offset_reset": "earliest"}
    async with Marking(servers, client_id="rk-consume", allow_auto_create_topics=False, **settings) as reader:
        reader.assign(unread)
        for each in unread:
            reader.seek(each, starts[each])
        while unread := [each for each in unread if each not in found and await reader.position(each) < stops[each]]:
            reader.assign(unread)
            for each, records in (await reader.poll(_POLL_MS)).items():
                if any(it.offset < stops[each] and not isinstance(it, MarkedRecord) for it in records):
                    found.append(each)
    return found
