"""Parses partitions, times and durations for `rk` and the scripts, in the formats of `kafka-consumer-groups`. Pure."""

from __future__ import annotations

from collections.abc import Sequence
from datetime import UTC, datetime

import click

from raftkafka.model.quantities import milliseconds
from raftkafka.operations.text_formats.offsets_file import INT64_MAX, PARTITION_MAX, whole_number

Scope = list[tuple[str, list[int] | None]]
"""Topics, each with some of its partitions, or with None for all."""


def scope_of(topics: Sequence[str]) -> Scope:
    """Parse entries of the form `name` or `name:0,1,2`.

    Raises:
        BadParameter: a partition is not a number, or is too large.
    """
    found: Scope = []
    for each in topics:
        name, colon, numbers = each.partition(":")
        partitions = [whole_number(index, PARTITION_MAX) for index in numbers.split(",")] if colon else []
        if not name or None in partitions:
            raise click.BadParameter(f"{each!r} is not TOPIC or TOPIC:0,1,2", param_hint="--topic")
        found.append((name, [number for number in partitions if number is not None] if colon else None))
    return found


def datetime_ms(text: str) -> int:
    """Milliseconds since the epoch; a time without a zone is UTC.

    Raises:
        BadParameter: it cannot be read, or lies before 1970.
    """
    try:
        moment = datetime.fromisoformat(text)
    except ValueError:
        moment = None
    if moment is None:
        raise click.BadParameter(f"{text!r} is not like 2024-05-31T13:30:00.000", param_hint="--to-datetime")
    moment = moment if moment.tzinfo is not None else moment.replace(tzinfo=UTC)
    time_ms = round(moment.timestamp() * 1000)
    if time_ms < 0:
        raise click.BadParameter(f"{text!r} is before 1970", param_hint="--to-datetime")
    return time_ms


def duration_ms(text: str, option: str = "--by-duration") -> int:
    """Parse a duration into milliseconds.

    Raises:
        BadParameter: it is not a duration with a unit, or exceeds 63 bits.
    """
    try:
        length_ms = milliseconds(text)
    except ValueError as error:
        raise click.BadParameter(str(error), param_hint=option) from None
    if length_ms >= INT64_MAX:
        raise click.BadParameter(f"{text[:40]!r} is too long", param_hint=option)
    return round(length_ms)
