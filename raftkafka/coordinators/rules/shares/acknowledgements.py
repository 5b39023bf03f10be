"""Checks a partition's acknowledgements, and reads them as runs of one type. Pure."""

from __future__ import annotations

import re
from bisect import bisect_left
from collections.abc import Iterator, Sequence
from dataclasses import replace
from operator import itemgetter
from typing import Final

from raftkafka.coordinators.rules.shares.spans import Span, Spans
from raftkafka.model.api.share_fetch import TYPES_MAX, AcknowledgementBatch, AcknowledgeType
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.ids import MemberId
from raftkafka.model.slices import pause, sliced_rows

_TYPES: Final = tuple(AcknowledgeType)
_RUN: Final = re.compile(b"\0+|\1+|\2+|\3+|\4+|\5+|\6+")
_PLAIN: Final = bytes(_TYPES[: AcknowledgeType.RENEW])
_RENEW: Final = bytes([AcknowledgeType.RENEW])
_START: Final = bytes([AcknowledgeType.START])
_NATIVE: Final = _START + bytes([AcknowledgeType.RETURN])
_FAR: Final = 16
"""Passing the spans of this many offsets costs about as much as a search."""

Run = tuple[int, int, AcknowledgeType]
"""The first offset, the last offset and their type."""


def check_form(batches: Sequence[AcknowledgementBatch], *, may_renew: bool, is_native: bool = False) -> None:
    """May pause.

    Raises:
        ApiError: INVALID_REQUEST.
    """
    pause()  # even one batch may split a partition's state into thousands of spans
    previous, known = -1, _PLAIN + (_RENEW if may_renew else b"") + (_NATIVE if is_native else b"")
    for batch in sliced_rows(batches):
        first, last, types = batch.first_offset, batch.last_offset, batch.acknowledge_types
        # As in Kafka, an overlap of one offset fails later, unless the earlier range renews its lock.
        if first > last or first < previous:
            raise ApiError(ErrorCode.INVALID_REQUEST, "The acknowledged ranges must ascend, and must not overlap.")
        if len(types) > TYPES_MAX:
            raise ApiError(ErrorCode.INVALID_REQUEST, f"A range has at most {TYPES_MAX} acknowledge types.")
        if len(types) not in (1, last - first + 1):
            raise ApiError(ErrorCode.INVALID_REQUEST, "A range needs one acknowledge type, or one for each offset.")
        if unknown := types.translate(None, known):
            if unknown[0] == AcknowledgeType.RENEW:
                raise ApiError(ErrorCode.INVALID_REQUEST, "A request that renews locks must say so.")
            raise ApiError(ErrorCode.INVALID_REQUEST, f"There is no acknowledge type {unknown[0]}.")
        previous = last


def only_start(batches: Sequence[AcknowledgementBatch]) -> bool:
    """Whether the batches do nothing but announce starts. May pause."""
    return not any(batch.acknowledge_types.strip(_START) for batch in sliced_rows(batches))


def claims_locks(batches: Sequence[AcknowledgementBatch]) -> bool:
    """Whether the member asks to begin or to continue its work on some record."""
    return any(_START in each.acknowledge_types or _RENEW in each.acknowledge_types for each in batches)


def has_renewal(batches: Sequence[AcknowledgementBatch], start: int) -> bool:
    """Whether the batches renew a lock from `start` on."""
    return any(
        kind is AcknowledgeType.RENEW
        for batch in batches
        if batch.last_offset >= start and _RENEW in batch.acknowledge_types
        for _, _, kind in runs(batch, start)
    )


def held_runs(
    spans: Spans, delivered: range, member_id: MemberId, batches: Sequence[AcknowledgementBatch]
) -> list[Run]:
    """The runs of all batches, if the member holds each of their records from the start of `delivered` on.

    Raises:
        ApiError: INVALID_RECORD_STATE, INVALID_REQUEST.
    """
    found: list[Run] = []
    start, previous, held_to = delivered.start, -1, -1
    ahead: Iterator[Span] | None = None
    for batch in batches:
        offset, last = batch.first_offset, batch.last_offset
        if last < start:
            continue
        if last >= delivered.stop and spans:
            raise ApiError(ErrorCode.INVALID_REQUEST, f"Offset {last} has not been delivered.")
        if offset <= previous:
            first, _, kind = found.pop()
            if kind is not AcknowledgeType.RENEW:
                raise _not_held(offset)
            # The member still holds a renewed record, so the later range may have it too.
            found += [(first, offset - 1, kind)] if first < offset else []
        if ahead is None or offset > held_to + _FAR:
            ahead = spans.touching(offset, delivered.stop)
        while held_to < last:
            offset = max(offset, start, held_to + 1)
            for span in ahead:
                if span.last >= offset:
                    break
            else:
                raise _not_held(offset)
            if span.first > offset or span.holder != member_id:
                raise _not_held(offset)
            held_to = span.last
        previous = last
        found += runs(batch, start)
    return found


def runs(batch: AcknowledgementBatch, start: int) -> list[Run]:
    """The batch's runs from `start` on. The batch has passed `check_form`."""
    first, types = batch.first_offset, batch.acknowledge_types
    if len(types) == 1:
        return [(first if first > start else start, batch.last_offset, _TYPES[types[0]])]  # noqa: FURB136 - `max` is slow
    bounds = [run.span() for run in _RUN.finditer(types, max(0, start - first))]
    return [(first + begin, first + end - 1, _TYPES[types[begin]]) for begin, end in bounds]


def ending_runs(batches: Sequence[AcknowledgementBatch], start: int) -> list[Run]:
    """The runs from `start` on that end a delivery in Kafka's protocol."""
    found = [run for batch in batches if batch.last_offset >= start for run in runs(batch, start)]
    return [run for run in dict.fromkeys(found) if run[2] in _PLAIN]


def without_repeats(batches: Sequence[AcknowledgementBatch], done: Sequence[Run]) -> list[AcknowledgementBatch]:
    """Omit the offsets that have the same type in `done`."""
    left = []
    for batch in batches:
        at = bisect_left(done, batch.first_offset, key=itemgetter(1))
        if at == len(done) or done[at][0] > batch.last_offset:
            left.append(batch)
            continue
        for run in runs(batch, batch.first_offset):
            types = bytes([run[2]])
            left += [
                replace(batch, first_offset=first, last_offset=last, acknowledge_types=types)
                for first, last in _uncovered(run, done)
            ]
    return left


def without_redelivered(done: Sequence[Run], delivered: Sequence[tuple[int, int]]) -> list[Run]:
    """Omit the released records in these ranges. A further release of them ends the new delivery."""
    released = sorted([(first, last, AcknowledgeType.RELEASE) for first, last in delivered])
    return [(first, last, run[2]) for run in done for first, last in _uncovered(run, released)]


def _uncovered(run: Run, others: Sequence[Run]) -> Iterator[tuple[int, int]]:
    """The ranges of `run` that none of the ascending `others` covers with the same type."""
    first, last, kind = run
    at = bisect_left(others, first, key=itemgetter(1))
    while at < len(others) and others[at][0] <= last:
        other_first, other_last, other_kind = others[at]
        if other_kind == kind:
            if first < other_first:
                yield first, other_first - 1
            first = other_last + 1
        at += 1
    if first <= last:
        yield first, last


def _not_held(offset: int) -> ApiError:
    return ApiError(ErrorCode.INVALID_RECORD_STATE, f"The member does not hold offset {offset}.")
