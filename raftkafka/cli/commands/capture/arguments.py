"""Parses the options of `rk capture` that select and mask records. Every function raises `click.UsageError`."""

from __future__ import annotations

import re
from collections.abc import Sequence
from contextlib import suppress

import click

from raftkafka.model.encoding.kafka_types import STRING_MAX_BYTES
from raftkafka.operations.capture.masking import PARTS, VALUES
from raftkafka.operations.capture.slices import AtOffset, AtTime, Committed, End, Last, Start
from raftkafka.operations.text_formats.reset_scope import datetime_ms, duration_ms, scope_of
from raftkafka.settings.values import INT64_MAX


def topics_of(options: Sequence[str]) -> dict[str, list[int] | None]:
    """The partitions of each topic; None for all."""
    topics: dict[str, list[int] | None] = {}
    for name, partitions in scope_of(options):
        before = topics.get(name, [])
        topics[name] = None if before is None or partitions is None else [*before, *partitions]
    return topics


def groups_of(options: Sequence[str]) -> list[str]:
    if not all(0 < len(each.encode()) <= STRING_MAX_BYTES for each in options):
        raise click.BadParameter(f"a group id has 1 to {STRING_MAX_BYTES} bytes", param_hint="--group")
    return list(dict.fromkeys(options))


def masked_parts(options: Sequence[str]) -> set[str]:
    """Only `none` turns off the masking of values: asking for keys must not reveal them."""
    parts, words = {VALUES}, {word.strip().lower() for each in options for word in each.split(",")}
    if words == {"none"}:
        return set()
    if "none" in words:
        raise click.BadParameter("none cannot be combined with other parts", param_hint="--mask")
    for word in sorted(words):
        named = [each for each in PARTS if word in (each, each.removesuffix("s"), "all")]
        if not named:
            raise click.BadParameter(f"{word!r} is not one of {', '.join(PARTS)}, all, none", param_hint="--mask")
        parts.update(named)
    return parts


def bounds_of(last: int | None, start: str | None, end: str | None, *, now_ms: int) -> tuple[Start, End]:
    upper = None if end in (None, "latest") else _bound(str(end), "--to", now_ms)
    if last is not None:
        if start is not None:
            raise click.UsageError("--last and --from cannot be combined")
        return Last(records=last), upper
    if start is None or start == "earliest":
        return None, upper
    if start == "committed":
        return Committed(), upper
    lower = _bound(start, "--from", now_ms)
    match lower, upper:
        case (AtOffset(offset=low), AtOffset(offset=high)) | (AtTime(timestamp_ms=low), AtTime(timestamp_ms=high)):
            if low >= high:
                raise click.UsageError(f"--from {start} is not before --to {end}, which is exclusive")
    return lower, upper


def _bound(text: str, option: str, now_ms: int) -> AtOffset | AtTime:
    if re.fullmatch(r"@?[0-9]{1,19}", text) and (number := int(text.removeprefix("@"))) <= INT64_MAX:
        return AtTime(timestamp_ms=number) if text.startswith("@") else AtOffset(offset=number)
    with suppress(click.BadParameter):
        return AtTime(timestamp_ms=max(0, now_ms - duration_ms(text)))
    try:
        return AtTime(timestamp_ms=datetime_ms(text))
    except click.BadParameter:
        raise click.BadParameter(
            f"{text!r} is not an offset, a time (2024-05-31T13:30:00, @1717162200000) or an age (15m, 2h, 7d)",
            param_hint=option,
        ) from None
