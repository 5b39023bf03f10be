"""Finds the target and the partitions of an offset reset, for `rk group` and `kafka-consumer-groups.sh`."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import TYPE_CHECKING, Any

import click

from raftkafka.operations.terminal.output import no_partition

if TYPE_CHECKING:
    from raftkafka.client.admin.admin import Admin
    from raftkafka.client.admin.offset_resets import OffsetReset
    from raftkafka.client.types import TopicPartition
    from raftkafka.operations.text_formats.reset_scope import Scope


def reset_of(how: Mapping[str, Any], group_id: str) -> OffsetReset:
    """Build the reset from the single target option."""
    from raftkafka.client.admin import offset_resets
    from raftkafka.client.types import WallClock
    from raftkafka.operations.text_formats.offsets_file import read_offsets
    from raftkafka.operations.text_formats.reset_scope import datetime_ms, duration_ms

    makers: dict[str, Callable[[Any], OffsetReset]] = {
        "to_earliest": lambda _: offset_resets.ToEarliest(),
        "to_latest": lambda _: offset_resets.ToLatest(),
        "to_current": lambda _: offset_resets.ToCurrent(),
        "to_offset": lambda offset: offset_resets.ToOffset(offset=offset),
        "to_datetime": lambda text: offset_resets.ToTimestamp(timestamp_ms=datetime_ms(text)),
        "by_duration": lambda text: offset_resets.ToTimestamp(
            timestamp_ms=max(0, WallClock().now_ms() - duration_ms(text))
        ),
        "shift_by": lambda count: offset_resets.ShiftBy(count=count),
        "from_file": lambda file: offset_resets.ToOffsets(offsets=read_offsets(file, group_id)),
    }
    given = [key for key in makers if how[key] is not None and how[key] is not False]
    if len(given) != 1:
        options = ", ".join(f"--{key.replace('_', '-')}" for key in makers)
        raise click.UsageError(f"choose the target with one of {options}")
    return makers[given[0]](how[given[0]])


async def partitions_of(
    admin: Admin, group_id: str, scope: Scope, reset: OffsetReset, *, all_topics: bool
) -> list[TopicPartition]:
    """
    Raises:
        ApiError: a topic or partition does not exist.
    """
    from raftkafka.client.admin.offset_resets import ToOffsets
    from raftkafka.client.types import TopicPartition
    from raftkafka.model.errors import ApiError, ErrorCode

    if all_topics:
        committed = await admin.list_consumer_group_offsets(group_id, include_negative=True)
        known = {topic.name for topic in await admin.known_topics({each.topic for each in committed})}
        return [each for each in sorted(committed) if each.topic in known]
    if not scope and isinstance(reset, ToOffsets):
        scope = [(each.topic, [each.partition]) for each in sorted(reset.offsets)]
    found: list[TopicPartition] = []
    for topic in await admin.describe_topics(dict.fromkeys(name for name, _ in scope)):
        count = len(topic.partitions)
        for numbers in [numbers for name, numbers in scope if name == topic.name]:
            for number in range(count) if numbers is None else numbers:
                if number >= count:
                    raise ApiError(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, no_partition(topic.name, number, count))
                found.append(TopicPartition(topic.name, number))
    return found
