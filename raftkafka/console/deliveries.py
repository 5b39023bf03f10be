"""Tells what has become of the records in a schedule's log, which keeps them after their delivery or cancellation."""

from __future__ import annotations

import asyncio
from collections.abc import Iterable
from typing import Literal

from raftkafka.client.admin.waiting_records import which_wait
from raftkafka.client.types import TopicPartition
from raftkafka.console.context import Context, or_none
from raftkafka.console.offsets import WAIT_S
from raftkafka.model.schedules import DUE_DIGITS, DUE_HEADER
from raftkafka.record.iterate import Record

Delivery = Literal["waiting", "cancelled", "ended", "unknown"]
"""`ended` is delivered or cancelled: only the time tells these apart, and only before the record is due."""


def due_ms_of(record: Record) -> int | None:
    """None for the broker's notes, which are the only records of a schedule without a due time (D6)."""
    text = next((content for name, content in reversed(record.headers) if name == DUE_HEADER), None)
    return int(text) if text is not None and len(text) == DUE_DIGITS and text.isdigit() else None


async def deliveries(context: Context, place: TopicPartition, records: Iterable[Record]) -> dict[int, Delivery]:
    """By offset, for committed records of a schedule."""
    entries = [(due_ms, each.offset) for each in records if (due_ms := due_ms_of(each)) is not None]
    waiting = await or_none(asyncio.wait_for(which_wait(await context.admin(), place, entries), WAIT_S))
    if waiting is None:
        return {offset: "unknown" for _, offset in entries}
    now_ms = context.node.clock.now_ms()
    return {
        offset: "waiting" if (due_ms, offset) in waiting else "cancelled" if due_ms > now_ms else "ended"
        for due_ms, offset in entries
    }
