"""Turns the `delay` or `at` of a record into its schedule and its header. Pure.

Invariant: a due time is rounded up, so no record is due before the time that its sender has named.
"""

from __future__ import annotations

from datetime import UTC, datetime, timedelta
from math import ceil, isfinite
from typing import Final

from raftkafka.client.types import Headers
from raftkafka.client.validation import checked_topic
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.schedules import DUE_HEADER, DUE_MAX_MS, DUE_MIN_MS, PREFIX, schedule_of
from raftkafka.model.topics import NAME_MAX_CHARS

Delay = timedelta | float
"""A span of time. A number means seconds."""

_EPOCH: Final = datetime(1970, 1, 1, tzinfo=UTC)
_MS: Final = timedelta(milliseconds=1)
_TARGET_MAX_CHARS: Final = NAME_MAX_CHARS - len(PREFIX)


def due_ms_of(delay: Delay | None, at: datetime | None, now_ms: int) -> int:
    """The due time in milliseconds since the epoch. It may be in the past.

    Raises:
        TypeError: an argument has the wrong type.
        ValueError: both are given, `at` has no time zone, or the time does not fit the header.
    """
    if at is None:
        due_ms = now_ms + delay_ms(delay)
    elif delay is None:
        due_ms = _time_ms(at)
    else:
        raise ValueError("pass either delay or at, not both")
    if not DUE_MIN_MS <= due_ms <= DUE_MAX_MS:
        given = f"delay={delay}" if at is None else f"at={at}"
        raise ValueError(f"{given} is out of range: a due time lies between September 2001 and November 2286")
    return due_ms


def delay_ms(delay: object) -> int:
    """Rounded up. Raises TypeError or ValueError."""
    if isinstance(delay, timedelta):
        whole_ms, rest = divmod(delay, _MS)
        return whole_ms + bool(rest)
    if isinstance(delay, bool) or not isinstance(delay, int | float):
        raise TypeError(f"delay must be a timedelta or a number of seconds, not {type(delay).__name__}")
    if isinstance(delay, float) and not isfinite(delay * 1000):
        raise ValueError(f"delay must be a finite number of seconds, not {delay}")
    return ceil(delay * 1000)


def _time_ms(at: object) -> int:
    if not isinstance(at, datetime):
        raise TypeError(f"at must be a datetime, not {type(at).__name__}")
    if at.utcoffset() is None:
        raise ValueError(f"at={at} has no time zone: give it a tzinfo, such as datetime.UTC")
    return delay_ms(at - _EPOCH)


def checked_schedule(target: str) -> str:
    """The name of the topic's schedule. Raises TypeError, or ApiError if that name would be too long."""
    if len(checked_topic(target)) > _TARGET_MAX_CHARS:
        text = f"the name of a topic with delayed records has at most {_TARGET_MAX_CHARS} characters, not {len(target)}"
        raise ApiError(ErrorCode.INVALID_TOPIC_EXCEPTION, text)
    return schedule_of(target)


def with_due_time(headers: Headers, due_ms: int) -> Headers:
    """A delivered record still has its earlier due time, so a program may pass that header on."""
    others = [(name, content) for name, content in headers or () if name != DUE_HEADER]
    return (*others, (DUE_HEADER, b"%d" % due_ms))
